//! A search by time finds the first readable record that is not older than the requested time, and
//! a search for the newest record finds the newest (KIP-734). Timestamps may go back along a log,
//! since producers' clocks may be wrong.

use std::collections::BTreeMap;

use milena_types::{Offset, Timestamp};

use crate::observation::{Observation, ReadRecord, Wanted};
use crate::oracle::leaders::Leaders;
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "by-time",
    promise: "ListOffsets by time skips no readable record that is new enough, and returns the \
              timestamp of the record that it names",
    guarantees: &["D7"],
    observes: &["DeleteAsked", "Fetched", "ReadAll", "ByTime", "Settled"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(ByTime {
        trimmed: Trimmed::new(plan),
        leaders: Leaders::new(plan),
        partitions: BTreeMap::new(),
    })
}

pub(super) struct ByTime {
    trimmed: Trimmed,
    leaders: Leaders,
    partitions: BTreeMap<PlanPartition, Known>,
}

/// What is known of a partition.
#[derive(Default)]
struct Known {
    /// The records that were read, with their timestamps and when they were read first.
    read: BTreeMap<Offset, (Timestamp, u64)>,
    /// The timestamps that searches returned.
    reported: BTreeMap<Offset, Timestamp>,
}

impl Known {
    fn learn(&mut self, records: &[ReadRecord], tick: u64) -> Result<(), String> {
        for ReadRecord {
            offset, timestamp, ..
        } in records
        {
            if let Some(reported) = self.reported.get(offset)
                && reported != timestamp
            {
                return Err(format!(
                    "{offset} is of {timestamp:?}, and a search told {reported:?} of it"
                ));
            }

            self.read.entry(*offset).or_insert((*timestamp, tick));
        }

        Ok(())
    }

    /// Checks the result of a search that was `asked` for against the records known at that time.
    /// Records below `gone` may have been deleted.
    fn check(
        &mut self,
        asked: u64,
        wanted: Wanted,
        found: Option<(Timestamp, Offset)>,
        gone: Offset,
    ) -> Result<(), String> {
        if let Some((reported, offset)) = found {
            if let Some((timestamp, _)) = self.read.get(&offset)
                && *timestamp != reported
            {
                return Err(format!(
                    "{offset} is of {timestamp:?}, and a search told {reported:?} of it"
                ));
            }

            if let Wanted::At(time) = wanted
                && reported < time
            {
                return Err(format!(
                    "{offset} of {reported:?} is older than the requested {time:?}"
                ));
            }

            if let Some(before) = self.reported.insert(offset, reported)
                && before != reported
            {
                return Err(format!(
                    "a search told {reported:?} of {offset}, and one before it {before:?}"
                ));
            }
        }

        for (&offset, &(timestamp, since)) in self.read.range(gone..) {
            let is_better = match (wanted, found) {
                (Wanted::At(time), Some((_, first))) => timestamp >= time && offset < first,
                (Wanted::At(time), None) => timestamp >= time,
                (Wanted::Newest, Some((newest, _))) => timestamp > newest,
                // A record may have no timestamp.
                (Wanted::Newest, None) => timestamp > Timestamp::NONE,
            };
            if since <= asked && is_better {
                return Err(format!(
                    "{wanted:?} was searched for, {offset} of {timestamp:?} was there, and \
                     {found:?} was found"
                ));
            }
        }

        Ok(())
    }
}

impl Oracle for ByTime {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        self.leaders.observe(seen, tick);

