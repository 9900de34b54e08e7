//! How commands reach the HTTP services: which certificates they trust, and how they log in.

use std::collections::BTreeMap;

use clap::Args;
use milena_config::ConfigSources;
use milena_http::Url;
use milena_security::sasl::SaslClient;

use super::client_file::ClientFile;
use super::password;
use super::sources::LocalSources;
use crate::Problem;

const PASSWORD_VARIABLE: &str = "MILENA_PASSWORD";
const SOURCE: &str = "basic.auth.credentials.source";

/// The options for HTTP services. They win over the keys of `--command-config`.
#[derive(Args, Clone)]
pub struct HttpLogin {
    /// For https: a PEM file with the certificates to trust [default: those of the system]
    #[arg(long, global = true, value_name = "FILE")]
    ca_file: Option<String>,
    /// The user for HTTP; the password comes from $MILENA_PASSWORD or a prompt
    #[arg(long, global = true, value_name = "NAME")]
    user: Option<String>,
}

/// The settings for the URLs of one command.
pub struct HttpSettings {
    keys: BTreeMap<String, String>,
    /// From `--user`, or with `SASL_INHERIT`.
    user: Option<(String, String)>,
}

impl HttpLogin {
    /// Asks for the password if necessary.
    pub fn settings(&self, file: &ClientFile) -> Result<HttpSettings, Problem> {
        let mut keys = service_keys(&file.values, "schema.registry.");
        let is_login =
            |key: &str| key.starts_with("basic.auth.") || key.starts_with("bearer.auth.");
        for (key, value) in file.values.iter().filter(|(key, _)| is_login(key)) {
            keys.entry(key.clone()).or_insert_with(|| value.clone());
        }

        if let Some(path) = &self.ca_file {
            keys.retain(|key, _| !key.starts_with("ssl.truststore."));
            keys.insert("ssl.truststore.location".to_owned(), path.clone());
        }

        let inherits = keys
            .get(SOURCE)
            .is_some_and(|source| source.trim().eq_ignore_ascii_case("SASL_INHERIT"));
        let user = match &self.user {
            Some(name) if name.contains(':') => {
                return Err(format!(
                    "--user takes only a name; put the password in ${PASSWORD_VARIABLE}"
                ));
            }
            Some(name) => match LocalSources.variable(PASSWORD_VARIABLE) {
                Some(password) => Some((name.clone(), password)),
                None if password::can_prompt() => {
                    Some((name.clone(), password::prompt("Password: ")?))
                }
                None => {
                    return Err(format!(
                        "--user needs a password in ${PASSWORD_VARIABLE}, or a terminal"
                    ));
                }
            },
            None if inherits => Some(sasl_user(file).ok_or_else(|| {
                file.problem(format!(
                    "{SOURCE}=SASL_INHERIT needs a login with PLAIN or SCRAM in sasl.jaas.config"
                ))
            })?),
            None => None,
        };
        if user.is_some() {
            keys.retain(|key, _| !is_login(key));
        }

        Ok(HttpSettings { keys, user })
    }
}

impl HttpSettings {
    /// The address `text`, which `flag` has given. Clap does not parse it, because its errors would
    /// repeat a password.
    pub fn url(&self, flag: &str, text: &str) -> Result<Url, Problem> {
        let url: Url = text.parse().map_err(|error| format!("{flag}: {error}"))?;
        let mut keys = self.keys.clone();

        // a user in the URL wins
        keys.retain(|key, _| key.starts_with("ssl.") || !url.has_credentials());
        let url = url.with_settings(&keys)?;
        Ok(match &self.user {
            Some((name, password)) if !url.has_credentials() => url.with_user(name, password),
            _ => url,
        })
    }
}

/// The keys for one HTTP service, without `prefix`. If it has no `ssl.*` key, it gets the trust
/// store of the brokers.
pub fn service_keys(values: &BTreeMap<String, String>, prefix: &str) -> BTreeMap<String, String> {
    let own = |(key, value): (&String, &String)| {
        Some((
            key.strip_prefix(prefix)
                .filter(|key| Url::is_key(key))?
                .to_owned(),
            value.clone(),
        ))
    };

    let mut keys: BTreeMap<String, String> = values.iter().filter_map(own).collect();
    if !keys.keys().any(|key| key.starts_with("ssl.")) {
        keys.extend(
            values
                .clone()
                .into_iter()
                .filter(|(key, _)| key.starts_with("ssl.truststore.")),
        );
    }

    keys
}

fn sasl_user(file: &ClientFile) -> Option<(String, String)> {
    let settings: milena_client::SecuritySettings = file.values.iter().collect();
    let client = SaslClient::new(&settings.parse().ok()?.sasl?).ok()?;
    client
        .user_and_password()
        .map(|(name, password)| (name.to_owned(), password.to_owned()))
}
