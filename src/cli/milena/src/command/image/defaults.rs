//! The settings that Kafka's images give a node, apart from its directories. Pure.

use milena_config::key_of;

use super::messages::{Refusal, Warning};
use super::settings::Settings;

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const ADVERTISED_HOST: &str = "advertised.host.name";
const ADVERTISED_PORT: &str = "advertised.port";
const ROLES: &str = "process.roles";
const ZOOKEEPER: &str = "zookeeper.connect";
const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// A script that appends logins may have meant to replace the listeners of Kafka's example file.
pub fn check_appended_logins(settings: &Settings) -> Result<(), Refusal> {
    let file = &settings.file;
    let has_security = file
        .values
        .keys()
        .any(|key| key.contains("sasl.") || key.contains("ssl."));
    let is_open = !settings.has(LISTENERS)
        && settings
            .get(ADVERTISED)
            .is_none_or(|listeners| listeners.starts_with("PLAINTEXT:"));

    if file.is_example && has_security && is_open {
        return Err(Refusal::NoListeners(file.path.clone()));
    }
    Ok(())
}

/// A misspelt role must not give a node a vote.
pub fn check_debeziums_role(settings: &Settings) -> Result<(), Refusal> {
    match settings.variable("NODE_ROLE") {
        Some("combined" | "broker" | "controller") => Ok(()),
        Some(role) if lacks_roles(settings) => Err(Refusal::UnknownRole(role.to_owned())),
        _ => Ok(()),
    }
}

/// In Bitnami's image a mounted file wins, so a forgotten variable must not open its listeners.
pub fn settle_conflicts(settings: &mut Settings) {
    // A variable cannot tell the separators apart, as in the name of the listener `SASL_SSL`.
    let with_dots = |key: &str| key.replace(['_', '-'], ".");

    for (name, value) in settings.variables.clone() {
        // Earlier releases did not read the file, and kept the data where the variable says.
        let Some(key) = key_of(&name).filter(|key| !key.contains("log.dir")) else {
            continue;
        };
        let mut written = settings.file.values.iter();
        if !written.any(|(other, text)| with_dots(other) == with_dots(&key) && text.trim() != value)
        {
            continue;
        }

        let file = settings.file.path.clone();
        if settings.file.wins {
            settings.variables.remove(&name);
            settings.warnings.push(Warning::FileWins { name, file });
        } else if key.starts_with("listener") {
            settings.warnings.push(Warning::VariableWins { name, file });
        }
    }
}

/// `host` is the name of the container, and `address_of` looks it up.
pub fn add(settings: &mut Settings, host: &str, address_of: fn(&str) -> String) {
    adopt_debeziums_variables(settings);
    let has_debeziums_roles = adopt_debeziums_roles(settings);

    // The defaults of Debezium's, Ubuntu's and Bitnami's images are for other containers, and
    // Apache's is for the host.
    let has_any = |names: [&str; 2]| names.iter().any(|name| settings.variable(name).is_some());
    let mut own_address = None;
    let host = if has_any(["KAFKA_CFG_ZOOKEEPER_CONNECT", "ALLOW_PLAINTEXT_LISTENER"]) {
        host.to_owned()
    } else if has_debeziums_roles || has_any(["ZOOKEEPER_CONNECT", "ZOOKEEPER_HOST"]) {
        own_address.insert(address_of(host)).clone()
    } else {
        "localhost".to_owned()
    };

    if has_debeziums_roles {
        add_listeners_of_roles(settings, &host);
    } else {
        choose_listeners(settings, &host);
    }
    if let Some(address) = own_address
        && settings
            .get(ADVERTISED)
            .is_some_and(|listener| listener.contains(&format!("//{address}:")))
    {
        settings.warnings.push(Warning::OwnAddress(address));
    }

    replace_authorizer(settings);

    // The node looks for other brokers only if a variable names their ZooKeeper.
    if settings.in_variables(ZOOKEEPER).is_none()
        && let Some(servers) = settings.get(ZOOKEEPER).map(str::to_owned)
    {
        settings.set(ZOOKEEPER, servers);
    }
}

