//! `--command-config` and `--profile`: the properties file with which a command logs in, as Kafka's
//! tools take it.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use milena_client::{ClientConfig, HostPort, SecuritySettings};
use milena_config::{ConfigSources, jaas_file_in, read_properties, resolve_providers};
use milena_security::sasl::Jaas;

use super::profiles::Profiles;
use super::sources::{self, LocalSources};
use super::text;
use crate::{Problem, output};

/// The key with the address of the Schema Registry.
pub const REGISTRY_URL: &str = "schema.registry.url";
/// The key with the address of a Connect worker.
pub const CONNECT_URL: &str = "milena.connect.url";
/// The key with the address of a SQL server.
pub const SQL_URL: &str = "milena.sql.url";

const JAAS: &str = "sasl.jaas.config";
/// librdkafka's keys that have another name in Java.
const RENAMED: [(&str, &str); 2] = [
    ("sasl.mechanisms", "sasl.mechanism"),
    ("ssl.ca.location", "ssl.truststore.location"),
];

/// The keys that say where a login goes.
const ADDRESSES: [&str; 4] = ["bootstrap.servers", REGISTRY_URL, CONNECT_URL, SQL_URL];
/// The other keys that commands read, and the starts of such keys.
const KEYS: [&str; 3] = ["client.id", "request.timeout.ms", "default.api.timeout.ms"];
const KEY_STARTS: [&str; 6] = [
    "security.",
    "ssl.",
    "sasl.",
    "schema.registry.",
    "basic.auth.",
    "bearer.auth.",
];

/// The options that name the file.
#[derive(Args, Clone)]
pub struct CommandConfig {
    /// A file with Kafka's client properties for TLS and SASL [default: $MILENA_COMMAND_CONFIG]
    #[arg(long, global = true, value_name = "FILE")]
    command_config: Option<String>,
    /// The addresses and the login of this profile; see milena profile [default: $MILENA_PROFILE]
    #[arg(
        long,
        global = true,
        value_name = "NAME",
        conflicts_with = "command_config"
    )]
    profile: Option<String>,
    /// A client property, which overrides the file or the profile; may be given several times
    #[arg(short = 'X', global = true, value_name = "KEY=VALUE")]
    client_properties: Vec<String>,
}

/// The content of the file. Without a file it is empty.
#[derive(Default)]
pub struct ClientFile {
    name: String,
    /// Whether it was chosen by `milena profile use`, and not for this command.
    pub is_current_profile: bool,
    /// With the names of Java's client.
    pub values: BTreeMap<String, String>,
}

impl CommandConfig {
    /// Reads the file that the options or the environment name, or else the current profile, and
    /// applies `-X` to it.
    ///
    /// A command that `has_address` of its own does not get the current profile, whose password
    /// would otherwise go to a server that it was not meant for.
    pub fn read(&self, has_address: bool) -> Result<ClientFile, Problem> {
        let given = self.given_properties()?;
        let has_address = has_address || ADDRESSES.iter().any(|key| given.get(key).is_some());
        let mut file = self.read_file(has_address)?;
        if given.values.is_empty() {
            return Ok(file);
        }

        // A login has two forms, and the file's must not win.
        if given.get("sasl.username").is_some() || given.get("sasl.password").is_some() {
            file.values.remove(JAAS);
        } else if given.get(JAAS).is_some() {
            file.values.remove("sasl.username");
            file.values.remove("sasl.password");
        }

        file.name = if file.name.is_empty() {
            given.name
        } else {
            format!("{} with -X", file.name)
        };
        file.values.extend(given.values);
        file.add_jaas_file()?;
        Ok(file)
    }

    /// The properties of `-X`. No error repeats a value, which may be a password.
    fn given_properties(&self) -> Result<ClientFile, Problem> {
        let mut given = ClientFile {
            name: "-X".to_owned(),
            ..ClientFile::default()
        };
        for property in &self.client_properties {
            let (key, value) = property.split_once('=').ok_or("-X takes KEY=VALUE")?;

            // A file is shared with other programs. Whoever types `-X acks=0` expects an effect.
            let is_read = ADDRESSES.contains(&key)
                || KEYS.contains(&key)
                || KEY_STARTS.iter().any(|start| key.starts_with(start));
            if !is_read {
                return Err(format!(
                    "-X {key} has no effect: -X takes the keys of a connection, such as \
                     bootstrap.servers, security.protocol, sasl.username and ssl.ca.location; \
                     --help shows the options for the rest"
                ));
            }
            given.values.insert(key.to_owned(), value.to_owned());
        }

        given.translate()?;
        Ok(given)
    }

    fn read_file(&self, has_address: bool) -> Result<ClientFile, Problem> {
        if let Some(name) = self.named_file()? {
            return ClientFile::read(name);
        }

        if !has_address
            && let Ok(profiles) = Profiles::locate()
            && let Some(current) = profiles.current()?
        {
            return Ok(ClientFile {
                is_current_profile: true,
                ..ClientFile::read(profiles.file(&current)?)?
            });
        }
        Ok(ClientFile::default())
    }

    fn named_file(&self) -> Result<Option<String>, Problem> {
        let variable = |name| LocalSources.variable(name).filter(|text| !text.is_empty());
        let (file, profile) = match (&self.command_config, &self.profile) {
            (None, None) => (
                variable("MILENA_COMMAND_CONFIG"),
                variable("MILENA_PROFILE"),
            ),
            (file, profile) => (file.clone(), profile.clone()),
        };

        match (file, profile) {
            (None, Some(profile)) => Profiles::locate()?.file(&profile).map(Some),
            (file, _) => Ok(file),
        }
    }
}

