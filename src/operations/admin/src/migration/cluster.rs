//! Surveys a running cluster with Metadata, ApiVersions and DescribeConfigs.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, ClientError, Cluster, ConfigSetting, Configured, SettingSource};
use milena_config::{Origin, Setting, validate_topic_config};
use milena_metadata::METADATA_VERSION;
use milena_types::{NodeId, TopicName};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::api_versions_response::ApiVersionsResponse;
use milena_wire::{ApiKey, Str};

use crate::migration::Survey;
use crate::migration::node_settings::{self, value_of};
use crate::migration::survey::Versions;

/// The most topics whose settings are in memory at once.
const TOPICS_AT_ONCE: usize = 1_000;
/// The releases whose `message.format.version` means v0 or v1.
const OLD_FORMATS: [&str; 3] = ["0.8.", "0.9.", "0.10."];

impl Survey {
    /// Examines the brokers and topics of a cluster. Fails if a live broker cannot be reached.
    /// Settings that the user may not read are listed as unchecked.
    pub async fn of_cluster(client: &Client) -> Result<Survey, ClientError> {
        let cluster = client.list_topics().await?;
        let mut survey = Survey::default();

        let mut answers = Vec::new();
        for id in cluster.brokers.keys() {
            answers.push(api_versions(client, *id).await?);

            let broker = format!("broker {id}");
            match client.settings_with_sources(Configured::Broker(*id)).await {
                Ok(described) => survey.add_broker(&broker, described),
                Err(error) => survey.add_unknown_broker(&broker, &error.to_string()),
            }
        }
        survey.versions = Some(common_versions(&answers));

        for id in absent_brokers(&cluster) {
            survey.add_unknown_broker(&format!("broker {id}"), "it has replicas, but is down");
        }

        let topics: Vec<TopicName> = cluster.topics.into_keys().collect();
        for some in topics.chunks(TOPICS_AT_ONCE) {
            match client.topic_settings(some, &[]).await {
                Ok(described) => {
                    for (topic, settings) in described {
                        survey.add_topic(&format!("topic {topic}"), &settings);
                    }
                }
                Err(error) => {
                    let sentence = format!("the settings of topics: {error}");
                    survey.unchecked.add(None, &sentence);
                    survey.lacks_topic_settings = true;
                }
            }
        }

        survey.unchecked.add(
            None,
            "nodes that are only controllers, key stores, JAAS files and the format of old records",
        );
        Ok(survey)
    }

    pub(crate) fn add_broker(
        &mut self,
        broker: &str,
        described: Vec<(ConfigSetting, SettingSource)>,
    ) {
        let mut settings = Vec::new();
        let mut hidden = Vec::new();
        for (ConfigSetting { name, value, .. }, source) in described {
            if source == SettingSource::Default {
                continue;
            }

            match value {
                Some(value) => push(&mut settings, &name, &value),
                // Without its key or password, a listener with TLS would be refused.
                None if is_of_tls(&name) => push(&mut settings, &name, "hidden"),
                None => hidden.push(name),
            }
        }

        if !hidden.is_empty() {
            let sentence = format!("the hidden values of {}", hidden.join(", "));
            self.unchecked.add(Some(broker), &sentence);
        }

        // Hosted services and other implementations describe only a few settings.
        if value_of(&settings, "listeners").is_none()
            && value_of(&settings, "zookeeper.connect").is_none()
        {
            self.add_unknown_broker(broker, "it does not show how it was started");
            return;
        }

        // A plug-in's settings are hidden, and with them the address of its store.
        if value_of(&settings, "remote.log.storage.manager.class.name").is_some() {
            let store = "milena.remote.storage.url";
            settings.retain(|setting| setting.key != store);
            push(&mut settings, store, "s3://hidden");
            self.add_unknown_broker(broker, "whether Milena can read the tiered objects");
        }

        // The broker has run its providers already, and must not make us read local files.
        node_settings::examine(self, Some(broker), settings, None);
    }

    fn add_unknown_broker(&mut self, broker: &str, reason: &str) {
        self.lacks_settings = true;
        self.unchecked.add(Some(broker), reason);
    }

    pub(crate) fn add_topic(&mut self, topic: &str, settings: &[ConfigSetting]) {
        for setting in settings {
            let Some(value) = &setting.value else {
                continue;
            };

            let has_old_format = setting.name == "message.format.version"
                && OLD_FORMATS.iter().any(|old| value.starts_with(old));
            if has_old_format {
                let sentence =
                    "a message.format.version below 0.11 cannot be mirrored: use --exclude";
                self.cannot_be_mirrored.add(Some(topic), sentence);
            }

            if setting.is_own
                && let Err(invalid) = validate_topic_config(&setting.name, value)
            {
                self.ignored.add(Some(topic), &invalid.to_string());
            }
        }
    }
}

fn push(settings: &mut Vec<Setting>, key: &str, value: &str) {
    settings.push(Setting {
        key: key.to_owned(),
        value: value.to_owned(),
        origin: Origin::Described(settings.len()),
    });
}

fn is_of_tls(key: &str) -> bool {
    key.starts_with("ssl.") || (key.starts_with("listener.name.") && key.contains(".ssl."))
}

fn absent_brokers(cluster: &Cluster) -> BTreeSet<NodeId> {
    let mut absent = BTreeSet::new();
    for topic in cluster.topics.values() {
        for partition in topic.partitions.values() {
            absent.extend(partition.replicas.iter().copied());
        }
    }
    absent.retain(|id| !cluster.brokers.contains_key(id));
    absent
}

async fn api_versions(client: &Client, broker: NodeId) -> Result<ApiVersionsResponse, ClientError> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("milena"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    Ok(client.connection(broker).await?.call(&request).await?)
}

/// Brokers differ during an upgrade. The oldest software and the highest levels count.
fn common_versions(answers: &[ApiVersionsResponse]) -> Versions {
    let mut levels: BTreeMap<String, i16> = BTreeMap::new();
    for feature in answers.iter().flat_map(|answer| &answer.finalized_features) {
        let level = levels.entry(feature.name.to_string()).or_default();
        *level = feature.max_version_level.max(*level);
    }

    let metadata_versions = answers.iter().map(|answer| {
        let mut features = answer.supported_features.iter();
        let found = features.find(|feature| feature.name.as_str() == METADATA_VERSION);
        found.map_or(0, |feature| feature.max_version)
    });
    let metadata_apis = answers.iter().map(|answer| {
        let mut apis = answer.api_keys.iter();
        let found = apis.find(|api| api.api_key == ApiKey::Metadata.code());
        found.map_or(0, |api| api.max_version)
    });

    Versions {
        levels,
        supported_metadata_version: metadata_versions.min().unwrap_or(0),
        metadata_api: metadata_apis.min().unwrap_or(0),
    }
}
