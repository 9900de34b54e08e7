//! What a cleaner removes. Each new segment is read from the disk before it replaces the old ones.
//!
//! | a record may go | if |
//! | --- | --- |
//! | any | it has no key, was aborted, or a committed record with its key follows |
//! | a tombstone | no earlier record of its key is left, and its horizon has passed |
//! | a marker | no record of its transaction is left, and its horizon has passed |
//!
//! A horizon is `delete.retention.ms` after the first cleaning that reads the record (KIP-534). Once a
//! cleaning has ended, no record is left that was aborted, or that one of its dirty records replaces.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use milena_batch::{Batch, Record};
use milena_log::clean::{CleanRules, DirtySection};
use milena_log::txn_index::AbortedTxn;
use milena_log::{Log, LogStep};
use milena_types::{Offset, Timestamp, TopicIdPartition};

use super::ledger::Ledger;
use super::partition::{Fate, Partition, Transaction, is_same_record};
use super::{Verdicts, log_rule};
use crate::oracle::state::replay::records_in;
use crate::oracle::state::written::{batches_in, partition_of};
use crate::oracle::{Audit, Rule};

pub(crate) const LATEST_VALUE: Rule = log_rule(
    "latest-value",
    &["L16"],
    "Compaction keeps the newest record of every key, keeps tombstones and markers for \
     `delete.retention.ms`, and removes what is replaced",
);
pub(crate) const COMMITTED_READ: Rule = log_rule(
    "committed-read",
    &["X1", "X2", "T5"],
    "A fetch with read_committed lets a consumer skip the aborted records, and no others",
);
pub(crate) const COMPACTED_READ: Rule = log_rule(
    "compacted-read",
    &["L16", "L1"],
    "Compaction changes no record, and a fetch skips only records that a cleaner has removed",
);

#[derive(Default)]
pub(super) struct Cleanings {
    /// The last cleaning that has begun on each machine.
    running: BTreeMap<(usize, TopicIdPartition), Cleaning>,
    /// The earliest horizon that any cleaning can have given each record, in milliseconds.
    horizons: BTreeMap<TopicIdPartition, BTreeMap<Offset, i64>>,
}

struct Cleaning {
    rules: CleanRules,
    dirty: Range<Offset>,
    /// The time on its node's wall clock.
    began: Timestamp,
}

/// A cleaned segment.
struct Segment {
    offsets: Range<Offset>,
    batches: Vec<Batch>,
    aborted: Vec<AbortedTxn>,
}

impl Cleanings {
    pub(super) fn audit(
        &mut self,
        ledger: &mut Ledger,
        audit: &Audit,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        let machine = audit.node.index();
        if let Some((log, step)) = audit.of::<Log, (CleanRules, DirtySection, Timestamp)>() {
            let (rules, dirt, began) = *step;
            let cleaning = Cleaning {
                rules,
                dirty: dirt.first_dirty..dirt.end,
                began,
            };
            self.running.insert((machine, partition_of(log)), cleaning);
            return None;
        }

        let (log, step) = audit.of::<Log, LogStep>()?;
        if !matches!(step, LogStep::Swaps { .. } | LogStep::Cleaned(_)) {
            return None;
        }
        let id = partition_of(log);
        let cleaning = self.running.get(&(machine, id))?;
        if ledger.get(id)?.outdated.contains(&machine) {
            // It may remove records because of later ones that were lost.
            ledger.forget(id);
        }
        let partition = ledger.get_mut(id)?;

        match step {
            LogStep::Swaps {
                offsets,
                batches,
                aborted,
            } => {
                let disk = audit.node.disk(log.disk_path());
                let read = |path: &String| Bytes::from(disk.contents(path).unwrap_or_default());
                let index = aborted.as_ref().map(read).unwrap_or_default();
                let entries = index.as_chunks().0.iter();
                let segment = Segment {
                    offsets: offsets.clone(),
                    batches: batches_in(&[read(batches)]).collect(),
                    aborted: entries.filter_map(AbortedTxn::decode).collect(),
                };
                let horizons = self.horizons.entry(id).or_default();
                cleaning.check_swap(partition, horizons, &segment, verdicts);
                cleaning.check_batches(partition, log, &segment, verdicts);
                segment.note_dropped(partition);
            }
            LogStep::Cleaned(end) => cleaning.check_end(partition, *end, verdicts),
            _ => {}
        }
        Some(())
    }
}

