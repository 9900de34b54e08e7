//! Tries seeds until one fails, shrinks its plan, and makes sure that runs repeat.

use std::io;
use std::sync::Arc;

use milena_world::first_difference;

use super::choice::Choice;
use super::draw::draw_application;
use super::failure::Origin;
use super::run::{Blocked, Outcome, Test};
use super::simulation::boxed;
use super::{Error, Failure, Process, Simulation};
use milena_sim_cluster::plan::Plan;
use milena_sim_cluster::shrink::{Failing, Reproducer, reduce};

/// The first seed that passes is run twice, and then one of this many.
const TWICE_EVERY: usize = 10;

impl<S: Send + Sync + 'static> Simulation<S> {
    /// Runs the seeds. Each run ends with `check`, after all faults are repaired, while the
    /// application goes on.
    ///
    /// # Panics
    /// With the first [`Failure`], and if the simulation is not valid.
    #[track_caller]
    pub fn check<F, Fut>(self, check: F)
    where
        F: Fn(Process, Arc<S>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<(), Error>> + Send + 'static,
    {
        if let Some(failure) = self.find_failure(check) {
            panic!("{failure}");
        }
    }

    /// As [`Simulation::check`], but returns the first failure.
    ///
    /// # Panics
    /// If the simulation is not valid.
    #[track_caller]
    #[must_use = "a failure does not fail the test by itself"]
    pub fn find_failure<F, Fut>(self, check: F) -> Option<Failure>
    where
        F: Fn(Process, Arc<S>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<(), Error>> + Send + 'static,
    {
        let test = Test {
            simulation: Arc::new(self),
            check: boxed(check),
        };
        match search(&test) {
            Ok(failure) => failure,
            Err(problem) => panic!("the simulation cannot run: {problem}"),
        }
    }
}

/// The first failure of `test`. An error says why nothing can run.
fn search<S: Send + Sync + 'static>(test: &Test<S>) -> Result<Option<Failure>, String> {
    let calm = &test.simulation.calm_plan()?;
    let choice = Choice::of_environment()?;

    match choice.unwrap_or_else(|| test.simulation.choice.clone()) {
        Choice::Plan(text) => {
            let plan = read_plan(&text, calm)?;
            Ok(test.try_plan(&plan, Origin::Given, true).err())
        }
        Choice::Seeds(seeds) if seeds.is_empty() => Err(format!("{seeds:?} has no seed")),
        Choice::Seeds(seeds) => Ok(seeds.enumerate().find_map(|(index, seed)| {
            let plan = draw_application(calm, seed);
            let twice = index % TWICE_EVERY == 0;
            test.try_plan(&plan, Origin::Drawn, twice).err()
        })),
    }
}

/// Reads a plan, which must fit the machines of `calm`.
fn read_plan(text: &str, calm: &Plan) -> Result<Plan, String> {
    let plan = text.parse::<Plan>().map_err(|error| error.to_string())?;
    if plan.services != calm.services {
        return Err(format!(
            "the plan is of another test: this one needs the line `service kind=app instances={}`",
            calm.services[0].instances
        ));
    }

    let has_clients = !plan.producers.is_empty() || !plan.readers.is_empty();
    if has_clients || !plan.topics.is_empty() || !plan.acts.is_empty() || plan.is_secured() {
        let what = "the plan of a test has no `topic`, `producer`, `reader`, `act` or `security`";
        return Err(what.to_owned());
    }
    Ok(plan)
}

#[expect(clippy::result_large_err, reason = "a test has one failure at most")]
impl<S: Send + Sync + 'static> Test<S> {
    fn try_plan(&self, plan: &Plan, origin: Origin, twice: bool) -> Result<(), Failure> {
        let first = self.run_or_fail(plan, origin, false)?;
        let has_failed = first.result.failure.is_some();
        if !has_failed {
            if twice {
                self.repeat(&first, origin, false)?;
            }
            return Ok(());
        }

        let smallest = match origin {
            Origin::Drawn => self.shrunk(first),
            Origin::Given => first,
        };
        let recorded = self.repeat(&smallest, origin, true)?;
        Err(Failure::of_run(&recorded, origin, plan.faults.len()))
    }

    fn run_or_fail(&self, plan: &Plan, origin: Origin, record: bool) -> Result<Outcome, Failure> {
        let outcome = self.run(plan, record);
        outcome.map_err(|Blocked(message)| Failure::of_blocked(plan, origin, message))
    }

    /// Runs the plan of `first` again, and fails if anything differs.
    fn repeat(&self, first: &Outcome, origin: Origin, record: bool) -> Result<Outcome, Failure> {
        let plan = &first.plan;
        let second = self.run_or_fail(plan, origin, record)?;
        if second.result.hash == first.result.hash {
            return Ok(second);
        }

        let one = self.run_or_fail(plan, origin, true)?;
        let other = self.run_or_fail(plan, origin, true)?;
        let difference = first_difference(&one.result.trace, &other.result.trace);
        Err(Failure::of_difference(first, &one, origin, difference))
    }

    /// The run with the fewest and shortest faults that fails as `failed` does.
    fn shrunk(&self, failed: Outcome) -> Outcome {
        let plan = failed.plan.clone();
        let fails_at = failed.result.simulated;
        let mut runner = FaultRunner {
            test: self,
            runs_left: self.simulation.shrink_runs,
            smallest: failed,
        };

        // The runner counts the runs, since it refuses most candidates without one.
        reduce(&mut runner, &plan, fails_at, u64::MAX, &mut |_| {})
            .expect("the runner has no errors");
        runner.smallest
    }
}

/// Runs the candidates that differ in their faults only. All else is what the test has asked for,
/// and its check may rely on it.
struct FaultRunner<'a, S> {
    test: &'a Test<S>,
    runs_left: u32,
    /// The run of the smallest plan so far.
    smallest: Outcome,
}

impl<S: Send + Sync + 'static> Reproducer for FaultRunner<'_, S> {
    fn first_failing(&mut self, plans: &[&Plan]) -> io::Result<Option<Failing>> {
        for (index, &plan) in plans.iter().enumerate() {
            let with_its_faults = Plan {
                faults: plan.faults.clone(),
                ..self.smallest.plan.clone()
            };
            if *plan != with_its_faults || self.runs_left == 0 {
                continue;
            }

            self.runs_left -= 1;
            let Ok(outcome) = self.test.run(plan, false) else {
                // Each blocked run would leave another thread behind.
                self.runs_left = 0;
                continue;
            };

            if outcome.fingerprint() == self.smallest.fingerprint() {
                let at = outcome.result.simulated;
                self.smallest = outcome;
                return Ok(Some(Failing { index, at }));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Like the test of a user, this program has no catalog, so the reader of plans accepts both.
    #[test]
    fn operations_and_other_services_are_rejected() {
        let text = "milena-plan form=2\nworld seed=0\nservice kind=app instances=1\n";
        let calm: Plan = text.parse().unwrap();

        for (line, reason) in [
            ("act at_us=1 client=0 kind=unknown", "a test has no"),
            ("service kind=sql", "another test"),
        ] {
            let error = read_plan(&format!("{text}{line}"), &calm).unwrap_err();
            assert!(error.contains(reason), "{line}: {error}");
        }
    }
}
