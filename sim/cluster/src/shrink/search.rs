//! The smallest plan so far, and the search for a smaller one among candidates: delta debugging
//! with several runs at a time.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use super::Reproducer;
use super::sheet::Sheet;
use crate::plan::Plan;

pub(super) struct Search<'a> {
    reproducer: &'a mut dyn Reproducer,
    runs_max: u64,
    /// Plans that do not fail in the same way.
    rejected: BTreeSet<String>,
    /// The smallest plan so far, and when it fails.
    pub(super) best: Plan,
    fails_at: Duration,
    pub(super) runs: u64,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        reproducer: &'a mut dyn Reproducer,
        best: Plan,
        fails_at: Duration,
        runs_max: u64,
    ) -> Search<'a> {
        Search {
            reproducer,
            runs_max,
            rejected: BTreeSet::new(),
            best,
            fails_at,
            runs: 1,
        }
    }

    /// Whether the limit of runs is reached.
    pub(super) fn is_exhausted(&self) -> bool {
        self.runs >= self.runs_max
    }

    pub(super) fn sheet(&self) -> Sheet {
        Sheet::of(&self.best)
    }

    /// When the smallest plan fails, in microseconds of virtual time.
    pub(super) fn fails_at_us(&self) -> u64 {
        self.fails_at.as_micros() as u64
    }

    /// Takes the first of `candidates` that fails in the same way as the smallest plan, and returns
    /// its index. Since a failure may depend on chance, each is tried with its own seed and a few
    /// small ones, `seeds` in all.
    pub(super) fn attempt(
        &mut self,
        candidates: &[Sheet],
        seeds: u64,
    ) -> io::Result<Option<usize>> {
        let mut tries: Vec<(usize, Plan)> = Vec::new();
        let mut seen = BTreeSet::new();
        for (index, candidate) in candidates.iter().enumerate() {
            for seed in std::iter::once(self.best.seed).chain(1..seeds) {
                let Some(plan) = candidate.plan(seed).filter(|plan| *plan != self.best) else {
                    break;
                };

                let text = plan.to_string();
                if !self.rejected.contains(&text) && seen.insert(text) {
                    tries.push((index, plan));
                }
            }
        }

        let runs_left = self.runs_max.saturating_sub(self.runs);
        tries.truncate(usize::try_from(runs_left).unwrap_or(usize::MAX));
        let plans: Vec<&Plan> = tries.iter().map(|(_, plan)| plan).collect();
        let found = self.reproducer.first_failing(&plans)?;

        // Runs after the one that was found do not count, since their number depends on the
        // workers.
        let rejected = found.as_ref().map_or(tries.len(), |failing| failing.index);
        self.runs += (rejected + usize::from(found.is_some())) as u64;
        for (_, plan) in &tries[..rejected] {
            self.rejected.insert(plan.to_string());
        }

        let Some(failing) = found else {
            return Ok(None);
        };

        let (index, plan) = tries.swap_remove(failing.index);
        self.best = plan;
        self.fails_at = failing.at;
        Ok(Some(index))
    }

    /// Removes as many of `items` as possible: all, then halves, then quarters, down to single
    /// ones.
    pub(super) fn minimise<I: Clone>(
        &mut self,
        items: Vec<I>,
        seeds: u64,
        without: impl Fn(&Sheet, &[I]) -> Sheet,
    ) -> io::Result<()> {
        let base = self.sheet();
        let mut left = items;
        let mut dropped = Vec::new();
        let mut size = left.len();

        while size > 0 {
            let mut from = 0;
            while from < left.len() {
                let starts: Vec<usize> = (from..left.len()).step_by(size).collect();
                let mut candidates = Vec::new();
                for start in &starts {
                    let end = (start + size).min(left.len());
                    let removed = [&dropped[..], &left[*start..end]].concat();
                    candidates.push(without(&base, &removed));
                }
                let Some(found) = self.attempt(&candidates, seeds)? else {
                    break;
                };

                from = starts[found];
                let end = (from + size).min(left.len());
                dropped.extend(left.drain(from..end));
            }

            size = if size > left.len() {
                left.len()
            } else {
                size / 2
            };
        }

        Ok(())
    }
}
