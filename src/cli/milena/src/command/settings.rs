//! Changes and shows settings of topics and of running brokers.

use milena_client::{Client, ConfigChange, ConfigSetting, Configured};
use serde_json::{Value, json};

use crate::{Problem, output};

/// Applies the settings `set` (KEY=VALUE) and removes those in `unset`. Either all changes are made
/// or none.
pub async fn alter(
    client: &Client,
    of: Configured<'_>,
    set: &[String],
    unset: Vec<String>,
) -> Result<(), Problem> {
    let set = pairs(set)?
        .into_iter()
        .map(|(key, value)| ConfigChange::Set(key, value));
    let changes: Vec<ConfigChange> = set
        .chain(unset.into_iter().map(ConfigChange::Unset))
        .collect();
    client
        .alter(of, &changes)
        .await
        .map_err(|error| error.to_string())?;
    output::line(format_args!("altered {of}"));
    Ok(())
}

/// Shows the settings that were changed, or `all` settings.
pub async fn show(
    client: &Client,
    of: Configured<'_>,
    all: bool,
    as_json: bool,
) -> Result<(), Problem> {
    let mut settings = client
        .settings(of)
        .await
        .map_err(|error| error.to_string())?;
    settings.retain(|setting| all || setting.is_own);

    if as_json {
        let object = settings.iter().map(|setting| {
            let value = json!({ "value": setting.value, "own": setting.is_own });
            (setting.name.clone(), value)
        });
        output::line(Value::Object(object.collect()));
        return Ok(());
    }

    let others = match of {
        Configured::Topic(_) => "the broker",
        Configured::Broker(_) | Configured::Brokers => "others",
    };

    let own = of.to_string();
    let row = |setting: &ConfigSetting| {
        let by = if setting.is_own { &own } else { others };
        vec![
            setting.name.clone(),
            setting.value.clone().unwrap_or_default(),
            by.to_owned(),
        ]
    };

    output::table(
        &["SETTING", "VALUE", "SET FOR"],
        &settings.iter().map(row).collect::<Vec<_>>(),
    );
    Ok(())
}

/// Parses KEY=VALUE arguments.
pub fn pairs(settings: &[String]) -> Result<Vec<(String, String)>, Problem> {
    let pair = |setting: &String| {
        let (key, value) = setting
            .split_once('=')
            .ok_or_else(|| format!("--set {setting}: expected KEY=VALUE"))?;
        Ok((key.to_owned(), value.to_owned()))
    };
    settings.iter().map(pair).collect()
}
