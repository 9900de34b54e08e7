//! What a request would do to the dynamic settings of brokers. A broker checks this before it
//! forwards the request, because only it knows its properties, its files and its ports.

use std::collections::BTreeMap;

use milena_config::is_listener_rule;
use milena_wire::Str;

use super::alter_configs::{DELETE, altered_under};
use super::replace_configs::changes;
use crate::image::{ConfigResource, Image};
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
        let mut set: Vec<(i8, &Str)> = Vec::new();
        match self {
            Request::AlterConfigs(request) => {
                for resource in &request.resources {
                    let configs = resource
                        .configs
                        .iter()
                        .filter(|config| config.config_operation != DELETE);
                    set.extend(configs.map(|config| (resource.resource_type, &config.name)));
                }
            }
            Request::ReplaceConfigs(request) => {
                for resource in &request.resources {
                    let configs = resource.configs.iter();
                    set.extend(configs.map(|config| (resource.resource_type, &config.name)));
                }
            }
            _ => {}
        }

        set.into_iter()
            .find(|(kind, name)| *kind == ConfigResource::BROKER && is_wanted(name.as_str()))
            .map(|(_, name)| name.as_str())
    }
}
