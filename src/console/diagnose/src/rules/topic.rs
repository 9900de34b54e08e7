//! Why partitions lack a leader or replicas.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{PartitionInfo, Reassignment, TopicInfo};
use milena_history::{Event, EventKind};
use milena_types::{NodeId, PartitionIndex, Timestamp, TopicName, TopicPartition};

use super::broker::{fencing_cause, sickness, storage_failure};
use super::events::{last, recent};
use crate::finding::Finding;
use crate::text::{count, last_argument, list, numbered};

/// The partitions of a topic that have a problem. One can be in several lists.
#[derive(Default, Debug)]
pub(crate) struct Unhealthy {
    pub(crate) leaderless: Vec<PartitionIndex>,
    /// They have a leader, which refuses writes with `acks=all`.
    pub(crate) below_min_isr: Vec<PartitionIndex>,
    /// The partitions with a leader whose ISR lacks a broker.
    pub(crate) missing: BTreeMap<NodeId, Vec<PartitionIndex>>,
}

/// The replicas that reassignments are adding. They are not expected to be in sync yet.
#[derive(Default)]
pub(crate) struct Adding(BTreeMap<TopicPartition, Vec<NodeId>>);

/// The settings of topics that decide what a missing replica means, as far as they are known.
#[derive(Default)]
pub(crate) struct Policies {
    pub(crate) min_isr: BTreeMap<TopicName, usize>,
    pub(crate) compacted: BTreeSet<TopicName>,
}

/// What is known about a topic.
pub(crate) struct TopicFacts {
    pub(crate) name: TopicName,
    pub(crate) info: TopicInfo,
    pub(crate) unhealthy: Unhealthy,
    pub(crate) history: Vec<Event>,
    pub(crate) live_brokers: BTreeSet<NodeId>,
    /// The histories of [`Unhealthy::suspects`].
    pub(crate) broker_histories: BTreeMap<NodeId, Vec<Event>>,
}

/// Partitions whose leader answers with a storage error.
pub(crate) struct OutOfService {
    pub(crate) leader: NodeId,
    pub(crate) partitions: Vec<TopicPartition>,
    /// The history of the leader.
    pub(crate) history: Vec<Event>,
}

impl Adding {
    pub(crate) fn of(moves: Vec<Reassignment>) -> Adding {
        let added = moves
            .into_iter()
            .map(|moved| (moved.partition, moved.adding));
        Adding(added.collect())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &Vec<NodeId>)> {
        self.0.iter()
    }

    fn replicas(&self, topic: &TopicName, partition: PartitionIndex) -> &[NodeId] {
        let key = TopicPartition {
            topic: topic.clone(),
            partition,
        };
        self.0.get(&key).map_or(&[], Vec::as_slice)
    }
}

impl Unhealthy {
    /// `min_isr` is the topic's `min.insync.replicas`, if it is known.
    pub(crate) fn of(
        name: &TopicName,
        info: &TopicInfo,
        min_isr: Option<usize>,
        adding: &Adding,
    ) -> Unhealthy {
        let mut unhealthy = Unhealthy::default();
        for (&index, partition) in &info.partitions {
            if partition.leader == NodeId::NONE {
                unhealthy.leaderless.push(index);
                continue;
            }

            // A broker never demands more replicas than the partition has.
            let needed = min_isr.unwrap_or(1).min(partition.replicas.len());
            if partition.isr.len() < needed {
                unhealthy.below_min_isr.push(index);
            }

            for replica in out_of_sync(partition) {
                if !adding.replicas(name, index).contains(&replica) {
                    unhealthy.missing.entry(replica).or_default().push(index);
                }
            }
        }
        unhealthy
    }

    /// The brokers that may have caused the problems.
    pub(crate) fn suspects(&self, info: &TopicInfo) -> BTreeSet<NodeId> {
        let mut suspects = replicas_of(info, &self.leaderless);
        suspects.extend(self.missing.keys());
        suspects
    }
}

pub(crate) fn summary(facts: &TopicFacts) -> String {
    let partitions = &facts.info.partitions;
    let replicas = partitions
        .values()
        .map(|partition| partition.replicas.len());
    let in_sync = partitions.values().map(|partition| partition.isr.len());
    format!(
        "topic {} has {}, with {} of {} in sync",
        facts.name,
        count(partitions.len(), "partition"),
        in_sync.sum::<usize>(),
        count(replicas.sum::<usize>(), "replica"),
    )
}

pub(crate) fn findings(facts: &TopicFacts, now: Timestamp) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(no_leader(facts));
    findings.extend(below_min_isr(facts));
    for (&broker, partitions) in &facts.unhealthy.missing {
        findings.push(under_replicated(facts, broker, partitions));
    }

    if let Some(election) = recent(&facts.history, EventKind::UncleanElection, now).pop() {
        let what = "acknowledged records may have been lost in an unclean election".to_owned();
        let advice = "have producers send the records of that time again, if they can";
        findings.push(Finding::warning("unclean-election", what, advice).caused_by(Some(election)));
    }
    findings
}

pub(crate) fn out_of_service(facts: &OutOfService) -> Finding {
    let leader = facts.leader;
    let what = format!(
        "nobody can read or write {}: broker {leader} answers with KAFKA_STORAGE_ERROR",
        list(&facts.partitions)
    );
    let advice =
        format!("repair the files or the disk of broker {leader}; its log has the details");
    let cause = storage_failure(&facts.history, &facts.partitions);
    Finding::error("out-of-service", what, advice)
        .caused_by(cause)
        .about("broker", leader)
}

