//! The `ssl.*` keys with which the originals serve https, as keys of this project.

use milena_config::{Origin, Setting, broker_key};

/// `milena.http.ssl.X` for each `ssl.X` in `settings` that concerns a server.
pub fn https_settings<'a>(
    settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    origin: &Origin,
) -> Vec<Setting> {
    let own = |(key, value): (&str, &str)| {
        let key = format!("milena.http.ssl.{}", key.strip_prefix("ssl.")?);

        // ksqlDB and Confluent's registry have another name, and older values
        let (key, value) = match (key.as_str(), value.trim().to_ascii_lowercase().as_str()) {
            ("milena.http.ssl.client.authentication" | "milena.http.ssl.client.auth", mode) => {
                let mode = match mode {
                    "true" => "required",
                    "false" => "none",
                    other => other,
                };
                ("milena.http.ssl.client.auth".to_owned(), mode.to_owned())
            }
            _ => (key.clone(), value.to_owned()),
        };

        broker_key(&key).map(|_| Setting {
            key,
            value,
            origin: origin.clone(),
        })
    };
    settings.into_iter().filter_map(own).collect()
}
