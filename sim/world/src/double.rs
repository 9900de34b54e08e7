//! Runs one seed twice in one process, each on a new thread, and compares the runs. If process-wide
//! state affects a run, they differ.

use std::fmt;
use std::future::Future;
use std::time::Duration;

use crate::options::Options;
use crate::run::{RunResult, run_with};
use crate::trace::{Difference, first_difference};
use crate::world::World;

/// How often a difference is searched again with recorded events, since it may not appear each
/// time.
const SEARCHES_MAX: usize = 4;

/// Two runs of one seed that differ.
#[derive(Clone, Debug)]
pub struct Divergence {
    /// The seed.
    pub seed: u64,
    /// Hash, events and polls of the first run.
    pub first: (u64, u64, u64),
    /// Hash, events and polls of the second run.
    pub second: (u64, u64, u64),
    /// The first event that differs, if a recorded pair of runs differed too.
    pub difference: Option<Difference>,
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |(hash, events, polls): (u64, u64, u64)| {
            format!("hash {hash:016x}, {events} events, {polls} polls")
        };
        writeln!(f, "seed {} ran differently the second time:", self.seed)?;
        writeln!(f, "  {}\n  {}", line(self.first), line(self.second))?;

        match &self.difference {
            Some(difference) => difference.fmt(f),
            None => f.write_str("recorded runs did not differ: the cause is rare"),
        }
    }
}

impl std::error::Error for Divergence {}

/// Runs `driver` twice with `seed`. Both runs must be equal in hash, counts, marks, statistics and
/// result.
pub fn double_run<T, F, Fut>(
    seed: u64,
    limit: Duration,
    driver: F,
) -> Result<RunResult<T>, Box<Divergence>>
where
    T: PartialEq + Send + 'static,
    F: Fn(World) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    double_run_with(Options::new(seed, limit), driver)
}

/// As [`double_run`], with all options.
pub fn double_run_with<T, F, Fut>(
    options: Options,
    driver: F,
) -> Result<RunResult<T>, Box<Divergence>>
where
    T: PartialEq + Send + 'static,
    F: Fn(World) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    let run = |options: &Options| run_with(options.clone(), driver.clone());
    let first = run(&options);
    let second = run(&options);
    if first == second {
        return Ok(first);
    }

    let recorded = options.clone().recorded();
    let mut difference = None;
    for _ in 0..SEARCHES_MAX {
        difference = first_difference(&run(&recorded).trace, &run(&recorded).trace);
        if difference.is_some() {
            break;
        }
    }

    Err(Box::new(Divergence {
        seed: options.seed,
        first: (first.hash, first.events, first.polls),
        second: (second.hash, second.events, second.polls),
        difference,
    }))
}
