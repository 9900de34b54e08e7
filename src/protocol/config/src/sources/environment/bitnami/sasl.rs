//! Bitnami's variables for users and passwords. They become JAAS entries, and the SCRAM users of a
//! new cluster.
//!
//! Clients' users are valid on all broker listeners. The listeners between brokers and to
//! controllers each have one user with which the nodes log in.

use std::collections::{BTreeMap, BTreeSet};

use super::{DEFAULT, Image};
use crate::security::mechanism;
use crate::sources::environment::java_options::JAAS_FILE;
use crate::sources::environment::variables::{IMAGE_MECHANISMS, Variables, refuse};
use crate::{ConfigError, ScramUser, Secret};

const ENABLED: &str = "sasl.enabled.mechanisms";
const JAAS: &str = ".sasl.jaas.config";
const DEFAULT_PASSWORD: &str = "bitnami";

/// The variables for one kind of users.
struct Role {
    users: &'static str,
    passwords: &'static str,
    /// `passwords` as a key, to find misspellings.
    passwords_key: &'static str,
    default_user: &'static str,
}

const CLIENTS: Role = Role {
    users: "KAFKA_CLIENT_USERS",
    passwords: "KAFKA_CLIENT_PASSWORDS",
    passwords_key: "client.passwords",
    default_user: "user",
};
/// The names in earlier images.
const OLD_CLIENTS: Role = Role {
    users: "KAFKA_BROKER_USER",
    passwords: "KAFKA_BROKER_PASSWORD",
    passwords_key: "broker.password",
    default_user: "user",
};
const BROKERS: Role = Role {
    users: "KAFKA_INTER_BROKER_USER",
    passwords: "KAFKA_INTER_BROKER_PASSWORD",
    passwords_key: "inter.broker.password",
    default_user: "user",
};
const CONTROLLERS: Role = Role {
    users: "KAFKA_CONTROLLER_USER",
    passwords: "KAFKA_CONTROLLER_PASSWORD",
    passwords_key: "controller.password",
    default_user: "controller_user",
};

impl Role {
    fn is_set(&self, variables: &Variables<'_>) -> bool {
        variables.has(self.users) || variables.has(self.passwords)
    }
}

/// Whether one of the image's variables for users is set. The old names are too common to tell.
pub(super) fn is_asked_for(variables: &Variables<'_>) -> bool {
    [CLIENTS, BROKERS, CONTROLLERS]
        .iter()
        .any(|role| role.is_set(variables))
}

#[derive(Clone)]
struct User {
    name: String,
    password: String,
    /// The variable for the password.
    variable: &'static str,
}

impl User {
    fn has_default_password(&self) -> bool {
        self.password == DEFAULT_PASSWORD
    }
}

/// The users of one listener.
struct Logins {
    /// Those who may log in, by name.
    admitted: BTreeMap<String, User>,
    /// The user with which this node logs in to others.
    own: Option<User>,
}

