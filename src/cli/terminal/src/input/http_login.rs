//! How commands reach the HTTP services: which certificates they trust, and how they log in.

use std::collections::BTreeMap;

use clap::Args;
use milena_config::{ConfigSources, HttpUser};
use milena_http::{Credentials, Url};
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
    /// The login for the brokers in `file`, unless `--user` replaces that file's login for services.
    pub fn owner(&self, file: &ClientFile) -> Option<Credentials> {
        let (name, password) = sasl_user(file)?;
        let login = Credentials::Password(HttpUser { name, password });
        self.user.is_none().then_some(login)
    }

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
            Some(name) => Some((name.clone(), password_of(name)?)),
            None if inherits => {
                let user = sasl_user(file).ok_or_else(|| {
                    file.problem(format!(
                    "{SOURCE}=SASL_INHERIT needs a login with PLAIN or SCRAM in sasl.jaas.config"
                ))
                })?;
                Some(user)
            }
            None => None,
        };
        if user.is_some() {
            keys.retain(|key, _| !is_login(key));
        }

        Ok(HttpSettings { keys, user })
    }
}

/// The password for `--user name`.
fn password_of(name: &str) -> Result<String, Problem> {
    if name.contains(':') {
        return Err(format!(
            "--user takes only a name; put the password in ${PASSWORD_VARIABLE}"
        ));
    }

    match LocalSources.variable(PASSWORD_VARIABLE) {
        Some(password) => Ok(password),
        None if password::can_prompt() => password::prompt("Password: "),
        None => Err(format!(
            "--user needs a password in ${PASSWORD_VARIABLE}, or a terminal"
        )),
    }
}

impl HttpSettings {
    /// The address `text`, which `flag` has given. Clap does not parse it, because its errors would
    /// repeat a password.
    pub fn url(&self, flag: &str, text: &str) -> Result<Url, Problem> {
        let url: Url = text.parse().map_err(|error| format!("{flag}: {error}"))?;

        // A user in the URL wins over the keys for a login.
        let mut keys = self.keys.clone();
        if url.has_credentials() {
            keys.retain(|key, _| key.starts_with("ssl."));
        }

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
    let mut keys = BTreeMap::new();
    for (key, value) in values {
        if let Some(key) = key.strip_prefix(prefix)
            && Url::is_key(key)
        {
            keys.insert(key.to_owned(), value.clone());
        }
    }

    if !keys.keys().any(|key| key.starts_with("ssl.")) {
        for (key, value) in values {
            if key.starts_with("ssl.truststore.") {
                keys.insert(key.clone(), value.clone());
            }
        }
    }

    keys
}

fn sasl_user(file: &ClientFile) -> Option<(String, String)> {
    let settings: milena_client::SecuritySettings = file.values.iter().collect();
    let sasl = settings.parse().ok()?.sasl?;
    let client = SaslClient::new(&sasl).ok()?;
    let (name, password) = client.user_and_password()?;
    Some((name.to_owned(), password.to_owned()))
}
