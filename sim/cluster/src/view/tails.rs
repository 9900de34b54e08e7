//! Follows the appends that stay in memory. They have no write of their own, so the first write that
//! has their records gets them as its causes: one to the journal, or to their segment.

use std::collections::BTreeMap;

use milena_log::journal::JOURNAL;
use milena_world::{Data, Event};

use super::{Moment, replica};
use crate::cluster::journal::entries_at;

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
    pub(super) fn follow(&mut self, index: usize, event: &Event, moment: &mut Moment) {
        match (moment.kind.as_str(), &event.data) {
            ("appended", _) => {
                let tail = self.of(event, &moment.subject);
                let end = replica::number_in(&event.detail, "log_end:").unwrap_or(tail.end);
                if end > tail.end {
                    moment.offsets = Some((tail.end, end - 1));
                    tail.appends.push((index, end));
                }
                tail.end = end;
            }
            ("write", Data::Bytes(bytes)) => {
                let path = event.detail.split(' ').nth(1).unwrap_or_default();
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
            _ => {}
        }

        // A new process has none of them.
        if event.kind == "disk" && moment.kind == "mount" {
            self.0.retain(|(node, _), _| **node != *event.node);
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
