//! The environment variables that configure Kafka's container images: `KAFKA_NUM_PARTITIONS` is
//! `num.partitions`. Bitnami's images use `KAFKA_CFG_NUM_PARTITIONS`. Other programs have variables
//! with such names too, so a variable without a matching key only causes a warning, unless it asks
//! for protection.

pub(crate) mod bitnami;
pub(crate) mod first_start;
pub(crate) mod java_options;
pub(crate) mod layers;
mod variables;

use std::collections::BTreeMap;

pub(crate) use variables::Variables;

use crate::key::{Key, Kind};
use crate::network::Network;
use crate::security::MECHANISMS;
use crate::sources::providers::{SECRETS, STORES, password_in_file};
use crate::value::Value;
use crate::{Origin, Setting, broker_key, keys};

/// Variables for the images' scripts and the JVM.
const NOT_KEYS: [&str; 12] = [
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_VERSION",
];

/// Prefixes of keys that clients have too, with other values.
const ALSO_OF_CLIENTS: [&str; 6] = [
    "compression.",
    "connections.max.idle.ms",
    "fetch.max.bytes",
    "metric",
    "request.timeout.ms",
    "socket.connection.",
];

const CLIENT_AUTH: &str = "ssl.client.auth";
const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";

/// The variables that are named after keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct EnvironmentSettings {
    /// The settings, without duplicates.
    pub(crate) settings: Vec<Setting>,
    /// Variables whose names look like broker settings, and that set nothing.
    pub(crate) unknown: Vec<String>,
}

impl EnvironmentSettings {
    /// Selects the settings among all `variables`.
    pub(crate) fn new(variables: &BTreeMap<String, String>) -> EnvironmentSettings {
        let mut found: BTreeMap<String, Setting> = BTreeMap::new();
        let mut unknown = Vec::new();
        for (name, value) in variables {
            let Some(mut key) = key_of(name) else {
                continue;
            };
            let mut value = value.clone();
            let is_blank = value.trim().is_empty();

            // `…_FILENAME` and `…_CREDENTIALS` name files in the images' directory for secrets.
            let store = key
                .strip_suffix(".filename")
                .filter(|store| STORES.contains(store));
            if store.is_some() || password_in_file(&key).is_some() {
                if is_blank {
                    continue;
                }

                if let Some(store) = store {
                    value = format!("{SECRETS}/{}", value.trim());
                    key = format!("{store}.location");
                }
            } else if is_blank && [LISTENERS, ADVERTISED].contains(&key.as_str()) {
                continue;
            } else if !is_of_broker(&key, &value) {
                unknown.push(name.clone());
                continue;
            }

            // Of two variables for one key, the later in the order of names wins.
            let setting = Setting {
                key: key.clone(),
                value,
                origin: Origin::Environment(name.as_str().into()),
            };
            let keeps_earlier = found
                .get(&key)
                .is_some_and(|earlier| erases_protection(&setting, earlier));
            if !keeps_earlier {
                found.insert(key, setting);
            }
        }

        EnvironmentSettings {
            settings: found.into_values().collect(),
            unknown,
        }
    }

    /// Ignores blank variables that would switch off what `file` asks for. Compose makes a variable
    /// blank if its value is missing.
    pub(crate) fn keep_protection_of(&mut self, file: &[Setting]) {
        self.ignore(|setting| {
            file.iter()
                .any(|earlier| erases_protection(setting, earlier))
        });
    }

    /// Corrects the prefixes of listeners, and ignores the variables for TLS or SASL that would
    /// stop a node without them.
    pub(crate) fn adapt_to(&mut self, network: &Network) {
        for index in 0..self.settings.len() {
            let Some(key) = key_with_real_listener(&self.settings[index].key, network) else {
                continue;
            };
            if self.settings.iter().all(|setting| setting.key != key) {
                self.settings[index].key = key;
            }
        }

        self.ignore(|setting| {
            if password_in_file(&setting.key).is_some() {
                return !network.uses_tls();
            }
            let Some(key) = broker_key(&setting.key).or_else(|| keys::listener_key(&setting.key))
            else {
                return false;
            };

            let asks_for_certificates = key.name() == CLIENT_AUTH && !is_off(&setting.value);
            !network.uses(key.name()) && !asks_for_certificates && !is_valid(key, &setting.value)
        });
    }

