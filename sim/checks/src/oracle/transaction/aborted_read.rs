//! A consumer with `read_committed` gets a record only if its producer has asked to commit the
//! transaction, and was not told that the commit failed (X2). Late requests may commit a
//! transaction that version 1 does not protect (X10).

use std::collections::{BTreeMap, BTreeSet};

use crate::observation::{Observation, OfTransaction};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "aborted-read",
    promise: "With read_committed, no record of an aborted or open transaction is read",
    guarantees: &["X2", "X4", "T5"],
    observes: &["Transaction"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(AbortedRead::default())
}

#[derive(Default)]
struct AbortedRead {
    /// The transaction of each record.
    transactions: BTreeMap<u64, u64>,
    may_be_committed: BTreeSet<u64>,
    /// The transactions of which a record was read.
    read: BTreeSet<u64>,
}

impl Oracle for AbortedRead {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Transaction(event) = seen else {
            return Ok(());
        };

        match event {
            OfTransaction::Sent {
                transaction,
                record,
                ..
            } => {
                self.transactions.insert(*record, *transaction);
            }
            OfTransaction::Committing(transaction) | OfTransaction::Unprotected(transaction) => {
                self.may_be_committed.insert(*transaction);
            }
            OfTransaction::Failed(transaction, why) => {
                self.may_be_committed.remove(transaction);
                if self.read.contains(transaction) {
                    return Err(format!(
                        "transaction {transaction} was read, but its commit failed; {why}"
                    ));
                }
            }
            _ => {}
        }

        for (tp, offset, record) in event.records() {
            let unknown = || format!("no producer sent the record at {tp}@{offset}");
            let transaction = self.transactions.get(&record).ok_or_else(unknown)?;
            if !self.may_be_committed.contains(transaction) {
                return Err(format!(
                    "#{record} was read at {tp}@{offset}, but transaction {transaction} is not \
                     committed"
                ));
            }
            self.read.insert(*transaction);
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::transaction::history::*;

    #[test]
    fn records_of_open_and_failed_transactions_are_reported() {
        let failed = || OfTransaction::Failed(1, "fenced".into());
        assert!(fires([sent(1, 10), Committing(1), read(&[10])]).is_empty());
        assert_eq!(fires([sent(1, 10), read(&[10])]), ["aborted-read"]);
        assert_eq!(
            fires([sent(1, 10), Committing(1), failed(), read(&[10])]),
            ["aborted-read"]
        );
        assert_eq!(
            fires([sent(1, 10), Committing(1), read(&[10]), failed()]),
            ["aborted-read"]
        );
    }
}