/// The advice for a problem whose cause is in `topic`.
pub(crate) fn see_topic(topic: &TopicName) -> String {
    format!(
        "see `milena explain topic {}`",
        last_argument(topic.as_str())
    )
}

fn no_leader(facts: &TopicFacts) -> Option<Finding> {
    let partitions = &facts.unhealthy.leaderless;
    if partitions.is_empty() {
        return None;
    }

    let what = format!("nobody can read or write {}: no leader", named(partitions));
    let advice = format!(
        "start the brokers that hold the replicas; if they are gone for good, `milena topic elect \
         --unclean {}` lets another replica lead, and loses the records that it lacks",
        last_argument(facts.name.as_str())
    );

    let replicas = replicas_of(&facts.info, partitions).into_iter();
    let causes = replicas.filter_map(|broker| outage(facts, broker, partitions));
    let since = last(&facts.history, EventKind::LeaderLost).map(|event| event.time);
    let finding = Finding::error("no-leader", what, advice);
    Some(finding.since(since).because(joined(causes)))
}

fn below_min_isr(facts: &TopicFacts) -> Option<Finding> {
    let partitions = &facts.unhealthy.below_min_isr;
    if partitions.is_empty() {
        return None;
    }

    let what = format!(
        "writes with acks=all to {} fail with NOT_ENOUGH_REPLICAS: fewer replicas are in sync than \
         min.insync.replicas demands",
        named(partitions)
    );
    let advice = "bring the missing replicas back; writes then go on by themselves";

    let infos = partitions.iter().map(|index| &facts.info.partitions[index]);
    let missing: BTreeSet<NodeId> = infos.flat_map(out_of_sync).collect();
    let cause = format!(
        "the replicas of {} are out of sync",
        numbered("broker", missing)
    );
    let since = last(&facts.history, EventKind::LeftIsr).map(|event| event.time);
    let finding = Finding::error("below-min-isr", what, advice);
    Some(finding.since(since).because(Some(cause)))
}

fn under_replicated(facts: &TopicFacts, broker: NodeId, partitions: &[PartitionIndex]) -> Finding {
    let what = format!("broker {broker} is out of sync in {}", named(partitions));
    let advice = if facts.live_brokers.contains(&broker) {
        format!(
            "check the disk and the network of the broker; see `milena explain broker {broker}`"
        )
    } else {
        format!("bring broker {broker} back; see `milena explain broker {broker}`")
    };

    let has_left =
        |event: &&Event| event.kind == EventKind::LeftIsr && event.broker == Some(broker.get());
    let left = facts.history.iter().rfind(has_left);
    let cause = outage(facts, broker, partitions)
        .or_else(|| sickness(history_of(facts, broker)).map(|event| event.text.clone()))
        .or_else(|| failed_fetch(facts, broker, partitions))
        .or_else(|| left.map(|event| event.text.clone()));

    // A broker with very many topics fills the history of topics when it fails. Its own stays.
    let is_live = facts.live_brokers.contains(&broker);
    let fenced = fencing_cause(history_of(facts, broker)).filter(|_| !is_live);

    Finding::warning("under-replicated", what, advice)
        .since(left.or(fenced).map(|event| event.time))
        .because(cause)
}

/// Why the replicas of `broker` are down, if they are.
fn outage(facts: &TopicFacts, broker: NodeId, partitions: &[PartitionIndex]) -> Option<String> {
    let history = history_of(facts, broker);
    let (event, without_history) = if facts.live_brokers.contains(&broker) {
        let is_offline = |index| facts.info.partitions[index].offline.contains(&broker);
        if !partitions.iter().any(is_offline) {
            return None;
        }

        let mut logs = Vec::new();
        for &partition in partitions {
            let topic = facts.name.clone();
            logs.push(TopicPartition { topic, partition });
        }
        (storage_failure(history, &logs), "has an offline log")
    } else {
        (fencing_cause(history), "is down or fenced")
    };

    Some(match event {
        Some(event) => event.text.clone(),
        None => format!("broker {broker} {without_history}"),
    })
}

/// Why `broker` cannot fetch from a leader of `partitions`, if its last attempt has failed.
fn failed_fetch(
    facts: &TopicFacts,
    broker: NodeId,
    partitions: &[PartitionIndex],
) -> Option<String> {
    let infos = partitions.iter().map(|index| &facts.info.partitions[index]);
    let leaders: BTreeSet<NodeId> = infos.map(|partition| partition.leader).collect();

    leaders.into_iter().find_map(|leader| {
        let mut history = history_of(facts, broker).iter();
        let newest = history.rfind(|event| event.broker == Some(leader.get()))?;
        (newest.kind == EventKind::FetchFailed).then(|| newest.text.clone())
    })
}

fn history_of(facts: &TopicFacts, broker: NodeId) -> &[Event] {
    facts
        .broker_histories
        .get(&broker)
        .map_or(&[], Vec::as_slice)
}

fn out_of_sync(partition: &PartitionInfo) -> impl Iterator<Item = NodeId> {
    let replicas = partition.replicas.iter().copied();
    replicas.filter(|replica| !partition.isr.contains(replica))
}

fn replicas_of(info: &TopicInfo, partitions: &[PartitionIndex]) -> BTreeSet<NodeId> {
    let replicas = partitions
        .iter()
        .flat_map(|index| &info.partitions[index].replicas);
    replicas.copied().collect()
}

fn named(partitions: &[PartitionIndex]) -> String {
    numbered("partition", partitions)
}

fn joined(causes: impl Iterator<Item = String>) -> Option<String> {
    let text = Vec::from_iter(causes).join("; ");
    (!text.is_empty()).then_some(text)
}
