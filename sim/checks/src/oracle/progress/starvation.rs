//! Nobody starves: whoever has work waiting gets on with it, unless a fault explains why not. Pure:
//! `run/backlogs.rs` says who has work, and how far each one is.
//!
//! The check runs while clients work, and it judges each consumer, replica and job by itself. So it
//! also sees one that the others crowd out, and one that only a restart would free.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use milena_types::{NodeId, TopicPartition};

/// Who has work in a partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Party {
    /// This consumer of the plan has not read all committed records.
    Consumer(u16),
    /// This share group has workers that ask, and records that they could get.
    Queue(String),
    /// The replica on this node lacks committed records.
    Follower(NodeId),
    Retention(NodeId),
    Cleaner(NodeId),
    /// The leader has a closed segment that is not in the store.
    Tiering,
}

/// Work that waits at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Backlog {
    pub(crate) party: Party,
    pub(crate) partition: TopicPartition,
    /// Any number that changes with each step of the work.
    pub(crate) position: u64,
    /// The usual time between two steps.
    pub(crate) pace: Duration,
    /// How much longer the party may back off after an error.
    pub(crate) backoff: Duration,
}

/// Since when each backlog has not moved.
#[derive(Default)]
pub(crate) struct Backlogs(BTreeMap<(Party, TopicPartition), (Backlog, Duration)>);

impl Backlogs {
    /// Takes all backlogs that there are `now`.
    pub(crate) fn note(&mut self, now: Duration, all: Vec<Backlog>) {
        let mut before = std::mem::take(&mut self.0);
        for backlog in all {
            let key = (backlog.party.clone(), backlog.partition.clone());
            let since = match before.remove(&key) {
                // After a change to a faster setting, the wait so far was due to the slower one.
                Some((old, _)) if old.pace > backlog.pace => now,
                Some((old, since)) if old.position == backlog.position => since,
                _ => now,
            };
            self.0.insert(key, (backlog, since));
        }
    }

    /// The backlogs that are later than their pace at `now`, each with the time of its last step.
    pub(crate) fn late(&self, now: Duration) -> impl Iterator<Item = (&Backlog, Duration)> {
        let all = self.0.values().map(|(backlog, since)| (backlog, *since));
        all.filter(move |(backlog, since)| now > *since + backlog.pace)
    }
}

impl Backlog {
    /// Judges a standstill of which no fault explains `unexplained`. Any wait may last for `limit`.
    pub(crate) fn check(&self, unexplained: Duration, limit: Duration) -> Result<(), String> {
        let limit = limit + self.pace + self.backoff;
        if unexplained <= limit {
            return Ok(());
        }

        let [unexplained, limit] = [unexplained, limit].map(|span| span.as_secs_f64());
        Err(format!(
            "{self}; no fault explains {unexplained:.3} s of that, the limit is {limit:.3} s"
        ))
    }
}

impl fmt::Display for Backlog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.partition;
        match &self.party {
            Party::Consumer(index) => write!(f, "consumer {index} gets no record of {name}"),
            Party::Queue(group) => write!(f, "the workers of {group} get no job of {name}"),
            Party::Follower(id) => write!(f, "broker {id} copies no record of {name}"),
            Party::Retention(id) => write!(f, "the retention of broker {id} passes over {name}"),
            Party::Cleaner(id) => write!(f, "the cleaner of broker {id} passes over {name}"),
            Party::Tiering => write!(f, "no segment of {name} is copied to the store"),
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicName};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn backlog(partition: i32, position: u64) -> Backlog {
        Backlog {
            party: Party::Consumer(0),
            partition: TopicPartition {
                topic: TopicName::new("t0").unwrap(),
                partition: PartitionIndex(partition),
            },
            position,
            pace: SECOND,
            backoff: Duration::ZERO,
        }
    }

    fn late(backlogs: &Backlogs, now: Duration) -> Vec<(String, Duration)> {
        let late = backlogs.late(now);
        late.map(|(one, since)| (one.partition.to_string(), since))
            .collect()
    }

    #[test]
    fn a_partition_starves_although_its_neighbour_is_busy() {
        let mut backlogs = Backlogs::default();
        for second in 0..5 {
            let all = vec![backlog(0, second.into()), backlog(1, 7)];
            backlogs.note(SECOND * second, all);
        }

        assert_eq!(
            late(&backlogs, SECOND * 4),
            [("t0-1".to_owned(), Duration::ZERO)]
        );
        assert!(backlog(1, 7).check(SECOND * 3, SECOND * 2).is_ok());
        assert!(backlog(1, 7).check(SECOND * 4, SECOND * 2).is_err());
    }

    #[test]
    fn a_faster_setting_does_not_count_for_the_wait_before_it() {
        let throttled = Backlog {
            pace: SECOND * 6,
            ..backlog(0, 7)
        };
        let mut backlogs = Backlogs::default();
        backlogs.note(Duration::ZERO, vec![throttled]);
        backlogs.note(SECOND * 5, vec![backlog(0, 7)]);
        assert!(late(&backlogs, SECOND * 5).is_empty());

        backlogs.note(SECOND * 6, vec![backlog(0, 7)]);
        assert_eq!(late(&backlogs, SECOND * 8).len(), 1);
    }

    #[test]
    fn the_time_without_work_does_not_count() {
        let mut backlogs = Backlogs::default();
        backlogs.note(Duration::ZERO, vec![backlog(0, 7)]);
        backlogs.note(SECOND, Vec::new());
        backlogs.note(SECOND * 9, vec![backlog(0, 7)]);
        assert!(late(&backlogs, SECOND * 10).is_empty());
    }
}
