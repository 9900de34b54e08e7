//! Notices moves that stand still. The moves to one broker share its throttle and take turns, so the
//! progress of one counts for all.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, NodeId, TopicIdPartition};

use crate::ledger::Ledger;
use crate::survey::Survey;

/// Moves stand still after this time without progress.
pub(crate) const STALL: Duration = Duration::from_secs(60);

#[derive(Default, Debug)]
pub(crate) struct Progress {
    /// The fewest bytes that each move has lacked.
    least_missing: BTreeMap<TopicIdPartition, u64>,
    /// For each receiver, when one of its moves last began or came nearer to its end.
    advanced_at: BTreeMap<NodeId, Instant>,
}

impl Progress {
    pub(crate) fn update(&mut self, survey: &Survey<'_>, ledger: &Ledger, now: Instant) {
        let before = std::mem::take(self);
        for id in ledger.moves.keys() {
            let Some(position) = survey.position(id.topic_id, id.partition.get()) else {
                continue;
            };
            let (_, state) = survey.states[position];
            let bytes = survey.partitions[position]
                .bytes
                .saturating_mul(state.adding.len() as u64);
            let missing = bytes.saturating_sub(survey.copied.get(&position).copied().unwrap_or(0));

            // Sizes that nobody has reported yet look like a move that lacks nothing.
            let least = before.least_missing.get(id).copied().unwrap_or(u64::MAX);
            let has_advanced = bytes > 0 && missing < least;
            self.least_missing
                .insert(*id, if has_advanced { missing } else { least });

            for receiver in &state.adding {
                let earlier = before.advanced_at.get(receiver).copied().unwrap_or(now);
                let advanced_at = self.advanced_at.entry(*receiver).or_insert(earlier);
                if has_advanced {
                    *advanced_at = now;
                }
            }
        }
    }

    pub(crate) fn stands_still(&self, receiver: NodeId, now: Instant) -> bool {
        self.advanced_at
            .get(&receiver)
            .is_some_and(|at| now.since(*at) >= STALL)
    }
}
