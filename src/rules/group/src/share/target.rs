//! The group epoch and the target assignment: when they change, and what the assignor is given.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::ShareGroupConfig;
use milena_machine::EventKind;
use milena_probe::{expensive, verify};
use milena_wire::Str;

use super::assignor::{Pools, assign};
use super::state_change::Sequel;
use super::{Share, record};
use crate::cluster::metadata_hash;
use crate::consumer::Partition;
use crate::decision::Decision;
use crate::text::Members;

impl Share {
    /// Begins a new group epoch if a member `is_changed`, or the topics or their share state are.
    /// Initializes the share state that is missing, or computes the target assignment if it is due.
    pub(super) fn update_target(
        &mut self,
        decision: &mut Decision<'_>,
        config: &ShareGroupConfig,
        is_changed: bool,
    ) {
        let may_initialize = self.running.is_none() && self.paused_until <= decision.time();
        let version = Some(decision.cluster.version());
        if is_changed || self.seen_version != version || (self.lacks_state && may_initialize) {
            self.seen_version = version;

            let hash = self.hash(decision);
            if !is_changed && hash != self.hard.metadata_hash {
                decision.record_change_of_topics();
            }

            let missing = self.missing_state(decision);
            self.lacks_state = !missing.is_empty();
            if self.lacks_state && may_initialize {
                self.change_state(decision, missing, Sequel::Nothing);

                // Targets that are computed now would lack the new partitions for a whole assignment
                // interval. So if there is one, they wait for the next heartbeat.
                if !config.assignment_interval.is_zero() {
                    return;
                }
            } else if is_changed
                || hash != self.hard.metadata_hash
                || self.is_target_outdated(decision)
            {
                self.next_epoch(decision, hash);
            }
        }

        let is_recent = decision.is_recent(self.hard.assigned_at, config.assignment_interval);
        if self.hard.assignment_epoch < self.hard.epoch && !is_recent {
            self.compute_target(decision);
        }
    }

    pub(super) fn hash(&self, decision: &Decision<'_>) -> i64 {
        metadata_hash(decision.cluster, self.hard.subscribed.keys())
    }

    /// Begins the next group epoch, for the topics with `metadata_hash`.
    pub(super) fn next_epoch(&mut self, decision: &mut Decision<'_>, metadata_hash: i64) {
        // A group of an older Kafka may be in epoch 0, and have no record of an assignment.
        let epoch = self.hard.epoch.max(self.hard.assignment_epoch);
        let record = record::group_epoch(decision.group_id, epoch.saturating_add(1), metadata_hash);
        self.hard.write(decision, record);
    }

    /// Records the assignment of a group without members, since no heartbeat would.
    pub(super) fn settle_if_empty(&mut self, decision: &mut Decision<'_>) {
        if self.hard.members.is_empty() {
            let record = record::assignment_epoch(decision.group_id, self.hard.epoch, 0);
            self.hard.write(decision, record);
        }
    }

    /// Whether the targets of this epoch were computed before all share state was initialized.
    fn is_target_outdated(&self, decision: &Decision<'_>) -> bool {
        if self.hard.assignment_epoch < self.hard.epoch {
            return false;
        }

        let members = self.hard.members.values();
        let assigned: BTreeSet<&Partition> = members.flat_map(|member| &member.target).collect();
        let pools = self.pools(decision);
        let assignable: BTreeSet<&Partition> = pools.values().flatten().collect();
        assigned != assignable
    }

    /// The subscribed partitions that have share state.
    fn pools(&self, decision: &Decision<'_>) -> Pools {
        let mut subscribers: BTreeMap<&Str, Vec<usize>> = BTreeMap::new();
        for (place, member) in self.hard.members.values().enumerate() {
            for name in &member.metadata.subscribed_topic_names {
                subscribers.entry(name).or_default().push(place);
            }
        }

        let mut pools = Pools::new();
        for (name, subscribers) in subscribers {
            if let Some(topic) = decision.cluster.topic(name)
                && let Some(ready) = self.hard.partitions.initialized.get(&topic.id)
            {
                let partitions = ready.partitions.iter().map(|index| (topic.id, *index));
                pools.entry(subscribers).or_default().extend(partitions);
            }
        }
        pools
    }

    fn compute_target(&mut self, decision: &mut Decision<'_>) {
        let members = &self.hard.members;
        let previous: Vec<_> = members.values().map(|member| &member.target).collect();
        let targets = assign(&self.pools(decision), &previous);

        verify!(
            targets.len() == members.len(),
            "a member without a new target would keep its old partitions"
        );
        expensive!(
            targets.iter().flatten().all(|(topic, index)| self
                .hard
                .partitions
                .initialized
                .get(topic)
                .is_some_and(|ready| ready.partitions.contains(index))),
            "only partitions with share state are assigned"
        );

        let group_id = decision.group_id;
        let mut records = Vec::new();
        for ((member_id, member), target) in members.iter().zip(&targets) {
            if member.target != *target {
                records.push(record::target(group_id, member_id, Some(target)));
            }
        }
        let epoch = self.hard.epoch;
        let assigned_at = decision.now.wall.get();
        records.push(record::assignment_epoch(group_id, epoch, assigned_at));

        for record in records {
            self.hard.write(decision, record);
        }
        let what = format_args!("epoch {epoch} has {}", Members(targets.len()));
        decision.record(EventKind::Rebalanced, what);
    }
}