    fn ignore(&mut self, is_ignored: impl Fn(&Setting) -> bool) {
        for setting in self.settings.extract_if(.., |setting| is_ignored(setting)) {
            self.unknown
                .extend(setting.origin.variable().map(str::to_owned));
        }
    }

    /// If neither the environment nor `others` set `listeners`, listens on all interfaces at the
    /// advertised ports, as the images do.
    pub(crate) fn listen_as_advertised(&mut self, others: &[Setting]) {
        let mut all = self.settings.iter().chain(others);
        if all.any(|setting| setting.key == LISTENERS) {
            return;
        }
        let Some(advertised) = self
            .settings
            .iter()
            .find(|setting| setting.key == ADVERTISED)
        else {
            return;
        };

        let listeners: Vec<String> = advertised.value.split(',').map(on_all_interfaces).collect();
        self.settings.push(Setting {
            key: LISTENERS.to_owned(),
            value: listeners.join(","),
            origin: advertised.origin.clone(),
        });
    }
}

/// `NAME://host:port` without its host. Other text stays as it is.
fn on_all_interfaces(listener: &str) -> String {
    match (listener.split_once("://"), listener.rsplit_once(':')) {
        (Some((name, _)), Some((_, port))) => format!("{}://:{port}", name.trim()),
        _ => listener.to_owned(),
    }
}

/// The key that the variable `name` stands for, whether it exists or not. `None`: the variable is
/// not a setting.
pub fn key_of(name: &str) -> Option<String> {
    if NOT_KEYS.contains(&name) {
        return None;
    }
    let rest = name
        .strip_prefix("KAFKA_")
        .filter(|rest| !rest.is_empty())?;
    let rest = rest.strip_prefix("CFG_").unwrap_or(rest).to_lowercase();

    // as in the images: `_` is a dot, `__` an underscore, `___` a dash
    let key = rest
        .replace('_', ".")
        .replace("...", "-")
        .replace("..", "_");
    Some(key)
}

/// Whether `value`, valid or not, asks for no client certificates.
fn is_off(value: &str) -> bool {
    ["", "none", "false", "no", "off"]
        .iter()
        .any(|off| off.eq_ignore_ascii_case(value.trim()))
}

/// Whether `later` is blank, and would remove the value that `earlier` gives to a security key.
fn erases_protection(later: &Setting, earlier: &Setting) -> bool {
    // A blank value is the documented way to switch the check of host names off.
    let is_meant = later.key.ends_with("ssl.endpoint.identification.algorithm");
    later.key == earlier.key
        && later.value.trim().is_empty()
        && !earlier.value.trim().is_empty()
        && keys::security_key(&later.key).is_some()
        && !is_meant
}

/// The key `name` with the separators of the listener and mechanism that it spells. In a variable's
/// name, `SASL_SSL` and `SCRAM_SHA_256` become words with dots. `None` if it spells none of the
/// node's listeners, or several.
fn key_with_real_listener(name: &str, network: &Network) -> Option<String> {
    let (scope, key) = keys::split_listener_key(name)?;
    let letters = |text: &str| text.replace(['.', '_', '-'], "");

    let mut scopes = Vec::new();
    for (listener, _) in network.protocols() {
        scopes.push(listener.to_ascii_lowercase());
        for mechanism in MECHANISMS {
            scopes.push(format!("{listener}.{mechanism}").to_ascii_lowercase());
        }
    }
    scopes.retain(|real| letters(real) == letters(scope));

    match scopes.as_slice() {
        [real] => Some(format!("listener.name.{real}.{}", key.name())),
        _ => None,
    }
}

/// The directories of a node, as they are written in its settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfiguredDirectories {
    /// All log directories, with that of the metadata log.
    pub all: Vec<String>,
    /// The directory of the metadata log.
    pub metadata: String,
    /// The environment variable that sets one of them, if any.
    pub variable: Option<String>,
}

