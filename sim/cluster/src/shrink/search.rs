//! The smallest plan so far, and the search for a smaller one among candidates, with several runs at
//! a time.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use super::guesses::Guesses;
use super::sheet::Sheet;
use super::{Reproducer, Step};
use crate::plan::Plan;

/// How many plans the reproducer gets at once. It does not depend on the number of workers, so that
/// the result does not either.
const BATCH: usize = 8;
/// [`Search::minimise`] gives up after so many runs in a row have passed that this many would have
/// failed, if their plans had all that is needed.
const FAILURES_MISSED: f64 = 7.0;
/// A failure that comes with this many other seeds in a row needs no luck.
const SEEDS_OF_PROOF: usize = 3;

pub(super) struct Search<'a> {
    reproducer: &'a mut dyn Reproducer,
    on_step: &'a mut dyn FnMut(&Step<'_>),
    runs_max: u64,
    /// The seeds that each plan has run with, by its text with the seed 0.
    tried: BTreeMap<String, BTreeSet<u64>>,
    /// The smallest plan so far, and when it fails.
    pub(super) best: Plan,
    fails_at: Duration,
    pub(super) runs: u64,
    /// The name of the current step.
    pub(super) step: &'static str,
    /// How often a plan is assumed to fail if it has all that the failure needs.
    pub(super) luck: f64,
}

/// A cut whose plan is about to run.
struct Trial {
    cut: Vec<usize>,
    /// The guesses if all earlier plans of its batch pass.
    guesses: Guesses,
}

/// The text of `plan` with the seed 0.
fn text_of(plan: &Plan) -> String {
    let unseeded = Plan {
        seed: 0,
        ..plan.clone()
    };
    unseeded.to_string()
}

