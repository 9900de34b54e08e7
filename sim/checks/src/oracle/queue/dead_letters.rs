//! In a group with a dead-letter topic, each finished record that no member has accepted has a
//! letter, and only a record that was given up has one (Q5). A record may have several.

use std::collections::BTreeSet;

use super::ledger::Ledger;
use crate::observation::{Job, JobLog, Observation, OfQueue, QueueEnd, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "dead-letters",
    promise: "Each record that was rejected or given up has its dead letter, and no other record",
    guarantees: &["Q5"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(DeadLetters(Ledger::new(plan)))
}

struct DeadLetters(Ledger);

impl Oracle for DeadLetters {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.0.observe(seen, tick);
        let Observation::Queue(OfQueue::End(end)) = seen else {
            return Ok(());
        };

        for (job, _) in &end.letters {
            if !self.may_be_given_up(*job) {
                return Err(format!(
                    "{job} has a dead letter, although it was neither rejected nor given up"
                ));
            }
        }

        for log in &end.partitions {
            if self.0.queue(log.tp).has_letters {
                self.check_jobs(log, end)?;
            }
        }
        Ok(())
    }
}

impl DeadLetters {
    fn check_jobs(&self, log: &JobLog, end: &QueueEnd) -> Result<(), String> {
        let copies_records = self.0.queue(log.tp).copies_records;
        let letters: BTreeSet<_> = end.letters.iter().collect();

        for (job, content) in log.jobs().filter(|(job, _)| job.offset < log.group_start) {
            // `stuck-record` reports one that was passed over without any reason.
            let may_be_accepted = self.0.record(job).may_have_from(&[Verdict::Accept]);
            if may_be_accepted.is_some() || !self.may_be_given_up(job) {
                continue;
            }

            let value = content.value.clone().filter(|_| copies_records);
            if !letters.contains(&(job, value)) {
                let has_another = letters.iter().any(|(named, _)| *named == job);
                let problem = if has_another {
                    "its dead letter has another value"
                } else {
                    "it has no dead letter"
                };
                return Err(format!("{job} was rejected or given up, but {problem}"));
            }
        }
        Ok(())
    }

    fn may_be_given_up(&self, job: Job) -> bool {
        let record = self.0.record(job);
        record.last_chance.is_some() || record.may_have_from(&[Verdict::Reject]).is_some()
    }
}

#[cfg(test)]
mod tests {
    use crate::observation::Verdict::Reject;
    use crate::oracle::queue::history::{NONE, Story};

    #[test]
    fn a_letter_is_missing_or_has_another_value() {
        let rejected = || {
            Story::default()
                .deliver(1, 0, 1)
                .say(1, 0, Reject)
                .finish(1)
        };
        assert_eq!(rejected().end(3, &[(0, "0"), (0, "0")]).fires(), NONE);
        assert_eq!(rejected().end(3, &[]).fires(), ["dead-letters"]);
        assert_eq!(rejected().end(3, &[(0, "1")]).fires(), ["dead-letters"]);

        let given_up = Story::default().store_release(0, 2).finish(1);
        assert_eq!(given_up.end(3, &[]).fires(), ["dead-letters"]);
    }

    #[test]
    fn an_accepted_record_has_a_letter() {
        let accepted = Story::default().finish(0).finish(1);
        assert_eq!(accepted.end(3, &[(1, "1")]).fires(), ["dead-letters"]);
    }
}
