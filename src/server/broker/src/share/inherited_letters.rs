//! Lets a new leader write the dead letters that its predecessor has left, although no member
//! fetches.
//!
//! The metadata says which groups have a dead-letter topic, but not what they read. So the leader
//! asks the share coordinators about each of these groups, and starts a delivery where there is a
//! state. A delivery without sessions ends as soon as it has no letters to write.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::Lane;
use milena_runtime::sync::Semaphore;
use milena_share::state::ShareKey;
use milena_types::internal_topics::SHARE_GROUP_STATE;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, TopicIdPartition};
use milena_wire::Str;

use super::Shares;
use super::delivery::is_final;
use crate::snapshot::{Hosted, Snapshot};

/// The most questions to share coordinators at once. After a failover, fetches need them too.
const QUESTIONS_MAX: usize = 32;
/// The pause after a question that has failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A partition, and the epoch in which this broker leads it.
type Leadership = (TopicIdPartition, LeaderEpoch);

struct Search {
    shares: Arc<Shares>,
    node_id: NodeId,
    questions: Semaphore,
}

/// Starts the task that watches for partitions that `node_id`, which is this broker, begins to lead.
pub(crate) fn start(shares: &Arc<Shares>, node_id: NodeId) {
    let search = Arc::new(Search {
        shares: shares.clone(),
        node_id,
        questions: Semaphore::new(QUESTIONS_MAX),
    });
    shares
        .runtime
        .spawn(Lane::Data, "inherited-letters", search.watch());
}

impl Search {
    async fn watch(self: Arc<Self>) {
        let Shares {
            runtime, metadata, ..
        } = &*self.shares;

        let mut searched = BTreeMap::new();
        let mut snapshot = metadata.snapshot().await;
        let mut groups = groups_with_letters(&snapshot);
        // The partitions on this node that have changed, and have not been looked at since.
        let mut due = BTreeSet::from_iter(snapshot.hosted.keys().copied());

        loop {
            while !groups.is_empty()
                && has_share_state(&snapshot)
                && let Some(id) = due.pop_first()
            {
                if let Some((_, epoch)) = self.leadership(&snapshot, id)
                    && searched.insert(id, epoch) != Some(epoch)
                {
                    let searching = self.clone().search((id, epoch), groups.clone());
                    runtime.spawn(Lane::Data, "inherited-letters", searching);
                }
            }

            metadata
                .until(|newest| !std::ptr::eq(newest, &*snapshot))
                .await;
            let earlier = std::mem::replace(&mut snapshot, metadata.snapshot().await);

            if !snapshot.has_same_rules(&earlier) {
                groups = groups_with_letters(&snapshot);
            }
            for id in snapshot.changed_partitions(&earlier) {
                if self.leadership(&snapshot, id).is_some() {
                    due.insert(id);
                } else {
                    due.remove(&id);
                    searched.remove(&id);
                }
            }
        }
    }

    /// `None` unless this broker leads the partition, and its log is open.
    fn leadership(&self, snapshot: &Snapshot, id: TopicIdPartition) -> Option<Leadership> {
        let topic = snapshot.image.topic_by_id(id.topic_id)?;
        let partition = topic.partition(id.partition)?;
        let is_open = matches!(snapshot.hosted.get(&id), Some(Hosted::Online(_)));
        (is_open && partition.leader == Some(self.node_id)).then_some((id, partition.leader_epoch))
    }

    /// Asks about each of `groups` until there is an answer, or until the leadership ends.
    async fn search(self: Arc<Self>, leadership: Leadership, mut groups: VecDeque<Str>) {
        let (id, _) = leadership;
        while let Some(group_id) = groups.pop_front() {
            if self.leadership(&self.shares.metadata.snapshot_now(), id) != Some(leadership) {
                return;
            }

            let resumed = self.resume(&group_id, id).await;
            if resumed.is_err_and(|code| !is_final(code)) {
                groups.push_back(group_id);
                self.shares.runtime.sleep(RETRY_DELAY).await;
            }
        }
    }

    /// Starts a delivery if the group has ever read the partition.
    async fn resume(&self, group_id: &Str, id: TopicIdPartition) -> Result<(), ErrorCode> {
        let _turn = self.questions.acquire().await;
        let key = ShareKey {
            group_id: group_id.clone(),
            topic_id: id.topic_id,
            partition: id.partition,
        };
        let summary = self.shares.persister.summary(key).await;
        if summary.map_err(|error| error.code)?.start_offset < 0 {
            return Ok(());
        }

        let snapshot = self.shares.metadata.snapshot().await;
        let topic = snapshot.topic_of_id(id.topic_id)?;
        let (partition, _) = snapshot.partition_of(topic, id.partition.get())?;
        self.shares.delivery(group_id, &partition).await.map(drop)
    }
}

/// Without the topic no group has a state, and a question would create the topic.
fn has_share_state(snapshot: &Snapshot) -> bool {
    snapshot.image.topic(SHARE_GROUP_STATE).is_some()
}

fn groups_with_letters(snapshot: &Snapshot) -> VecDeque<Str> {
    if !snapshot.has_dead_letters() {
        return VecDeque::new();
    }

    let mut groups = VecDeque::new();
    for (group_id, config) in &snapshot.group_settings {
        if config.share.dead_letter_topic.is_some() {
            groups.push_back(Str::copy_from(group_id));
        }
    }
    groups
}
