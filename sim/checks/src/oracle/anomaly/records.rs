//! Records that are lost, never polled, duplicated or replaced, or visible although they must not
//! be.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;

use super::{Check, Fate, Found, History, Logs, Step, Value, found};
use crate::plan::PlanPartition;

pub(super) const CHECK: Check = Check {
    anomalies: &[
        "lost-write",
        "unseen",
        "duplicate",
        "inconsistent-offsets",
        "G1a",
        "precommitted-read",
    ],
    find,
};

fn find(history: &History, logs: &Logs) -> Vec<Found> {
    let mut wrong = Vec::new();
    for (tp, log) in &logs.0 {
        for (offset, values) in log.iter().filter(|(_, values)| values.len() > 1) {
            wrong.push(found(
                "inconsistent-offsets",
                format!("{tp}@{offset} held {values:?}"),
            ));
        }
    }

    if !history.repeats {
        doubled(logs, &mut wrong);
    }

    missing(history, &mut wrong);
    seen_too_early(history, &mut wrong);
    wrong
}

fn doubled(logs: &Logs, wrong: &mut Vec<Found>) {
    let mut places: BTreeMap<Value, (PlanPartition, Offset)> = BTreeMap::new();
    for (tp, log) in &logs.0 {
        for (offset, values) in log {
            for value in values {
                if let Some((other, before)) = places.insert(*value, (*tp, *offset)) {
                    wrong.push(found(
                        "duplicate",
                        format!("{value} is at {other}@{before} and {tp}@{offset}"),
                    ));
                }
            }
        }
    }
}

/// The polled values, and the last offset of each partition.
fn polled(
    history: &History,
) -> (
    BTreeSet<(PlanPartition, Value)>,
    BTreeMap<PlanPartition, Offset>,
) {
    let mut values = BTreeSet::new();
    let mut last = BTreeMap::new();
    for step in history
        .all
        .iter()
        .flat_map(|transaction| &transaction.steps)
    {
        if let Step::Poll(tp, records) = step {
            for (offset, value) in records {
                values.insert((*tp, *value));
                let last = last.entry(*tp).or_insert(*offset);
                *last = (*last).max(*offset);
            }
        }
    }

    (values, last)
}

fn missing(history: &History, wrong: &mut Vec<Found>) {
    let (values, last) = polled(history);
    for transaction in &history.all {
        if transaction.fate != Fate::Committed {
            continue;
        }

        for step in &transaction.steps {
            let Step::Send(tp, value, offset) = step else {
                continue;
            };
            if values.contains(&(*tp, *value)) {
                continue;
            }

            // A record without an offset may be among the deleted ones.
            let deleted = history.deleted(*tp);
            if offset.map_or(deleted > Offset::ZERO, |offset| offset < deleted) {
                continue;
            }

            // a later record was polled, so this one will never be
            let passed =
                offset.is_some_and(|offset| last.get(tp).is_some_and(|last| offset < *last));
            if passed {
                wrong.push(found(
                    "lost-write",
                    format!("{value} was acknowledged at {tp} and skipped"),
                ));
            } else if history.polled_to_the_end.contains(tp) {
                wrong.push(found(
                    "unseen",
                    format!("{value} was acknowledged at {tp} and never polled"),
                ));
            }
        }
    }
}

fn seen_too_early(history: &History, wrong: &mut Vec<Found>) {
    let mut aborted = BTreeSet::new();
    for transaction in &history.all {
        for step in &transaction.steps {
            if let Step::Send(_, value, _) = step
                && transaction.fate == Fate::Aborted
            {
                aborted.insert(*value);
            }
        }
    }

    for transaction in &history.all {
        let mut own = BTreeSet::new();
        for step in &transaction.steps {
            match step {
                Step::Send(_, value, _) => drop(own.insert(*value)),
                Step::Poll(tp, records) => {
                    for (offset, value) in records {
                        if aborted.contains(value) && !own.contains(value) {
                            wrong.push(found(
                                "G1a",
                                format!("{value}, aborted, was polled at {tp}@{offset}"),
                            ));
                        }

                        if own.contains(value) {
                            let how = format!(
                                "{value} was polled at {tp}@{offset} by its own transaction"
                            );
                            wrong.push(found("precommitted-read", how));
                        }
                    }
                }
                Step::Rebalance => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::anomaly::hand::*;

    #[test]
    fn a_write_that_every_poll_skips_is_lost() {
        let history = vec![
            done(0, vec![send(A, 1, 0)]),
            done(0, vec![send(A, 2, 1)]),
            done(1, vec![poll(A, &[(1, 2)])]),
        ];
        assert_eq!(wrong(history), ["lost-write"]);
    }

    #[test]
    fn a_write_that_was_never_polled_is_unseen() {
        let all = vec![done(0, vec![send(A, 1, 0)])];
        assert_eq!(
            names(&History {
                all,
                polled_to_the_end: vec![A],
                ..History::default()
            }),
            ["unseen"]
        );
    }

    #[test]
    fn deleted_records_need_not_be_polled_and_later_ones_must() {
        let all = vec![done(0, vec![send(A, 1, 0)]), done(0, vec![send(A, 2, 1)])];
        let below = |offset| {
            let polled_to_the_end = vec![A];
            let deleted = [(A, Offset(offset))].into();
            names(&History {
                all: all.clone(),
                polled_to_the_end,
                deleted,
                repeats: false,
            })
        };
        assert!(below(2).is_empty());
        assert_eq!(below(1), ["unseen"]);
    }

    #[test]
    fn a_value_at_two_offsets_is_a_duplicate_unless_retries_may_repeat_it() {
        let all = vec![done(1, vec![poll(A, &[(0, 1), (1, 1)])])];
        assert_eq!(wrong(all.clone()), ["duplicate"]);

        assert!(
            names(&History {
                all,
                repeats: true,
                ..History::default()
            })
            .is_empty()
        );
    }

    #[test]
    fn two_values_at_one_offset_are_inconsistent() {
        let history = vec![
            done(1, vec![poll(A, &[(0, 1)])]),
            done(2, vec![poll(A, &[(0, 2)])]),
        ];
        assert_eq!(wrong(history), ["inconsistent-offsets"]);
    }

    #[test]
    fn an_aborted_record_must_not_be_polled() {
        let history = vec![
            by(0, Fate::Aborted, vec![send(A, 1, 0)]),
            done(1, vec![poll(A, &[(0, 1)])]),
        ];
        assert_eq!(wrong(history), ["G1a"]);
    }

    #[test]
    fn a_transaction_must_not_poll_its_own_records() {
        let history = vec![done(0, vec![send(A, 1, 0), poll(A, &[(0, 1)])])];
        assert_eq!(wrong(history), ["precommitted-read"]);
    }
}