impl Image<'_, '_> {
    /// Returns the SCRAM users of a new cluster.
    pub(super) fn configure_sasl(
        &mut self,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<ScramUser>, ConfigError> {
        self.set_mechanisms()?;

        let network = self.network;
        let allows_default = self.lacks_logins();

        // An entry would hide the logins in the JAAS file.
        let jaas_file = self.jaas_file_with_logins();
        if let Some(path) = &jaas_file
            && is_asked_for(self.variables)
        {
            warnings.push(format!(
                "the logins for PLAIN and between nodes come from the JAAS file {path}, not from \
                 Bitnami's variables"
            ));
        }

        let mut scram_users = BTreeMap::new();
        let mut left_at_default = BTreeSet::new();
        for (listener, protocol) in network.protocols() {
            if !protocol.uses_sasl() {
                continue;
            }

            let logins = self.logins(listener, allows_default)?;
            let Some(first) = logins.admitted.values().next() else {
                continue;
            };
            let origin = if first.has_default_password() {
                DEFAULT
            } else {
                first.variable
            };

            for mechanism in self.mechanisms(listener) {
                if jaas_file.is_none() {
                    let key = format!(
                        "{}{}{JAAS}",
                        prefix(listener),
                        mechanism.to_ascii_lowercase()
                    );
                    let entry = jaas_entry(mechanism, &logins);
                    self.layers.set_default(&key, &entry, origin);
                }

                for user in logins.admitted.values() {
                    if user.has_default_password() {
                        left_at_default.insert((user.variable, user.name.clone()));
                    }
                    if mechanism == "PLAIN" {
                        continue;
                    }

                    // SCRAM users are the same on all listeners, so the logins of nodes must not be
                    // overwritten.
                    let is_own = logins.own.as_ref().is_some_and(|own| own.name == user.name);
                    let key = (mechanism, user.name.clone());
                    if is_own || !scram_users.contains_key(&key) {
                        scram_users.insert(key, user.password.clone());
                    }
                }
            }
        }

        for (variable, name) in left_at_default {
            warnings.push(format!(
                "anybody can log in as `{name}` with the default password of Bitnami's image: set \
                 {variable}"
            ));
        }

        let mut users = Vec::new();
        for ((mechanism, name), password) in scram_users {
            users.push(ScramUser {
                mechanism,
                name,
                password: Secret::new(password),
            });
        }
        Ok(users)
    }

    /// Whether the node has no logins at all and needs some: users for PLAIN, or its own login to
    /// other nodes.
    ///
    /// Everybody knows the default password, so only such a node gets it. Any other may have the
    /// users that its operator has chosen: in JAAS entries, even under a misspelt listener, or as
    /// SCRAM users made by command.
    fn lacks_logins(&self) -> bool {
        let is_login = |key: &str| key.ends_with(JAAS) || key.contains("sasl.oauthbearer.");
        let has_logins = self.layers.all().any(|setting| is_login(&setting.key));
        if has_logins || self.layers.value(JAAS_FILE).is_some() {
            return false;
        }

        let is_controller = self
            .layers
            .value("process.roles")
            .is_none_or(|roles| roles.contains("controller"));
        let controller_names = &self.network.controller_names;
        let has_controller_listener = controller_names
            .iter()
            .any(|name| self.network.listens_at(name));
        let has_peers = !is_controller || has_controller_listener;

        let mut listeners = self
            .network
            .protocols()
            .filter(|(_, protocol)| protocol.uses_sasl());
        listeners.any(|(listener, _)| {
            let is_between_nodes =
                listener == self.network.inter_broker || self.is_of_controllers(listener);
            (has_peers && is_between_nodes) || self.mechanisms(listener).contains(&"PLAIN")
        })
    }

    /// The node's JAAS file, unless it has only sections for clients. A file that cannot be read
    /// counts, so that its error is shown.
    fn jaas_file_with_logins(&self) -> Option<String> {
        let path = self.layers.value(JAAS_FILE)?;
        let is_for_clients =
            matches!(self.variables.file(path), Ok(Some(text)) if !text.contains("KafkaServer"));
        (!is_for_clients).then(|| path.to_owned())
    }

    fn set_mechanisms(&mut self) -> Result<(), ConfigError> {
        const VARIABLE: &str = "KAFKA_CFG_SASL_ENABLED_MECHANISMS";
        if self.variables.has(&format!("{VARIABLE}_FILE")) {
            let mechanisms = self.variables.read(VARIABLE)?.unwrap_or_default();
            self.layers
                .set_over_variables(ENABLED, &mechanisms, VARIABLE);
        }
        self.layers.set_default(ENABLED, IMAGE_MECHANISMS, DEFAULT);

        let controller_mechanism = self.layers.value("sasl.mechanism.controller.protocol");
        let Some(controller_mechanism) = controller_mechanism.map(str::to_owned) else {
            return Ok(());
        };
        for (listener, protocol) in self.network.protocols() {
            if protocol.uses_sasl() && self.is_of_controllers(listener) {
                let key = format!("{}{ENABLED}", prefix(listener));
                self.layers
                    .set_default(&key, &controller_mechanism, DEFAULT);
            }
        }
        Ok(())
    }

    fn is_of_controllers(&self, listener: &str) -> bool {
        self.network
            .controller_names
            .iter()
            .any(|name| name == listener)
    }

    /// The listener's mechanisms that have passwords. Unknown names are refused with the other
    /// settings.
    fn mechanisms(&self, listener: &str) -> Vec<&'static str> {
        let own = self.layers.value(&format!("{}{ENABLED}", prefix(listener)));
        let names = own
            .or(self.layers.value(ENABLED))
            .unwrap_or_default()
            .split(',');
        names
            .filter_map(|name| mechanism(name.trim()).ok())
            .filter(|name| *name != "OAUTHBEARER")
            .collect()
    }

