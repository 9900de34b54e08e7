//! Problems of the cluster as a whole: the quorum, the addresses, and the replicas of all topics.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use milena_client::{Cluster, ConfigSetting, HostPort};
use milena_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use milena_types::{NodeId, Timestamp};
use milena_wire::messages::describe_quorum_response::PartitionData as Quorum;

use super::events::age;
use super::topic::{Adding, Policies, Unhealthy, see_topic};
use crate::finding::Finding;
use crate::text::{count, list, numbered};

/// A voter that has not fetched for this long is missing. Healthy ones fetch twice a second.
const VOTER_SILENCE_MAX: Duration = Duration::from_secs(5);
/// The replicas that internal topics should have, if there are so many brokers.
const INTERNAL_REPLICAS: usize = 3;

/// What is known about the topics.
pub(crate) struct ClusterFacts {
    pub(crate) cluster: Cluster,
    /// The number of brokers, with the fenced ones: those get replicas of new topics, too.
    pub(crate) registered: usize,
    pub(crate) policies: Policies,
    pub(crate) adding: Adding,
    /// The settings of one broker; empty if they are not known.
    pub(crate) settings: Vec<ConfigSetting>,
}

pub(crate) fn findings(facts: &ClusterFacts) -> Vec<Finding> {
    let mut findings = addresses(&facts.cluster.brokers);
    findings.extend(partitions(facts));
    findings.extend(replication_factors(facts));
    for topic in [GROUPS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC] {
        if !topic.exists_in(&facts.cluster) {
            findings.extend(topic.lacks_brokers(&facts.settings, facts.registered));
        }
    }
    findings
}

pub(crate) fn no_controller() -> Finding {
    let what = "no active controller answers, so failed leaders are not replaced".to_owned();
    let advice = "start more than half of the controllers, and let them reach each other";
    Finding::error("no-controller", what, advice)
}

/// The problem of a quorum that has a leader, in a cluster with so many `brokers`.
pub(crate) fn quorum(quorum: &Quorum, brokers: usize) -> Option<Finding> {
    single_voter(quorum, brokers).or_else(|| missing_voters(quorum))
}

/// A cluster of one broker is not meant to survive a failure, unless it has spare controllers.
fn single_voter(quorum: &Quorum, brokers: usize) -> Option<Finding> {
    let [voter] = &quorum.current_voters[..] else {
        return None;
    };
    let observers = BTreeSet::from_iter(quorum.observers.iter().map(|node| node.replica_id));
    if brokers <= 1 && observers.len() <= 1 {
        return None;
    }

    let what = format!(
        "controller {} is the only voter, so no failed leader is replaced while it is down",
        voter.replica_id
    );
    let advice = "run three controllers, and make them voters; see `milena cluster status`";
    Some(Finding::warning("single-voter", what, advice))
}

fn missing_voters(quorum: &Quorum) -> Option<Finding> {
    // All times are from the leader's clock, and it reports its own fetch as happening now.
    let voters = &quorum.current_voters;
    let now = Timestamp(
        voters
            .iter()
            .map(|voter| voter.last_fetch_timestamp)
            .max()?,
    );
    let mut silent = Vec::new();
    for voter in voters {
        let is_leader = voter.replica_id == quorum.leader_id;
        if !is_leader && age(now, voter.last_fetch_timestamp) > VOTER_SILENCE_MAX {
            silent.push(voter.replica_id);
        }
    }

    (!silent.is_empty()).then(|| {
        let what = format!(
            "the quorum of {} lacks {}",
            count(voters.len(), "controller"),
            numbered("controller", silent)
        );
        let advice =
            "start it, or check its disk, before another one fails; see `milena cluster status`";
        Finding::warning("controller-missing", what, advice)
    })
}

