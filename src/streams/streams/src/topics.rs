//! The topics of a topology: what the group is told about them, and what is checked before an
//! instance starts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, ClientError, InternalTopic, StreamsTopology, TopicName};
use milena_streams_core::Topology;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use crate::instance::BACKOFF;
use crate::{StreamsConfig, StreamsError};

/// How often a topic is looked up before it counts as missing. A broker may not know yet of one
/// that is new.
const LOOKUPS: u32 = 5;
/// The type of groups in requests about configurations.
const GROUP_RESOURCE: i8 = 32;
const STANDBY_KEY: &str = "streams.num.standby.replicas";
/// How long retriable errors are retried when the number of standby replicas is set.
const STANDBY_TIMEOUT: Duration = Duration::from_secs(60);

/// The topology as the coordinator needs it.
pub(crate) fn for_group(topology: &Topology, config: &StreamsConfig) -> StreamsTopology {
    let internal = |partitions, configs: &BTreeMap<String, String>| InternalTopic {
        partitions,
        replication_factor: config.replication_factor,
        configs: configs.clone(),
    };

    let names = |topics: &BTreeSet<TopicName>| topics.iter().map(TopicName::to_string).collect();

    let mut described = StreamsTopology::default();
    for (id, subtopology) in topology.subtopologies().iter().enumerate() {
        let mut entry = milena_client::Subtopology::default();
        for source in &subtopology.sources {
            let name = source.topic.to_string();
            if let Some(repartition) = &source.repartition {
                let topic = internal(repartition.partitions, &repartition.configs);
                entry.repartition_sources.insert(name, topic);
            } else {
                entry.sources.insert(name);
            }
        }

        for store in &subtopology.stores {
            if let Some(changelog) = &store.changelog {
                let topic = internal(None, &changelog.configs);
                entry.changelogs.insert(changelog.topic.to_string(), topic);
            }
        }

        entry.repartition_sinks = names(&subtopology.repartition_sinks);
        entry.copartitioned = subtopology.copartitioned.iter().map(names).collect();
        described.insert(id.to_string(), entry);
    }
    described
}

/// The topics that the user creates.
fn user_topics(topology: &Topology, config: &StreamsConfig) -> BTreeSet<TopicName> {
    let mut topics = BTreeSet::new();
    for subtopology in topology.subtopologies() {
        for source in &subtopology.sources {
            if source.repartition.is_none() {
                topics.insert(source.topic.clone());
            }
        }
        topics.extend(subtopology.sinks.iter().cloned());
    }

    // The changelog of a global store is the topic that it reads.
    for store in topology.global_stores() {
        if let Some(changelog) = &store.changelog {
            topics.insert(changelog.topic.clone());
        }
    }

    topics.extend(config.dead_letter_topic.clone());
    topics
}

/// Fails if a topic that the user has to create is missing, or if joined topics differ in their
/// partitions.
pub(crate) async fn check(
    client: &Client,
    topology: &Topology,
    config: &StreamsConfig,
) -> Result<(), StreamsError> {
    let mut missing = user_topics(topology, config);
    let mut counts = BTreeMap::new();
    for attempt in 0..LOOKUPS {
        if attempt > 0 && !missing.is_empty() {
            client.runtime().sleep(BACKOFF).await;
        }

        for topic in missing.clone() {
            match client.describe_topics(std::slice::from_ref(&topic)).await {
                Ok(cluster) => {
                    for (name, info) in cluster.topics {
                        counts.insert(name, info.partitions.len());
                    }
                }
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                Err(error) => return Err(error.into()),
            }
        }

        missing.retain(|topic| !counts.contains_key(topic));
    }

    if !missing.is_empty() {
        let names = Vec::from_iter(missing.iter().map(TopicName::as_str)).join(", ");
        return Err(StreamsError::Topics(format!(
            "the application needs topics that do not exist; create them first: {names}"
        )));
    }

    check_copartitioning(topology, &counts)
}

/// Fails if joined topics differ in their numbers of partitions. `counts` has only the user's
/// topics.
fn check_copartitioning(
    topology: &Topology,
    counts: &BTreeMap<TopicName, usize>,
) -> Result<(), StreamsError> {
    let subtopologies = topology.subtopologies();
    for joined in subtopologies
        .iter()
        .flat_map(|subtopology| &subtopology.copartitioned)
    {
        let known: Vec<_> = joined
            .iter()
            .filter_map(|topic| Some((topic, counts.get(topic)?)))
            .collect();

        if known.windows(2).any(|pair| pair[0].1 != pair[1].1) {
            let counts = known
                .iter()
                .map(|(topic, count)| format!("{topic} has {count}"));
            let counts = Vec::from_iter(counts).join(", ");
            return Err(StreamsError::Topics(format!(
                "joined topics need the same number of partitions, but {counts}; \
                 repartition one side before the join"
            )));
        }
    }

    Ok(())
}

/// In a streams group, the number of standby replicas is a setting of the group.
pub(crate) async fn set_standby_replicas(
    client: &Client,
    group: &str,
    count: u16,
) -> Result<(), StreamsError> {
    let resource = AlterConfigsResource {
        resource_type: GROUP_RESOURCE,
        resource_name: Str::copy_from(group),
        configs: vec![AlterableConfig {
            name: Str::from_static(STANDBY_KEY),
            value: Some(Str::copy_from(&count.to_string())),
            ..Default::default()
        }],
        ..Default::default()
    };

    let request = IncrementalAlterConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    };

    let what = || format!("setting {STANDBY_KEY} of group {group:?} to num.standby.replicas");
    let attempt = || async {
        let reply = client.any_connection().await?.call(&request).await?;
        let answer = reply
            .responses
            .first()
            .ok_or_else(|| ClientError::Incomplete(what()))?;

        match ErrorCode::from_wire(answer.error_code).unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None => Ok(()),
            code => Err(ClientError::Api {
                what: what(),
                code,
                message: answer.error_message.as_ref().map(Str::to_string),
            }),
        }
    };

    let until = client.runtime().clock.now().after(STANDBY_TIMEOUT);
    loop {
        match attempt().await {
            Err(error) if error.is_retriable() && client.runtime().clock.now() < until => {
                client.runtime().sleep(BACKOFF).await
            }
            result => return Ok(result?),
        }
    }
}
