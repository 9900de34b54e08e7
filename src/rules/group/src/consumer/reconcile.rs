//! Moves one member towards its target. It must never give a member a partition that another one
//! may still read.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::expensive;
use milena_types::TopicId;
use milena_wire::Str;

use super::member::{AWAY, Current, Member, State};
use super::{Consumer, Partition, record};
use crate::Cluster;
use crate::classic::NEVER;
use crate::decision::Decision;

/// What a member says in a request.
pub(super) struct Report {
    /// The newest epoch that it knows.
    pub epoch: i32,
    /// The partitions that it owns. `None`: the same as before.
    pub owned: Option<BTreeSet<Partition>>,
}

impl Report {
    fn may_own_any(&self, partitions: &BTreeMap<Partition, i32>) -> bool {
        match &self.owned {
            Some(owned) => partitions.keys().any(|partition| owned.contains(partition)),
            None => !partitions.is_empty(),
        }
    }
}

impl Consumer {
    /// Takes the next step of a member. Returns whether its assigned partitions have changed.
    pub(super) fn reconcile(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        report: &Report,
        has_new_subscription: bool,
    ) -> bool {
        let member = &self.hard.members[member_id];
        let current = &member.current;
        let has_arrived =
            current.state == State::Stable && current.epoch == self.hard.assignment_epoch;

        let next = if !has_arrived && !report.may_own_any(&current.revoking) {
            self.next_step(
                current,
                &self.subscribed_target(decision.cluster, member),
                report,
            )
        } else if has_new_subscription {
            self.without_unsubscribed(decision.cluster, member, report)
        } else {
            return false;
        };
        if next == *current {
            return false;
        }

        expensive!(
            next.assigned
                .keys()
                .all(|partition| !next.revoking.contains_key(partition)),
            "a member does not keep a partition that it must revoke"
        );
        expensive!(
            next.revoking
                .keys()
                .all(|partition| current.owned_since(partition).is_some()),
            "a member revokes only what it owns"
        );
        expensive!(
            next.revoking.is_empty() || next.state == State::Unrevoked,
            "a member with partitions to revoke is waited for"
        );
        expensive!(
            next.epoch <= self.hard.assignment_epoch.max(current.epoch),
            "G3: no step takes a member past the assignment"
        );

        let is_changed = !next.assigned.keys().eq(current.assigned.keys());
        self.write_current(decision, member_id, &next);
        is_changed
    }

    /// The state of a member that takes no step. It is not left with partitions of topics from
    /// which it has unsubscribed.
    fn without_unsubscribed(
        &self,
        cluster: &dyn Cluster,
        member: &Member,
        report: &Report,
    ) -> Current {
        let topics = self.topic_ids_of(cluster, member);
        let mut next = member.current.clone();
        let unsubscribed: BTreeMap<Partition, i32> = next
            .assigned
            .extract_if(.., |(topic, _), _| !topics.contains(topic))
            .collect();
        if unsubscribed.is_empty() {
            return next;
        }

        next.previous_epoch = next.epoch;
        if !next.revoking.is_empty() || report.may_own_any(&unsubscribed) {
            next.state = State::Unrevoked;
            next.revoking.extend(unsubscribed);
        }
        next
    }

    /// The target of a member, without the topics from which it has unsubscribed since the target
    /// was computed.
    pub(super) fn subscribed_target(
        &self,
        cluster: &dyn Cluster,
        member: &Member,
    ) -> BTreeSet<Partition> {
        let topics = self.topic_ids_of(cluster, member);
        let target = member.target.iter().copied();
        target.filter(|(topic, _)| topics.contains(topic)).collect()
    }

    fn topic_ids_of(&self, cluster: &dyn Cluster, member: &Member) -> BTreeSet<TopicId> {
        let topics = self
            .topics_of(member)
            .filter_map(|name| cluster.topic(name));
        topics.map(|topic| topic.id).collect()
    }

    /// The state of a member that has revoked all that it was asked to.
    fn next_step(
        &self,
        current: &Current,
        wanted: &BTreeSet<Partition>,
        report: &Report,
    ) -> Current {
        let (mut assigned, revoking): (BTreeMap<Partition, i32>, _) = current
            .assigned
            .iter()
            .partition(|(partition, _)| wanted.contains(partition));

        if report.may_own_any(&revoking) {
            // The epoch rises with each release, so that late commits for the released partitions
            // are refused. It stays below the epoch of the assignment until the member has revoked
            // everything, and never falls.
            let has_released = !current.revoking.is_empty();
            let raised = current.epoch.saturating_add(i32::from(has_released));
            let epoch = raised
                .min(self.hard.assignment_epoch - 1)
                .max(current.epoch);
            return Current {
                epoch,
                previous_epoch: current.epoch,
                state: State::Unrevoked,
                assigned,
                revoking,
            };
        }

        let mut state = State::Stable;
        for partition in wanted {
            // A partition may come back to the member that has just revoked it (KAFKA-16147).
            let is_own = current.owned_since(partition).is_some();
            if is_own || !self.hard.index.owned.contains_key(partition) {
                assigned
                    .entry(*partition)
                    .or_insert(self.hard.assignment_epoch);
            } else {
                state = State::Unreleased;
            }
        }

        Current {
            epoch: self.hard.assignment_epoch,
            previous_epoch: current.epoch,
            state,
            assigned,
            revoking: BTreeMap::new(),
        }
    }

    /// Changes what a member owns.
    pub(super) fn write_current(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        next: &Current,
    ) {
        expensive!(
            next.epoch >= self.hard.members[member_id].current.epoch || next.epoch == AWAY,
            "G3: the epoch of a member never falls"
        );

        let record = record::current(decision.group_id, member_id, Some(next));
        self.hard.write(decision, record);

        if let Some(deadlines) = self.deadlines.get_mut(member_id) {
            deadlines.action_until = NEVER;
        }
    }
}
