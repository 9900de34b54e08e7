//! Asks the cluster whether a node may stop, and whether it has recovered from a restart. Each
//! function looks once; its error says what is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, Cluster};
use milena_healing_rules::placement::{PartitionState, StopVerdict, Voter, check_stop};
use milena_metadata::Sickness;
use milena_runtime::Shared;
use milena_types::{NodeId, TopicName};

use super::node::Node;
use crate::brokers::conditions;
use crate::error::Error;
use crate::moves::{self, all_partitions};
use crate::quorum;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
/// A broker that does not answer within this time counts as down.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// What a stop of each of `nodes` alone would do now.
pub async fn verdicts(client: &Client, nodes: &[Node]) -> Result<Vec<StopVerdict>, Error> {
    let (_, quorum) = quorum::describe(client).await?;
    let cluster = client.list_topics().await?;
    check_no_leader_is_cut_off(client, &cluster).await?;

    let survey = Survey {
        voters: Voter::all_of(&quorum),
        minimums: minimums(client, &cluster).await?,
        silent: silent_brokers(client, &cluster).await,
        cluster,
    };
    nodes.iter().map(|node| survey.verdict(node.id)).collect()
}

/// Such a leader stays because only it has some acknowledged records, whatever its ISR says.
async fn check_no_leader_is_cut_off(client: &Client, cluster: &Cluster) -> Result<(), Error> {
    for condition in conditions(client).await? {
        let id = NodeId(condition.broker);
        let mut partitions = cluster
            .topics
            .values()
            .flat_map(|topic| topic.partitions.values());
        if condition.sickness == Some(Sickness::Unreachable)
            && partitions.any(|partition| partition.leader == id && partition.replicas.len() > 1)
        {
            return Err(Error::NotReady(format!(
                "broker {id} is cut off from others and still leads, so its stop may lose records"
            )));
        }
    }
    Ok(())
}

/// One look at the cluster.
struct Survey {
    voters: Vec<Voter>,
    minimums: BTreeMap<TopicName, usize>,
    /// The brokers that are not fenced, but did not answer.
    silent: BTreeSet<NodeId>,
    cluster: Cluster,
}

impl Survey {
    fn verdict(&self, node: NodeId) -> Result<StopVerdict, Error> {
        // A broker that has just died stays in the ISRs until the controller fences it, so nothing
        // may rely on a silent one. But it may only be slow, and then its own stop does harm.
        let is_working = |id: &NodeId| *id == node || !self.silent.contains(id);

        let mut voters = self.voters.clone();
        for voter in &mut voters {
            voter.is_caught_up &= is_working(&voter.id);
        }

        // A partition without a leader loses nothing, and may be waiting for this very node.
        let mut cluster = self.cluster.clone();
        for topic in cluster.topics.values_mut() {
            topic
                .partitions
                .retain(|_, partition| partition.leader != NodeId::NONE);
            for partition in topic.partitions.values_mut() {
                partition.isr.retain(is_working);
            }
        }

        let mut partitions = Vec::new();
        for (topic, info) in &cluster.topics {
            // The broker that was asked for the settings may not know a new topic yet.
            let minimum = self.minimums.get(topic).ok_or_else(|| {
                Error::NotReady(format!("{MIN_INSYNC_REPLICAS} of topic {topic} is unknown"))
            })?;
            for (index, partition) in &info.partitions {
                partitions.push(PartitionState {
                    topic,
                    index: *index,
                    replicas: &partition.replicas,
                    isr: &partition.isr,
                    min_insync_replicas: *minimum,
                });
            }
        }

        Ok(check_stop(node, partitions, &voters))
    }
}

async fn minimums(client: &Client, cluster: &Cluster) -> Result<BTreeMap<TopicName, usize>, Error> {
    let topics: Vec<TopicName> = cluster.topics.keys().cloned().collect();
    let described = client
        .topic_settings(&topics, &[MIN_INSYNC_REPLICAS])
        .await?;

    let mut minimums = BTreeMap::new();
    for (topic, settings) in described {
        let setting = settings
            .iter()
            .find(|setting| setting.name == MIN_INSYNC_REPLICAS);
        let minimum = setting.and_then(|setting| setting.value.as_deref()?.parse().ok());
        if let Some(minimum) = minimum {
            minimums.insert(topic, minimum);
        }
    }
    Ok(minimums)
}

async fn silent_brokers(client: &Client, cluster: &Cluster) -> BTreeSet<NodeId> {
    let mut silent = BTreeSet::new();
    for &broker in cluster.brokers.keys() {
        let asking = client.log_dirs(broker, Some(&[]));
        let answer = client.runtime().timeout(ANSWER_MAX, asking).await;
        if !matches!(answer, Ok(Ok(_))) {
            silent.insert(broker);
        }
    }
    silent
}

