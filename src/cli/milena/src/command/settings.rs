//! Changes and shows settings of topics, groups and running brokers.

use milena_client::{Client, ConfigChange, ConfigSetting, Configured, SettingSource};
use milena_terminal::{Problem, output};
use serde_json::{Value, json};

/// Applies the settings `set` (KEY=VALUE) and removes those in `unset`. Either all changes are made
/// or none.
pub async fn alter(
    client: &Client,
    of: Configured<'_>,
    set: &[String],
    unset: Vec<String>,
) -> Result<(), Problem> {
    client
        .alter(of, &changes(set, unset)?)
        .await
        .map_err(|error| error.to_string())?;
    output::line(format_args!("altered {of}"));
    Ok(())
}

/// Like [`alter`], for a group.
pub async fn alter_group(
    client: &Client,
    group: &str,
    set: &[String],
    unset: Vec<String>,
) -> Result<(), Problem> {
    client
        .alter_group(group, &changes(set, unset)?)
        .await
        .map_err(|error| error.to_string())?;
    output::line(format_args!("altered group {}", output::printable(group)));
    Ok(())
}

fn changes(set: &[String], unset: Vec<String>) -> Result<Vec<ConfigChange>, Problem> {
    let mut changes = Vec::new();
    for (key, value) in pairs(set)? {
        changes.push(ConfigChange::Set(key, value));
    }
    changes.extend(unset.into_iter().map(ConfigChange::Unset));
    Ok(changes)
}

/// Shows the settings that were changed, or `all` settings.
pub async fn show(
    client: &Client,
    of: Configured<'_>,
    all: bool,
    as_json: bool,
) -> Result<(), Problem> {
    let settings = client
        .settings_with_sources(of)
        .await
        .map_err(|error| error.to_string())?;

    let own = of.to_string();
    let mut shown = Vec::new();
    for (setting, source) in settings {
        let set_for = match (of, source) {
            _ if setting.is_own => own.as_str(),
            (Configured::Topic(_), _) => "the broker",
            (_, SettingSource::AllBrokers) => "all brokers",
            (_, SettingSource::Properties) => "its start",
            _ => "default",
        };
        shown.push((setting, set_for));
    }
    print(shown, all, as_json);
    Ok(())
}

/// Like [`show`], for a group.
pub async fn show_group(
    client: &Client,
    group: &str,
    all: bool,
    as_json: bool,
) -> Result<(), Problem> {
    let settings = client
        .group_settings(group)
        .await
        .map_err(|error| error.to_string())?;

    let own = format!("group {group}");
    let mut shown = Vec::new();
    for setting in settings {
        let set_for = if setting.is_own { &own } else { "the broker" };
        shown.push((setting, set_for));
    }
    print(shown, all, as_json);
    Ok(())
}

/// Prints settings, each with what it was set for.
fn print(mut settings: Vec<(ConfigSetting, &str)>, all: bool, as_json: bool) {
    settings.retain(|(setting, _)| all || setting.is_own);

    if as_json {
        let object = settings.iter().map(|(setting, _)| {
            let value = json!({ "value": setting.value, "own": setting.is_own });
            (setting.name.clone(), value)
        });
        output::line(Value::Object(object.collect()));
        return;
    }

    let mut rows = Vec::new();
    for (setting, set_for) in settings {
        rows.push(vec![
            setting.name,
            setting.value.unwrap_or_default(),
            set_for.to_owned(),
        ]);
    }
    output::table(&["SETTING", "VALUE", "SET FOR"], &rows);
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
