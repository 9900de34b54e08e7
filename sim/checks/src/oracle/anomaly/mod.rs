//! Anomalies of a whole history, as Jepsen's checker for Kafka defines them (E6): errors between
//! operations that look correct one by one. A history is a list of transactions in order for each
//! process; a plain send or poll is a transaction of one step. Pure: a history comes from a run or
//! a test. Simulated clients have no transactions yet, so these anomalies are only tested with
//! constructed histories.

pub(super) mod anomalies;
mod cycles;
mod polls;
mod records;
mod sends;

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::plan::PlanPartition;

/// A value, unique in its history.
pub type Value = u64;

/// The result of a transaction, as its process knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// All of it took effect.
    Committed,
    /// Nothing of it may be visible.
    Aborted,
    /// It may have taken effect or not.
    Unknown,
}

/// One step of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// A value was sent; with its offset, if that is known.
    Send(PlanPartition, Value, Option<Offset>),
    /// Values were polled, with their offsets.
    Poll(PlanPartition, Vec<(Offset, Value)>),
    /// The process seeks or gets other partitions, so its polls may continue anywhere.
    Rebalance,
}

/// A transaction of one process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// The process.
    pub process: u16,
    /// Its result.
    pub fate: Fate,
    /// Whether its sends keep their order: with idempotence, or one at a time.
    pub ordered: bool,
    /// Its steps in order.
    pub steps: Vec<Step>,
}

/// All transactions in the order in which they ended.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History {
    /// The transactions.
    pub all: Vec<Transaction>,
    /// The partitions that were polled to the end.
    pub polled_to_the_end: Vec<PlanPartition>,
    /// Whether a log may have a value more than once, because a retry without idempotence may
    /// repeat it.
    pub repeats: bool,
    /// Records of a partition below this offset may have been deleted.
    pub deleted: BTreeMap<PlanPartition, Offset>,
}

impl History {
    /// Records of `tp` below this offset may have been deleted.
    fn deleted(&self, tp: PlanPartition) -> Offset {
        self.deleted.get(&tp).copied().unwrap_or(Offset::ZERO)
    }
}

/// An anomaly that was found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Found {
    /// Its name in Jepsen.
    pub anomaly: &'static str,
    /// What is wrong and where.
    pub how: String,
}

/// One kind of check.
pub struct Check {
    /// The anomalies that it finds.
    pub anomalies: &'static [&'static str],
    /// Finds them.
    pub find: fn(&History, &Logs) -> Vec<Found>,
}

/// Every check.
pub const CHECKS: &[Check] = &[records::CHECK, polls::CHECK, sends::CHECK, cycles::CHECK];

/// Everything wrong with `history`.
pub fn find(history: &History) -> Vec<Found> {
    let logs = Logs::of(history);
    CHECKS
        .iter()
        .flat_map(|check| (check.find)(history, &logs))
        .collect()
}

/// The logs as far as the history shows them: the values seen at each offset.
pub struct Logs(BTreeMap<PlanPartition, BTreeMap<Offset, Vec<Value>>>);

impl Logs {
    fn of(history: &History) -> Logs {
        let mut logs: BTreeMap<PlanPartition, BTreeMap<Offset, Vec<Value>>> = BTreeMap::new();
        let mut saw = |tp: PlanPartition, offset: Offset, value: Value| {
            let values = logs.entry(tp).or_default().entry(offset).or_default();
            if !values.contains(&value) {
                values.push(value);
            }
        };

        for transaction in &history.all {
            for step in &transaction.steps {
                match step {
                    Step::Send(tp, value, Some(offset)) => saw(*tp, *offset, *value),
                    Step::Poll(tp, records) => {
                        for (offset, value) in records {
                            saw(*tp, *offset, *value);
                        }
                    }
                    Step::Send(_, _, None) | Step::Rebalance => {}
                }
            }
        }

        Logs(logs)
    }

    /// The first offset with a known record from `low` on and below `high`.
    fn between(&self, tp: PlanPartition, low: Offset, high: Offset) -> Option<Offset> {
        self.0
            .get(&tp)?
            .range(low..)
            .map(|(offset, _)| *offset)
            .find(|offset| *offset < high)
    }
}

fn found(anomaly: &'static str, how: String) -> Found {
    Found { anomaly, how }
}

#[cfg(test)]
pub(crate) mod hand {
    //! Constructed histories.

    use super::*;

    pub(crate) const A: PlanPartition = PlanPartition {
        topic: 0,
        partition: 0,
    };
    pub(crate) const B: PlanPartition = PlanPartition {
        topic: 0,
        partition: 1,
    };

    pub(crate) fn send(tp: PlanPartition, value: Value, offset: i64) -> Step {
        Step::Send(tp, value, Some(Offset(offset)))
    }

    pub(crate) fn poll(tp: PlanPartition, records: &[(i64, Value)]) -> Step {
        Step::Poll(
            tp,
            records
                .iter()
                .map(|(offset, value)| (Offset(*offset), *value))
                .collect(),
        )
    }

    pub(crate) fn by(process: u16, fate: Fate, steps: Vec<Step>) -> Transaction {
        Transaction {
            process,
            fate,
            ordered: true,
            steps,
        }
    }

    pub(crate) fn done(process: u16, steps: Vec<Step>) -> Transaction {
        by(process, Fate::Committed, steps)
    }

    /// The names of all anomalies, each once.
    pub(crate) fn wrong(all: Vec<Transaction>) -> Vec<&'static str> {
        names(&History {
            all,
            ..History::default()
        })
    }

    pub(crate) fn names(history: &History) -> Vec<&'static str> {
        let mut names: Vec<&str> = find(history)
            .into_iter()
            .map(|found| found.anomaly)
            .collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    #[test]
    fn a_correct_history_has_no_anomaly() {
        let history = vec![
            done(0, vec![send(A, 1, 0), send(B, 2, 0)]),
            done(0, vec![send(A, 3, 1)]),
            done(1, vec![poll(A, &[(0, 1)]), poll(B, &[(0, 2)])]),
            done(1, vec![poll(A, &[(1, 3)])]),
        ];
        let history = History {
            all: history,
            polled_to_the_end: vec![A, B],
            ..History::default()
        };
        assert_eq!(names(&history), Vec::<&str>::new());
    }

    #[test]
    fn every_anomaly_is_found_by_one_check() {
        let mut names: Vec<&str> = CHECKS
            .iter()
            .flat_map(|check| check.anomalies)
            .copied()
            .collect();
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!((names.len(), count), (15, 15));
    }
}
