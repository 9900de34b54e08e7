//! What the running nodes know, for oracles and for the final checks. Nothing here changes a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::{Hosted, Snapshot, Standing};
use milena_metadata::{Image, Partition};
use milena_types::{LeaderEpoch, NodeId, Offset, TopicIdPartition, TopicPartition};

use super::traffic::saved_ballot;
use super::{Cluster, MetadataReader, STOPPED};
use crate::observation::{Counted, Observation};
use crate::plan::queues;
use crate::plan::topics::{COMPACTED, GROUPS, GROUPS_TOPIC, UNUSED_TOPICS};
use crate::plan::{PlanPartition, transactions};

impl Cluster {
    /// The reader of the committed metadata.
    pub fn metadata(&self) -> &MetadataReader {
        &self.metadata_reader
    }

    /// The high watermark of this node's metadata log, if it runs and knows it.
    pub(crate) fn committed_metadata_end(&self) -> Option<Offset> {
        Some(self.running()?.metalog.high_watermark()?.offset())
    }

    /// The numbers of the voters, according to this node, and whether it leads them.
    pub fn voters(&self) -> Option<(Vec<usize>, bool)> {
        let metalog = self.running()?.metalog;
        let numbers = metalog
            .voters()?
            .set
            .iter()
            .map(|voter| voter.key.id.get() as usize - 1)
            .collect();
        Some((numbers, metalog.leadership().is_self))
    }

    /// The metadata snapshot of the first node that serves.
    async fn any_snapshot(&self) -> Option<Arc<Snapshot>> {
        let serving = self
            .members()
            .find(|member| member.is_up() && !member.is_away())?;
        serving.snapshot().await
    }

    /// The metadata snapshot of this node's handlers, if it runs.
    pub async fn snapshot(&self) -> Option<Arc<Snapshot>> {
        let broker = self.broker()?;
        Some(broker.snapshot().await)
    }

    /// The nodes that have replicas of `tp` according to the metadata, in order. `None` if that is
    /// unknown or changes.
    pub async fn replica_nodes(&self, tp: PlanPartition) -> Option<Vec<usize>> {
        self.of_partition(tp, |partition| partition.replicas.clone())
            .await
    }

    /// As [`Cluster::replica_nodes`], only replicas in the ISR and ELR.
    pub async fn eligible(&self, tp: PlanPartition) -> Option<Vec<usize>> {
        self.of_partition(tp, |partition| {
            [&partition.isr[..], &partition.elr].concat()
        })
        .await
    }

    /// Whether the only eligible replica of `tp` on a node that is not away has crashed, and rightly
    /// waits for one that is away, as far as its own broker knows.
    pub async fn awaits_comparison(&self, tp: PlanPartition) -> bool {
        let away = self.away();
        let is_away = |id: &NodeId| away.iter().any(|node| i32::from(*node) + 1 == id.get());

        for member in self.members().filter(|member| !member.is_away()) {
            if let Some(snapshot) = member.snapshot().await
                && let Some(topic) = snapshot.image.topic(&tp.topic_name())
                && let Some(partition) = topic.partition(tp.index())
                && member.may_have_crashed()
            {
                let id = member.node_id();
                let mut others = [&partition.isr[..], &partition.elr].concat();
                others.retain(|other| *other != id);
                let has_reason = !others.is_empty() && others.iter().all(is_away);

                let unconfirmed = partition.unconfirmed();
                let is_kafkas_choice = partition.last_leader() == Some(id)
                    && others.iter().all(|other| unconfirmed.contains(other));
                if has_reason && unconfirmed.contains(&id) && !is_kafkas_choice {
                    return true;
                }
            }
        }
        false
    }

    /// Whether `tp` waits for a node that is away, and another replica has crashed and had its folder
    /// moved. That ends its eligibility, and on Kafka the crash alone does.
    pub async fn lacks_moved_replica(&self, tp: PlanPartition) -> bool {
        let Some(eligible) = self.eligible(tp).await else {
            return false;
        };

        // Without an eligible replica, the controller elects the last leader.
        let awaited = if eligible.is_empty() {
            let last_leader = |partition: &Partition| Vec::from_iter(partition.last_leader());
            self.of_partition(tp, last_leader).await.unwrap_or_default()
        } else {
            eligible
        };

        let members = Vec::from_iter(self.members());
        let was_moved = |member: &Cluster| {
            !member.is_away()
                && member.may_have_crashed()
                && member.member(|state| state.moved_folders.contains(&tp))
        };
        !awaited.is_empty()
            && awaited.iter().all(|node| members[*node].is_away())
            && members.iter().any(was_moved)
    }

