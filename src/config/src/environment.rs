//! The environment variables that configure Kafka's container images: `KAFKA_NUM_PARTITIONS` is
//! `num.partitions`. Bitnami's images use `KAFKA_CFG_NUM_PARTITIONS`. Other programs have variables with such
//! names too, so a variable without a matching key only causes a warning.

use std::collections::BTreeMap;

use crate::key::Kind;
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

/// Prefixes of keys that clients have too.
const ALSO_OF_CLIENTS: [&str; 9] = [
    "compression.",
    "connections.max.idle.ms",
    "fetch.max.bytes",
    "metric",
    "request.timeout.ms",
    "sasl.",
    "security.providers",
    "socket.connection.",
    "ssl.",
];

/// The directory in which the images look for stores and for files with their passwords.
pub(crate) const SECRETS: &str = "/etc/kafka/secrets";
/// The stores for which `KAFKA_…_FILENAME` names a file in that directory.
const STORES: [&str; 2] = ["ssl.keystore", "ssl.truststore"];
const JAAS_FILE: &str = "java.security.auth.login.config";

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";

/// The configuration in the environment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EnvironmentSettings {
    /// The settings, in order of keys, without duplicates.
    pub settings: Vec<Setting>,
    /// Variables whose names look like broker settings but match no key, in order.
    pub unknown: Vec<String>,
    /// The id for a new cluster, with the variable that sets it.
    pub cluster_id: Option<(&'static str, String)>,
}

impl EnvironmentSettings {
    /// Selects the settings among all `variables`.
    pub fn new(variables: impl IntoIterator<Item = (String, String)>) -> EnvironmentSettings {
        let variables: BTreeMap<String, String> = variables.into_iter().collect();
        let cluster_id = ["CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"].into_iter().find_map(|name| {
            Some((name, variables.get(name).filter(|id| !id.trim().is_empty())?.trim().to_owned()))
        });
        let (mut found, mut unknown) = (BTreeMap::new(), Vec::new());
        if let Some(path) = variables.get("KAFKA_OPTS").and_then(|options| jaas_file(options)) {
            found.insert(JAAS_FILE.to_owned(), ("KAFKA_OPTS".to_owned(), path.to_owned()));
        }
        for (name, value) in variables {
            let Some(key) = key_of(&name) else { continue };
            if let Some(store) = key.strip_suffix(".filename").filter(|store| STORES.contains(store)) {
                found.insert(format!("{store}.location"), (name, format!("{SECRETS}/{}", value.trim())));
            } else if !is_of_broker(&key, &value) && password_in_file(&key).is_none() {
                unknown.push(name);
            } else if !(value.trim().is_empty() && [LISTENERS, ADVERTISED].contains(&key.as_str())) {
                // if two variables set one key, that of the Apache image wins; it comes later in the order
                found.insert(key, (name, value));
            }
        }
        let setting = |(key, (name, value)): (String, (String, String))| Setting {
            key,
            value,
            origin: Origin::Environment(name.into()),
        };
        EnvironmentSettings { settings: found.into_iter().map(setting).collect(), unknown, cluster_id }
    }

    /// If neither the environment nor `others` set `listeners`, listens on all interfaces at the advertised
    /// ports, as the images do.
    pub fn listen_as_advertised(&mut self, others: &[Setting]) {
        let sets = |key: &str| self.settings.iter().chain(others).any(|setting| setting.key == key);
        let advertised = self.settings.iter().find(|setting| setting.key == ADVERTISED);
        let Some(advertised) = advertised.filter(|_| !sets(LISTENERS)) else { return };
        let everywhere = |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
            (Some((name, _)), Some((_, port))) => format!("{}://:{port}", name.trim()),
            _ => listener.to_owned(),
        };
        let value = advertised.value.split(',').map(everywhere).collect::<Vec<_>>().join(",");
        let origin = advertised.origin.clone();
        self.settings.push(Setting { key: LISTENERS.to_owned(), value, origin });
    }
}

/// The key that the variable `name` stands for, whether it exists or not. `None`: the variable is not a
/// setting.
fn key_of(name: &str) -> Option<String> {
    let rest = name.strip_prefix("KAFKA_").filter(|rest| !rest.is_empty() && !NOT_KEYS.contains(&name))?;
    if name == "KAFKA_KRAFT_CLUSTER_ID" {
        return None;
    }
    let rest = rest.strip_prefix("CFG_").unwrap_or(rest).to_lowercase();
    // as in the images: `_` is a dot, `__` an underscore, `___` a dash
    Some(rest.replace('_', ".").replace("...", "-").replace("..", "_"))
}

/// The JAAS file among the `options` of the JVM. Java reads `-Dname==path` as "only this file".
fn jaas_file(options: &str) -> Option<&str> {
    let mut options = options.split_whitespace().map(|option| option.trim_matches(['"', '\'']));
    let value =
        options.rfind(|option| option.strip_prefix("-D").is_some_and(|rest| rest.starts_with(JAAS_FILE)));
    Some(value?.split_once('=')?.1.trim_start_matches('='))
}

