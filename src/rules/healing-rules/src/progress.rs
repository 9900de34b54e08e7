//! Notices moves that stand still, and slows down those that ask too much of a disk. The moves to
//! one broker share its throttle and take turns, so the progress of one counts for all.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, NodeId, TopicIdPartition};

use crate::ledger::Ledger;
use crate::survey::{Survey, View};

/// Moves stand still after this time without progress.
pub(crate) const STALL: Duration = Duration::from_secs(60);
/// A lowered rate is a multiple of this, so that it seldom changes.
const RATE_STEP: u64 = 500_000;

#[derive(Default, Debug)]
pub(crate) struct Progress {
    /// The fewest bytes that each move has lacked.
    least_missing: BTreeMap<TopicIdPartition, u64>,
    /// For each receiver, when one of its moves last began or came nearer to its end.
    advanced_at: BTreeMap<NodeId, Instant>,
    /// The lowered rate of some receivers, and when their disks were last at their limit.
    slowed: BTreeMap<NodeId, (u64, Instant)>,
}

impl Progress {
    pub(crate) fn update(&mut self, survey: &Survey<'_>, ledger: &Ledger, view: &View) {
        let now = view.now;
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

        self.slowed = before.slowed;
        self.slow_down(view);
    }

    /// Gives a receiver whose disk is at its limit three quarters of the most that the disk took.
    fn slow_down(&mut self, view: &View) {
        for (&id, load) in &view.strained {
            let earlier = self.slowed.get(&id).map_or(RATE_STEP, |(rate, _)| *rate);
            let rate = (load / 4 * 3).next_multiple_of(RATE_STEP);
            self.slowed.insert(id, (rate.max(earlier), view.now));
        }

        // The limit may have had another cause, and a move must stay faster than its producers.
        let is_recent = |at: &Instant| view.now.since(*at) < STALL / 2;
        self.slowed.retain(|id, (_, strained_at)| {
            is_recent(strained_at) && self.advanced_at.get(id).is_some_and(is_recent)
        });
    }

    /// The receivers that must copy slowly, and their bytes per second.
    pub(crate) fn lowered_rates(&self) -> BTreeMap<NodeId, u64> {
        self.slowed
            .iter()
            .map(|(id, (rate, _))| (*id, *rate))
            .collect()
    }

    /// For how long no move to `receiver` has come nearer to its end.
    pub(crate) fn standstill(&self, receiver: NodeId, now: Instant) -> Duration {
        now.since(self.advanced_at.get(&receiver).copied().unwrap_or(now))
    }
}
