//! `milena topic alter --dry-run`: shows what new settings would change, and what they would delete.

use std::collections::BTreeMap;

use milena_admin::offsets::retention_effects;
use milena_admin::topics::alter_settings;
use milena_client::{Client, Configured};
use milena_terminal::{Problem, output};
use milena_types::TopicName;

use crate::command::settings;

pub async fn preview(
    client: &Client,
    name: &str,
    set: &[String],
    unset: Vec<String>,
) -> Result<(), Problem> {
    let topic = TopicName::new(name).map_err(|error| error.to_string())?;
    let expected_keys = set.len() + unset.len();

    let mut changes: BTreeMap<String, Option<String>> = BTreeMap::new();
    for (key, value) in settings::pairs(set)? {
        changes.insert(key, Some(value));
    }
    for key in unset {
        changes.insert(key, None);
    }
    if changes.len() < expected_keys {
        return Err("a setting is named twice".to_owned());
    }

    let validate_only = true;
    let connection = client
        .any_connection()
        .await
        .map_err(|error| error.to_string())?;
    alter_settings(&connection, &topic, &changes, validate_only)
        .await
        .map_err(|error| error.to_string())?;
    let current = client
        .settings(Configured::Topic(name))
        .await
        .map_err(|error| error.to_string())?;

    for (key, after) in &changes {
        let setting = current.iter().find(|setting| setting.name == *key);
        let before = setting.and_then(|setting| setting.value.as_deref());
        let line = format!(
            "would change {key} from {} to {}",
            before.unwrap_or("no value"),
            after.as_deref().unwrap_or("the brokers' value")
        );
        output::line(output::printable(&line));
    }
    for clause in retention_effects(client, &topic, &current, &changes).await {
        output::progress(clause);
    }
    Ok(())
}