/// The password key for a key such as `ssl.key.credentials`, whose value names a file in [`SECRETS`].
pub(crate) fn password_in_file(key: &str) -> Option<String> {
    let subject = key.strip_suffix(".credentials")?;
    (subject == "ssl.key" || STORES.contains(&subject)).then(|| format!("{subject}.password"))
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
    let default = || broker_key("log.dir").and_then(|key| key.default().text()).unwrap_or_default();
    let value = logs.map_or_else(default, |setting| setting.value.as_str());
    let mut all: Vec<String> = value.split(',').map(|path| path.trim().to_owned()).collect();
    let own = last("metadata.log.dir").filter(|setting| !setting.value.trim().is_empty());
    let metadata = own.map_or_else(|| all[0].clone(), |setting| setting.value.trim().to_owned());
    if !all.contains(&metadata) {
        all.push(metadata.clone());
    }
    let variable = own.and_then(|setting| setting.origin.variable());
    let variable = variable.or_else(|| logs.and_then(|setting| setting.origin.variable()));
    ConfiguredDirectories { all, metadata, variable: variable.map(str::to_owned) }
}

impl Origin {
    /// The environment variable that the value comes from, if any.
    pub fn variable(&self) -> Option<&str> {
        match self {
            Origin::Environment(variable) => Some(variable),
            Origin::Provided { origin, .. } => origin.variable(),
            _ => None,
        }
    }
}

/// Whether `key` is a broker key and `value` is valid for a broker, not only for a client.
fn is_of_broker(key: &str, value: &str) -> bool {
    let Some(known) = broker_key(key) else { return keys::is_open(key) };
    let is_of_clients = ALSO_OF_CLIENTS.iter().any(|prefix| key.starts_with(prefix));
    !is_of_clients || value.contains("${") || Value::parse(known, value).is_ok()
}

impl Setting {
    /// The variable that sets this, with the key and, unless it may be a secret, the value. `None` if it
    /// comes from elsewhere.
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
        EnvironmentSettings::new(variables.iter().map(owned))
    }

    fn pairs(environment: &EnvironmentSettings) -> Vec<(&str, &str)> {
        environment.settings.iter().map(|setting| (setting.key.as_str(), setting.value.as_str())).collect()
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
        assert_eq!((environment.unknown, environment.cluster_id), (Vec::new(), None));
        assert_eq!(environment.settings[3].origin.to_string(), "KAFKA_NUM_PARTITIONS");
    }

    #[test]
    fn variables_that_match_no_key_are_reported() {
        let environment =
            of(&[("KAFKA_HOME", "/opt"), ("KAFKA_PORT", "tcp://10.0.0.1:9092"), ("KAFKA_", "")]);
        assert_eq!(environment.unknown, ["KAFKA_HOME", "KAFKA_PORT"]);
        assert_eq!(pairs(&environment), []);
        let producer = [("KAFKA_COMPRESSION_TYPE", "none"), ("KAFKA_REQUEST_TIMEOUT_MS", "30s")];
        assert_eq!(of(&producer).unknown.len(), 2);
        assert_eq!(pairs(&of(&[("KAFKA_COMPRESSION_TYPE", "zstd")])), [("compression.type", "zstd")]);
        assert_eq!(
            of(&[("KAFKA_NUM_PARTITIONS", "many")]).unknown,
            [""; 0],
            "an invalid value of a known key is an error later"
        );
    }

    #[test]
    fn the_apache_images_name_wins_and_both_names_set_the_cluster_id() {
        let both = of(&[("KAFKA_NODE_ID", "1"), ("KAFKA_CFG_NODE_ID", "2"), ("KAFKA_KRAFT_CLUSTER_ID", "b")]);
        assert_eq!(pairs(&both), [("node.id", "1")]);
        assert_eq!(both.cluster_id, Some(("KAFKA_KRAFT_CLUSTER_ID", "b".to_owned())));
        assert_eq!(of(&[("CLUSTER_ID", "a")]).cluster_id, Some(("CLUSTER_ID", "a".to_owned())));
    }

    #[test]
    fn a_node_listens_at_its_advertised_ports_unless_listeners_is_set() {
        let advertised = [("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://broker:9092,INSIDE://[::1]:9094")];
        let mut environment = of(&advertised);
        environment.listen_as_advertised(&[]);
        assert_eq!(pairs(&environment)[1], ("listeners", "PLAINTEXT://:9092,INSIDE://:9094"));
        let mut set = of(&advertised);
        set.listen_as_advertised(&crate::parse_properties("listeners=PLAINTEXT://:1", "f").unwrap());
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
        let told: Vec<String> = environment.settings.iter().filter_map(Setting::told_of_variable).collect();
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