impl Cleaning {
    fn check_swap(
        &self,
        partition: &mut Partition,
        horizons: &mut BTreeMap<Offset, i64>,
        segment: &Segment,
        verdicts: &mut Verdicts,
    ) {
        let name = partition.name.clone();
        let end = segment.offsets.end;
        verdicts.require(&LATEST_VALUE, end <= partition.end(), || {
            format!("{name} is cleaned up to {end}, which is not committed")
        });

        let mut kept = BTreeSet::new();
        for batch in &segment.batches {
            kept.extend(records_in(batch).map(|record| record.offset));
        }

        let before = partition.kept_within(segment.offsets.clone());
        let removed = before.filter(|record| !kept.contains(&record.offset));
        let newest = newest_by_key(partition, Offset::ZERO..partition.end());
        for record in Vec::from_iter(removed.cloned()) {
            let offset = record.offset;
            let objection = self.objection(partition, &newest, horizons.get(&offset), &record);
            let result = objection.map_or(Ok(()), |although| {
                Err(format!("{name}@{offset} is removed, although {although}"))
            });
            verdicts.check(&LATEST_VALUE, result);
            partition.compacted.insert(offset);
        }

        for batch in &segment.batches {
            let base = batch.header.base_offset;
            let content = check_content(partition, batch);
            let result = content.map_err(|what| format!("a cleaner writes {name}@{base}, {what}"));
            verdicts.check(&COMPACTED_READ, result);
        }
        segment.check_index(partition, verdicts);

        let horizon = (self.began.get()).saturating_add(self.rules.delete_retention_ms);
        for offset in kept {
            let earliest = horizons.entry(offset).or_insert(horizon);
            *earliest = horizon.min(*earliest);
        }
    }

    /// The last batch of a producer and of a segment stays, even if it is empty.
    fn check_batches(
        &self,
        partition: &Partition,
        log: &Log,
        segment: &Segment,
        verdicts: &mut Verdicts,
    ) {
        let name = &partition.name;
        let has_batch = |last| {
            segment
                .batches
                .iter()
                .any(|one| one.header.last_offset() == last)
        };
        let producers = log.producers().entries();
        let lasts = producers.filter_map(|(_, known)| Some(known.batches().last()?.last_offset));
        // A start or a truncation may bring back a producer whose last batch was removed before.
        let lasts = lasts.filter(|last| !partition.dropped.contains(last));

        // A follower may have cut its log where its leader's cleaner has left a gap.
        let of_segment = (partition.views.len() == 1).then(|| segment.offsets.end.plus(-1));
        for last in lasts
            .chain(of_segment)
            .filter(|last| segment.offsets.contains(last))
        {
            verdicts.require(&COMPACTED_READ, has_batch(last), || {
                format!("a cleaner removes {name}@{last}, the last batch of a producer or segment")
            });
        }
    }

    /// Why `record` must stay, if it must.
    fn objection(
        &self,
        partition: &Partition,
        newest: &BTreeMap<Bytes, Offset>,
        horizon: Option<&i64>,
        record: &Record,
    ) -> Option<&'static str> {
        let offset = record.offset;
        let has_expired = horizon.is_some_and(|horizon| *horizon <= self.began.get());

        match partition.fate(offset)? {
            Fate::Aborted => None,
            Fate::Open => Some("its transaction is open"),
            Fate::Marker => {
                let mut transactions = partition.transactions.iter();
                let ended = transactions.find(|one| one.marker.is_some_and(|(at, _)| at == offset));
                if ended.is_some_and(|ended| first_kept(partition, ended).is_some()) {
                    return Some("records of its transaction are left");
                }
                (!has_expired).then_some("the horizon of this marker has not passed")
            }
            Fate::Committed if newest.get(record.key.as_ref()?) > Some(&offset) => None,
            Fate::Committed if record.value.is_some() => Some("it is the newest of its key"),
            Fate::Committed => {
                let mut earlier = partition.kept_within(Offset::ZERO..offset);
                if earlier.any(|one| one.key == record.key) {
                    return Some("a record is left that this tombstone deletes");
                }
                (!has_expired).then_some("the horizon of this tombstone has not passed")
            }
        }
    }

    /// Checks a log that is clean up to `end`.
    fn check_end(&self, partition: &Partition, end: Offset, verdicts: &mut Verdicts) {
        let mut newest = newest_by_key(partition, self.dirty.start..end);
        newest.retain(|_, offset| !partition.may_be_gone(*offset));

        let is_needless = |record: &&Record| {
            let newest = record.key.as_ref().and_then(|key| newest.get(key));
            match partition.fate(record.offset) {
                Some(Fate::Committed) => newest > Some(&record.offset),
                // A batch in which the cleaning has ended stays whole.
                Some(Fate::Aborted) => partition
                    .header(record.offset)
                    .is_some_and(|batch| batch.next_offset() <= end),
                _ => false,
            }
        };
        let left = partition.kept_within(Offset::ZERO..end).find(is_needless);
        let result = left.map_or(Ok(()), |Record { offset, .. }| {
            let name = &partition.name;
            Err(format!(
                "{name} is clean up to {end}, but {offset} is needless and stays"
            ))
        });
        verdicts.check(&LATEST_VALUE, result);
    }
}

impl Segment {
    fn note_dropped(&self, partition: &mut Partition) {
        let kept = BTreeSet::from_iter(self.batches.iter().map(|one| one.header.last_offset()));
        let all = partition.batches.iter().map(|one| one.header.last_offset());
        let dropped = all.filter(|last| self.offsets.contains(last) && !kept.contains(last));
        partition.dropped.extend(dropped);
    }