    /// Whether `tp` has no leader, and the controller could still elect a node that is away.
    pub async fn may_elect_absent_node(&self, tp: PlanPartition) -> bool {
        let Some(snapshot) = self.any_snapshot().await else {
            return false;
        };
        let topic = snapshot.image.topic(&tp.topic_name());
        let Some(partition) = topic.and_then(|topic| topic.partition(tp.index())) else {
            return false;
        };

        // A sick node keeps its session, and the cluster must set it aside in time.
        let is_candidate = |node: Cluster| {
            let id = node.node_id();
            let is_absent = node.member(|member| member.is_away && !member.is_sick);
            is_absent && partition.elr.contains(&id) && snapshot.image.is_active(id)
        };
        partition.leader.is_none() && self.members().any(is_candidate)
    }

    /// Whether an earlier process of this node did not stop cleanly, or may have lost the proof.
    fn may_have_crashed(&self) -> bool {
        let has_crashed = self.member(|state| {
            let stops = state.end_reasons.iter().filter(|reason| *reason == STOPPED);
            state.starts > stops.count() as u64 + 1
        });
        has_crashed || self.excuses.now().may_lack_clean_stop(self.index)
    }

    async fn of_partition(
        &self,
        tp: PlanPartition,
        ids_of: impl Fn(&Partition) -> Vec<NodeId>,
    ) -> Option<Vec<usize>> {
        let snapshot = self.any_snapshot().await?;
        let topic = snapshot.image.topic(&tp.topic_name())?;
        let partition = topic.partition(tp.index())?;
        if partition.is_reassigning() {
            return None;
        }

        let mut nodes: Vec<usize> = ids_of(partition)
            .into_iter()
            .map(|id| usize::try_from(id.get() - 1).expect("ids count from 1"))
            .collect();
        nodes.sort_unstable();
        Some(nodes)
    }

    /// Whether this node's process runs and has begun to serve.
    pub fn is_up(&self) -> bool {
        self.running().is_some()
    }

    /// Whether this node's process was told to stop, and still runs.
    pub fn is_stopping(&self) -> bool {
        self.running().is_some_and(|running| running.is_stopping)
    }

    /// The node that leads `tp`, according to a node that serves.
    pub async fn leader(&self, tp: PlanPartition) -> Option<usize> {
        let snapshot = self.any_snapshot().await?;
        let topic = snapshot.image.topic(&tp.topic_name())?;
        let partition = topic.partition(tp.index())?;
        usize::try_from(partition.leader?.get() - 1).ok()
    }

    /// The broker that leads `tp` according to the committed metadata.
    pub fn leading_member(&self, tp: PlanPartition) -> Option<Cluster> {
        let partition = self.metadata().partition(&tp.topic_name(), tp.index())?;
        let leader = partition.leader?;
        self.members().find(|member| member.node_id() == leader)
    }

    /// A replica of this node that is in another log directory than the metadata says, as a
    /// sentence.
    pub async fn misplaced(&self) -> Option<String> {
        let snapshot = self.snapshot().await?;
        let node = self.node_id();
        snapshot.hosted.iter().find_map(|(id, hosted)| {
            let Hosted::Online(partition) = hosted else {
                return None;
            };

            let topic = snapshot.image.topic_by_id(id.topic_id)?;
            let registered = topic.partition(id.partition)?.directory_of(node)?;
            let actual = partition.directory_id();
            if actual == registered {
                return None;
            }

            let name = &partition.name;
            Some(format!(
                "{name} is in directory {actual}, and the metadata says {registered}"
            ))
        })
    }

