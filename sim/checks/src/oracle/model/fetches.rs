//! What a consumer gets. An answer is read on the wire, and must be right for a state that its replica
//! has had while the request was under way.

use std::collections::BTreeSet;

use milena_broker::ReplicaView;
use milena_types::{ErrorCode, Offset, ProducerId};
use milena_wire::Records;
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest};
use milena_wire::messages::fetch_response::PartitionData;

use super::cleaning::{COMMITTED_READ, COMPACTED_READ, check_content};
use super::ledger::{LATEST_BACK, LOG_START, Ledger, REPEATABLE_READ};
use super::partition::{Fate, Partition};
use super::{Verdicts, log_rule};
use crate::observation::Reply;
use crate::oracle::Rule;
use crate::oracle::state::written::{batches_in, marker_in};

pub(crate) const ABOVE_HIGH_WATERMARK: Rule = log_rule(
    "above-high-watermark",
    &["L7"],
    "Consumers get no record at or above the high watermark of their replica",
);
pub(crate) const STABLE_OFFSET: Rule = log_rule(
    "stable-offset",
    &["X3", "L7"],
    "The last stable offset is the start of the first open transaction, limits reads with \
     read_committed, and never goes back for clients",
);
pub(crate) const CAUSE_OUT_OF_RANGE: Rule = log_rule(
    "cause-out-of-range",
    &["D9"],
    "An offset is out of range only if the log has moved past it or has not reached it",
);

/// The answer for one partition.
struct Answer<'a> {
    partition: &'a Partition,
    views: Vec<ReplicaView>,
    /// A fetch in a session need not repeat its offsets.
    asked: Option<&'a FetchPartition>,
    reads_committed: bool,
    data: &'a PartitionData,
}

/// Checks a fetch that the broker on `machine` has answered.
pub(super) fn check_reply(
    ledger: &Ledger,
    machine: usize,
    reply: &Reply,
    verdicts: &mut Verdicts,
) -> Option<()> {
    let request = reply.call.request::<FetchRequest>()?;
    if request.replica_id.max(request.replica_state.replica_id) >= 0 {
        return None;
    }

    for topic in &reply.response::<FetchRequest>()?.responses {
        let named = (topic.topic.as_str(), topic.topic_id);
        for data in &topic.partitions {
            let index = data.partition_index;
            let Some((partition, views)) = ledger.asked_of(machine, reply.call.at, named, index)
            else {
                continue;
            };

            let topics = request.topics.iter();
            let same = topics.filter(|one| (one.topic.as_str(), one.topic_id) == named);
            let mut entries = same.flat_map(|one| &one.partitions);
            let answer = Answer {
                partition,
                views,
                asked: entries.rfind(|entry| entry.partition == index),
                reads_committed: request.isolation_level == 1,
                data,
            };
            answer.check(verdicts);
        }
    }
    Some(())
}

