//! Records of one process in another order than they were sent or, within one transaction, with
//! records of others between them.

use std::collections::BTreeMap;

use milena_types::Offset;

use super::{Check, Fate, Found, History, Logs, Step, found};
use crate::plan::PlanPartition;

pub(super) const CHECK: Check = Check {
    anomalies: &[
        "nonmonotonic-send",
        "int-nonmonotonic-send",
        "int-send-skip",
    ],
    find,
};

fn find(history: &History, logs: &Logs) -> Vec<Found> {
    let mut wrong = Vec::new();
    let mut last: BTreeMap<(u16, PlanPartition), (Offset, usize)> = BTreeMap::new();
    for (number, transaction) in history.all.iter().enumerate() {
        if transaction.fate == Fate::Aborted || !transaction.ordered {
            continue;
        }

        for step in &transaction.steps {
            let Step::Send(tp, value, Some(offset)) = step else {
                continue;
            };

            let before = last.insert((transaction.process, *tp), (*offset, number));
            let Some((before, last_transaction)) = before else {
                continue;
            };

            let within = last_transaction == number;
            if *offset < before {
                let name = if within {
                    "int-nonmonotonic-send"
                } else {
                    "nonmonotonic-send"
                };
                wrong.push(found(
                    name,
                    format!("{value} was sent to {tp} after {before} and is at {offset}"),
                ));
            } else if within && let Some(other) = logs.between(*tp, before.next(), *offset) {
                let how = format!(
                    "{value} is at {tp}@{offset}, the one before at {before}, and {other} between"
                );
                wrong.push(found("int-send-skip", how));
            }
        }
    }

    wrong
}

#[cfg(test)]
mod tests {
    use crate::oracle::anomaly::hand::*;

    #[test]
    fn a_changed_order_between_transactions_is_found_for_ordered_sends() {
        let mut history = vec![done(0, vec![send(A, 1, 1)]), done(0, vec![send(A, 2, 0)])];
        assert_eq!(wrong(history.clone()), ["nonmonotonic-send"]);
        for transaction in &mut history {
            transaction.ordered = false;
        }
        assert!(wrong(history).is_empty());
    }

    #[test]
    fn a_changed_order_within_a_transaction_is_found() {
        assert_eq!(
            wrong(vec![done(0, vec![send(A, 1, 1), send(A, 2, 0)])]),
            ["int-nonmonotonic-send"]
        );
    }

    #[test]
    fn records_of_others_within_a_transaction_are_found() {
        let history = vec![
            done(1, vec![send(A, 9, 1)]),
            done(0, vec![send(A, 1, 0), send(A, 2, 2)]),
        ];
        assert_eq!(wrong(history), ["int-send-skip"]);
    }
}
