//! Offsets expire some time after their group became empty, or after the last commit if no group
//! uses them (KIP-211).

use std::time::Duration;

use milena_types::Timestamp;

use super::{Committed, delete_offset};
use crate::classic::Phase;
use crate::decision::Decision;
use crate::group::Group;

/// The most records of one check of expired offsets.
pub(crate) const EXPIRED_RECORDS_MAX: usize = 10_000;

impl Group {
    /// Deletes expired offsets, and the group if nothing of it is left.
    pub(crate) fn delete_expired(&self, decision: &mut Decision<'_>) {
        if self.is_share() {
            return;
        }

        let has_offsets = self.delete_expired_offsets(decision);
        if has_offsets {
            return;
        }

        match &self.typed {
            Some(typed) if !typed.has_members() => typed.delete(decision),
            None if self.classic.is_empty() => decision.write_classic(None),
            _ => {}
        }
    }

    /// Returns whether offsets are left.
    fn delete_expired_offsets(&self, decision: &mut Decision<'_>) -> bool {
        let group = &self.classic;
        let may_expire = match group.phase {
            Phase::Empty => true,
            // Offsets of topics that the consumers do not consume any more expire too.
            Phase::Stable { .. } => group.is_consumer(),
            Phase::Preparing { .. } | Phase::Completing { .. } => false,
        };
        if !may_expire {
            return true;
        }

        // The time counts from the end of the group, or from the commit if no group has used the
        // offset.
        let is_former_group =
            group.is_empty() && group.protocol_type.is_some() && group.since != Timestamp::NONE;
        let unused_since = |committed: &Committed| {
            if is_former_group {
                group.since
            } else {
                committed.committed_at
            }
        };

        let retention = decision.settings.offsets_retention;
        let now = decision.now.wall;
        let subscriptions = match &self.typed {
            Some(typed) => typed.subscriptions(),
            None => group.subscriptions(),
        };

        let mut has_offsets = !self.offsets.pending.is_empty();
        for (topic, partitions) in self.offsets.by_topic.iter() {
            let is_subscribed = subscriptions.contains(topic);
            for (partition, committed) in partitions.iter() {
                let is_expired = match committed.expires_at() {
                    Some(expires_at) => expires_at <= now,
                    None => is_over(unused_since(committed), retention, now),
                };

                let is_full = decision.outcome.records.len() >= EXPIRED_RECORDS_MAX;
                let can_go = is_expired && !is_subscribed && !is_full;
                if can_go && !self.offsets.is_unstable(topic, *partition) {
                    delete_offset(decision, topic, *partition);
                } else {
                    has_offsets = true;
                }
            }
        }

        has_offsets
    }
}

fn is_over(since: Timestamp, retention: Duration, now: Timestamp) -> bool {
    let age = now.get().saturating_sub(since.get());
    u128::try_from(age).is_ok_and(|age| age >= retention.as_millis())
}