    /// A replica of any topic on this node that is out of service or not in sync, as a sentence.
    pub fn unserved_replica(&self) -> Option<String> {
        let node = self.node_id();
        let host = self.node.name();
        let Some(broker) = self.broker() else {
            return Some(format!("{host} does not serve"));
        };

        let snapshot = broker.snapshot_now();
        for topic in snapshot.image.topics() {
            for (index, partition) in &topic.partitions {
                if !partition.replicas.contains(&node) {
                    continue;
                }

                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: *index,
                };
                let problem = if !matches!(snapshot.hosted.get(&id), Some(Hosted::Online(_))) {
                    "is not in service"
                } else if partition.leader.is_some() && !partition.isr.contains(&node) {
                    "does not join the ISR"
                } else {
                    continue;
                };

                let name = &topic.name;
                return Some(format!("the replica of {name}-{index} on {host} {problem}"));
            }
        }

        None
    }

    /// Whether this node leads `tp` and no other replica can get into the ISR, because a record is
    /// corrupted that only the leader has.
    pub async fn blocks_isr(&self, tp: PlanPartition) -> bool {
        let Some(snapshot) = self.snapshot().await else {
            return false;
        };
        let Ok((partition, _)) = snapshot.by_name(&tp.topic_name(), tp.index().get()) else {
            return false;
        };

        let topic = snapshot.image.topic(&tp.topic_name());
        let Some(registered) = topic.and_then(|topic| topic.partition(tp.index())) else {
            return false;
        };

        let has_successor = registered.elr.len() > registered.unconfirmed().len();
        let is_only_eligible = registered.isr.len() == 1 && !has_successor;
        let has_followers = registered.replicas.len() > 1;
        is_only_eligible && has_followers && partition.keeps_followers_back()
    }

    /// Whether this node runs and does not know the newest leaders of `topic`.
    pub fn has_old_leaders(&self, topic: &str) -> bool {
        let epochs = |image: &Image| -> Vec<LeaderEpoch> {
            image
                .topic(topic)
                .iter()
                .flat_map(|topic| topic.partitions.values())
                .map(|partition| partition.leader_epoch)
                .collect()
        };

        let Some(broker) = self.broker() else {
            return false;
        };
        epochs(&broker.snapshot_now().image) < self.metadata_reader.with_image(epochs)
    }

    /// Whether no running node moves a replica to another log directory.
    pub fn no_replica_moves(&self) -> bool {
        self.members()
            .filter_map(|member| member.broker())
            .all(|broker| broker.is_settled())
    }

    /// The partitions without a leader of topics that were created under faults, according to a
    /// node that serves. It may be unknown whether such a log was created. Records acknowledged
    /// there are still compared with what is read at the end.
    pub async fn new_leaderless_partitions(&self) -> Vec<PlanPartition> {
        let Some(snapshot) = self.any_snapshot().await else {
            return Vec::new();
        };

        let mut found = Vec::new();
        for topic in snapshot.image.topics() {
            let number = match topic.name.as_str() {
                GROUPS_TOPIC => Some(GROUPS),
                transactions::STATE_TOPIC => Some(transactions::STATE),
                queues::STATE_TOPIC => Some(queues::STATE),
                name => name
                    .strip_prefix('t')
                    .and_then(|number| number.parse().ok()),
            };
            let is_new = |number: &u16| *number >= UNUSED_TOPICS && *number != COMPACTED.topic;
            let Some(number) = number.filter(is_new) else {
                continue;
            };

            for (index, partition) in &topic.partitions {
                if partition.leader.is_none() {
                    found.push(PlanPartition {
                        topic: number,
                        partition: index.get() as u16,
                    });
                }
            }
        }

        found
    }

    /// The broker's own high watermark of `tp`, if it is the only node and leads now. A new
    /// leader's high watermark may be lower than the one that its predecessor reported (KIP-207).
    pub async fn high_watermark(&self, tp: PlanPartition) -> Option<Offset> {
        if self.plan.nodes > 1 {
            return None;
        }

        let snapshot = self.snapshot().await?;
        let (partition, _) = snapshot
            .by_name(&tp.topic_name(), i32::from(tp.partition))
            .ok()?;
        let readable = partition.readable(LeaderEpoch(-1)).await.ok()?;
        Some(readable.high_watermark.offset())
    }

    /// The leader epochs that this node knows for the records at `offsets`, if it leads `tp` now.
    pub async fn epochs_at(
        &self,
        tp: PlanPartition,
        offsets: &[Offset],
    ) -> Option<Vec<Option<LeaderEpoch>>> {
        let snapshot = self.snapshot().await?;
        let (partition, _) = snapshot
            .by_name(&tp.topic_name(), i32::from(tp.partition))
            .ok()?;
        let readable = partition.readable(LeaderEpoch(-1)).await.ok()?;
        let epochs = offsets.iter().map(|offset| readable.view.epoch_at(*offset));
        Some(epochs.collect())
    }

    /// Reports the state of each replicated partition that has changed since the last report.
    pub fn report_standings(&self) {
        if self.plan.nodes == 1 {
            return;
        }

        for tp in self.plan.partitions() {
            let named = TopicPartition {
                topic: tp.topic(),
                partition: tp.index(),
            };
            let Some((_, now)) = self.standing_of(&named, tp) else {
                continue;
            };

            let before = self.lock().standings.insert(tp, now.clone());
            if before.as_ref() != Some(&now) {
                self.observe(&now);
            }
        }
    }

    /// The leader of `named` according to the metadata, if it leads, and the state of that
    /// partition. The oracles know it as `tp`.
    pub fn standing_of(
        &self,
        named: &TopicPartition,
        tp: PlanPartition,
    ) -> Option<(Cluster, Observation)> {
        let topic = named.topic.as_str();
        let decided = self.metadata_reader.partition(topic, named.partition)?;
        let read_to = self.metadata_reader.with_image(Image::next_offset);

        let mut standings: BTreeMap<NodeId, Standing> = BTreeMap::new();
        for member in self.members() {
            let Some(broker) = member.broker() else {
                continue;
            };

            // A follower that knows newer metadata may have left the ISR there.
            let snapshot = broker.snapshot_now();
            let is_follower = decided.leader != Some(member.node_id());
            if is_follower && snapshot.image.next_offset() > read_to {
                continue;
            }

            let found = snapshot.by_name(topic, named.partition.get());
            if let Ok((partition, _)) = found {
                standings.insert(member.node_id(), partition.standing());
            }
        }

        // The broker may have read more metadata than this reader.
        let leader = standings.get(&decided.leader?)?;
        let (partition_epoch, waits_for) = leader.leads.as_ref()?;
        if leader.leader_epoch != decided.leader_epoch || *partition_epoch > decided.partition_epoch
        {
            return None;
        }

        let mut counted = Vec::new();
        for node in decided.isr.iter().chain(&decided.elr) {
            if let Some(standing) = standings.get(node)
                && !self.at(node.get() as u16 - 1).is_still_old(tp, &decided)
            {
                counted.push(Counted {
                    node: node.get(),
                    log_end: standing.log_end.offset(),
                });
            }
        }

        let passed_over = decided.isr.iter().filter(|node| !waits_for.contains(node));
        let standing = Observation::Standing {
            tp,
            high_watermark: leader.high_watermark.offset(),
            counted,
            passed_over: passed_over.map(|node| node.get()).collect(),
        };
        Some((self.at(decided.leader?.get() as u16 - 1), standing))
    }

    /// Whether a fault has put this node's log of `tp` back in time, and the controller has not
    /// relied on that log since.
    fn is_still_old(&self, tp: PlanPartition, decided: &Partition) -> bool {
        let is_unconfirmed = decided.unconfirmed().contains(&self.node_id());
        self.member(|state| {
            let Some(confirmed) = &mut state.confirmed_since_restore else {
                return false;
            };
            if !is_unconfirmed {
                confirmed.insert(tp);
            }
            !confirmed.contains(&tp)
        })
    }

    /// Whether this node would still know the quorum's `epoch` after a power loss.
    pub fn has_saved_epoch(&self, epoch: LeaderEpoch) -> bool {
        let (saved, _) = saved_ballot(self);
        saved.epoch >= epoch
    }

    /// The metadata quorum's epoch and high watermark, according to this node.
    pub fn quorum(&self) -> Option<(LeaderEpoch, Option<Offset>)> {
        let metalog = self.running()?.metalog;
        Some((
            metalog.leadership().epoch,
            metalog.high_watermark().map(|watermark| watermark.offset()),
        ))
    }
}
