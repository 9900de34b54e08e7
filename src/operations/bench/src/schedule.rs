//! Which writer writes to which partitions, and when. Pure.
//!
//! A writer works in turns. A turn has one batch for each of its next few partitions, and is one
//! request as long as these have the same leader.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, NodeId};

pub struct Schedule {
    /// The partitions of each writer.
    pub shares: Vec<Vec<usize>>,
    /// The batches of a turn: as many as wanted, unless some leader has fewer partitions.
    pub batches: usize,
}

impl Schedule {
    /// Gives each leader `connections` writers, which divide its partitions. They share partitions
    /// only if there are too few to fill their requests.
    pub fn new(leaders: &[NodeId], connections: usize, wanted_batches: usize) -> Schedule {
        let mut led: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
        for (partition, leader) in leaders.iter().enumerate() {
            led.entry(*leader).or_default().push(partition);
        }
        let batches = led.values().map(Vec::len).fold(wanted_batches, usize::min);

        let mut shares = Vec::new();
        for partitions in led.values() {
            let groups = connections.min(partitions.len() / batches);
            for writer in 0..connections {
                let share = partitions.iter().skip(writer % groups).step_by(groups);
                shares.push(share.copied().collect());
            }
        }

        Schedule { shares, batches }
    }

    /// The partitions of a writer's turn, sorted.
    pub fn partitions(&self, writer: usize, turn: u64) -> Vec<usize> {
        let share = &self.shares[writer];
        let first = turn as usize * self.batches;

        let mut partitions = Vec::with_capacity(self.batches);
        for place in first..first + self.batches {
            partitions.push(share[place % share.len()]);
        }
        partitions.sort_unstable();
        partitions
    }
}

/// The times of the turns at a fixed rate. Beats are evenly spaced, and go round the writers. They
/// do not depend on how the cluster answers, so a stall counts for every record that it delays.
#[derive(Clone, Copy)]
pub struct Pace {
    pub start: Instant,
    pub seconds_per_beat: f64,
    pub writers: usize,
}

impl Pace {
    pub fn time_of_beat(&self, beat: u64) -> Instant {
        let seconds = beat as f64 * self.seconds_per_beat;
        self.start.after(Duration::from_secs_f64(seconds))
    }

    pub fn time_of_turn(&self, writer: usize, turn: u64) -> Instant {
        self.time_of_beat(turn * self.writers as u64 + writer as u64)
    }

    /// The number of beats up to `time`.
    pub fn beats_until(&self, time: Instant) -> u64 {
        let seconds = time.since(self.start).as_secs_f64();
        let next = (seconds / self.seconds_per_beat) as u64;

        // The division may round either way, and a writer that is woken too early would sleep on.
        if self.time_of_beat(next) <= time {
            next + 1
        } else {
            next
        }
    }

    /// The number of a writer's turns up to `time`.
    pub fn turns_until(&self, writer: usize, time: Instant) -> u64 {
        let beats = self.beats_until(time).saturating_sub(writer as u64);
        beats.div_ceil(self.writers as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writers_divide_the_partitions_of_their_leader() {
        let one_leader = [NodeId(1); 6];
        let divided = Schedule::new(&one_leader, 2, 2);
        assert_eq!(divided.shares, [[0, 2, 4], [1, 3, 5]]);
        assert_eq!(divided.partitions(0, 0), [0, 2]);
        assert_eq!(divided.partitions(0, 1), [0, 4]);

        let shared = Schedule::new(&one_leader, 3, 3);
        assert_eq!(shared.shares, [[0, 2, 4], [1, 3, 5], [0, 2, 4]]);

        let too_few = Schedule::new(&[1, 2, 1, 2].map(NodeId), 1, 3);
        assert_eq!(too_few.shares, [[0, 2], [1, 3]]);
        assert_eq!(too_few.batches, 2);
    }

    #[test]
    fn beats_go_round_the_writers() {
        let pace = Pace {
            start: Instant(0),
            seconds_per_beat: 0.5,
            writers: 3,
        };
        let two_seconds = Instant(2_000_000_000);

        assert_eq!(pace.time_of_turn(1, 1), two_seconds);
        let turns = [0, 1, 2].map(|writer| pace.turns_until(writer, two_seconds));
        assert_eq!(turns, [2, 2, 1]);
    }
}
