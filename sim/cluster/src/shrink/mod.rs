//! Reduces a failing plan while it fails in the same way. The steps here propose smaller plans, and
//! the caller's [`Reproducer`] runs them.
//!
//! A cut changes no event before its time, but it changes the schedule from then on. So a smaller
//! plan may pass by chance although it has all that the failure needs. The search first assumes that
//! this is rare, and gets more patient if the failure turns out to need luck.

mod guesses;
mod search;
mod sheet;
mod size;
mod steps;

use std::io;
use std::time::Duration;

use crate::plan::Plan;
use search::Search;
pub use sheet::Sheet;
pub use size::{COUNTS, Size};
use steps::{CONTENTS, NUMBERS, SETTINGS, Steps};

/// The most rounds over a list of steps.
const ROUNDS_MAX: usize = 6;

/// How often a plan is assumed to fail if it has all that the failure needs.
const OFTEN: f64 = 0.5;
const SOMETIMES: f64 = 0.2;
const RARELY: f64 = 0.07;

/// Runs plans in search of one failure.
pub trait Reproducer {
    /// The first of `plans` that has the failure, even if a later one ended earlier. It becomes the
    /// smallest plan so far.
    fn first_failing(&mut self, plans: &[&Plan]) -> io::Result<Option<Failing>>;

    /// Whether it will run more plans. Shrinking ends when it will not.
    fn has_time(&self) -> bool {
        true
    }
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

/// Reduces `plan`, which fails at the virtual time `fails_at`, in at most `runs_max` runs. It calls
/// `on_step` after every few runs.
pub fn reduce(
    reproducer: &mut dyn Reproducer,
    plan: &Plan,
    fails_at: Duration,
    runs_max: u64,
    on_step: &mut dyn FnMut(&Step<'_>),
) -> io::Result<Reduced> {
    let mut search = Search::new(reproducer, on_step, plan.clone(), fails_at, runs_max);

    repeat(&mut search, &[CONTENTS], OFTEN)?;
    if !search.fails_with_any_seed()? {
        repeat(&mut search, &[CONTENTS], SOMETIMES)?;
    }

    // Settings come late: they are many, and they often make the failure more likely.
    repeat(&mut search, &[SETTINGS, CONTENTS], OFTEN)?;
    repeat(&mut search, &[NUMBERS], OFTEN)?;
    if !search.fails_with_any_seed()? {
        repeat(&mut search, &[CONTENTS], RARELY)?;
    }

    Ok(Reduced {
        finished: !search.is_exhausted(),
        plan: search.best,
        runs: search.runs,
    })
}

/// Takes the steps of each of `lists` in turn, until one list changes nothing.
fn repeat(search: &mut Search<'_>, lists: &[Steps], luck: f64) -> io::Result<()> {
    search.luck = luck;
    for steps in lists.iter().cycle().take(ROUNDS_MAX * lists.len()) {
        let before = search.best.clone();
        for (name, step) in *steps {
            search.step = name;
            step(search)?;
        }

        if search.best == before {
            break;
        }
    }
    Ok(())
}