/// The directories in `settings`, which need not be valid otherwise.
pub fn directories_of(settings: &[Setting]) -> ConfiguredDirectories {
    let last = |key: &str| settings.iter().rev().find(|setting| setting.key == key);
    let logs = last("log.dirs").or_else(|| last("log.dir"));
    let value = match logs {
        Some(setting) => setting.value.as_str(),
        None => broker_key("log.dir")
            .and_then(|key| key.default().text())
            .unwrap_or_default(),
    };
    let mut all: Vec<String> = value
        .split(',')
        .map(|path| path.trim().to_owned())
        .collect();

    let own = last("metadata.log.dir").filter(|setting| !setting.value.trim().is_empty());
    let metadata = match own {
        Some(setting) => setting.value.trim().to_owned(),
        None => all[0].clone(),
    };
    if !all.contains(&metadata) {
        all.push(metadata.clone());
    }

    let variable = own.and_then(|setting| setting.origin.variable());
    let variable = variable.or_else(|| logs.and_then(|setting| setting.origin.variable()));
    ConfiguredDirectories {
        all,
        metadata,
        variable: variable.map(str::to_owned),
    }
}

/// Whether a variable for `key` is meant for this broker. If it is, an invalid value stops the
/// start.
fn is_of_broker(key: &str, value: &str) -> bool {
    let Some(known) = broker_key(key).or_else(|| keys::listener_key(key)) else {
        return keys::is_open(key);
    };
    if is_valid(known, value) {
        return true;
    }

    if value.trim().is_empty() {
        // A blank variable asks for nothing. But if it was not filled in by mistake, the default
        // must not leave the node open, or its data in another directory.
        let protects = keys::security_key(key).is_some() && known.kind() != Kind::Class;
        return protects || key.starts_with("log.dir");
    }

    !ALSO_OF_CLIENTS.iter().any(|prefix| key.starts_with(prefix))
}

/// A value for a provider is checked later.
fn is_valid(key: &'static Key, value: &str) -> bool {
    value.contains("${") || Value::parse(key, value).is_ok()
}