impl ClientFile {
    /// Reads the file `name`, and replaces the variables of config providers.
    pub fn read(name: String) -> Result<ClientFile, Problem> {
        let bytes = sources::read(&name).map_err(|error| format!("{name}: {error}"))?;
        let settings = read_properties(&bytes, &name)
            .and_then(|all| resolve_providers(all, &LocalSources))
            .map_err(|error| error.to_string())?;

        let mut file = ClientFile {
            name,
            is_current_profile: false,
            values: settings
                .into_iter()
                .map(|setting| (setting.key, setting.value))
                .collect(),
        };
        file.translate()?;
        file.add_jaas_file()?;
        Ok(file)
    }

    /// Puts `properties` above those of the file.
    pub fn add(
        &mut self,
        properties: impl IntoIterator<Item = (String, String)>,
    ) -> Result<(), Problem> {
        self.values.extend(properties);
        self.add_jaas_file()
    }

    /// `reason`, with the name of the file.
    pub fn problem(&self, reason: impl std::fmt::Display) -> Problem {
        format!("{}: {reason}", self.name)
    }

    /// The value of `key`, unless it is empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values
            .get(key)
            .map(|value| value.trim())
            .filter(|value| !value.is_empty())
    }

    /// The first entry of the list in `key`.
    pub fn first(&self, key: &str) -> Option<&str> {
        self.get(key)?.split(',').next()
    }

    /// Accepts the files of kcat and other clients on librdkafka too.
    fn translate(&mut self) -> Result<(), Problem> {
        for (theirs, ours) in RENAMED {
            if let Some(value) = self.values.remove(theirs) {
                self.values.entry(ours.to_owned()).or_insert(value);
            }
        }

        for key in ["ssl.certificate.location", "ssl.key.location"] {
            if self.get(key).is_some() {
                return Err(self.problem(format!(
                    "{key} is not supported: put the key and its certificates in one PEM file, and \
                     name it in ssl.keystore.location"
                )));
            }
        }

        Ok(())
    }

    /// As in Kafka's tools, a SASL client without a login of its own takes that of the JAAS file in
    /// `KAFKA_OPTS`.
    fn add_jaas_file(&mut self) -> Result<(), Problem> {
        let uses_sasl = self
            .get("security.protocol")
            .is_some_and(|protocol| protocol.to_ascii_uppercase().starts_with("SASL"));
        let has_own_login = self.get(JAAS).is_some() || self.get("sasl.username").is_some();
        if !uses_sasl || has_own_login {
            return Ok(());
        }

        let options = LocalSources.variable("KAFKA_OPTS").unwrap_or_default();
        let Some(path) = jaas_file_in(&options) else {
            return Ok(());
        };

        let bytes =
            sources::read(path).map_err(|error| format!("the JAAS file {path}: {error}"))?;
        let text =
            text::decode(&bytes).ok_or_else(|| format!("the JAAS file {path} is not UTF-8"))?;
        if Jaas::parse(&text).is_ok_and(|jaas| jaas.has_placeholder(None)) {
            output::problem(format!(
                "the JAAS file {path} has a value with ${{…}}, which is used as it stands: Java's \
                 system properties are not supported"
            ));
        }

        self.values.insert(JAAS.to_owned(), text);
        Ok(())
    }

    /// `security.protocol`, `ssl.*` and `sasl.*`. It warns of such keys that Kafka does not have.
    pub fn security(&self) -> SecuritySettings {
        let settings: SecuritySettings = self.values.iter().collect();

        for key in settings.properties().keys() {
            // A line that lost its start is taken for a key, so only names are shown.
            let is_name = key
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte == b'.');
            if is_name && SecuritySettings::is_misspelt(key) {
                output::problem(self.problem(format!(
                    "`{key}` is not a key of Kafka's clients, and is ignored"
                )));
            }
        }

        settings
    }

    /// `given` if it is not empty, otherwise `bootstrap.servers`, which may be empty too.
    pub fn bootstrap(&self, given: &[HostPort]) -> Result<Vec<HostPort>, Problem> {
        if given.is_empty()
            && let Some(text) = self.get("bootstrap.servers")
        {
            return brokers(text)
                .map_err(|error| self.problem(format!("bootstrap.servers: {error}")));
        }
        Ok(given.to_vec())
    }

    /// `config` with `client.id`, `request.timeout.ms` and `default.api.timeout.ms`.
    pub fn client_config(&self, mut config: ClientConfig) -> Result<ClientConfig, Problem> {
        for (key, value) in [
            ("request.timeout.ms", &mut config.request_timeout),
            ("default.api.timeout.ms", &mut config.api_timeout),
        ] {
            if let Some(text) = self.get(key) {
                let millis: u32 = text
                    .parse()
                    .map_err(|_| self.problem(format!("{key} must be a number")))?;
                *value = Duration::from_millis(millis.into());
            }
        }

        if let Some(client_id) = self.get("client.id") {
            config.client_id = client_id.to_owned();
        }
        Ok(config)
    }
}

/// The address of a broker. As in Kafka's clients, a protocol in front of it is ignored.
pub fn broker(text: &str) -> Result<HostPort, Problem> {
    let address = text.split_once("://").map_or(text, |(_, address)| address);
    address
        .parse::<HostPort>()
        .map_err(|error| error.to_string())
}

/// The addresses in a value of `bootstrap.servers`.
pub fn brokers(text: &str) -> Result<Vec<HostPort>, Problem> {
    text.split(',').map(broker).collect()
}

/// `bootstrap`, or if that is empty the broker that `milena serve` starts by default.
pub fn or_local(bootstrap: Vec<HostPort>) -> Vec<HostPort> {
    if bootstrap.is_empty() {
        vec![HostPort {
            host: "127.0.0.1".to_owned(),
            port: 9092,
        }]
    } else {
        bootstrap
    }
}
