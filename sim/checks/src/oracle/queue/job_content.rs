//! A worker gets the records of the log, and with `read_committed` none of an aborted transaction
//! (Q8).

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::observation::{Job, JobLog, Observation, OfQueue};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "job-content",
    promise: "A share group gets only records of the log, and with read_committed only committed ones",
    guarantees: &["Q8"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(JobContent::default())
}

#[derive(Default)]
struct JobContent {
    /// The records that workers got, with their values.
    got: BTreeSet<(Job, Option<Bytes>)>,
}

impl Oracle for JobContent {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Queue(OfQueue::Got(job, value)) => {
                self.got.insert((*job, value.clone()));
                Ok(())
            }
            Observation::Queue(OfQueue::End(end)) => {
                end.partitions.iter().try_for_each(|log| self.compare(log))
            }
            _ => Ok(()),
        }
    }
}

impl JobContent {
    fn compare(&self, log: &JobLog) -> Result<(), String> {
        for (job, value) in self.got.iter().filter(|(job, _)| job.tp == log.tp) {
            match log.records.get(&job.offset) {
                Some(content) if content.value != *value => {
                    return Err(format!(
                        "a worker got another value of {job} than the log has"
                    ));
                }
                None if (log.whole_from..log.end).contains(&job.offset) => {
                    return Err(format!(
                        "a worker got {job}, where the log has no record for it"
                    ));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::queue::history::{NONE, Story};

    #[test]
    fn a_worker_gets_another_value_or_an_aborted_record() {
        let got = |offset, value| {
            let finished = Story::default().finish(0).finish(1);
            finished.got(offset, value).end(3, &[]).fires()
        };
        assert_eq!(got(1, "1"), NONE);
        assert_eq!(got(1, "0"), ["job-content"]);
        assert_eq!(got(2, "2"), ["job-content"]);
    }
}
