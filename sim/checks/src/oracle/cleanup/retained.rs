//! Retention deletes no record too early: none that is younger than `retention.ms`, and never so
//! much that less than `retention.bytes` is left. Records that were deleted by request do not
//! count. The size is checked only in plans in which no log can lose its end.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Offset, Timestamp};
use milena_world::EPOCH_MS;

use crate::observation::{LogBatch, Observation};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{DataLoss, Last, Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "retained",
    promise: "Retention deletes no record that is younger than `retention.ms`, and leaves at least \
              `retention.bytes`",
    guarantees: &["L17", "T1"],
    observes: &["DeleteAsked", "Fetched", "ReadAll", "LogStart", "Log"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    // if clocks jump, the age of records is unknown
    let is_steady = !plan
        .faults
        .iter()
        .any(|fault| fault.kind.starts_with("clock"));

    // records at the end that a crash or a replaced leader lost were still there when retention
    // deleted the first ones
    let is_whole = matches!(plan.last, Last::Nothing | Last::Stop)
        && !plan.recovers_quorum()
        && !plan.may_have_two_leaders()
        && plan
            .faults
            .iter()
            .all(|fault| fault.data_loss() == DataLoss::Nothing && !fault.needs_restart());

    let mut ms = BTreeMap::new();
    let mut bytes = BTreeMap::new();
    for (index, topic) in (0..).zip(&plan.topics) {
        let limit = |key| {
            topic
                .config
                .get::<i64>(key)
                .ok()
                .filter(|limit| *limit >= 0)
        };
        if is_steady && let Some(limit) = limit("retention.ms") {
            ms.insert(index, limit);
        }
        if is_steady
            && is_whole
            && let Some(limit) = limit("retention.bytes")
        {
            bytes.insert(index, limit);
        }
    }

    Box::new(Retained {
        ms,
        bytes,
        timestamps: BTreeMap::new(),
        requested_below: BTreeMap::new(),
    })
}

pub(super) struct Retained {
    /// `retention.ms` by topic.
    ms: BTreeMap<u16, i64>,
    /// `retention.bytes` by topic.
    bytes: BTreeMap<u16, i64>,
    /// The records that are known to exist, with their timestamps.
    timestamps: BTreeMap<PlanPartition, BTreeMap<Offset, Timestamp>>,
    /// The largest offset below which deletion was requested.
    requested_below: BTreeMap<PlanPartition, Offset>,
}

impl Retained {
    fn requested_below(&self, tp: PlanPartition) -> Offset {
        self.requested_below
            .get(&tp)
            .copied()
            .unwrap_or(Offset::ZERO)
    }

    /// The log of `tp` starts at `start`, according to a reply at `at`.
    fn starts(&mut self, tp: PlanPartition, start: Offset, at: Duration) -> Result<(), String> {
        let Some(limit) = self.ms.get(&tp.topic) else {
            return Ok(());
        };

        let requested_below = self.requested_below(tp);
        let Some(timestamps) = self.timestamps.get_mut(&tp) else {
            return Ok(());
        };

        let left = timestamps.split_off(&start);
        let gone = std::mem::replace(timestamps, left);
        let now = EPOCH_MS + at.as_millis() as i64;
        for (offset, time) in gone {
            let was_requested = offset < requested_below;
            if !was_requested && time.get() + limit >= now {
                let age = now - time.get();
                return Err(format!(
                    "{tp}@{offset} was deleted at an age of {age} ms at most, and retention.ms is \
                     {limit}"
                ));
            }
        }

        Ok(())
    }

    fn is_left(&self, tp: PlanPartition, batches: &[LogBatch]) -> Result<(), String> {
        let (Some(limit), Some(first)) = (self.bytes.get(&tp.topic), batches.first()) else {
            return Ok(());
        };

        let left: i64 = batches.iter().map(|batch| i64::from(batch.bytes)).sum();
        if first.base > self.requested_below(tp) && left < *limit {
            return Err(format!(
                "{tp} starts at {} and has {left} bytes, and retention.bytes is {limit}",
                first.base
            ));
        }
        Ok(())
    }
}

impl Oracle for Retained {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::DeleteAsked { tp, to } => {
                let most = self.requested_below.entry(*tp).or_insert(*to);
                *most = (*most).max(*to);
                Ok(())
            }
            Observation::Fetched { tp, records, .. } | Observation::ReadAll { tp, records, .. } => {
                // the broker uses another time for records without a timestamp
                let timed = records.iter().filter(|record| record.timestamp.get() >= 0);
                if self.ms.contains_key(&tp.topic) {
                    let timestamps = self.timestamps.entry(*tp).or_default();
                    timestamps.extend(timed.map(|record| (record.offset, record.timestamp)));
                }
                Ok(())
            }
            Observation::LogStart { tp, offset, at, .. } => self.starts(*tp, *offset, *at),
            Observation::Log { tp, batches } => self.is_left(*tp, batches),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::ReadRecord;
    use crate::oracle::history::*;
    use crate::plan::Args;

    /// The oracles that report an error if topic 0 has the limit `key`=100.
    fn fires_with(key: &str, history: &[Observation]) -> Vec<&'static str> {
        let mut plan = plan();
        plan.topics[0].config = Args::new().with(key, 100);
        plan.faults = Vec::new();
        plan.last = Last::Nothing;
        fires_in(&plan, history)
    }

    /// A record at offset 0 that was created 1 s after the start of the run.
    fn read() -> Observation {
        fetched(vec![ReadRecord {
            timestamp: Timestamp(EPOCH_MS + 1_000),
            ..at(0, record(0, 0))
        }])
    }

    fn starts_at_1(after_ms: u64) -> Observation {
        Observation::LogStart {
            tp: TP,
            asked: 0,
            offset: Offset(1),
            at: Duration::from_millis(after_ms),
        }
    }

    #[test]
    fn a_record_that_is_deleted_too_early_is_reported() {
        assert_eq!(
            fires_with(
                "retention.ms",
                &[sent(record(0, 0)), read(), starts_at_1(1_100)]
            ),
            ["retained"]
        );

        assert!(
            fires_with(
                "retention.ms",
                &[sent(record(0, 0)), read(), starts_at_1(1_101)]
            )
            .is_empty()
        );

        assert!(
            fires_with(
                "retention.ms",
                &[
                    sent(record(0, 0)),
                    delete_asked(1),
                    read(),
                    starts_at_1(1_050)
                ]
            )
            .is_empty()
        );
    }

    #[test]
    fn a_log_that_is_too_small_is_reported() {
        let log = |bytes| Observation::Log {
            tp: TP,
            batches: vec![LogBatch {
                bytes,
                ..batch(5, 0, 5, 1)
            }],
        };
        assert_eq!(fires_with("retention.bytes", &[log(99)]), ["retained"]);
        assert!(fires_with("retention.bytes", &[log(100)]).is_empty());
        assert!(fires_with("retention.bytes", &[delete_asked(5), log(99)]).is_empty());
    }

    #[test]
    fn a_log_may_be_too_small_if_a_replaced_leader_has_truncated_it() {
        let log = Observation::Log {
            tp: TP,
            batches: vec![LogBatch {
                bytes: 99,
                ..batch(5, 0, 5, 1)
            }],
        };

        let judged = |fault: &str| {
            let text = format!(
                "milena-plan form=2\nworld seed=1 nodes=3\ntopic retention.bytes=100\n{fault}"
            );
            watch(&text.parse().unwrap()).observe(&log, 1)
        };
        assert!(judged("").is_err());
        assert_eq!(
            judged("fault at_us=1 kind=node-cut other=0 us=9000000 way=out"),
            Ok(())
        );
    }
}