    /// A consumer must be told of each aborted transaction that still has records.
    fn check_index(&self, partition: &Partition, verdicts: &mut Verdicts) {
        for transaction in &partition.transactions {
            if let Some((marker, false)) = transaction.marker
                && self.offsets.contains(&marker)
                && let Some(first) = first_kept(partition, transaction)
            {
                let covers =
                    |one: &AbortedTxn| one.last_offset == marker && one.first_offset <= first;
                verdicts.require(&COMMITTED_READ, self.aborted.iter().any(covers), || {
                    let name = &partition.name;
                    format!("a cleaner keeps {name}@{first}, and forgets that it is aborted")
                });
            }
        }
    }
}

/// Checks that `batch` has what was committed at its offsets, less what a cleaner has removed.
pub(super) fn check_content(partition: &Partition, batch: &Batch) -> Result<(), String> {
    let header = &batch.header;
    let original = partition.header(header.base_offset);
    if original.is_some_and(|one| (one.base_offset, one.crc) == (header.base_offset, header.crc)) {
        return Ok(());
    }

    let mut found = BTreeSet::new();
    for record in records_in(batch) {
        let original = partition.record(record.offset);
        if !original.is_some_and(|original| is_same_record(original, &record)) {
            return Err(format!(
                "whose record {} was never committed",
                record.offset
            ));
        }
        found.insert(record.offset);
    }

    let mut kept = partition.kept_within(header.base_offset..header.next_offset());
    match kept.find(|record| !found.contains(&record.offset)) {
        Some(missing) => Err(format!("which lacks the record {}", missing.offset)),
        None => Ok(()),
    }
}

/// The newest committed record of each key within `offsets`.
fn newest_by_key(partition: &Partition, offsets: Range<Offset>) -> BTreeMap<Bytes, Offset> {
    let records = partition.records_within(offsets).iter();
    let committed = records.filter(|record| partition.fate(record.offset) == Some(Fate::Committed));
    let keyed = committed.filter_map(|record| Some((record.key.clone()?, record.offset)));
    keyed.collect()
}

/// The first record of `transaction` that every replica still has.
fn first_kept(partition: &Partition, transaction: &Transaction) -> Option<Offset> {
    let batches = transaction.batches.iter().cloned();
    let mut kept = batches.flat_map(|offsets| partition.kept_within(offsets));
    kept.next().map(|record| record.offset)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::model::story::{Log, broken, in_transaction, marker, plain, tombstone};

    /// The rules that break if cleanings at these times keep the batches at these offsets.
    fn fires(mut log: Log, cleanings: &[(i64, &[usize])]) -> Vec<&'static str> {
        let mut horizons = BTreeMap::new();
        broken(|verdicts| {
            for (time, kept) in cleanings {
                let cleaning = Cleaning {
                    rules: CleanRules {
                        min_dirty_ratio: 0.0,
                        min_lag_ms: 0,
                        max_lag_ms: 0,
                        delete_retention_ms: 10,
                    },
                    dirty: Offset::ZERO..log.partition().end(),
                    began: Timestamp(*time),
                };
                let end = log.partition().end();
                let segment = Segment {
                    offsets: Offset::ZERO..end,
                    batches: batches_in(&[log.bytes(kept)]).collect(),
                    aborted: Vec::new(),
                };
                cleaning.check_swap(log.partition_mut(), &mut horizons, &segment, verdicts);
                cleaning.check_end(log.partition(), end, verdicts);
            }
        })
    }

    #[test]
    fn exactly_the_replaced_records_go() {
        let log = || Log::of([plain("a"), plain("b"), plain("a")]);
        assert!(fires(log(), &[(0, &[1, 2])]).is_empty());
        assert_eq!(fires(log(), &[(0, &[2])]), ["latest-value"]);
        assert_eq!(fires(log(), &[(0, &[0, 1, 2])]), ["latest-value"]);
    }

    #[test]
    fn a_tombstone_stays_until_its_horizon() {
        let removed_at = |time| fires(Log::of([tombstone("a")]), &[(0, &[0]), (time, &[])]);
        assert!(removed_at(10).is_empty());
        assert_eq!(removed_at(9), ["latest-value"]);
    }

    #[test]
    fn a_transaction_keeps_its_end_while_it_has_records() {
        let log = |commits| Log::of([in_transaction(7, "a"), marker(7, commits)]);
        assert_eq!(
            fires(log(true), &[(0, &[0, 1]), (10, &[0])]),
            ["latest-value"]
        );
        assert!(fires(log(false), &[(0, &[0, 1])]).contains(&"committed-read"));
    }

    #[test]
    fn a_cleaner_changes_no_record() {
        let mut log = Log::of([plain("a")]);
        log.partition_mut().batches = Log::of([plain("b")]).partition().batches.clone();
        log.partition_mut().records[0].key = Some("b".into());
        assert_eq!(fires(log, &[(0, &[0])]), ["compacted-read"]);
    }
}