/// The last fetch of the active controller, which is the present on its clock, with its epoch.
#[derive(Clone, Copy)]
pub struct QuorumTime {
    epoch: i32,
    timestamp: i64,
}

/// Checks that the voter `id` has caught up after `since`, which the first call sets. An earlier
/// time could be that of the process that has stopped.
pub async fn check_voter(
    client: &Client,
    id: NodeId,
    since: &Shared<Option<QuorumTime>>,
) -> Result<(), Error> {
    let (_, quorum) = quorum::describe(client).await?;
    let caught_up_at = |id: i32| {
        let voter = quorum
            .current_voters
            .iter()
            .find(|voter| voter.replica_id == id);
        voter.map_or(-1, |voter| voter.last_caught_up_timestamp)
    };

    let now = QuorumTime {
        epoch: quorum.leader_epoch,
        timestamp: caught_up_at(quorum.leader_id),
    };
    let start = since
        .with(|since| {
            since.take_if(|since| since.epoch != now.epoch);
            *since.get_or_insert(now)
        })
        .await;

    if caught_up_at(id.get()) > start.timestamp {
        Ok(())
    } else {
        Err(Error::NotReady("it is behind the metadata log".to_owned()))
    }
}

/// Checks that the broker `id` is in sync for all its partitions, and gives it those that it should
/// lead. The broker itself is asked, because another one may not have heard of its stop yet.
pub async fn check_broker(client: &Client, id: NodeId) -> Result<(), Error> {
    let running = client.describe_cluster().await?;
    if !running.brokers.contains_key(&id) {
        return Err(Error::NotReady("it does not serve yet".to_owned()));
    }

    let under_way = moves::reassignments(client).await?;
    let cluster = client.list_topics_at(id).await?;
    if !cluster.brokers.contains_key(&id) {
        return Err(Error::NotReady("it is fenced".to_owned()));
    }

    // A replica that a move adds was not in sync before either, and may need hours.
    let arriving = under_way.iter().filter(|begun| begun.adding.contains(&id));
    let arriving: BTreeSet<_> = arriving.map(|begun| &begun.partition).collect();

    let mut behind = Vec::from_iter(all_partitions(&cluster));
    behind.retain(|(partition, info)| {
        info.replicas.contains(&id) && !info.isr.contains(&id) && !arriving.contains(partition)
    });
    if let Some((first, _)) = behind.first() {
        let count = behind.len();
        return Err(Error::NotReady(format!(
            "{count} of its replicas are not in sync, such as {first}"
        )));
    }

    let led_by_others = moves::led_by_others(&cluster, |preferred| preferred == id);
    if let Some(first) = led_by_others.first() {
        moves::elect_preferred(client, &led_by_others).await?;
        return Err(Error::NotReady(format!("it does not lead {first} again")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use milena_client::{PartitionInfo, TopicInfo};
    use milena_types::{LeaderEpoch, PartitionIndex};

    use super::*;

    /// Whether node 1 may stop. One partition is on the nodes 1 to 3, and needs two of them.
    fn may_stop(leader: NodeId, isr: &[i32], silent: &[i32]) -> bool {
        let name = TopicName::new("t").unwrap();
        let partition = PartitionInfo {
            leader,
            leader_epoch: LeaderEpoch(0),
            replicas: (1..=3).map(NodeId).collect(),
            isr: isr.iter().copied().map(NodeId).collect(),
            offline: Vec::new(),
        };
        let topic = TopicInfo {
            id: Default::default(),
            is_internal: false,
            partitions: [(PartitionIndex(0), partition)].into(),
        };
        let survey = Survey {
            voters: Vec::new(),
            minimums: [(name.clone(), 2)].into(),
            silent: silent.iter().copied().map(NodeId).collect(),
            cluster: Cluster {
                topics: [(name, topic)].into(),
                ..Cluster::default()
            },
        };
        survey.verdict(NodeId(1)).unwrap().is_safe()
    }

    #[test]
    fn a_silent_broker_is_neither_relied_on_nor_taken_for_stopped() {
        assert!(may_stop(NodeId(1), &[1, 2, 3], &[]));
        assert!(may_stop(NodeId(1), &[1, 2, 3], &[1]));
        assert!(!may_stop(NodeId(1), &[1, 2, 3], &[2]));
        assert!(!may_stop(NodeId(1), &[1, 2], &[1]));
    }

    #[test]
    fn the_last_replica_of_an_offline_partition_may_restart() {
        assert!(!may_stop(NodeId(1), &[1], &[]));
        assert!(may_stop(NodeId::NONE, &[1], &[]));
    }
}
