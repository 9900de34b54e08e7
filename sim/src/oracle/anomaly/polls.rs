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
    for (number, one) in history.all.iter().enumerate() {
        for step in &one.steps {
            match step {
                Step::Rebalance => positions.retain(|(process, _), _| *process != one.process),
                Step::Send(..) => {}
                Step::Poll(tp, records) => {
                    for (offset, _) in records {
                        let before = positions.insert((one.process, *tp), (*offset, number));
                        let Some((last, when)) = before else { continue };

                        let after = last.next().max(history.deleted(*tp));
                        wrong.extend(judge(
                            logs,
                            *tp,
                            (last, after),
                            *offset,
                            when == number,
                            one.process,
                        ));
                    }
                }
            }
        }
    }

    wrong
}

/// Checks a poll of `next` after one of `last`: known records from `after` on must not be skipped.
fn judge(
    logs: &Logs,
    tp: PlanPartition,
    (last, after): (Offset, Offset),
    next: Offset,
    within: bool,
    process: u16,
) -> Option<Found> {
    if next <= last {
        let name = if within {
            "int-nonmonotonic-poll"
        } else {
            "nonmonotonic-poll"
        };
        return Some(found(
            name,
            format!("process {process} polled {tp}@{last} and then {next}"),
        ));
    }

    let left_out = logs.between(tp, after, next)?;
    let name = if within { "int-poll-skip" } else { "poll-skip" };
    Some(found(
        name,
        format!("process {process} polled {tp}@{last} and then {next}: {left_out} was skipped"),
    ))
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
