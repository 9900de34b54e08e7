//! The `ssl.*` keys with which the originals serve https, as keys of this project.

use milena_config::{Origin, Setting, broker_key};

/// `milena.http.ssl.X` for each `ssl.X` in `settings` that concerns a server.
pub fn https_settings<'a>(
    settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    origin: &Origin,
) -> Vec<Setting> {
    let mut https = Vec::new();
    for (key, value) in settings {
        let Some(mut name) = key.strip_prefix("ssl.") else {
            continue;
        };
        let mut value = value.to_owned();

        // ksqlDB and Confluent's registry have another name for this key, and older values.
        if matches!(name, "client.authentication" | "client.auth") {
            name = "client.auth";
            value = match value.trim().to_ascii_lowercase().as_str() {
                "true" => "required".to_owned(),
                "false" => "none".to_owned(),
                mode => mode.to_owned(),
            };
        }

        let key = format!("milena.http.ssl.{name}");
        if broker_key(&key).is_some() {
            https.push(Setting {
                key,
                value,
                origin: origin.clone(),
            });
        }
    }

    https
}
