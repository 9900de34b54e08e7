//! The variables of a node's process: reads those that are not keys, and finds requests for
//! protection among those that nothing has read.

use std::collections::{BTreeMap, BTreeSet};

use super::{CLIENT_AUTH, is_off, key_of};
use crate::key::{Key, Kind};
use crate::network::Network;
use crate::sources::environment::layers::Layers;
use crate::sources::properties::decode;
use crate::{ConfigError, ConfigSources, InvalidConfig, Origin, broker_key, keys, unknown_keys};

/// The default of `sasl.enabled.mechanisms` in Bitnami's image, which exports it on every node.
pub(super) const IMAGE_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";

/// All variables, and which of them were read.
pub(crate) struct Variables<'s> {
    all: BTreeMap<String, String>,
    read: BTreeSet<String>,
    sources: &'s dyn ConfigSources,
}

impl<'s> Variables<'s> {
    pub(crate) fn new(
        all: impl IntoIterator<Item = (String, String)>,
        sources: &'s dyn ConfigSources,
    ) -> Variables<'s> {
        Variables {
            all: all.into_iter().collect(),
            read: BTreeSet::new(),
            sources,
        }
    }

    pub(crate) fn all(&self) -> &BTreeMap<String, String> {
        &self.all
    }

    /// Whether `name` or `name_FILE` has a value.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.text(name)
            .or_else(|| self.text(&format!("{name}_FILE")))
            .is_some()
    }

    /// The value of `name`, or `None` if it is blank. As in Bitnami's image, the content of the
    /// file that `name_FILE` names overrides it. The image goes on with a default if it cannot read
    /// the file; this fails.
    pub(crate) fn read(&mut self, name: &str) -> Result<Option<String>, ConfigError> {
        let of_file = format!("{name}_FILE");
        self.read.extend([name.to_owned(), of_file.clone()]);

        let path = match self.text(&of_file) {
            Some(path) if name.starts_with("KAFKA_") => path,
            _ => return Ok(self.text(name).map(str::to_owned)),
        };

        // The path is not shown, since the password itself may have been put there.
        match self.file(path) {
            Ok(Some(text)) if !text.trim().is_empty() => Ok(Some(text.trim().to_owned())),
            _ => Err(refuse(
                &of_file,
                "it must name a readable file that is not empty",
            )),
        }
    }

    pub(crate) fn mark_as_read(&mut self, name: &str) {
        self.read.insert(name.to_owned());
    }

    pub(crate) fn was_read(&self, name: &str) -> bool {
        self.read.contains(name)
    }

    /// The text of the file at `path`, or `None` if there is none.
    pub(crate) fn file(&self, path: &str) -> Result<Option<String>, String> {
        Ok(self.sources.file(path)?.map(|bytes| decode(&bytes)))
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.all
            .get(name)
            .map(|value| value.trim())
            .filter(|value| !value.is_empty())
    }

    /// Fails for a variable that sets a security key of this node in a way that would be lost: its
    /// name is misspelt, or another variable contradicts it. Variables of other programs pass.
    pub(crate) fn check(&self, network: &Network, layers: &Layers) -> Result<(), ConfigError> {
        for (name, value) in &self.all {
            let value = value.trim();
            let Some(key) = key_of(&name.to_ascii_uppercase()) else {
                continue;
            };
            if value.is_empty() {
                continue;
            }

            let is_setting =
                name.starts_with("KAFKA_") && (broker_key(&key).is_some() || keys::is_open(&key));
            if (is_setting || self.was_read(name)) && value.contains(char::REPLACEMENT_CHARACTER) {
                return Err(refuse(name, "its value is not UTF-8"));
            }
            if is_setting {
                self.check_twin(name, &key, network)?;
                continue;
            }
            if self.was_read(name) {
                continue;
            }

            // Only Bitnami's own variables can be read from a file, but a start script may have
            // read another.
            let of_file = key.strip_suffix(".file");
            let Some(meant) = unknown_keys::meant_security_key(of_file.unwrap_or(&key)) else {
                continue;
            };
            let is_met = layers
                .value(meant)
                .is_some_and(|set| set == value || of_file.is_some());
            let asks_for_nothing = meant == CLIENT_AUTH && is_off(value);
            if network.uses(meant) && !is_met && !asks_for_nothing {
                let sentence =
                    format!("this variable sets no key; did you mean one for `{meant}`?");
                return Err(refuse(name, &sentence));
            }
        }

        Ok(())
    }

    /// Fails if `name` is `KAFKA_CFG_X`, and `KAFKA_X` gives the same security key another value.
    fn check_twin(&self, name: &str, key: &str, network: &Network) -> Result<(), ConfigError> {
        let Some(rest) = name.strip_prefix("KAFKA_CFG_") else {
            return Ok(());
        };
        let Some(used) = keys::security_key(key).filter(|key| network.uses(key.name())) else {
            return Ok(());
        };

        let twin = format!("KAFKA_{rest}");
        let (Some(own), Some(other)) = (self.text(name), self.text(&twin)) else {
            return Ok(());
        };

        let is_image_default = own == IMAGE_MECHANISMS;
        if !is_image_default && requests(used, own) != requests(used, other) {
            let sentence = format!("{twin} gives `{key}` another value; remove one of them");
            return Err(refuse(name, &sentence));
        }
        Ok(())
    }
}

/// What `value` asks for. The order and case of a list do not count, nor do the plaintext listeners
/// of the map.
fn requests(key: &Key, value: &str) -> BTreeSet<String> {
    let is_map = key.name() == "listener.security.protocol.map";
    if !is_map && !matches!(key.kind(), Kind::Boolean | Kind::List) {
        return BTreeSet::from([value.to_owned()]);
    }

    let items = value
        .split(',')
        .map(|item| item.trim().to_ascii_uppercase());
    items.filter(|item| !item.ends_with(":PLAINTEXT")).collect()
}

/// The error that says `sentence` about `variable`.
pub(super) fn refuse(variable: &str, sentence: &str) -> ConfigError {
    ConfigError::Invalid {
        origin: Origin::Environment(variable.into()),
        invalid: InvalidConfig::Conflict(sentence.to_owned()),
    }
}
