//! If the commit of a transaction was acknowledged, or one of its records was read, then all its
//! records are there at the end, and no earlier read skipped one of them (X1). Compaction may
//! remove all but the last committed record of a key. Late requests may tear a transaction that
//! version 1 does not protect (X10).

use std::collections::{BTreeMap, BTreeSet};

use crate::observation::{CommittedRead, Observation, OfTransaction};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "all-or-nothing",
    promise: "All records of a committed transaction are read",
    guarantees: &["X1", "T5", "X4", "L16"],
    observes: &["Transaction"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(AllOrNothing::default())
}

#[derive(Default)]
struct AllOrNothing {
    /// By the number of the record.
    sent: BTreeMap<u64, Sent>,
    /// Since when each transaction is known to be committed.
    committed: BTreeMap<u64, u64>,
    unprotected: BTreeSet<u64>,
    reads: Vec<CommittedRead>,
}

/// A record that was sent.
struct Sent {
    transaction: u64,
    tp: PlanPartition,
    key: Option<u64>,
}

impl AllOrNothing {
    fn check_end(&self, end: &OfTransaction, asked: u64) -> Result<(), String> {
        let found: BTreeSet<u64> = end.records().map(|(.., record)| record).collect();
        let shown: BTreeSet<u64> = found
            .iter()
            .filter_map(|record| self.sent.get(record))
            .map(|sent| sent.transaction)
            .collect();

        // Going backwards, a record is replaced if its key has been seen.
        let mut later_keys = BTreeSet::new();
        let mut replaced = BTreeSet::new();
        for (
            record,
            Sent {
                transaction,
                tp,
                key,
            },
        ) in self.sent.iter().rev()
        {
            if self.unprotected.contains(transaction) {
                // any later record of its key may be committed
                replaced.extend(key.map(|_| *record));
                continue;
            }

            let was_committed = self
                .committed
                .get(transaction)
                .is_some_and(|since| *since <= asked);
            if !was_committed && !shown.contains(transaction) {
                continue;
            }

            if let Some(key) = key
                && !later_keys.insert(*key)
            {
                replaced.insert(*record);
            } else if !found.contains(record) {
                return Err(format!(
                    "transaction {transaction} is committed, but {tp} lacks its record #{record}"
                ));
            }
        }

        // each replica compacts its own log, so an earlier leader may have removed what the last
        // one still has
        let mut places = BTreeMap::new();
        for (tp, offset, record) in end.records() {
            if !replaced.contains(&record) {
                places.insert((tp, offset), record);
            }
        }

        for read in &self.reads {
            let CommittedRead { tp, from, next, .. } = *read;
            let got: BTreeSet<_> = read.records.iter().collect();
            for (&(_, offset), &record) in places.range((tp, from)..(tp, next)) {
                if !got.contains(&(offset, record)) {
                    return Err(format!(
                        "a read of {tp} from {from} skipped the committed record #{record} at \
                         {offset}"
                    ));
                }
            }
        }

        Ok(())
    }
}

impl Oracle for AllOrNothing {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Transaction(event) = seen else {
            return Ok(());
        };

        match event {
            OfTransaction::Sent {
                transaction,
                record,
                tp,
                key,
                ..
            } => {
                let sent = Sent {
                    transaction: *transaction,
                    tp: *tp,
                    key: *key,
                };
                self.sent.insert(*record, sent);
            }
            OfTransaction::Committed(transaction) => {
                self.committed.entry(*transaction).or_insert(tick);
            }
            OfTransaction::Unprotected(transaction) => {
                self.unprotected.insert(*transaction);
            }
            OfTransaction::Read(read) => {
                for (_, record) in &read.records {
                    if let Some(sent) = self.sent.get(record) {
                        self.committed.entry(sent.transaction).or_insert(tick);
                    }
                }

                self.reads.push(read.clone());
            }
            OfTransaction::End { asked, .. } => return self.check_end(event, *asked),
            _ => {}
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::transaction::history::*;

    #[test]
    fn torn_lost_and_skipped_transactions_are_reported() {
        let after = |rest: &[OfTransaction]| {
            fires([&[sent(1, 10), sent(1, 11), Committing(1)], rest].concat())
        };
        assert!(after(&[end(&[])]).is_empty() && after(&[end(&[10, 11])]).is_empty());
        assert_eq!(after(&[end(&[10])]), ["all-or-nothing"]);
        assert_eq!(
            after(&[OfTransaction::Committed(1), end(&[])]),
            ["all-or-nothing"]
        );
        assert_eq!(after(&[read(&[10]), end(&[10, 11])]), ["all-or-nothing"]);
    }

    #[test]
    fn a_transaction_that_version_1_does_not_protect_may_be_torn() {
        let unprotected = OfTransaction::Unprotected(1);
        assert!(fires([unprotected, sent(1, 10), sent(1, 11), end(&[10])]).is_empty());
    }

    #[test]
    fn only_a_committed_record_replaces_another_one_with_its_key() {
        let keyed = |transaction, record| OfTransaction::Sent {
            transaction,
            record,
            tp: TP,
            key: Some(7),
            source: None,
        };

        let before = [
            keyed(1, 10),
            Committing(1),
            OfTransaction::Committed(1),
            keyed(2, 11),
            Committing(2),
        ];
        assert!(fires([&before[..], &[end(&[11])]].concat()).is_empty());
        assert_eq!(
            fires([&before[..], &[end(&[])]].concat()),
            ["all-or-nothing"]
        );
        assert!(fires([&before[..], &[read(&[11]), end(&[10, 11])]].concat()).is_empty());
        assert_eq!(
            fires([&before[..], &[read(&[]), end(&[10])]].concat()),
            ["all-or-nothing"]
        );
    }
}
