//! Changes and shows settings of topics and of running brokers.

use milena_client::{Client, ConfigChange, Configured};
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
    let mut changes = Vec::new();
    for (key, value) in pairs(set)? {
        changes.push(ConfigChange::Set(key, value));
    }
    changes.extend(unset.into_iter().map(ConfigChange::Unset));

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
    let mut rows = Vec::new();
    for setting in settings {
        let set_for = if setting.is_own { &own } else { others };
        rows.push(vec![
            setting.name,
            setting.value.unwrap_or_default(),
            set_for.to_owned(),
        ]);
    }
    output::table(&["SETTING", "VALUE", "SET FOR"], &rows);
    Ok(())
}

/// Parses KEY=VALUE arguments.
pub fn pairs(settings: &[String]) -> Result<Vec<(String, String)>, Problem> {
    let mut pairs = Vec::new();
    for setting in settings {
        let (key, value) = setting
            .split_once('=')
            .ok_or_else(|| format!("--set {setting}: expected KEY=VALUE"))?;
        pairs.push((key.to_owned(), value.to_owned()));
    }
    Ok(pairs)
}
