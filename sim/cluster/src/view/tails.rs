//! Follows the appends that stay in memory. They have no write of their own, so the first write that
//! has their records gets them as its causes: one to the journal, or to their segment.

use std::collections::BTreeMap;

use milena_log::journal::JOURNAL;
use milena_world::{Data, DiskAction, DiskOp, Event, WorldFact};

use super::Moment;
use super::recording::Known;
use crate::cluster::journal::entries_at;
use crate::facts::{ClusterFact, ReplicaStep};

/// By node and partition.
#[derive(Default)]
pub(super) struct Tails(BTreeMap<(String, String), Tail>);

#[derive(Default)]
struct Tail {
    /// The offset after the records that were appended or written last.
    end: i64,
    /// The appends that no write has taken, each with the offset after its records.
    appends: Vec<(usize, i64)>,
}

impl Tails {
    /// Completes `moment`, which describes the event with the number `index`.
    pub(super) fn follow(
        &mut self,
        index: usize,
        event: &Event,
        known: &Known,
        moment: &mut Moment,
    ) {
        if let Some(&ClusterFact::Replica(_, ReplicaStep::Appended(end))) = known.of_cluster() {
            let tail = self.of(event, &moment.subject);
            if end > tail.end {
                moment.offsets = Some((tail.end, end - 1));
                tail.appends.push((index, end));
            }
            tail.end = end;
        }

        let Known::World(WorldFact::DiskBegan { path, action, .. }) = known else {
            return;
        };
        match (action, &event.data) {
            (DiskAction::Write(_), Data::Bytes(bytes)) => {
                if path == JOURNAL {
                    for entry in entries_at(bytes).unwrap_or_default() {
                        self.of(event, &entry.dir)
                            .give(entry.place.end.get(), moment);
                    }
                } else if path.ends_with(".log") {
                    // A write that begins inside a batch shows no offsets, and has the whole tail.
                    let tail = self.of(event, &moment.subject);
                    let end = moment.offsets.map_or(tail.end, |(_, last)| last + 1);
                    tail.give(end, moment);
                    tail.end = tail.end.max(end);
                }
            }
            // A new process has none of them.
            (DiskAction::Other(DiskOp::Mount), _) => {
                self.0.retain(|(node, _), _| **node != *event.node)
            }
            _ => {}
        }
    }

    fn of(&mut self, event: &Event, partition: &str) -> &mut Tail {
        self.0
            .entry((event.node.to_string(), partition.to_owned()))
            .or_default()
    }
}

impl Tail {
    /// Gives `write` the appends below the offset `end`.
    fn give(&mut self, end: i64, write: &mut Moment) {
        let taken = self
            .appends
            .extract_if(.., |(_, appended)| *appended <= end);
        write.causes.extend(taken.map(|(index, _)| index));
    }
}
