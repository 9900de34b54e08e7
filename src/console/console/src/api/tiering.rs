//! The tiered topics on the page of the cluster.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use milena_access::Operation;
use milena_admin::offsets::look_up;
use milena_admin::tiering::{LATEST_TIERED, tiered_topics};
use milena_types::{Isolation, NodeId, TopicName, TopicPartition};
use serde_json::{Value as Json, json};

use super::cluster::visible_cluster;
use crate::call::Call;
use crate::error::Result;
use crate::page::Page;
use crate::permissions;

/// The offsets of a topic in the partitions whose leaders have answered.
#[derive(Default)]
struct Tiers {
    partitions: usize,
    in_store: i64,
    only_local: i64,
}

/// Those with the most records that are not in the store yet come first.
pub async fn list(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let client = call.client();
    let cluster = visible_cluster(call).await?;
    let names = cluster.topics.keys().cloned().collect();
    let names =
        permissions::allowed_topics(&call.caller, Operation::DescribeConfigs, names).await?;
    let tiered = tiered_topics(client, &Vec::from_iter(names)).await?;

    let mut topics = BTreeMap::<TopicName, Tiers>::new();
    let mut online = BTreeSet::new();
    for (name, info) in cluster
        .topics
        .iter()
        .filter(|(name, _)| tiered.contains(*name))
    {
        topics.insert(name.clone(), Tiers::default());
        for (&partition, state) in &info.partitions {
            if state.leader != NodeId::NONE {
                let topic = name.clone();
                online.insert(TopicPartition { topic, partition });
            }
        }
    }

    let uploaded = client
        .partition_offsets(&online, LATEST_TIERED, Isolation::ReadUncommitted)
        .await?;
    for (partition, log) in look_up(client, &online, None).await? {
        if let Ok(log) = log
            && let Some(Ok(last)) = uploaded.get(&partition)
        {
            let border = last.offset.plus(1).clamp(log.start, log.end);
            let tiers = topics.entry(partition.topic).or_default();
            tiers.partitions += 1;
            tiers.in_store = tiers.in_store.saturating_add(border.since(log.start));
            tiers.only_local = tiers.only_local.saturating_add(log.end.since(border));
        }
    }

    let mut topics = Vec::from_iter(topics);
    topics.sort_by_key(|(_, tiers)| Reverse(tiers.only_local));
    Ok(page.json(&topics, |(name, tiers)| {
        let is_known = tiers.partitions == cluster.topics[name].partitions.len();
        json!({
            "name": name.as_str(),
            "in_store": is_known.then_some(tiers.in_store),
            "only_local": is_known.then_some(tiers.only_local),
        })
    }))
}
