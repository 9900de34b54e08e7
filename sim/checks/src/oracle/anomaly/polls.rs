//! Polls of one process that skip records or go back without a rebalance, between transactions or
//! within one.

use std::collections::BTreeMap;

use milena_types::Offset;

use super::{Check, Found, History, Logs, Step, found};
use crate::plan::PlanPartition;

pub(super) const CHECK: Check = Check {
    anomalies: &[
        "poll-skip",
        "nonmonotonic-poll",
        "int-poll-skip",
        "int-nonmonotonic-poll",
    ],
    find,
};

/// How far a process has polled a partition, and in which of its transactions.
type Positions = BTreeMap<(u16, PlanPartition), (Offset, usize)>;

fn find(history: &History, logs: &Logs) -> Vec<Found> {
    let mut wrong = Vec::new();
    let mut positions = Positions::new();
    for (number, transaction) in history.all.iter().enumerate() {
        let process = transaction.process;
        for step in &transaction.steps {
            let (tp, records) = match step {
                Step::Poll(tp, records) => (*tp, records),
                Step::Rebalance => {
                    positions.retain(|(owner, _), _| *owner != process);
                    continue;
                }
                Step::Send(..) => continue,
            };

            for &(next, _) in records {
                let before = positions.insert((process, tp), (next, number));
                let Some((last, last_transaction)) = before else {
                    continue;
                };
                let within = last_transaction == number;
                let polls = || format!("process {process} polled {tp}@{last} and then {next}");

                if next <= last {
                    let name = if within {
                        "int-nonmonotonic-poll"
                    } else {
                        "nonmonotonic-poll"
                    };
                    wrong.push(found(name, polls()));
                    continue;
                }

                // Deleted records may be skipped.
                let first_due = last.next().max(history.deleted(tp));
                if let Some(skipped) = logs.between(tp, first_due, next) {
                    let name = if within { "int-poll-skip" } else { "poll-skip" };
                    wrong.push(found(name, format!("{}: {skipped} was skipped", polls())));
                }
            }
        }
    }

    wrong
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::anomaly::hand::*;

    fn other() -> crate::oracle::anomaly::Transaction {
        done(9, vec![poll(A, &[(0, 1), (1, 2), (2, 3)])])
    }

    #[test]
    fn a_skip_between_polls_is_found() {
        let history = vec![
            other(),
            done(1, vec![poll(A, &[(0, 1)])]),
            done(1, vec![poll(A, &[(2, 3)])]),
        ];
        assert_eq!(wrong(history), ["poll-skip"]);
    }

    #[test]
    fn going_back_between_polls_is_found() {
        let history = vec![
            other(),
            done(1, vec![poll(A, &[(1, 2)])]),
            done(1, vec![poll(A, &[(0, 1)])]),
        ];
        assert_eq!(wrong(history), ["nonmonotonic-poll"]);
    }

    #[test]
    fn anomalies_within_a_transaction_have_their_own_names() {
        assert_eq!(
            wrong(vec![other(), done(1, vec![poll(A, &[(0, 1), (2, 3)])])]),
            ["int-poll-skip"]
        );

        let back = vec![
            other(),
            done(1, vec![poll(A, &[(2, 3)]), poll(A, &[(1, 2)])]),
        ];
        assert_eq!(wrong(back), ["int-nonmonotonic-poll"]);
    }

    #[test]
    fn after_a_rebalance_polls_may_continue_anywhere() {
        let steps = vec![poll(A, &[(2, 3)]), Step::Rebalance, poll(A, &[(0, 1)])];
        assert!(wrong(vec![other(), done(1, steps)]).is_empty());
    }

    #[test]
    fn deleted_records_are_not_skipped() {
        let all = vec![
            other(),
            done(1, vec![poll(A, &[(0, 1)])]),
            done(1, vec![poll(A, &[(2, 3)])]),
        ];

        let below = |offset| {
            let deleted = [(A, Offset(offset))].into();
            names(&History {
                all: all.clone(),
                deleted,
                ..History::default()
            })
        };
        assert!(below(2).is_empty());
        assert_eq!(below(1), ["poll-skip"]);
    }

    #[test]
    fn unknown_offsets_are_not_skipped() {
        // a transaction marker, or a record that compaction removed
        assert!(wrong(vec![done(1, vec![poll(A, &[(0, 1), (5, 2)])])]).is_empty());
    }
}
