//! The facts about topics.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use milena_client::{Cluster, HostPort, OffsetSpec, TopicInfo};
use milena_history::Subject;
use milena_types::{ErrorCode, Isolation, NodeId, TopicName, TopicPartition};

use super::broker;
use super::observer::Observer;
use crate::rules::cluster::number;
use crate::rules::topic::{Adding, OutOfService, Policies, TopicFacts, Unhealthy};
use crate::viewer::Right;

const MIN_ISR: &str = "min.insync.replicas";
const CLEANUP_POLICY: &str = "cleanup.policy";

/// The facts about a topic of `cluster`.
pub(crate) async fn facts(
    observer: &Observer,
    cluster: &Cluster,
    name: &TopicName,
    info: &TopicInfo,
) -> TopicFacts {
    let min_isr = policies(observer, cluster).await.min_isr.get(name).copied();
    let adding = adding(observer, cluster).await;
    let unhealthy = Unhealthy::of(name, info, min_isr, &adding);

    let suspects = unhealthy.suspects(info);
    let mut questions = Vec::new();
    for id in &suspects {
        questions.push(broker::history(observer, cluster, *id));
    }
    let histories = join_all(questions).await;

    TopicFacts {
        name: name.clone(),
        info: info.clone(),
        unhealthy,
        history: observer
            .controller_history(Subject::Topic(name.to_string()))
            .await,
        live_brokers: cluster.brokers.keys().copied().collect(),
        broker_histories: suspects.into_iter().zip(histories).collect(),
    }
}

/// The policies of the topics of `cluster`.
pub(crate) async fn policies(observer: &Observer, cluster: &Cluster) -> Policies {
    let names: Vec<TopicName> = cluster.topics.keys().cloned().collect();
    let resources = names.iter().map(TopicName::to_string).collect();
    if !observer
        .may_see(MIN_ISR, Right::DescribeTopicConfigs, resources)
        .await
    {
        return Policies::default();
    }
    let call = Box::pin(
        observer
            .client
            .topic_settings(&names, &[MIN_ISR, CLEANUP_POLICY]),
    );

    let mut found = Policies::default();
    for (name, settings) in observer.attempt(MIN_ISR, call).await.unwrap_or_default() {
        let cleanup = settings.iter().find(|found| found.name == CLEANUP_POLICY);
        let cleanup = cleanup.and_then(|setting| setting.value.as_deref());
        if cleanup.is_some_and(|policy| policy.contains("compact")) {
            found.compacted.insert(name.clone());
        }
        if let Some(min_isr) = number(&settings, MIN_ISR) {
            found.min_isr.insert(name, min_isr);
        }
    }
    found
}

/// The replicas that are being added. It matters only if a replica of `cluster` is out of sync.
pub(crate) async fn adding(observer: &Observer, cluster: &Cluster) -> Adding {
    let is_in_sync = |topic: &TopicInfo| {
        let mut partitions = topic.partitions.values();
        partitions.all(|partition| partition.isr.len() >= partition.replicas.len())
    };
    if cluster.topics.values().all(is_in_sync) {
        return Adding::default();
    }

    let call = Box::pin(observer.controller.reassignments());
    Adding::of(
        observer
            .attempt_at_controller("reassignments", call)
            .await
            .unwrap_or_default(),
    )
}

/// The leaders of a topic to which no connection can be opened, each with its address and the
/// reason.
pub(crate) async fn unreachable_leaders(
    observer: &Observer,
    cluster: &Cluster,
    info: &TopicInfo,
) -> BTreeMap<NodeId, (HostPort, String)> {
    let leaders = info.partitions.values().map(|partition| partition.leader);
    let leaders: BTreeSet<NodeId> = leaders.collect();

    let mut attempts = Vec::new();
    for (&id, address) in &cluster.brokers {
        if leaders.contains(&id) {
            attempts.push(async move {
                let connecting = Box::pin(observer.client.connection(id));
                let error = observer.in_time(connecting).await.err()?;
                Some((id, (address.clone(), error.to_string())))
            });
        }
    }
    join_all(attempts).await.into_iter().flatten().collect()
}

/// Removes the partitions from `led` whose leader cannot open their log, and returns them. The
/// metadata does not show this of a partition with one replica.
pub(crate) async fn take_out_of_service(
    observer: &Observer,
    cluster: &Cluster,
    led: &mut BTreeSet<TopicPartition>,
) -> Vec<OutOfService> {
    let partitions = Vec::from_iter(led.iter().cloned());
    let call = Box::pin(observer.client.partition_offsets_once(
        &partitions,
        OffsetSpec::Latest,
        Isolation::ReadUncommitted,
    ));
    let answers = observer.attempt("the logs of partitions", call).await;

    let mut by_leader: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for (partition, answer) in answers.unwrap_or_default() {
        if answer.is_err_and(|error| error.code() == Some(ErrorCode::KafkaStorageError)) {
            led.remove(&partition);
            let leader = cluster.topics[&partition.topic].partitions[&partition.partition].leader;
            by_leader.entry(leader).or_default().push(partition);
        }
    }

    let mut found = Vec::new();
    for (leader, partitions) in by_leader {
        found.push(OutOfService {
            leader,
            partitions,
            history: broker::history(observer, cluster, leader).await,
        });
    }
    found
}

/// The partitions of `cluster` whose leader is one of `brokers`.
pub(crate) fn led_by(cluster: &Cluster, brokers: &BTreeSet<NodeId>) -> BTreeSet<TopicPartition> {
    let mut partitions = BTreeSet::new();
    for (topic, info) in &cluster.topics {
        for (&partition, state) in &info.partitions {
            if brokers.contains(&state.leader) {
                let topic = topic.clone();
                partitions.insert(TopicPartition { topic, partition });
            }
        }
    }
    partitions
}
