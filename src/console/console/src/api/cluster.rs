//! The cluster and its brokers.

use std::collections::BTreeMap;

use milena_access::{Need, Operation};
use milena_client::{Cluster, Configured};
use milena_types::NodeId;
use serde_json::{Value as Json, json};

use super::health::Health;
use super::{mirrors, settings};
use crate::call::Call;
use crate::error::{Error, Result};
use crate::history::{Scope, Series};
use crate::permissions;

#[derive(Default)]
struct Broker {
    address: Option<String>,
    rack: Option<String>,
    is_alive: bool,
    leaders: usize,
    replicas: usize,
}

impl Broker {
    fn json(&self, id: NodeId, bytes: Option<&u64>) -> Json {
        json!({
            "id": id.get(),
            "address": self.address,
            "rack": self.rack,
            "is_fenced": !self.is_alive,
            "leaders": self.leaders,
            "replicas": self.replicas,
            "bytes": bytes,
        })
    }
}

pub async fn overview(call: &Call<'_>) -> Result<Json> {
    let cluster = visible_cluster(call).await?;
    let mut health = Health::default();
    for topic in cluster.topics.values() {
        health.add(topic);
    }

    // Sizes and rates include the topics that the user cannot see.
    let sees_all = permissions::allows(&call.caller, Need::cluster(Operation::Describe)).await?;
    let sampler = &call.context.sampler;
    let sample = sampler.latest().await;
    let size = |scope| sample.sizes.get(&scope).filter(|_| sees_all);
    let points = |series| match sees_all {
        true => sampler.points(series),
        false => Vec::new(),
    };

    let mut all = Vec::new();
    for (id, broker) in brokers(call, &cluster).await {
        all.push(broker.json(id, size(Scope::Broker(id))));
    }

    let mirrors = if sees_all {
        mirrors::list(call.client(), &cluster).await
    } else {
        None
    };

    let topics = cluster.topics.iter();
    let internal = topics.filter(|(name, topic)| milena_admin::is_internal(name, topic));

    Ok(json!({
        "id": cluster.cluster_id,
        "controller": cluster.controller.get(),
        "brokers": all,
        "mirrors": mirrors,
        "topics": cluster.topics.len(),
        "internal_topics": internal.count(),
        "partitions": health.partitions,
        "under_replicated": health.under_replicated,
        "offline": health.offline,
        "bytes": size(Scope::Cluster),
        "records_per_second": points(Series::Rate(Scope::Cluster)),
        "size": points(Series::Size(Scope::Cluster)),
    }))
}

pub async fn broker(call: &Call<'_>) -> Result<Json> {
    let id = call.number("name")?.map(NodeId);
    let id = id.ok_or_else(|| Error::invalid("`name` must be the id of a broker."))?;
    let needs = [Need::cluster(Operation::Describe)];
    call.caller.require(&needs).await?;

    let cluster = visible_cluster(call).await?;
    let Some(broker) = brokers(call, &cluster).await.remove(&id) else {
        return Err(Error::not_found(format!("There is no broker {id}.")));
    };

    let sampler = &call.context.sampler;
    let sample = sampler.latest().await;
    let mut json = broker.json(id, sample.sizes.get(&Scope::Broker(id)));
    json["records_per_second"] = json!(sampler.points(Series::Rate(Scope::Broker(id))));
    json["size"] = json!(sampler.points(Series::Size(Scope::Broker(id))));
    json["log_dirs"] = json!([]);
    json["settings"] = json!([]);

    // Only the broker itself knows the rest. The page matters most when it does not answer.
    if broker.is_alive
        && let Ok(directories) = call.client().log_dirs(id, None).await
    {
        json["log_dirs"] = Json::from_iter(directories.into_iter().map(|directory| {
            let sizes = directory.replicas.values().copied();
            json!({
                "path": directory.path,
                "is_online": directory.is_online,
                "replicas": directory.replicas.len(),
                "bytes": sizes.fold(0, u64::saturating_add),
            })
        }));

        let need = Need::cluster(Operation::DescribeConfigs);
        json["settings"] = json!(settings::list(call, Configured::Broker(id), need).await?);
    }
    Ok(json)
}

/// The cluster with the topics that the user may describe.
pub async fn visible_cluster(call: &Call<'_>) -> Result<Cluster> {
    let mut cluster = call.client().list_topics().await?;
    let topics = cluster.topics.keys().cloned().collect();
    let visible = permissions::visible_topics(&call.caller, topics).await?;
    cluster.topics.retain(|topic, _| visible.contains(topic));
    Ok(cluster)
}

async fn brokers(call: &Call<'_>, cluster: &Cluster) -> BTreeMap<NodeId, Broker> {
    let mut brokers = BTreeMap::<NodeId, Broker>::new();

    // Kafka before 4.0 does not list fenced brokers. Then only their replicas tell of them.
    let registered = call.client().registered_brokers().await;
    for found in registered.unwrap_or_default() {
        let broker = brokers.entry(found.id).or_default();
        broker.address = Some(found.address.to_string());
        broker.rack = found.rack;
    }

    for (id, address) in &cluster.brokers {
        let broker = brokers.entry(*id).or_default();
        broker.address = Some(address.to_string());
        broker.is_alive = true;
    }

    for topic in cluster.topics.values() {
        for partition in topic.partitions.values() {
            for id in &partition.replicas {
                let broker = brokers.entry(*id).or_default();
                broker.replicas += 1;
                broker.leaders += usize::from(*id == partition.leader);
            }
        }
    }
    brokers
}
