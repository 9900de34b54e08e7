//! Compares the real CPU time of each step when the nodes are young and when they are old. That shows
//! work that neither allocates nor reads.
//!
//! The times differ from run to run, so nothing in the run may depend on them: each step is repeated
//! a fixed number of times, and the verdict waits for the end of the run.

use std::collections::BTreeMap;
use std::time::Duration;

/// Caches and a busy machine slow a task down, so it may take this many times as long as it did.
const TOLERANCE: u32 = 4;

/// The CPU time of one step, for each task of the nodes.
pub(super) struct Timing {
    pub(super) step: String,
    pub(super) response_bytes: usize,
    pub(super) tasks: BTreeMap<&'static str, Duration>,
}

impl Timing {
    /// Keeps the less of two samples, since noise only adds time. A task that is missing from one
    /// of them does not work for the step.
    pub(super) fn keep_least(&mut self, other: &Timing) {
        self.tasks.retain(|task, _| other.tasks.contains_key(task));
        for (task, time) in &mut self.tasks {
            *time = other.tasks[task].min(*time);
        }
    }

    fn sum(&self) -> Duration {
        self.tasks.values().sum()
    }
}

/// Checks that no step of `old` has slowed down by more than its response has grown.
pub(super) fn compare(young: &[Timing], old: &[Timing]) -> Result<(), String> {
    // The time of a usual step counts as noise. A constant would fit only one machine and one build.
    let mut sums = Vec::from_iter(young.iter().map(Timing::sum));
    sums.sort_unstable();
    let usual = sums[sums.len() / 2];

    for (young, old) in young.iter().zip(old) {
        // A long step always includes periodic tasks, which may well grow.
        let noise = usual.max(young.sum());
        let growth = old.response_bytes as f64 / young.response_bytes.max(1) as f64;
        for (task, &before) in &young.tasks {
            let after = old.tasks.get(task).copied().unwrap_or_default();
            if after > before.mul_f64(growth.max(1.0)) * TOLERANCE + noise {
                return Err(format!(
                    "{} costs the task `{task}` {} µs of real CPU time, and {} after the history",
                    old.step,
                    before.as_micros(),
                    after.as_micros()
                ));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timing(micros: u64, response_bytes: usize) -> Timing {
        Timing {
            step: "one append".to_owned(),
            response_bytes,
            tasks: [("task", Duration::from_micros(micros))].into(),
        }
    }

    #[test]
    fn a_step_may_slow_down_only_by_noise_or_with_its_response() {
        for speed in [1, 50] {
            let young = [10, 100, 100].map(|micros| timing(micros * speed, 8));
            let check = |micros, bytes| compare(&young, &[timing(micros * speed, bytes)]);

            assert_eq!(check(140, 8), Ok(()));
            assert_eq!(check(500, 80), Ok(()));
            assert!(check(150, 8).unwrap_err().contains("`task`"));
        }
    }

    #[test]
    fn one_slow_sample_does_not_count() {
        let mut old = timing(9_000, 8);
        old.keep_least(&timing(100, 8));
        assert_eq!(compare(&[timing(100, 8)], &[old]), Ok(()));
    }

    #[test]
    fn a_task_that_ran_by_chance_does_not_count() {
        let mut young = timing(100, 8);
        let mut old = timing(100, 8);
        young.tasks.insert("periodic", Duration::from_micros(1));
        young.keep_least(&old);
        old.tasks.insert("periodic", Duration::from_secs(1));
        assert_eq!(compare(&[young], &[old]), Ok(()));
    }
}
