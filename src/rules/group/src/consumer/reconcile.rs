//! Moves one member towards its target. It must never give a member a partition that another one
//! may still read.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::expensive;
use milena_wire::Str;

use super::member::{AWAY, Current, Member, State};
use super::{Consumer, Partition, record};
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
    ) -> bool {
        let member = &self.hard.members[member_id];
        let current = &member.current;
        let has_arrived = current.state == State::Stable && current.epoch == self.hard.epoch;
        if has_arrived {
            return false;
        }

        let next = if report.may_own_any(&current.revoking) {
            self.revoking_unsubscribed(decision, member)
        } else {
            self.next_step(current, &self.wanted(decision, member), report)
        };
        if next == *current {
            return false;
        }

        let is_changed = !next.assigned.keys().eq(current.assigned.keys());
        let next = Current {
            previous_epoch: report.epoch,
            ..next
        };
        self.write_current(decision, member_id, &next);
        is_changed
    }

    /// The state of a member that is still revoking. It takes no step, but it is not left with
    /// partitions of topics from which it has unsubscribed.
    fn revoking_unsubscribed(&self, decision: &Decision<'_>, member: &Member) -> Current {
        let subscribed: BTreeSet<&str> = self.topics_of(member).map(|name| &**name).collect();

        let mut next = member.current.clone();
        for (partition @ (topic_id, _), since) in &member.current.assigned {
            let topic = decision.cluster.topic_by_id(*topic_id);
            if topic.is_some_and(|topic| !subscribed.contains(topic.name)) {
                next.assigned.remove(partition);
                next.revoking.insert(*partition, *since);
            }
        }
        next
    }

    /// The target of a member, without the topics from which it has unsubscribed since the target
    /// was computed.
    fn wanted(&self, decision: &Decision<'_>, member: &Member) -> BTreeSet<Partition> {
        if self.hard.assignment_epoch == self.hard.epoch {
            return member.target.clone();
        }

        let topics: BTreeSet<_> = self
            .topics_of(member)
            .filter_map(|name| Some(decision.cluster.topic(name)?.id))
            .collect();
        member
            .target
            .iter()
            .filter(|(topic, _)| topics.contains(topic))
            .copied()
            .collect()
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
                state: State::Unrevoked,
                assigned,
                revoking,
                ..*current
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
            state,
            assigned,
            revoking: BTreeMap::new(),
            ..*current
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
