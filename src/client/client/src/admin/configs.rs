//! Describes and changes the configuration of topics, brokers and groups.

use std::collections::BTreeMap;

use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId, TopicName};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::incremental_alter_configs_response::IncrementalAlterConfigsResponse;

use super::acls::check;
use crate::{Client, ClientError};

// Kafka's codes for resource types, for the sources of values, and for changes.
const RESOURCE_TOPIC: i8 = 2;
const RESOURCE_BROKER: i8 = 4;
const RESOURCE_GROUP: i8 = 32;
const SOURCE_TOPIC: i8 = 1;
const SOURCE_DYNAMIC_BROKER: i8 = 2;
const SOURCE_DYNAMIC_DEFAULT_BROKER: i8 = 3;
const SOURCE_STATIC_BROKER: i8 = 4;
const SOURCE_GROUP: i8 = 8;
const OPERATION_SET: i8 = 0;
const OPERATION_DELETE: i8 = 1;

/// The most topics whose configuration one request asks for.
const TOPICS_PER_REQUEST: usize = 1_000;

/// A resource that has a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Configured<'a> {
    /// The topic of this name.
    Topic(&'a str),
    /// One broker. Its values apply while it runs.
    Broker(NodeId),
    /// The default for all brokers.
    Brokers,
}

/// A resource as requests name it.
struct Resource {
    /// Kafka's resource type.
    kind: i8,
    name: Str,
    /// Kafka's config source for values that were set on this resource.
    source: i8,
    /// The broker that must be asked, if it cannot be any.
    broker: Option<NodeId>,
    /// Its name in messages.
    shown: String,
}

impl Resource {
    fn of(of: Configured<'_>) -> Resource {
        let (kind, name, source, broker) = match of {
            Configured::Topic(name) => (RESOURCE_TOPIC, Str::copy_from(name), SOURCE_TOPIC, None),
            Configured::Broker(id) => {
                let name = Str::from(id.to_string());
                (RESOURCE_BROKER, name, SOURCE_DYNAMIC_BROKER, Some(id))
            }
            Configured::Brokers => {
                let name = Str::default();
                (RESOURCE_BROKER, name, SOURCE_DYNAMIC_DEFAULT_BROKER, None)
            }
        };
        Resource {
            kind,
            name,
            source,
            broker,
            shown: of.to_string(),
        }
    }

    fn group(id: &str) -> Resource {
        Resource {
            kind: RESOURCE_GROUP,
            name: Str::copy_from(id),
            source: SOURCE_GROUP,
            broker: None,
            shown: format!("group {id}"),
        }
    }
}

impl std::fmt::Display for Configured<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Configured::Topic(name) => write!(f, "topic {name}"),
            Configured::Broker(id) => write!(f, "broker {id}"),
            Configured::Brokers => f.write_str("all brokers"),
        }
    }
}

/// A change of one configuration key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// Sets the key to this value.
    Set(String, String),
    /// Removes the value, so that the default applies again.
    Unset(String),
}

impl ConfigChange {
    fn to_wire(&self) -> AlterableConfig {
        match self {
            ConfigChange::Set(name, value) => AlterableConfig {
                name: Str::copy_from(name),
                config_operation: OPERATION_SET,
                value: Some(Str::copy_from(value)),
                ..Default::default()
            },
            ConfigChange::Unset(name) => AlterableConfig {
                name: Str::copy_from(name),
                config_operation: OPERATION_DELETE,
                value: None,
                ..Default::default()
            },
        }
    }
}

/// A configuration value in effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSetting {
    /// The key.
    pub name: String,
    /// The value; `None` if there is none, or if it is sensitive.
    pub value: Option<String>,
    /// Whether it was set on this resource.
    pub is_own: bool,
}

