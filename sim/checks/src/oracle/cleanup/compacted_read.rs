//! Records of a compacted topic keep their offsets and the order of sending (L16): compaction only
//! removes records. A consumer never gets an older value after a newer one.

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::{KeyedRecord, Observation};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "compacted-read",
    promise: "A compacted log keeps offsets and order, and has only records that were sent",
    guarantees: &["L16", "L1"],
    observes: &["KeyedSent", "KeyedAcked", "KeyedFollowed", "KeyedRead"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(CompactedRead::default())
}

#[derive(Default)]
pub(super) struct CompactedRead {
    /// The key of each record sent, and whether it is a tombstone.
    sent: BTreeMap<u64, (u16, bool)>,
    /// The record seen at each offset.
    numbers: BTreeMap<Offset, u64>,
}

impl CompactedRead {
    /// Record `number` is at `offset`.
    fn seen_at(&mut self, offset: Offset, number: u64) -> Result<(), String> {
        match self.numbers.insert(offset, number) {
            Some(before) if before == number => return Ok(()),
            Some(before) => return Err(format!("@{offset} was #{before} and is #{number}")),
            None => {}
        }

        // there is one idempotent producer, so numbers rise with offsets
        let before = self.numbers.range(..offset).next_back();
        let behind = self.numbers.range(offset.next()..).next();
        if let Some((at, before)) = before.filter(|(_, before)| **before >= number) {
            return Err(format!("#{number}@{offset} comes behind #{before}@{at}"));
        }
        if let Some((at, behind)) = behind.filter(|(_, behind)| **behind <= number) {
            return Err(format!("#{number}@{offset} comes before #{behind}@{at}"));
        }

        Ok(())
    }

    fn read(&mut self, from: Offset, to: Offset, records: &[KeyedRecord]) -> Result<(), String> {
        let mut least = from;
        for KeyedRecord { offset, reported } in records {
            if *offset < least || *offset >= to {
                return Err(format!(
                    "@{offset} was returned instead of one from {least} to {to}"
                ));
            }

            least = offset.next();
            let (number, key, is_tombstone) = reported
                .clone()
                .map_err(|what| format!("@{offset}: {what}"))?;
            if self.sent.get(&number) != Some(&(key, is_tombstone)) {
                return Err(format!(
                    "@{offset} is #{number} of key {key}, which was not sent"
                ));
            }

            self.seen_at(*offset, number)?;
        }

        Ok(())
    }
}

impl Oracle for CompactedRead {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::KeyedSent {
                number,
                key,
                is_tombstone,
                ..
            } => {
                self.sent.insert(*number, (*key, *is_tombstone));
                Ok(())
            }
            Observation::KeyedAcked { number, offset } => self.seen_at(*offset, *number),
            Observation::KeyedFollowed { from, to, records } if to >= from => {
                self.read(*from, *to, records)
            }
            Observation::KeyedFollowed { from, to, .. } => {
                Err(format!("a consumer at {from} was sent back to {to}"))
            }
            Observation::KeyedRead { end, records, .. } => self.read(Offset::ZERO, *end, records),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn moved_reordered_and_invented_records_are_reported() {
        let history = [
            keyed_sent(0, 7, false),
            keyed_sent(1, 8, false),
            keyed_acked(0, 0),
            keyed_acked(1, 1),
        ];

        let wrong = [
            vec![keyed(1, 0, 7, false)],
            vec![keyed(1, 1, 8, false), keyed(0, 0, 7, false)],
            vec![keyed(2, 0, 7, false)],
            vec![keyed(0, 0, 8, false)],
            vec![keyed(0, 0, 7, true)],
            vec![keyed(2, 5, 7, false)],
        ];

        for records in wrong {
            let mut history = history.to_vec();
            history.push(Observation::KeyedFollowed {
                from: Offset::ZERO,
                to: Offset(3),
                records,
            });
            assert_eq!(fires(&history), ["compacted-read"]);
        }
    }
}