impl<'a> Search<'a> {
    pub(super) fn new(
        reproducer: &'a mut dyn Reproducer,
        on_step: &'a mut dyn FnMut(&Step<'_>),
        best: Plan,
        fails_at: Duration,
        runs_max: u64,
    ) -> Search<'a> {
        Search {
            reproducer,
            on_step,
            runs_max,
            tried: BTreeMap::from([(text_of(&best), BTreeSet::from([best.seed]))]),
            best,
            fails_at,
            runs: 1,
            step: "",
            luck: 1.0,
        }
    }

    /// Whether the limit of runs or of time is reached.
    pub(super) fn is_exhausted(&self) -> bool {
        self.runs >= self.runs_max || !self.reproducer.has_time()
    }

    pub(super) fn sheet(&self) -> Sheet {
        Sheet::of(&self.best)
    }

    /// When the smallest plan fails, in microseconds of virtual time; 0 if that is unknown.
    pub(super) fn fails_at_us(&self) -> u64 {
        self.fails_at.as_micros() as u64
    }

    /// Takes the first of `candidates` that fails with the seed of the smallest plan, and returns
    /// whether one did.
    pub(super) fn attempt_once(&mut self, candidates: &[Sheet]) -> io::Result<bool> {
        let mut plans = Vec::new();
        for plan in candidates.iter().filter_map(|sheet| self.plan_of(sheet)) {
            if !self.seeds_tried(&plan).contains(&plan.seed) && !plans.contains(&plan) {
                plans.push(plan);
            }
        }
        Ok(self.run(&plans)?.is_some())
    }

    /// Takes the first of `candidates` that fails, and returns its index. Each runs as often as it
    /// would take to fail `failures` times, if it has all that is needed.
    pub(super) fn attempt(
        &mut self,
        candidates: &[Sheet],
        failures: f64,
    ) -> io::Result<Option<usize>> {
        let mut indices = Vec::new();
        let mut plans = Vec::new();
        for (index, sheet) in candidates.iter().enumerate() {
            if let Some(plan) = self.plan_of(sheet) {
                indices.push(index);
                plans.push(plan);
            }
        }

        for _ in 0..(failures / self.luck).round() as u64 {
            let mut batch = Vec::new();
            for plan in &plans {
                batch.push(self.with_new_seed(plan.clone(), &batch));
            }
            if let Some(found) = self.run(&batch)? {
                return Ok(Some(indices[found]));
            }
        }
        Ok(None)
    }

    /// Cuts as many of `items` as possible, and returns those. Each comes with a weight, which says
    /// how much is gained if it goes.
    pub(super) fn minimise<I: Clone>(
        &mut self,
        items: Vec<(I, f64)>,
        without: impl Fn(&Sheet, &[I]) -> Sheet,
    ) -> io::Result<Vec<I>> {
        let (items, weights): (Vec<I>, Vec<f64>) = items.into_iter().unzip();
        let base = self.sheet();
        let patience = (FAILURES_MISSED / self.luck) as usize;

        let mut guesses = Guesses::new(&weights, self.runs);
        let mut dropped: Vec<I> = Vec::new();
        let mut passes = 0;
        while passes < patience && !self.is_exhausted() {
            // Each cut of a batch is chosen as if those before it had passed.
            let mut trials = Vec::new();
            let mut plans = Vec::new();
            while plans.len() < BATCH.min(patience - passes)
                && let Some(cut) = guesses.next_cut()
            {
                let mut all = dropped.clone();
                all.extend(cut.iter().map(|index| items[*index].clone()));
                let Some(plan) = self.plan_of(&without(&base, &all)) else {
                    // No luck helps an invalid plan.
                    guesses.passed(&cut, 1.0);
                    continue;
                };

                plans.push(self.with_new_seed(plan, &plans));
                let before = guesses.clone();
                guesses.passed(&cut, self.luck);
                trials.push(Trial {
                    cut,
                    guesses: before,
                });
            }
            if plans.is_empty() {
                break;
            }

            let Some(found) = self.run(&plans)? else {
                passes += plans.len();
                continue;
            };

            let trial = trials.swap_remove(found);
            dropped.extend(trial.cut.iter().map(|index| items[*index].clone()));
            guesses = trial.guesses;
            guesses.failed(&trial.cut);
            passes = 0;
        }

        Ok(dropped)
    }

    /// Whether the smallest plan fails with other seeds as well.
    pub(super) fn fails_with_any_seed(&mut self) -> io::Result<bool> {
        self.step = "other seeds";
        for _ in 0..SEEDS_OF_PROOF {
            let again = self.with_new_seed(self.best.clone(), &[]);
            if self.run(&[again])?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The plan of `sheet`, if it is valid and differs from the smallest one.
    fn plan_of(&self, sheet: &Sheet) -> Option<Plan> {
        sheet.plan(self.best.seed).filter(|plan| *plan != self.best)
    }

    fn seeds_tried(&self, plan: &Plan) -> BTreeSet<u64> {
        self.tried.get(&text_of(plan)).cloned().unwrap_or_default()
    }

    /// `plan` with a seed that it has not run with, and does not have in `batch`. Its own seed comes
    /// first, since that keeps all events before the cut.
    fn with_new_seed(&self, mut plan: Plan, batch: &[Plan]) -> Plan {
        let tried = self.seeds_tried(&plan);
        let mut next_seed = 1;
        while tried.contains(&plan.seed) || batch.contains(&plan) {
            plan.seed = next_seed;
            next_seed += 1;
        }
        plan
    }

    /// Makes the first of `plans` that fails the smallest plan, and returns its index.
    fn run(&mut self, plans: &[Plan]) -> io::Result<Option<usize>> {
        if plans.is_empty() || self.is_exhausted() {
            return Ok(None);
        }

        let runs_left = usize::try_from(self.runs_max - self.runs).unwrap_or(usize::MAX);
        let plans: Vec<&Plan> = plans.iter().take(runs_left).collect();
        let found = self.reproducer.first_failing(&plans)?;

        // Runs after the one that was found do not count, since their number depends on the
        // workers.
        let count = found.as_ref().map_or(plans.len(), |found| found.index + 1);
        self.runs += count as u64;
        for plan in &plans[..count] {
            self.tried
                .entry(text_of(plan))
                .or_default()
                .insert(plan.seed);
        }

        if let Some(failing) = &found {
            self.best = plans[failing.index].clone();
            self.fails_at = failing.at;
        }
        (self.on_step)(&Step {
            name: self.step,
            plan: &self.best,
            runs: self.runs,
        });
        Ok(found.map(|failing| failing.index))
    }
}
