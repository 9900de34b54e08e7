//! Topics and their partitions.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use milena_access::{Need, Operation};
use milena_admin::is_internal;
use milena_client::{Configured, TopicInfo};
use milena_types::{NodeId, TopicName, TopicPartition};
use serde_json::{Value as Json, json};

use super::cluster::visible_cluster;
use super::health::{Health, is_healthy};
use super::settings;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::history::{Scope, Series};
use crate::page::Page;
use crate::permissions::{self, Coordinated};
use crate::position::Position;
use crate::sampler::Sample;

/// The most groups that the page of a topic names.
const GROUPS_MAX: usize = 1000;
/// A longer list does not wait for the first sample. Its sizes come with the next refresh.
const AWAITED_TOPICS_MAX: usize = 1000;

struct Summary {
    name: TopicName,
    is_internal: bool,
    replication_factor: usize,
    health: Health,
    records: Option<i64>,
    bytes: Option<u64>,
    rate: Option<f64>,
}

impl Summary {
    fn new(name: &TopicName, topic: &TopicInfo, sample: &Sample) -> Summary {
        let scope = Scope::Topic(name.clone());
        let first = topic.partitions.values().next();
        Summary {
            name: name.clone(),
            is_internal: is_internal(name, topic),
            replication_factor: first.map_or(0, |partition| partition.replicas.len()),
            health: Health::of(topic),
            records: sample.records.get(name).copied(),
            bytes: sample.sizes.get(&scope).copied(),
            rate: sample.rates.get(&scope).copied(),
        }
    }

    fn json(&self) -> Json {
        json!({
            "name": self.name.as_str(),
            "is_internal": self.is_internal,
            "partitions": self.health.partitions,
            "replication_factor": self.replication_factor,
            "under_replicated": self.health.under_replicated,
            "offline": self.health.offline,
            "records": self.records,
            "bytes": self.bytes,
            "rate": self.rate,
        })
    }
}

pub async fn list(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let shows_internal = call.target.flag("internal");
    let rank: fn(&Summary) -> (u64, usize) = match call.text("sort").unwrap_or("name") {
        "name" => |_| (0, 0),
        "bytes" => |topic| (topic.bytes.unwrap_or(0), 0),
        "rate" => |topic| ((topic.rate.unwrap_or(0.0) * 1000.0) as u64, 0),
        "partitions" => |topic| (0, topic.health.partitions),
        "health" => |topic| (topic.health.offline as u64, topic.health.under_replicated),
        _ => {
            let message = "`sort` must be name, bytes, rate, partitions or health.";
            return Err(Error::invalid(message));
        }
    };

    let cluster = visible_cluster(call).await?;
    let sample = if cluster.topics.len() > AWAITED_TOPICS_MAX {
        call.context.sampler.current()
    } else {
        call.context.sampler.latest().await
    };

    let mut topics = Vec::new();
    for (name, topic) in &cluster.topics {
        if (shows_internal || !is_internal(name, topic)) && page.matches(name.as_str()) {
            topics.push(Summary::new(name, topic, &sample));
        }
    }

    // Topics of the same rank stay in the order of their names.
    topics.sort_by_key(|topic| Reverse(rank(topic)));
    Ok(page.json(&topics, Summary::json))
}

pub async fn describe(call: &Call<'_>) -> Result<Json> {
    let (name, topic) = requested(call).await?;
    let sampler = &call.context.sampler;
    let sample = sampler.latest().await;

    let readers = readers(call, &sample, &name).await?;
    let mut groups = Vec::new();
    for (group, found) in &sample.groups {
        if readers.contains(group) && groups.len() < GROUPS_MAX {
            groups.push(json!({ "name": group, "lag": found.lags.get(&name) }));
        }
    }

    let need = Need::topic(Operation::DescribeConfigs, &name);
    let settings = settings::list(call, Configured::Topic(name.as_str()), need).await?;

    let mut json = Summary::new(&name, &topic, &sample).json();
    json["settings"] = settings.into();
    json["groups"] = groups.into();
    json["records_per_second"] = json!(sampler.points(Series::Rate(Scope::Topic(name.clone()))));
    json["size"] = json!(sampler.points(Series::Size(Scope::Topic(name))));
    Ok(json)
}

/// The groups with offsets in `topic` that the user may describe.
pub async fn readers(
    call: &Call<'_>,
    sample: &Sample,
    topic: &TopicName,
) -> Result<BTreeSet<String>> {
    let mut readers = Vec::new();
    for (group, found) in &sample.groups {
        if found.lags.contains_key(topic) {
            readers.push(group.clone());
        }
    }
    permissions::visible(&call.caller, Coordinated::Group, readers).await
}

pub async fn partitions(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let (name, topic) = requested(call).await?;
    let shows_healthy = !call.target.flag("unhealthy");

    let mut all = Vec::new();
    for (&partition, state) in &topic.partitions {
        if (shows_healthy || !is_healthy(state)) && page.matches(&partition.to_string()) {
            let topic = name.clone();
            all.push((TopicPartition { topic, partition }, state));
        }
    }

    let mut online = BTreeSet::new();
    for (partition, state) in page.slice(&all) {
        if state.leader != NodeId::NONE {
            online.insert(partition.clone());
        }
    }

    // If the leaders do not answer, the page still shows which brokers they are.
    let logs = Position::End.locate(call.client(), &online).await;
    let logs = logs.unwrap_or_default();
    let sample = call.context.sampler.latest().await;

    let ids = |nodes: &[NodeId]| Json::from_iter(nodes.iter().map(|node| node.get()));
    Ok(page.json(&all, |(partition, state)| {
        let log = logs.get(partition).and_then(|log| log.as_ref().ok());
        json!({
            "partition": partition.partition.get(),
            "leader": (state.leader != NodeId::NONE).then_some(state.leader.get()),
            "replicas": ids(&state.replicas),
            "isr": ids(&state.isr),
            "start": log.map(|log| log.start.get()),
            "end": log.map(|log| log.end.get()),
            "bytes": sample.partition_sizes.get(partition),
        })
    }))
}

async fn requested(call: &Call<'_>) -> Result<(TopicName, TopicInfo)> {
    let name = call.topic_name()?;
    let needs = [Need::topic(Operation::Describe, &name)];
    call.caller.require(&needs).await?;

    let topic = call.describe_topic(&name).await?;
    Ok((name, topic))
}
