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
/// A rate has shown its effect after this time.
const RATE_PERIOD: Duration = Duration::from_secs(30);
/// A repair must also end on a disk that clients keep at its limit.
const HALVINGS_MAX: u64 = 2;

#[derive(Default, Debug)]
pub(crate) struct Progress {
    /// The fewest bytes that each move has lacked.
    least_missing: BTreeMap<TopicIdPartition, u64>,
    /// For each receiver, when one of its moves last began or came nearer to its end.
    advanced_at: BTreeMap<NodeId, Instant>,
    strains: BTreeMap<NodeId, Strain>,
}

/// A time in which the disk of a receiver is at its limit.
#[derive(Debug)]
struct Strain {
    first_at: Instant,
    last_at: Instant,
    /// The most bytes per second that the disk took.
    load: u64,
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

        self.strains = before.strains;
        self.note_strains(view);
    }

    fn note_strains(&mut self, view: &View) {
        for (&id, &load) in &view.strained {
            let strain = self.strains.entry(id).or_insert(Strain {
                first_at: view.now,
                last_at: view.now,
                load,
            });
            strain.last_at = view.now;
            strain.load = strain.load.max(load);
        }

        // The limit may have had another cause, and a move must stay faster than its producers.
        let is_recent = |at: &Instant| view.now.since(*at) < RATE_PERIOD;
        self.strains.retain(|id, strain| {
            is_recent(&strain.last_at) && self.advanced_at.get(id).is_some_and(is_recent)
        });
    }

    /// The receivers that must copy at less than the `full` rate, and their bytes per second.
    pub(crate) fn lowered_rates(&self, full: u64) -> BTreeMap<NodeId, u64> {
        let mut rates = BTreeMap::new();
        for (&id, strain) in &self.strains {
            // A part of the load is not healing's, so the rate falls further while the strain lasts.
            let periods = strain.last_at.since(strain.first_at).as_secs() / RATE_PERIOD.as_secs();
            let rate = (strain.load.min(full) / 4 * 3) >> periods.min(HALVINGS_MAX);
            rates.insert(id, rate.max(1).next_multiple_of(RATE_STEP).min(full));
        }
        rates
    }

    /// For how long no move to `receiver` has come nearer to its end.
    pub(crate) fn standstill(&self, receiver: NodeId, now: Instant) -> Duration {
        now.since(self.advanced_at.get(&receiver).copied().unwrap_or(now))
    }
}
