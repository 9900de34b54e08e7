//! Reduces a failing plan while it fails in the same way. The steps here propose smaller plans, and
//! the caller's [`Reproducer`] runs them.

mod search;
mod sheet;
mod steps;

use std::io;
use std::time::Duration;

use crate::plan::Plan;
use search::Search;
pub use sheet::Sheet;

/// The most rounds over all steps.
const ROUNDS_MAX: usize = 6;

/// Runs plans in search of one failure.
pub trait Reproducer {
    /// The first of `plans` that has the failure, even if a later one ended earlier. It becomes the
    /// smallest plan so far.
    fn first_failing(&mut self, plans: &[&Plan]) -> io::Result<Option<Failing>>;
}

/// A plan that has the failure.
pub struct Failing {
    /// Its index among the plans that were tried.
    pub index: usize,
    /// When it fails, in virtual time.
    pub at: Duration,
}

/// The progress of shrinking.
#[derive(Clone, Debug)]
pub struct Step<'a> {
    /// The current step.
    pub name: &'static str,
    /// The smallest plan so far.
    pub plan: &'a Plan,
    /// The number of runs so far.
    pub runs: u64,
}

/// The result of [`reduce`].
pub struct Reduced {
    /// The smallest plan.
    pub plan: Plan,
    /// The number of runs, including the one that found the failure.
    pub runs: u64,
    /// Whether everything was tried.
    pub finished: bool,
}

/// Reduces `plan`, which fails at the virtual time `fails_at`, in at most `runs_max` runs.
pub fn reduce(
    reproducer: &mut dyn Reproducer,
    plan: &Plan,
    fails_at: Duration,
    runs_max: u64,
    on_step: &mut dyn FnMut(&Step<'_>),
) -> io::Result<Reduced> {
    let mut search = Search::new(reproducer, plan.clone(), fails_at, runs_max);
    let mut finished = false;
    for _ in 0..ROUNDS_MAX {
        let before = search.best.clone();
        for (name, step) in steps::STEPS {
            on_step(&Step {
                name,
                plan: &search.best,
                runs: search.runs,
            });
            step(&mut search)?;
        }

        if search.best == before {
            finished = !search.is_exhausted();
            break;
        }
    }

    Ok(Reduced {
        plan: search.best,
        runs: search.runs,
        finished,
    })
}
