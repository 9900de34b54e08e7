//! What ListOffsets answers. Timestamps may go back along a log, since the clocks of producers may be
//! wrong.

use milena_batch::Record;
use milena_broker::ReplicaView;
use milena_types::{Offset, Timestamp, TopicId};
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;

use super::fetches::STABLE_OFFSET;
use super::ledger::{LATEST_BACK, LOG_START, Ledger};
use super::partition::{Fate, Partition};
use super::{Verdicts, log_rule};
use crate::observation::Reply;
use crate::oracle::Rule;

pub(crate) const BY_TIME: Rule = log_rule(
    "by-time",
    &["D7"],
    "ListOffsets finds the first record that is new enough, or the first with the newest timestamp",
);

// The timestamps of requests that stand for no time.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const NEWEST: i64 = -3;

/// The answer for one partition.
#[derive(Debug)]
struct Answer {
    wanted: i64,
    reads_committed: bool,
    offset: Offset,
    timestamp: Timestamp,
}

/// Checks what the broker on `machine` has answered a consumer.
pub(super) fn check_reply(
    ledger: &Ledger,
    machine: usize,
    reply: &Reply,
    verdicts: &mut Verdicts,
) -> Option<()> {
    let request = reply.call.request::<ListOffsetsRequest>()?;
    let response = reply.response::<ListOffsetsRequest>()?;

    for topic in response.topics.iter().filter(|_| request.replica_id == -1) {
        for found in topic.partitions.iter().filter(|one| one.error_code == 0) {
            let index = found.partition_index;
            let same = request.topics.iter().filter(|one| one.name == topic.name);
            let mut entries = same.flat_map(|one| &one.partitions);
            let answer = Answer {
                wanted: entries.find(|one| one.partition_index == index)?.timestamp,
                reads_committed: request.isolation_level == 1,
                offset: Offset(found.offset),
                timestamp: Timestamp(found.timestamp),
            };

            let named = (topic.name.as_str(), TopicId::ZERO);
            let Some((partition, views)) = ledger.asked_of(machine, reply.call.at, named, index)
            else {
                continue;
            };
            answer.check(partition, &views, verdicts);
        }
    }
    Some(())
}

impl Answer {
    fn check(&self, partition: &Partition, views: &[ReplicaView], verdicts: &mut Verdicts) {
        let rule = match self.wanted {
            LATEST if self.reads_committed => &STABLE_OFFSET,
            LATEST => &LATEST_BACK,
            EARLIEST => &LOG_START,
            NEWEST | 0.. => &BY_TIME,
            _ => return,
        };

        let is_right = views.iter().any(|view| self.fits(partition, view));
        verdicts.require(rule, is_right, || {
            format!("{} gives {self:?}, and has had {views:?}", partition.name)
        });
    }

    /// Whether this is the answer of a replica with the state `view`.
    fn fits(&self, partition: &Partition, view: &ReplicaView) -> bool {
        // A new leader may not know yet how far its predecessors have come (KIP-207).
        let earlier = partition.committed_in.range(..view.leader_epoch);
        let shown_before = earlier.map(|(_, end)| *end).max().unwrap_or_default();
        let end = view.high_watermark.max(shown_before);
        let (lowest, highest) = if self.reads_committed {
            partition.stable_offsets(end)
        } else {
            (end, end)
        };

        // A marker has a timestamp too, but no consumer needs to find it.
        let kept = partition.kept_within(view.log_start..lowest);
        let mut visible = kept.filter(|record| partition.fate(record.offset) != Some(Fate::Marker));
        let found = partition.record(self.offset).filter(|record| {
            let is_readable = (view.log_start..highest).contains(&record.offset);
            is_readable && record.timestamp == self.timestamp
        });
        let finds_nothing = self.offset < Offset::ZERO;

        match self.wanted {
            LATEST => (lowest..=highest.max(view.log_start)).contains(&self.offset),
            EARLIEST => self.offset == view.log_start,
            // As in Kafka, nothing is found if the newest record is not stable, or was compacted.
            NEWEST if lowest < end || !partition.compacted.is_empty() => {
                finds_nothing || found.is_some()
            }
            NEWEST => {
                let rank = |record: &Record| (record.timestamp, -record.offset.get());
                let best = found.map_or((Timestamp::NONE, i64::MAX), rank);
                (finds_nothing || found.is_some()) && visible.all(|record| rank(record) <= best)
            }
            time => {
                let is_new_enough = |record: &Record| record.timestamp.get() >= time;
                let first = visible.find(|record| is_new_enough(record));
                match found.filter(|found| is_new_enough(found)) {
                    Some(found) => first.is_none_or(|first| found.offset <= first.offset),
                    None => finds_nothing && first.is_none(),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::LeaderEpoch;

    use super::*;
    use crate::oracle::model::story::{Log, broken, plain};

    fn fires(log: &Log, view: ReplicaView, wanted: i64, found: (i64, i64)) -> Vec<&'static str> {
        let answer = Answer {
            wanted,
            reads_committed: false,
            offset: Offset(found.0),
            timestamp: Timestamp(found.1),
        };
        broken(|verdicts| answer.check(log.partition(), &[view], verdicts))
    }

    #[test]
    fn a_search_finds_the_first_record_that_fits() {
        let log = Log::of([10, 30, 20, 30].map(|time| plain("a").at(time)));
        let search = |wanted, found| fires(&log, log.view(), wanted, found);

        assert!(search(20, (1, 30)).is_empty() && search(NEWEST, (1, 30)).is_empty());
        assert!(search(31, (-1, -1)).is_empty());
        for wrong in [(2, 20), (0, 10), (3, 30), (1, 31), (-1, -1)] {
            assert_eq!(search(20, wrong), ["by-time"]);
            assert_eq!(search(NEWEST, wrong), ["by-time"]);
        }
    }

    #[test]
    fn only_a_deposed_leader_may_be_behind() {
        let log = Log::of([plain("a"), plain("b")]);
        let behind = |epoch| ReplicaView {
            leader_epoch: LeaderEpoch(epoch),
            high_watermark: Offset(1),
            ..log.view()
        };

        assert!(fires(&log, behind(0), LATEST, (1, -1)).is_empty());
        assert_eq!(fires(&log, behind(2), LATEST, (1, -1)), ["latest-back"]);
    }
}