    fn logins(&mut self, listener: &str, allows_default: bool) -> Result<Logins, ConfigError> {
        let mut users = Vec::new();
        let mut own = None;
        if self.is_of_controllers(listener) {
            own = self.node_user(&CONTROLLERS, allows_default)?;
        } else {
            users = self.client_users(allows_default)?;
            if listener == self.network.inter_broker {
                own = self.node_user(&BROKERS, allows_default)?;
            }
        }

        let mut admitted: BTreeMap<String, User> = users
            .into_iter()
            .map(|user| (user.name.clone(), user))
            .collect();
        if let Some(own) = &mut own {
            // Clients and brokers have the same default name. The default password must not replace
            // a chosen one.
            if own.has_default_password()
                && let Some(client) = admitted.get(&own.name)
            {
                *own = client.clone();
            }
            admitted.insert(own.name.clone(), own.clone());
        }
        Ok(Logins { admitted, own })
    }

    fn client_users(&mut self, allows_default: bool) -> Result<Vec<User>, ConfigError> {
        let has_old_names = !CLIENTS.is_set(self.variables) && OLD_CLIENTS.is_set(self.variables);
        let role = if has_old_names { OLD_CLIENTS } else { CLIENTS };
        let Some((names, passwords)) = self.read_role(&role, allows_default)? else {
            return Ok(Vec::new());
        };

        let names = items(&names);
        let passwords = items(&passwords);
        if names.len() != passwords.len() || names.is_empty() {
            let sentence = format!(
                "it must have one password for each user in {}; commas, semicolons and blanks \
                 separate them",
                role.users
            );
            return Err(refuse(role.passwords, &sentence));
        }

        let mut users = Vec::new();
        for (name, password) in names.into_iter().zip(passwords) {
            users.push(User {
                name,
                password,
                variable: role.passwords,
            });
        }
        Ok(users)
    }

    fn node_user(
        &mut self,
        role: &Role,
        allows_default: bool,
    ) -> Result<Option<User>, ConfigError> {
        let login = self.read_role(role, allows_default)?;
        Ok(login.map(|(name, password)| User {
            name,
            password,
            variable: role.passwords,
        }))
    }

    /// The values of the role's two variables, or their defaults.
    fn read_role(
        &mut self,
        role: &Role,
        allows_default: bool,
    ) -> Result<Option<(String, String)>, ConfigError> {
        let users = self
            .variables
            .read(role.users)?
            .unwrap_or_else(|| role.default_user.to_owned());
        let passwords = self.variables.read(role.passwords)?;

        // The image exports its defaults, so they are no choice of the operator even if they are
        // set.
        let is_default = passwords
            .as_deref()
            .is_none_or(|text| text == DEFAULT_PASSWORD && users == role.default_user);
        if is_default && !allows_default {
            return Ok(None);
        }
        if let Some(passwords) = passwords {
            return Ok(Some((users, passwords)));
        }

        // A secret that was not filled in, or that is under a wrong name, must not become the
        // default password.
        if self.variables.all().contains_key(role.passwords) {
            return Err(refuse(role.passwords, "it is empty"));
        }
        self.refuse_misspelt(role.passwords, role.passwords_key)?;
        Ok(Some((users, DEFAULT_PASSWORD.to_owned())))
    }
}

fn prefix(listener: &str) -> String {
    format!("listener.name.{}.", listener.to_ascii_lowercase())
}

fn items(list: &str) -> Vec<String> {
    let is_separator = |c: char| c == ',' || c == ';' || c.is_whitespace();
    list.split(is_separator)
        .filter(|item| !item.is_empty())
        .map(str::to_owned)
        .collect()
}

fn jaas_entry(mechanism: &str, logins: &Logins) -> String {
    let is_plain = mechanism == "PLAIN";
    let module = if is_plain {
        "plain.PlainLoginModule"
    } else {
        "scram.ScramLoginModule"
    };
    let mut entry = format!("org.apache.kafka.common.security.{module} required");

    if let Some(own) = &logins.own {
        entry += &format!(
            " username={} password={}",
            quoted(&own.name),
            quoted(&own.password)
        );
    }
    if is_plain {
        for user in logins.admitted.values() {
            let option = format!("user_{}", user.name);
            entry += &format!(" {}={}", quoted(&option), quoted(&user.password));
        }
    }
    entry + ";"
}

/// `text` as one word of JAAS, whatever characters it has.
fn quoted(text: &str) -> String {
    let escaped = text
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n");
    format!("\"{escaped}\"")
}