/// Where a configuration value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingSource {
    /// It was set for the topic.
    Topic,
    /// It was set for the broker while it ran.
    Broker,
    /// It was set for all brokers.
    AllBrokers,
    /// The broker was started with it.
    Properties,
    /// Nobody set it.
    Default,
}

impl SettingSource {
    fn from_wire(source: i8) -> SettingSource {
        match source {
            SOURCE_TOPIC => SettingSource::Topic,
            SOURCE_DYNAMIC_BROKER => SettingSource::Broker,
            SOURCE_DYNAMIC_DEFAULT_BROKER => SettingSource::AllBrokers,
            SOURCE_STATIC_BROKER => SettingSource::Properties,
            _ => SettingSource::Default,
        }
    }
}

impl Client {
    /// Applies all of `changes` or none. Repeating this request is harmless, so it is repeated when
    /// its outcome is unknown.
    pub async fn alter(
        &self,
        of: Configured<'_>,
        changes: &[ConfigChange],
    ) -> Result<(), ClientError> {
        self.alter_resource(&Resource::of(of), changes).await
    }

    /// Like [`Client::alter`], for a group of any type. The group need not exist yet.
    pub async fn alter_group(
        &self,
        group: &str,
        changes: &[ConfigChange],
    ) -> Result<(), ClientError> {
        self.alter_resource(&Resource::group(group), changes).await
    }

    async fn alter_resource(
        &self,
        of: &Resource,
        changes: &[ConfigChange],
    ) -> Result<(), ClientError> {
        let resource = AlterConfigsResource {
            resource_type: of.kind,
            resource_name: of.name.clone(),
            configs: changes.iter().map(ConfigChange::to_wire).collect(),
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        };
        let what = format!("altering {}", of.shown);

        let mut retry = self.retry_change("altering a configuration");
        loop {
            let reply = match self.send_alteration(of, &request).await {
                Ok(reply) => reply,
                Err(error) => {
                    retry.after(error, None).await?;
                    continue;
                }
            };

            let result = reply
                .responses
                .first()
                .ok_or_else(|| missing_result(&what))?;
            match check(&what, result.error_code, result.error_message.as_ref()) {
                Err(error) if is_transient(&error) => retry.after(error, None).await?,
                outcome => return outcome,
            }
        }
    }

    /// Sends `request` to the broker that it concerns, which checks it against its own properties.
    /// If that broker is down, or for other resources, any broker takes it.
    async fn send_alteration(
        &self,
        of: &Resource,
        request: &IncrementalAlterConfigsRequest,
    ) -> Result<IncrementalAlterConfigsResponse, ClientError> {
        if let Some(id) = of.broker
            && self.describe_cluster().await.is_ok()
            && let Ok(connection) = self.connection(id).await
        {
            return Ok(connection.call(request).await?);
        }
        self.call_any(request).await
    }

    /// The values of `keys` that are in effect for each of `topics`. Topics that do not exist are
    /// left out.
    pub async fn topic_settings(
        &self,
        topics: &[TopicName],
        keys: &[&str],
    ) -> Result<BTreeMap<TopicName, Vec<ConfigSetting>>, ClientError> {
        let keys: Vec<Str> = keys.iter().map(|key| Str::copy_from(key)).collect();

        let mut all = BTreeMap::new();
        for topics in topics.chunks(TOPICS_PER_REQUEST) {
            let resources = topics.iter().map(|topic| DescribeConfigsResource {
                resource_type: RESOURCE_TOPIC,
                resource_name: Str::from(topic),
                configuration_keys: Some(keys.clone()),
                ..Default::default()
            });
            let request = DescribeConfigsRequest {
                resources: resources.collect(),
                ..Default::default()
            };

            let retry = self.retry("describing a configuration");
            let described = self
                .ask_any(retry, &request, |reply| settings_by_topic(&reply.results))
                .await?;
            all.extend(described);
        }

        Ok(all)
    }

