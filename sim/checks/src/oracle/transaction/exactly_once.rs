//! No record is doubled: it has one offset, however often it is sent, and every leader knows the
//! sequence of its producer (I1). Applications that read, process and write have exactly one
//! committed result for each input (X8).

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::{Observation, OfTransaction};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::transactions::INPUT;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "exactly-once",
    promise: "A record that is sent again keeps its offset, and each input of a transactional \
              application has one result",
    guarantees: &["X8", "I1"],
    observes: &["Transaction"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ExactlyOnce::default())
}

#[derive(Default)]
struct ExactlyOnce {
    offsets: BTreeMap<u64, Offset>,
    /// The input of each result.
    sources: BTreeMap<u64, u64>,
    /// The committed result of each input.
    results: BTreeMap<u64, u64>,
}

impl ExactlyOnce {
    fn place(&mut self, record: u64, offset: Offset) -> Result<(), String> {
        let first = *self.offsets.entry(record).or_insert(offset);
        if first == offset {
            Ok(())
        } else {
            Err(format!("#{record} has the offsets {first} and {offset}"))
        }
    }
}

impl Oracle for ExactlyOnce {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Transaction(event) = seen else {
            return Ok(());
        };

        for (_, offset, record) in event.records() {
            self.place(record, offset)?;
            let Some(source) = self.sources.get(&record) else {
                continue;
            };

            let first = *self.results.entry(*source).or_insert(record);
            if first != record {
                return Err(format!(
                    "#{source} was processed twice, into #{first} and #{record}"
                ));
            }
        }

        match event {
            OfTransaction::Sent {
                record,
                source: Some(source),
                ..
            } => {
                self.sources.insert(*record, *source);
            }
            OfTransaction::Appended(record, offset) => self.place(*record, *offset)?,
            OfTransaction::OutOfSequence(record) => {
                return Err(format!(
                    "#{record} is refused as out of sequence, although all before it were \
                     acknowledged"
                ));
            }
            OfTransaction::End { .. } => {
                for (tp, offset, record) in event.records() {
                    if INPUT.contains(&tp) && !self.results.contains_key(&record) {
                        return Err(format!(
                            "#{record} at {tp}@{offset} has no result, although its offset is \
                             committed"
                        ));
                    }
                }
            }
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
    fn a_second_offset_and_a_forgotten_sequence_are_reported() {
        let appended = |offset| OfTransaction::Appended(10, Offset(offset));
        assert!(fires([appended(3), appended(3)]).is_empty());
        assert_eq!(fires([appended(3), appended(4)]), ["exactly-once"]);
        assert_eq!(fires([OfTransaction::OutOfSequence(10)]), ["exactly-once"]);
    }

    #[test]
    fn an_input_needs_exactly_one_result() {
        let result = |record| OfTransaction::Sent {
            transaction: record,
            record,
            tp: TP,
            key: None,
            source: Some(10),
        };

        let with = |results: &[u64]| {
            let end = OfTransaction::End {
                asked: u64::MAX,
                reads: vec![fetched(INPUT[0], &[10]), fetched(TP, results)],
            };

            fires([
                sent(1, 10),
                Committing(1),
                result(20),
                Committing(20),
                result(21),
                Committing(21),
                end,
            ])
        };
        assert!(with(&[21]).is_empty());
        assert_eq!(
            (with(&[]), with(&[20, 21])),
            (vec!["exactly-once"], vec!["exactly-once"])
        );
    }
}
