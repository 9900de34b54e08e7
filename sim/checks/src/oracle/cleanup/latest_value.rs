//! Compaction keeps the newest record of every key (L16): a complete read returns the newest value
//! that was acknowledged or read, or a newer one, unless that is a tombstone that has stayed long
//! enough.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::Offset;

use crate::observation::{KeyedRecord, Observation};
use crate::oracle::leaders::Leaders;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::act::retention_ms;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "latest-value",
    promise: "Compaction keeps the newest record of every key, and tombstones for \
              `delete.retention.ms`",
    guarantees: &["L16"],
    observes: &[
        "KeyedSent",
        "KeyedAcked",
        "KeyedFollowed",
        "KeyedRead",
        "Settled",
    ],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    // if clocks jump, the age of a tombstone is unknown
    let jumps = plan
        .faults
        .iter()
        .any(|fault| fault.kind.starts_with("clock"));
    let retention = if jumps {
        0
    } else {
        retention_ms(plan).unwrap_or(0)
    };

    Box::new(LatestValue {
        leaders: Leaders::new(plan),
        retention: Duration::from_millis(retention),
        sent: BTreeMap::new(),
        tombstones: BTreeMap::new(),
        known: BTreeMap::new(),
    })
}

/// A record that is known to be in the log.
#[derive(Clone, Copy)]
struct Known {
    number: u64,
    offset: Offset,
    /// The tick from which it is known.
    since: u64,
}

pub(super) struct LatestValue {
    leaders: Leaders,
    retention: Duration,
    /// The key of every record sent.
    sent: BTreeMap<u64, u16>,
    /// When each tombstone was sent, by key.
    tombstones: BTreeMap<u16, Vec<(u64, Duration)>>,
    /// The known records of each key in the order of time.
    known: BTreeMap<u16, Vec<Known>>,
}

impl LatestValue {
    fn learn(&mut self, number: u64, offset: Offset, since: u64) {
        if let Some(key) = self.sent.get(&number) {
            let known = self.known.entry(*key).or_default();
            if known.iter().all(|record| record.number < number) {
                known.push(Known {
                    number,
                    offset,
                    since,
                });
            }
        }
    }

    /// The newest record of `key` that a read must return: it was known at the tick `requested_at`.
    /// A former leader need not have it, if it is at or above `end`, the end of the log for this
    /// reader.
    fn newest(&self, key: u16, requested_at: u64, end: Offset) -> Option<Known> {
        let may_be_old = self.leaders.may_be_old(requested_at);
        let is_due =
            |record: &&Known| record.since <= requested_at && (!may_be_old || record.offset < end);
        self.known.get(&key)?.iter().rev().find(is_due).copied()
    }

    /// Whether a tombstone of `key`, `newest` or a newer one, may have been removed by `at`.
    fn may_be_gone(&self, key: u16, newest: Known, at: Duration) -> bool {
        let sent = self.tombstones.get(&key).into_iter().flatten();
        sent.filter(|(number, _)| *number >= newest.number)
            .any(|(_, sent)| *sent + self.retention <= at)
    }

    fn read(
        &mut self,
        requested_at: u64,
        end: Offset,
        at: Duration,
        records: &[KeyedRecord],
    ) -> Result<(), String> {
        let mut last: BTreeMap<u16, Offset> = BTreeMap::new();
        for KeyedRecord { offset, reported } in records {
            if let Ok((_, key, _)) = reported {
                last.insert(*key, *offset);
            }
        }

        for key in self.known.keys() {
            let Some(newest) = self.newest(*key, requested_at, end) else {
                continue;
            };

            let found = last.get(key);
            let is_missing = found.is_none_or(|found| *found < newest.offset);
            if is_missing && !self.may_be_gone(*key, newest, at) {
                let Known { number, offset, .. } = newest;
                let found = match found {
                    Some(found) => format!("only @{found}"),
                    None => "nothing of it".to_owned(),
                };
                return Err(format!(
                    "key {key}: #{number} was at {offset}, and there is {found}"
                ));
            }
        }

        Ok(())
    }
}

impl Oracle for LatestValue {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.leaders.observe(seen, tick);
        match seen {
            Observation::KeyedSent {
                number,
                key,
                is_tombstone,
                at,
            } => {
                self.sent.insert(*number, *key);
                if *is_tombstone {
                    self.tombstones
                        .entry(*key)
                        .or_default()
                        .push((*number, *at));
                }
            }
            Observation::KeyedAcked { number, offset } => self.learn(*number, *offset, tick),
            Observation::KeyedFollowed { records, .. } | Observation::KeyedRead { records, .. } => {
                if let Observation::KeyedRead { asked, at, end, .. } = seen {
                    self.read(*asked, *end, *at, records)?;
                }

                for KeyedRecord { offset, reported } in records {
                    if let Ok((number, ..)) = reported {
                        self.learn(*number, *offset, tick);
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
    use crate::oracle::history::*;

    fn read(records: Vec<KeyedRecord>) -> Observation {
        Observation::KeyedRead {
            asked: 100,
            at: Duration::ZERO,
            end: Offset(9),
            records,
        }
    }

    #[test]
    fn a_missing_or_old_newest_value_is_reported() {
        let history = [
            keyed_sent(0, 7, false),
            keyed_sent(1, 7, false),
            keyed_acked(0, 0),
            keyed_acked(1, 1),
        ];

        for left in [vec![], vec![keyed(0, 0, 7, false)]] {
            let mut history = history.to_vec();
            history.push(read(left));
            assert_eq!(fires(&history), ["latest-value"]);
        }

        let mut history = history.to_vec();
        history.push(read(vec![keyed(1, 1, 7, false)]));
        assert_eq!(
            fires(&history),
            Vec::<&str>::new(),
            "the older one may be removed"
        );
    }

    #[test]
    fn a_tombstone_that_is_removed_too_early_is_reported() {
        let history = [
            keyed_sent(0, 7, false),
            keyed_sent(1, 7, true),
            keyed_acked(0, 0),
            keyed_acked(1, 1),
        ];

        let broken = |retention: u64| {
            let mut oracle = LatestValue {
                leaders: Leaders::new(&plan()),
                retention: Duration::from_millis(retention),
                sent: BTreeMap::new(),
                tombstones: BTreeMap::new(),
                known: BTreeMap::new(),
            };
            (1..)
                .zip(&history)
                .for_each(|(tick, seen)| oracle.observe(seen, tick).unwrap());
            oracle.observe(&read(vec![]), 101).is_err()
        };
        assert!(broken(1));
        assert!(!broken(0));
    }

    #[test]
    fn a_former_leader_must_return_the_records_below_its_own_end() {
        let read = |end, records: Vec<KeyedRecord>| Observation::KeyedRead {
            asked: 9,
            at: Duration::ZERO,
            end: Offset(end),
            records,
        };

        let history = |end, records| {
            [
                keyed_sent(0, 7, false),
                keyed_sent(1, 7, false),
                keyed_acked(0, 0),
                keyed_acked(1, 1),
                read(end, records),
            ]
        };
        let fires = |is_paused, end, records| {
            fires_in(&cluster_plan(is_paused), &history(end, records)).contains(&"latest-value")
        };
        assert!(fires(false, 1, vec![keyed(0, 0, 7, false)]));
        assert!(
            !fires(true, 1, vec![keyed(0, 0, 7, false)]),
            "its log ends there"
        );
        assert!(fires(true, 1, vec![]), "its log has the first");
        assert!(
            fires(true, 2, vec![keyed(0, 0, 7, false)]),
            "its log has the second"
        );
    }
}