/// Kafka 3's example for KRaft makes the node the only voter. A node with roles or a quorum of its own
/// may be one of several, and must not found a cluster by itself.
pub fn is_example_of_kafka_3(settings: &Settings) -> bool {
    let own = [
        ROLES,
        "controller.quorum.voters",
        "controller.quorum.bootstrap.servers",
    ];
    settings.file.path.ends_with("kraft/server.properties")
        && settings.file.values.is_empty()
        && !own.iter().any(|key| settings.has(key))
}

/// Kafka's quick start relies on the controller in its example file.
pub fn add_example_controller(settings: &mut Settings) {
    let advertised = settings.get(ADVERTISED).unwrap_or_default();
    let listeners = format!("{advertised},CONTROLLER://localhost:9093");
    settings.set_default(LISTENERS, listeners);
}

/// These have no prefix, and may also be a start script's own. So any other source overrides them.
fn adopt_debeziums_variables(settings: &mut Settings) {
    let id = settings
        .variable("NODE_ID")
        .or(settings.variable("BROKER_ID"));
    if settings.node_id().is_none()
        && let Some(id) = id.and_then(|id| id.parse::<i32>().ok())
        && id >= 0
    {
        settings.set("node.id", id.to_string());
        settings.id_was_ignored = true;
    }

    let mut adopted = vec![
        ("CREATE_TOPICS", "create.topics"),
        ("ZOOKEEPER_CONNECT", ZOOKEEPER),
    ];
    if !settings.has(ADVERTISED) {
        adopted.extend([
            ("ADVERTISED_HOST_NAME", ADVERTISED_HOST),
            ("ADVERTISED_PORT", ADVERTISED_PORT),
        ]);
    }
    for (name, key) in adopted {
        if let Some(value) = settings.variable(name).map(str::to_owned) {
            settings.set_default(key, value);
        }
    }
}

/// Files for Debezium's image name the voters, and leave the rest of KRaft's settings to the image.
/// Returns whether this is such a file.
fn adopt_debeziums_roles(settings: &mut Settings) -> bool {
    let is_debeziums = ["NODE_ROLE", "NODE_ID", "BROKER_ID"]
        .iter()
        .any(|name| settings.variable(name).is_some());
    if !is_debeziums || !lacks_roles(settings) {
        return false;
    }

    let roles = match settings.variable("NODE_ROLE") {
        Some(role @ ("broker" | "controller")) => role.to_owned(),
        _ => "broker,controller".to_owned(),
    };
    settings.set(ROLES, roles);
    settings.set_default("controller.listener.names", "CONTROLLER".to_owned());
    true
}

fn lacks_roles(settings: &Settings) -> bool {
    settings.has("controller.quorum.voters") && !settings.has(ROLES)
}

fn add_listeners_of_roles(settings: &mut Settings, default_host: &str) {
    if settings.get(ROLES) == Some("controller") {
        settings.set_default(LISTENERS, "CONTROLLER://:9093".to_owned());
        return;
    }

    // Listeners that the user advertises may ask for logins, and get no open one beside them.
    let advertised = settings.get(ADVERTISED);
    if advertised
        .is_none_or(|listeners| !listeners.contains(',') && plaintext_port(listeners).is_some())
    {
        let listeners = match settings.get(ROLES) {
            Some("broker") => "PLAINTEXT://:9092",
            _ => "PLAINTEXT://:9092,CONTROLLER://:9093",
        };
        settings.set_default(LISTENERS, listeners.to_owned());
    }

    let first = settings
        .get(LISTENERS)
        .and_then(|all| all.split(',').next());
    if !settings.has(ADVERTISED)
        && let Some(port) = first.and_then(plaintext_port)
    {
        advertise(settings, default_host, port);
    }
}