fn addresses(brokers: &BTreeMap<NodeId, HostPort>) -> Vec<Finding> {
    let advice = "give each broker an address of its own in advertised.listeners, at which other \
                  machines reach it";
    let mut findings = Vec::new();

    let mut by_address: BTreeMap<&HostPort, Vec<NodeId>> = BTreeMap::new();
    for (id, address) in brokers {
        by_address.entry(address).or_default().push(*id);
    }
    for (address, ids) in by_address.iter().filter(|(_, ids)| ids.len() > 1) {
        let what = format!(
            "brokers {} advertise the same address, {address}",
            list(ids)
        );
        findings.push(Finding::error("shared-address", what, advice));
    }

    // If all brokers have such an address, the cluster is meant for one machine.
    let local = brokers
        .iter()
        .filter(|(_, address)| is_loopback(&address.host));
    let local: Vec<NodeId> = local.map(|(id, _)| *id).collect();
    if !local.is_empty() && local.len() < brokers.len() {
        let what = format!(
            "other machines cannot reach the loopback address of {}",
            numbered("broker", local)
        );
        findings.push(Finding::warning("loopback-address", what, advice));
    }
    findings
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// One finding for each kind of problem, however many topics have it.
fn partitions(facts: &ClusterFacts) -> Vec<Finding> {
    let mut leaderless = Vec::new();
    let mut below_min_isr = Vec::new();
    let mut under_replicated = Vec::new();
    let mut missing: BTreeSet<NodeId> = BTreeSet::new();
    for (name, info) in &facts.cluster.topics {
        let min_isr = facts.policies.min_isr.get(name).copied();
        let unhealthy = Unhealthy::of(name, info, min_isr, &facts.adding);
        if !unhealthy.leaderless.is_empty() {
            leaderless.push(name);
        }
        if !unhealthy.below_min_isr.is_empty() {
            below_min_isr.push(name);
        }
        if !unhealthy.missing.is_empty() {
            under_replicated.push(name);
            missing.extend(unhealthy.missing.keys());
        }
    }

    let mut findings = Vec::new();
    if let Some(first) = leaderless.first() {
        let what = format!("partitions of {} have no leader", list(&leaderless));
        findings.push(Finding::error("no-leader", what, see_topic(first)).about("topic", first));
    }
    if let Some(first) = below_min_isr.first() {
        let what = format!(
            "partitions of {} are below min.insync.replicas, and refuse writes with acks=all",
            list(&below_min_isr)
        );
        findings
            .push(Finding::error("below-min-isr", what, see_topic(first)).about("topic", first));
    }
    if let Some(first) = under_replicated.first() {
        let mut what = format!(
            "partitions of {} are under-replicated",
            list(&under_replicated)
        );
        let mut compacted = under_replicated.clone();
        compacted.retain(|name| facts.policies.compacted.contains(*name));
        if !compacted.is_empty() {
            what = format!(
                "{what}; meanwhile compaction removes no tombstone from those of {}",
                list(&compacted)
            );
        }

        let cause = format!(
            "the replicas of {} are out of sync",
            numbered("broker", missing)
        );
        let finding =
            Finding::warning("under-replicated", what, see_topic(first)).about("topic", first);
        findings.push(finding.because(Some(cause)));
    }
    findings
}

/// Topics that stop working when one broker does, although the cluster has more.
fn replication_factors(facts: &ClusterFacts) -> Vec<Finding> {
    let brokers = facts.registered;
    let mut too_few = Vec::new();
    let mut need_all = Vec::new();
    for (name, info) in &facts.cluster.topics {
        let factors = info
            .partitions
            .values()
            .map(|partition| partition.replicas.len());
        let Some(factor) = factors.min() else {
            continue;
        };

        let wanted = if info.is_internal {
            INTERNAL_REPLICAS
        } else {
            2
        };
        if factor < wanted.min(brokers) {
            too_few.push(format!("{name} ({factor})"));
        } else if factor > 1
            && facts
                .policies
                .min_isr
                .get(name)
                .is_some_and(|min| *min >= factor)
        {
            need_all.push(name);
        }
    }

    let mut findings = Vec::new();
    if !too_few.is_empty() {
        let what = format!(
            "topics have few replicas for {brokers} brokers: {}",
            list(too_few)
        );
        let advice = "add replicas with `milena topic reassign`, and raise \
                      default.replication.factor for new topics";
        findings.push(Finding::warning("replication-factor", what, advice));
    }
    if !need_all.is_empty() {
        let what = format!(
            "min.insync.replicas demands all replicas of {}, so every restart stops writes",
            list(need_all)
        );
        let advice = "keep min.insync.replicas below the replication factor";
        findings.push(Finding::warning("min-isr-too-high", what, advice));
    }
    findings
}

/// The topic of a coordinator. It is created at its first use, which fails while there are too few
/// brokers.
pub(crate) struct CoordinatorTopic {
    name: &'static str,
    replication_key: &'static str,
    needed_by: &'static str,
}

const GROUPS_TOPIC: CoordinatorTopic = CoordinatorTopic {
    name: CONSUMER_OFFSETS,
    replication_key: "offsets.topic.replication.factor",
    needed_by: "group",
};
const TRANSACTIONS_TOPIC: CoordinatorTopic = CoordinatorTopic {
    name: TRANSACTION_STATE,
    replication_key: "transaction.state.log.replication.factor",
    needed_by: "transaction",
};
pub(crate) const SHARE_GROUPS_TOPIC: CoordinatorTopic = CoordinatorTopic {
    name: SHARE_GROUP_STATE,
    replication_key: "share.coordinator.state.topic.replication.factor",
    needed_by: "share group",
};

impl CoordinatorTopic {
    pub(crate) fn exists_in(&self, cluster: &Cluster) -> bool {
        cluster.topics.keys().any(|name| name.as_str() == self.name)
    }

    pub(crate) fn lacks_brokers(
        &self,
        settings: &[ConfigSetting],
        brokers: usize,
    ) -> Option<Finding> {
        let key = self.replication_key;
        let factor = number(settings, key).filter(|factor| *factor > brokers)?;

        let what = format!(
            "no {} works, because {} cannot be created",
            self.needed_by, self.name
        );
        let cause = format!(
            "{key} is {factor}, and the cluster has {}",
            count(brokers, "broker")
        );
        let advice = format!("start more brokers, or lower {key}");
        Some(Finding::error("internal-topic", what, advice).because(Some(cause)))
    }
}

/// The value of `key`, if it is a number.
pub(crate) fn number(settings: &[ConfigSetting], key: &str) -> Option<usize> {
    let setting = settings.iter().find(|setting| setting.name == key)?;
    setting.value.as_ref()?.parse().ok()
}
