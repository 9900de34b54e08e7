//! Changes and shows settings of topics and of running brokers.

use milena_client::{Client, ConfigChange, Configured, SettingSource};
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
        .settings_with_sources(of)
        .await
        .map_err(|error| error.to_string())?;
    settings.retain(|(setting, _)| all || setting.is_own);

    if as_json {
        let object = settings.iter().map(|(setting, _)| {
            let value = json!({ "value": setting.value, "own": setting.is_own });
            (setting.name.clone(), value)
        });
        output::line(Value::Object(object.collect()));
        return Ok(());
    }

    let own = of.to_string();
    let mut rows = Vec::new();
    for (setting, source) in settings {
        let set_for = match (of, source) {
            _ if setting.is_own => own.as_str(),
            (Configured::Topic(_), _) => "the broker",
            (_, SettingSource::AllBrokers) => "all brokers",
            (_, SettingSource::Properties) => "its start",
            _ => "default",
        };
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