impl Setting {
    /// The variable that sets this, with the key and, unless it may be a secret, the value. `None`
    /// if it comes from elsewhere.
    pub fn told_of_variable(&self) -> Option<String> {
        let variable = self.origin.variable()?;
        let value = match &self.origin {
            Origin::Provided { written, .. } => written,
            _ => self.value.as_str(),
        };

        match broker_key(&self.key) {
            Some(key) if key.kind() != Kind::Password => {
                Some(format!("{variable} sets {}={value}", self.key))
            }
            _ => Some(format!("{variable} sets {}", self.key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(variables: &[(&str, &str)]) -> EnvironmentSettings {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        EnvironmentSettings::new(&variables.iter().map(owned).collect())
    }

    fn pairs(environment: &EnvironmentSettings) -> Vec<(&str, &str)> {
        environment
            .settings
            .iter()
            .map(|setting| (setting.key.as_str(), setting.value.as_str()))
            .collect()
    }

    #[test]
    fn variables_are_keys_as_in_kafkas_images() {
        let environment = of(&[
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("KAFKA_CFG_LOG_DIRS", "/bitnami/kafka"),
            ("KAFKA_LISTENER_NAME_MY__OWN___ONE_MAX_CONNECTIONS", "7"),
            ("KAFKA_LOG_CLEANUP_POLICY", ""),
            ("KAFKA_LISTENERS", ""),
            ("KAFKA_HEAP_OPTS", "-Xmx1G"),
            ("PATH", "/bin"),
        ]);

        assert_eq!(
            pairs(&environment),
            [
                ("listener.name.my_own-one.max.connections", "7"),
                ("log.cleanup.policy", ""),
                ("log.dirs", "/bitnami/kafka"),
                ("num.partitions", "3"),
            ]
        );

        assert_eq!(environment.unknown, [""; 0]);
        assert_eq!(
            environment.settings[3].origin.to_string(),
            "KAFKA_NUM_PARTITIONS"
        );
    }

    #[test]
    fn variables_that_match_no_key_are_reported() {
        let environment = of(&[
            ("KAFKA_HOME", "/opt"),
            ("KAFKA_PORT", "tcp://10.0.0.1:9092"),
            ("KAFKA_", ""),
        ]);
        assert_eq!(environment.unknown, ["KAFKA_HOME", "KAFKA_PORT"]);
        assert_eq!(pairs(&environment), []);

        let producer = [
            ("KAFKA_COMPRESSION_TYPE", "none"),
            ("KAFKA_REQUEST_TIMEOUT_MS", "30s"),
        ];
        assert_eq!(of(&producer).unknown.len(), 2);
        assert_eq!(
            pairs(&of(&[("KAFKA_COMPRESSION_TYPE", "zstd")])),
            [("compression.type", "zstd")]
        );
        assert_eq!(
            of(&[("KAFKA_NUM_PARTITIONS", "many")]).unknown,
            [""; 0],
            "an invalid value of a known key is an error later"
        );
    }

    #[test]
    fn the_later_of_two_variables_wins_unless_it_erases_protection() {
        let both = of(&[("KAFKA_NODE_ID", "1"), ("KAFKA_CFG_NODE_ID", "2")]);
        assert_eq!(pairs(&both), [("node.id", "1")]);
        let blank = of(&[
            ("KAFKA_SSL_CLIENT_AUTH", ""),
            ("KAFKA_CFG_SSL_CLIENT_AUTH", "required"),
        ]);
        assert_eq!(pairs(&blank), [("ssl.client.auth", "required")]);
    }

    #[test]
    fn a_node_listens_at_its_advertised_ports_unless_listeners_is_set() {
        let advertised = [(
            "KAFKA_ADVERTISED_LISTENERS",
            "PLAINTEXT://broker:9092,INSIDE://[::1]:9094",
        )];
        let mut environment = of(&advertised);
        environment.listen_as_advertised(&[]);
        assert_eq!(
            pairs(&environment)[1],
            ("listeners", "PLAINTEXT://:9092,INSIDE://:9094")
        );

        let mut set = of(&advertised);
        set.listen_as_advertised(
            &crate::parse_properties("listeners=PLAINTEXT://:1", "f").unwrap(),
        );
        assert_eq!(set.settings.len(), 1);
    }

    #[test]
    fn directories_come_with_the_variable_that_sets_them() {
        let file = crate::parse_properties("log.dir=/old\nlog.dirs=/a, /b\n", "f").unwrap();
        let before = directories_of(&file);
        assert_eq!(
            (before.all, before.metadata, before.variable),
            (vec!["/a".into(), "/b".into()], "/a".into(), None)
        );

        let moved = of(&[("KAFKA_METADATA_LOG_DIR", "/c")]);
        let after = directories_of(&[file, moved.settings].concat());
        assert_eq!((after.all.len(), after.metadata.as_str()), (3, "/c"));
        assert_eq!(after.variable.as_deref(), Some("KAFKA_METADATA_LOG_DIR"));
        assert_eq!(directories_of(&[]).all, ["./data"]);
    }

    #[test]
    fn secrets_are_hidden() {
        let environment = of(&[
            ("KAFKA_SSL_KEY_PASSWORD", "hunter2"),
            ("KAFKA_LISTENER_NAME_A_SASL_JAAS_CONFIG", "hunter2"),
            ("KAFKA_NUM_PARTITIONS", "3"),
        ]);
        let told: Vec<String> = environment
            .settings
            .iter()
            .filter_map(Setting::told_of_variable)
            .collect();

        assert_eq!(
            told,
            [
                "KAFKA_LISTENER_NAME_A_SASL_JAAS_CONFIG sets listener.name.a.sasl.jaas.config",
                "KAFKA_NUM_PARTITIONS sets num.partitions=3",
                "KAFKA_SSL_KEY_PASSWORD sets ssl.key.password",
            ]
        );
    }
}
