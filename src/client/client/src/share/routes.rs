//! Finds the leaders of the assigned partitions, and starts a session for each of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_runtime::select;
use milena_types::{ErrorCode, NodeId, TopicIdPartition, TopicName, TopicPartition};

use super::{Failures, Inner, Route, Routes, session};
use crate::error::forbidden_topic;
use crate::{ClientError, Cluster};

/// Keeps the routes up to date until the consumer closes.
pub(super) async fn run(inner: Arc<Inner>) {
    select! {
        () = inner.until_closing() => {}
        () = follow(&inner) => {}
    }
}

async fn follow(inner: &Arc<Inner>) {
    let runtime = &inner.client.runtime;
    let mut failures = Failures::default();

    loop {
        let is_stale = || inner.state.with_now(|state| state.are_routes_stale);
        inner.changed.until(is_stale).await;
        inner
            .state
            .with(|state| state.are_routes_stale = false)
            .await;

        let resume = match refresh(inner).await {
            Ok(()) => {
                failures = Failures::default();
                // This limits the requests if a busy session keeps reporting a failed partition.
                runtime.clock.now().after(inner.client.config.retry_backoff)
            }
            Err(error) => {
                inner
                    .state
                    .with(|state| state.are_routes_stale = true)
                    .await;
                failures.add(inner, error)
            }
        };
        runtime.sleep_until(resume).await;
    }
}

/// Replaces the routes. Fails if a partition is left without one.
async fn refresh(inner: &Arc<Inner>) -> Result<(), ClientError> {
    let client = &inner.client;
    let (_, errors) = client.ask_metadata(Some(&inner.topics), false).await?;
    let cluster = client.cluster().await;

    let assignment = inner.state.with(|state| state.assignment.clone()).await;
    let (routes, missing) = find(&cluster, &inner.topics, &assignment);

    let new_sessions = inner
        .state
        .with(|state| {
            let mut brokers: Vec<NodeId> = routes.keys().copied().collect();
            brokers.retain(|broker| !state.is_closing && state.sessions.insert(*broker));
            state.routes = routes;
            brokers
        })
        .await;
    for broker in new_sessions {
        inner.spawn("share-session", session::run(inner.clone(), broker));
    }
    inner.work.raise();

    forbidden_topic(&errors)?;
    missing.map_or(Ok(()), Err)
}

/// The routes of the partitions in `assignment`, and an error if one of them has no leader.
fn find(
    cluster: &Cluster,
    topics: &[TopicName],
    assignment: &BTreeSet<TopicIdPartition>,
) -> (Routes, Option<ClientError>) {
    let mut topics_by_id = BTreeMap::new();
    for topic in topics {
        if let Some(info) = cluster.topics.get(topic) {
            topics_by_id.insert(info.id, topic);
        }
    }

    let mut routes = Routes::new();
    let mut missing = None;
    for id in assignment {
        let Some(&topic) = topics_by_id.get(&id.topic_id) else {
            let what = format!("finding the topic with the id {}", id.topic_id);
            missing = Some(ClientError::api(what, ErrorCode::UnknownTopicId.code()));
            continue;
        };
        let name = TopicPartition {
            topic: topic.clone(),
            partition: id.partition,
        };

        match cluster.leader(&name) {
            Ok(leader) => {
                let route = routes.entry(leader.node).or_insert_with(|| {
                    Arc::new(Route {
                        address: cluster.brokers[&leader.node].clone(),
                        names: BTreeMap::new(),
                    })
                });
                Arc::make_mut(route).names.insert(*id, name);
            }
            Err(error) => missing = Some(error),
        }
    }

    (routes, missing)
}
