//! The settings of a topic or a broker.

use milena_access::Need;
use milena_client::{Configured, SettingSource};
use milena_text::secret::hide_embedded;
use serde_json::{Value as Json, json};

use crate::call::Call;
use crate::error::Result;
use crate::permissions;

/// The settings of `resource` by name. None if the user lacks `need`, or the console's own login
/// does: the rest of the page is still of use.
pub async fn list(call: &Call<'_>, resource: Configured<'_>, need: Need) -> Result<Vec<Json>> {
    if !permissions::allows(&call.caller, need).await? {
        return Ok(Vec::new());
    }

    let mut settings = match call.client().settings_with_sources(resource).await {
        Ok(settings) => settings,
        Err(error) if error.is_denied() => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    settings.sort_by(|(left, _), (right, _)| left.name.cmp(&right.name));

    let mut all = Vec::new();
    for (setting, source) in settings {
        let source = match source {
            SettingSource::Topic => "topic",
            SettingSource::Broker => "broker",
            SettingSource::AllBrokers => "all brokers",
            SettingSource::Properties => "properties",
            _ => "default",
        };
        let value = match setting.value {
            Some(url) if setting.name.ends_with(".url") => Some(hide_embedded(&url)),
            other => other,
        };
        all.push(json!({
            "name": setting.name,
            "value": value,
            "is_own": setting.is_own,
            "source": source,
        }));
    }
    Ok(all)
}