    /// All values in effect, by key. For [`Configured::Brokers`], the values that were set as
    /// defaults. A broker is asked directly.
    pub fn settings<'a>(
        &'a self,
        of: Configured<'a>,
    ) -> BoxFuture<'a, Result<Vec<ConfigSetting>, ClientError>> {
        Box::pin(async move {
            let all = self.settings_with_sources(of).await?;
            Ok(all.into_iter().map(|(setting, _)| setting).collect())
        })
    }

    /// As [`Client::settings`], with the source of each value.
    pub async fn settings_with_sources(
        &self,
        of: Configured<'_>,
    ) -> Result<Vec<(ConfigSetting, SettingSource)>, ClientError> {
        self.describe_resource(&Resource::of(of)).await
    }

    /// All values in effect for a group of any type, by key.
    pub async fn group_settings(&self, group: &str) -> Result<Vec<ConfigSetting>, ClientError> {
        let all = self.describe_resource(&Resource::group(group)).await?;
        Ok(all.into_iter().map(|(setting, _)| setting).collect())
    }

    async fn describe_resource(
        &self,
        of: &Resource,
    ) -> Result<Vec<(ConfigSetting, SettingSource)>, ClientError> {
        let resource = DescribeConfigsResource {
            resource_type: of.kind,
            resource_name: of.name.clone(),
            configuration_keys: None,
            ..Default::default()
        };
        let request = DescribeConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        };
        let what = format!("describing {}", of.shown);

        let mut retry = self.retry("describing a configuration");
        loop {
            let attempt = async {
                let connection = match of.broker {
                    Some(id) => {
                        // A broker that has just started may be missing from the last metadata.
                        self.describe_cluster().await?;
                        self.connection(id).await?
                    }
                    None => self.any_connection().await?,
                };
                Ok(connection.call(&request).await?)
            };

            let reply = match attempt.await {
                Ok(reply) => reply,
                Err(error) => {
                    retry.after(error, None).await?;
                    continue;
                }
            };

            let result = reply.results.first().ok_or_else(|| missing_result(&what))?;
            match check(&what, result.error_code, result.error_message.as_ref()) {
                Ok(()) => {
                    let settings = result.configs.iter().map(|config| {
                        let source = SettingSource::from_wire(config.config_source);
                        (setting(config, of), source)
                    });
                    return Ok(settings.collect());
                }
                Err(error) if is_transient(&error) => retry.after(error, None).await?,
                Err(error) => return Err(error),
            }
        }
    }
}

fn setting(config: &DescribeConfigsResourceResult, of: &Resource) -> ConfigSetting {
    ConfigSetting {
        name: config.name.to_string(),
        value: config.value.as_ref().map(Str::to_string),
        is_own: config.config_source == of.source,
    }
}

fn settings_by_topic(
    results: &[DescribeConfigsResult],
) -> Result<Vec<(TopicName, Vec<ConfigSetting>)>, ClientError> {
    let mut topics = Vec::new();
    for result in results {
        let Ok(topic) = TopicName::new(&result.resource_name) else {
            continue;
        };
        if result.error_code == ErrorCode::UnknownTopicOrPartition.code() {
            continue;
        }

        let of = Resource::of(Configured::Topic(topic.as_str()));
        let what = format!("describing {}", of.shown);
        check(&what, result.error_code, result.error_message.as_ref())?;

        let configs = result.configs.iter();
        let settings = configs.map(|config| setting(config, &of)).collect();
        topics.push((topic, settings));
    }

    Ok(topics)
}

/// Whether the request should be repeated after this error of a resource. Kafka counts an unknown
/// topic as retriable, but here it means that the topic does not exist.
fn is_transient(error: &ClientError) -> bool {
    error
        .code()
        .is_some_and(|code| code.is_retriable() && code != ErrorCode::UnknownTopicOrPartition)
}

fn missing_result(what: &str) -> ClientError {
    ClientError::api(what.to_owned(), ErrorCode::UnknownServerError.code())
}