impl Answer<'_> {
    fn check(&self, verdicts: &mut Verdicts) {
        match ErrorCode::from_wire(self.data.error_code) {
            Some(ErrorCode::None) => {
                self.check_offsets(verdicts);
                self.check_batches(verdicts);
            }
            Some(ErrorCode::OffsetOutOfRange) => self.check_refusal(verdicts),
            _ => {}
        }
    }

    fn check_refusal(&self, verdicts: &mut Verdicts) {
        // A consumer that names the epoch of its last record is also refused if that is unknown.
        let Some(asked) = self.asked.filter(|asked| asked.last_fetched_epoch < 0) else {
            return;
        };

        // Another replica may have deleted the records in the object store.
        let from = Offset(asked.fetch_offset);
        let lacks = |view: &ReplicaView| !(view.log_start..=view.log_end).contains(&from);
        let has_cause = from < self.partition.deleted_below || self.views.iter().any(lacks);
        verdicts.require(&CAUSE_OUT_OF_RANGE, has_cause, || {
            self.problem(&format!("it is out of range for {:?}", self.views))
        });
    }

    fn check_offsets(&self, verdicts: &mut Verdicts) {
        let high_watermark = Offset(self.data.high_watermark);
        let mut watermarks = self.views.iter().map(|view| view.high_watermark);
        let is_reached = watermarks.clone().any(|own| own >= high_watermark);
        let is_current = watermarks.any(|own| own <= high_watermark);
        let wrong = || self.problem(&format!("the replica has had {:?}", self.views));
        verdicts.require(&ABOVE_HIGH_WATERMARK, is_reached, wrong);
        verdicts.require(&LATEST_BACK, is_current, wrong);

        // Old versions lack these offsets.
        let start = Offset(self.data.log_start_offset);
        if start >= Offset::ZERO {
            let is_own = self.views.iter().any(|view| view.log_start == start);
            let is_served = self.asked.is_none_or(|one| one.fetch_offset >= start.get());
            verdicts.require(&LOG_START, is_own && (is_served || self.is_empty()), wrong);

            let (lowest, highest) = self.partition.stable_offsets(high_watermark);
            let stable = Offset(self.data.last_stable_offset);
            let is_right = (lowest..=highest.max(start)).contains(&stable);
            verdicts.require(&STABLE_OFFSET, is_right, || {
                self.problem(&format!("the first open transaction begins at {highest}"))
            });
        }
    }

    fn is_empty(&self) -> bool {
        self.data.records.as_ref().is_none_or(Records::is_empty)
    }

    fn check_batches(&self, verdicts: &mut Verdicts) {
        let partition = self.partition;
        let bytes = self.data.records.clone().and_then(Records::into_bytes);
        let mut aborted = self.data.aborted_transactions.clone().unwrap_or_default();
        let mut skipped_producers = BTreeSet::new();
        let mut next = self.asked.map(|asked| Offset(asked.fetch_offset));

        // A consumer stops at a damaged batch, and the checks of disks judge that.
        let batches = batches_in(&[bytes.unwrap_or_default()]);
        for batch in batches.take_while(|batch| batch.check_crc().is_ok()) {
            let header = &batch.header;
            let base = header.base_offset;
            let end = header.next_offset();
            let gets = |what: &str| self.problem(&format!("it gets the batch at {base}, {what}"));
            let is_committed = end.get() <= self.data.high_watermark;
            verdicts.require(&ABOVE_HIGH_WATERMARK, is_committed, || gets("above it"));

            let content = check_content(partition, &batch).map_err(|problem| gets(&problem));
            verdicts.check(&REPEATABLE_READ, content);
            let missing = partition.kept_within(next.unwrap_or(base)..base).next();
            verdicts.require(&COMPACTED_READ, missing.is_none(), || {
                gets("and not the record before it, which nothing has removed")
            });
            next = Some(end);
            if !self.reads_committed {
                continue;
            }

            let is_stable = base.get() < self.data.last_stable_offset;
            verdicts.require(&STABLE_OFFSET, is_stable, || gets("which is not stable"));

            // This is how a consumer decides what to skip.
            let begun = aborted.extract_if(.., |one| one.first_offset < end.get());
            skipped_producers.extend(begun.map(|one| ProducerId(one.producer_id)));
            if marker_in(&batch).is_some_and(|marker| !marker.committed) {
                skipped_producers.remove(&header.producer_id);
            }
            let is_skipped = header.attributes.is_transactional()
                && skipped_producers.contains(&header.producer_id);

            let fate = partition.fate(base).filter(|_| header.records_count > 0);
            let wrong_fate = if is_skipped {
                Fate::Committed
            } else {
                Fate::Aborted
            };
            verdicts.require(&COMMITTED_READ, fate != Some(wrong_fate), || {
                gets(&format!("which is {wrong_fate:?}, and is told otherwise"))
            });
        }
    }

    fn problem(&self, what: &str) -> String {
        let PartitionData {
            log_start_offset: start,
            last_stable_offset: stable,
            high_watermark,
            ..
        } = self.data;
        let from = self.asked.map(|asked| format!("@{}", asked.fetch_offset));
        format!(
            "a fetch of {}{} is told the start {start}, the last stable offset {stable} and the high \
             watermark {high_watermark}, but {what}",
            self.partition.name,
            from.unwrap_or_default()
        )
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::fetch_response::AbortedTransaction;

    use super::*;
    use crate::oracle::model::story::{Log, broken, in_transaction, marker, plain};

    /// The rules that break if the right answer with the batches at `offsets` is changed.
    fn fires(offsets: &[usize], change: fn(&mut PartitionData)) -> Vec<&'static str> {
        let aborted = in_transaction(7, "b");
        let open = in_transaction(8, "c");
        let log = Log::of([plain("a"), aborted, marker(7, false), open]);

        let mut data = PartitionData {
            log_start_offset: 0,
            last_stable_offset: 3,
            high_watermark: 4,
            aborted_transactions: Some(vec![AbortedTransaction {
                producer_id: 7,
                first_offset: 1,
                ..Default::default()
            }]),
            records: Some(Records::from(log.bytes(offsets))),
            ..Default::default()
        };
        change(&mut data);

        let answer = Answer {
            partition: log.partition(),
            views: vec![log.view()],
            asked: Some(&FetchPartition::default()),
            reads_committed: true,
            data: &data,
        };
        broken(|verdicts| answer.check(verdicts))
    }

    #[test]
    fn a_fetch_has_every_committed_record_and_hides_the_others() {
        assert!(fires(&[0, 1, 2], |_| {}).is_empty());
        assert_eq!(fires(&[1, 2], |_| {}), ["compacted-read"]);
        assert_eq!(fires(&[0, 1, 2, 3], |_| {}), ["stable-offset"]);

        let unlisted = fires(&[0, 1], |data| data.aborted_transactions = None);
        assert_eq!(unlisted, ["committed-read"]);
    }

    #[test]
    fn the_offsets_of_a_fetch_are_those_of_its_replica() {
        let too_high = fires(&[], |data| data.high_watermark = 5);
        assert_eq!(too_high, ["above-high-watermark"]);

        let refused = fires(&[], |data| {
            data.error_code = ErrorCode::OffsetOutOfRange.code()
        });
        assert_eq!(refused, ["cause-out-of-range"]);
    }
}