/// Without `listeners`, the node listens on all interfaces at the ports that a variable advertises.
fn choose_listeners(settings: &mut Settings, default_host: &str) {
    if let Some(advertised) = settings.get(ADVERTISED).map(str::to_owned) {
        if !settings.has(LISTENERS) && settings.in_variables(ADVERTISED).is_none() {
            settings.set(ADVERTISED, advertised);
        }
    } else if settings.has(ADVERTISED_HOST) && !settings.has(ROLES) {
        // Kubernetes sets KAFKA_PORT to the URL of a service with that name.
        let port: u16 = settings
            .get("port")
            .and_then(|port| port.parse().ok())
            .unwrap_or(9092);
        settings.set_default(LISTENERS, format!("PLAINTEXT://:{port}"));

        let only = settings.get(LISTENERS).filter(|all| !all.contains(','));
        if let Some(port) = only.and_then(plaintext_port) {
            advertise(settings, default_host, port);
        }
    } else if !settings.has(LISTENERS) {
        settings.set(ADVERTISED, format!("PLAINTEXT://{default_host}:9092"));
    }
}

/// Turns the keys of Kafka before 3.0 into an advertised listener.
fn advertise(settings: &mut Settings, default_host: &str, default_port: u16) {
    let host = settings.get(ADVERTISED_HOST).unwrap_or(default_host);
    let port = settings
        .get(ADVERTISED_PORT)
        .map_or(default_port.to_string(), str::to_owned);
    let listener = format!("PLAINTEXT://{host}:{port}");

    settings.set(ADVERTISED, listener);
    for key in [ADVERTISED_HOST, ADVERTISED_PORT, "port"] {
        settings.unset(key);
    }
}

fn plaintext_port(listener: &str) -> Option<u16> {
    let (_, port) = listener.strip_prefix("PLAINTEXT://")?.rsplit_once(':')?;
    port.parse().ok()
}

fn replace_authorizer(settings: &mut Settings) {
    for name in [
        "KAFKA_AUTHORIZER_CLASS_NAME",
        "KAFKA_CFG_AUTHORIZER_CLASS_NAME",
    ] {
        if let Some(value) = settings.variables.get_mut(name)
            && value.starts_with("kafka.security.auth")
            && value.ends_with("AclAuthorizer")
        {
            let class = std::mem::replace(value, STANDARD_AUTHORIZER.to_owned());
            settings
                .warnings
                .push(Warning::ReplacedAuthorizer { name, class });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_advertises_what_the_image_of_its_variables_would() {
        for (variables, address) in [
            ("", "localhost:9092"),
            ("ALLOW_PLAINTEXT_LISTENER=yes", "name:9092"),
            ("ZOOKEEPER_CONNECT=zoo", "address:9092"),
            ("ZOOKEEPER_HOST=zoo", "address:9092"),
            ("ADVERTISED_HOST_NAME=a ADVERTISED_PORT=7", "a:7"),
            ("KAFKA_ADVERTISED_HOST_NAME=a KAFKA_PORT=7", "a:7"),
            (
                "KAFKA_ADVERTISED_HOST_NAME=a KAFKA_PORT=tcp://b:7",
                "a:9092",
            ),
            (
                "NODE_ID=2 KAFKA_CONTROLLER_QUORUM_VOTERS=2@a:9093",
                "address:9092",
            ),
        ] {
            let mut settings = Settings::of(variables);
            add(&mut settings, "name", |_| "address".to_owned());
            let expected = format!("PLAINTEXT://{address}");
            assert_eq!(
                settings.get(ADVERTISED),
                Some(expected.as_str()),
                "{variables}"
            );
        }
    }

    #[test]
    fn bitnamis_file_wins_however_a_variable_spells_the_listener() {
        let mut settings = Settings::of("KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=none");
        let key = "listener.name.sasl_ssl.ssl.client.auth".to_owned();
        settings.file.values.insert(key, "required".to_owned());
        settings.file.wins = true;

        settle_conflicts(&mut settings);
        assert!(settings.variables.is_empty());
    }
}
