//! What a request would do to the dynamic settings of brokers. A broker checks this before it
//! forwards the request, because only it knows its properties, its files and its ports.

use std::collections::BTreeMap;

use milena_config::is_listener_rule;
use milena_types::NodeId;
use milena_wire::Str;

use super::alter_configs::{DELETE, SUBTRACT, altered_under};
use super::cordons;
use super::replace_configs::changes;
use crate::api_error::ApiError;
use crate::image::{CORDONED_LOG_DIRS, ConfigResource, Image};
use crate::requests::Request;
use crate::settings::ConfigRules;

/// The change of one broker's settings, or of the defaults of all.
#[derive(Clone, PartialEq, Eq)]
pub struct BrokerChange {
    /// The id of the broker as the request has it; empty for all brokers.
    pub name: String,
    /// Its dynamic settings afterwards.
    pub after: BTreeMap<String, String>,
}

impl BrokerChange {
    /// Checks the cordon of a change that arrives at another broker than the one that it names.
    /// `stored` are the dynamic settings of the named broker.
    pub fn check_foreign_cordon(&self, stored: &BTreeMap<String, String>) -> Result<(), ApiError> {
        match self.after.get(CORDONED_LOG_DIRS) {
            Some(value) => cordons::check_direct(stored.get(CORDONED_LOG_DIRS), value),
            None => Ok(()),
        }
    }
}

/// A key of a broker that a request sets, or whose list it changes.
struct NamedKey<'a> {
    broker: &'a str,
    key: &'a str,
    /// The value or the items that the key gets; `None` if it only loses items.
    added: Option<&'a str>,
}

impl Request {
    /// Its changes of brokers, in `image`. Those that the controller will refuse for their form are
    /// left out, and so are repeated ones.
    pub fn broker_changes(&self, image: &Image, rules: &dyn ConfigRules) -> Vec<BrokerChange> {
        let mut resources = BTreeMap::new();
        match self {
            Request::AlterConfigs(request) => {
                for resource in &request.resources {
                    if resource.resource_type == ConfigResource::BROKER {
                        resources
                            .entry(resource.resource_name.to_string())
                            .or_insert_with(|| resource.clone());
                    }
                }
            }
            Request::ReplaceConfigs(request) => {
                for resource in &request.resources {
                    if resource.resource_type == ConfigResource::BROKER {
                        resources
                            .entry(resource.resource_name.to_string())
                            .or_insert_with(|| changes(image, resource, true));
                    }
                }
            }
            _ => {}
        }

        let mut all = Vec::new();
        for (name, resource) in resources {
            let broker = ConfigResource {
                kind: ConfigResource::BROKER,
                name,
            };
            if let Ok(after) = altered_under(rules, image.overrides(&broker), &resource) {
                all.push(BrokerChange {
                    name: broker.name,
                    after,
                });
            }
        }
        all
    }

    /// A key that it sets and that only the broker itself can check, if there is one.
    pub fn listener_rule(&self) -> Option<&str> {
        self.broker_key(is_listener_rule)
    }

    /// The first key that it sets for a broker and that `is_wanted`.
    pub fn broker_key(&self, is_wanted: fn(&str) -> bool) -> Option<&str> {
        let mut keys = self.broker_keys().into_iter().map(|named| named.key);
        keys.find(|key| is_wanted(key))
    }

    /// Whether it sets `cordoned.log.dirs`.
    pub fn sets_cordons(&self) -> bool {
        self.broker_key(|key| key == CORDONED_LOG_DIRS).is_some()
    }

    /// Checks the cordons of a request that no broker has seen.
    pub fn check_direct_cordons(&self, image: &Image) -> Result<(), ApiError> {
        for named in self.broker_keys() {
            if named.key == CORDONED_LOG_DIRS
                && let Some(added) = named.added
            {
                let stored = image.overrides(&ConfigResource {
                    kind: ConfigResource::BROKER,
                    name: named.broker.to_owned(),
                });
                cordons::check_direct(stored.get(CORDONED_LOG_DIRS), added)?;
            }
        }
        Ok(())
    }

    /// The values of `cordoned.log.dirs` that it sets, appends or subtracts for `broker`.
    pub fn cordons_mut(&mut self, broker: NodeId) -> Vec<&mut Str> {
        let broker = broker.to_string();
        let is_broker =
            |kind, name: &Str| kind == ConfigResource::BROKER && name.as_str() == broker;

        match self {
            Request::AlterConfigs(request) => request
                .resources
                .iter_mut()
                .filter(|resource| is_broker(resource.resource_type, &resource.resource_name))
                .flat_map(|resource| &mut resource.configs)
                .filter(|config| config.name.as_str() == CORDONED_LOG_DIRS)
                .filter_map(|config| config.value.as_mut())
                .collect(),
            Request::ReplaceConfigs(request) => request
                .resources
                .iter_mut()
                .filter(|resource| is_broker(resource.resource_type, &resource.resource_name))
                .flat_map(|resource| &mut resource.configs)
                .filter(|config| config.name.as_str() == CORDONED_LOG_DIRS)
                .filter_map(|config| config.value.as_mut())
                .collect(),
            _ => Vec::new(),
        }
    }

    fn broker_keys(&self) -> Vec<NamedKey<'_>> {
        let mut all = Vec::new();
        match self {
            Request::AlterConfigs(request) => {
                for resource in &request.resources {
                    if resource.resource_type != ConfigResource::BROKER {
                        continue;
                    }

                    for config in &resource.configs {
                        let added = match config.config_operation {
                            DELETE => continue,
                            SUBTRACT => None,
                            _ => config.value.as_deref(),
                        };
                        all.push(NamedKey {
                            broker: &resource.resource_name,
                            key: &config.name,
                            added,
                        });
                    }
                }
            }
            Request::ReplaceConfigs(request) => {
                for resource in &request.resources {
                    if resource.resource_type == ConfigResource::BROKER {
                        all.extend(resource.configs.iter().map(|config| NamedKey {
                            broker: &resource.resource_name,
                            key: &config.name,
                            added: config.value.as_deref(),
                        }));
                    }
                }
            }
            _ => {}
        }
        all
    }
}