        match seen {
            Observation::Fetched { tp, records, .. } | Observation::ReadAll { tp, records, .. } => {
                let known = self.partitions.entry(*tp).or_default();
                known
                    .learn(records, tick)
                    .map_err(|problem| format!("{tp}: {problem}"))
            }
            Observation::ByTime {
                tp,
                asked,
                wanted,
                found,
            } => {
                // a former leader may not know the record, but must not return anything false
                let gone = if self.leaders.may_be_old(*asked) {
                    Offset(i64::MAX)
                } else {
                    self.trimmed.deletable_below(*tp)
                };
                let known = self.partitions.entry(*tp).or_default();
                known
                    .check(*asked, *wanted, *found, gone)
                    .map_err(|problem| format!("{tp}: {problem}"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    /// Reads records with these timestamps, from offset 0 on.
    fn read(times: &[i64]) -> Observation {
        let one = |(offset, time): (i64, &i64)| ReadRecord {
            timestamp: Timestamp(*time),
            ..at(offset, record(2, offset as u64))
        };
        fetched((0..).zip(times).map(one).collect())
    }

    fn search(asked: u64, wanted: Wanted, found: Option<(i64, i64)>) -> Observation {
        let found = found.map(|(at, offset)| (Timestamp(at), Offset(offset)));
        Observation::ByTime {
            tp: TP,
            asked,
            wanted,
            found,
        }
    }

    /// The oracles that report an error, except those that need the records to be sent.
    fn fires_of(times: &[i64], searches: &[Observation]) -> Vec<&'static str> {
        let sends = (0..times.len() as u64).map(|number| sent(record(2, number)));
        let history: Vec<Observation> = sends
            .chain([read(times)])
            .chain(searches.iter().cloned())
            .collect();
        fires(&history)
    }

    const AT_20: Wanted = Wanted::At(Timestamp(20));

    #[test]
    fn a_skipped_record_is_reported() {
        let times = [10, 30, 20, 40];
        assert!(fires_of(&times, &[search(9, AT_20, Some((30, 1)))]).is_empty());
        assert_eq!(
            fires_of(&times, &[search(9, AT_20, Some((20, 2)))]),
            ["by-time"]
        );
        assert_eq!(fires_of(&times, &[search(9, AT_20, None)]), ["by-time"]);
        assert!(
            fires_of(&times, &[search(0, AT_20, None)]).is_empty(),
            "nothing was known when the search began"
        );
        assert!(fires_of(&times, &[delete_asked(2), search(9, AT_20, Some((20, 2)))]).is_empty());
    }

    #[test]
    fn a_too_old_record_and_a_wrong_timestamp_are_reported() {
        assert_eq!(
            fires_of(&[10, 30], &[search(9, AT_20, Some((10, 0)))]),
            ["by-time"]
        );
        assert_eq!(
            fires_of(&[30], &[search(9, AT_20, Some((31, 0)))]),
            ["by-time"]
        );

        let first = sent(record(2, 0));
        let second = sent(record(2, 1));
        let reported = search(9, AT_20, Some((29, 1)));
        assert_eq!(
            fires(&[first, second, reported, read(&[30, 28])]),
            ["by-time"],
            "it is read later"
        );
    }

    #[test]
    fn a_wrong_newest_record_is_reported() {
        let newest = |found| [search(9, Wanted::Newest, found)];
        assert!(fires_of(&[10, 30, 20], &newest(Some((30, 1)))).is_empty());
        assert_eq!(fires_of(&[10, 30, 20], &newest(Some((20, 2)))), ["by-time"]);
        assert_eq!(fires_of(&[10], &newest(None)), ["by-time"]);
        assert!(fires_of(&[-1], &newest(None)).is_empty());
    }

    #[test]
    fn a_former_leader_may_miss_a_record_but_not_return_a_false_one() {
        let plan = cluster_plan(true);
        let read = fetched(vec![at(0, record(1, 0))]);
        let search = |found| Observation::ByTime {
            tp: TP,
            asked: 9,
            wanted: Wanted::Newest,
            found,
        };
        let fires = |found| fires_in(&plan, &[read.clone(), search(found)]).contains(&"by-time");
        assert!(!fires(None));
        assert!(
            fires(Some((Timestamp(5), Offset(0)))),
            "the record that was read has no timestamp"
        );
    }
}
