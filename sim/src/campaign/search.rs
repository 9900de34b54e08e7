//! Chooses the runs of a hunt. It keeps a plan for each mark, and varies those of the rarest marks:
//! much of the luck that reached a rare state lies in the plan, and bugs lie next to such states.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_world::{Salt, Stream};

use super::{Report, Request};
use crate::fault::process::hold_task::{HOLD, HOLD_THEN_POWER, at_mark};
use crate::plan::{DataLoss, Plan};

/// A mark is rare while at most one of so many runs has reached it, or was varied for it.
const RARE_ONE_IN: u64 = 20;
/// A plan with so many faults gets no more. Variations of variations would grow without end.
const FAULTS_MAX: usize = 200;

/// What a hunt has learnt.
pub(crate) struct Search {
    random: Stream,
    /// The runs without a report so far, by their number.
    running: BTreeMap<usize, Request>,
    started: usize,
    reported: u64,
    varied: u64,
    marks: BTreeMap<String, Reached>,
}

/// A mark that some run has reached.
struct Reached {
    /// The latest such run.
    by: Request,
    /// The runs that reached it, and the variations for it. Counting those too lets the search give
    /// up a mark that was pure luck.
    visits: u64,
}

impl Search {
    pub(crate) fn new(seed: u64) -> Search {
        Search {
            random: Stream::new(seed, Salt::Faults, "hunt"),
            running: BTreeMap::new(),
            started: 0,
            reported: 0,
            varied: 0,
            marks: BTreeMap::new(),
        }
    }

    /// How many runs were variations.
    pub(crate) fn varied(&self) -> u64 {
        self.varied
    }

    /// The next run. At least every other one is `fresh`, which gets the count of earlier such runs.
    pub(crate) fn next_run(&mut self, fresh: impl FnOnce(u64) -> Request) -> Request {
        let number = self.started;
        self.started += 1;

        let variation = if number % 2 == 1 {
            self.variation()
        } else {
            None
        };
        let request = variation.unwrap_or_else(|| fresh(number as u64 - self.varied));

        self.running.insert(number, request.clone());
        request
    }

    /// Learns from run `number`.
    pub(crate) fn take_in(&mut self, number: usize, report: &Report) {
        let request = self.running.remove(&number).expect("it was started");
        self.reported += 1;

        // Its variations would mostly find the same failure again.
        if report.broken.is_some() {
            return;
        }

        let names = report.sums.keys();
        for mark in names.filter_map(|name| name.strip_prefix("mark: ")) {
            let reached = Reached {
                by: request.clone(),
                visits: self.marks.get(mark).map_or(0, |known| known.visits) + 1,
            };
            self.marks.insert(mark.to_owned(), reached);
        }
    }

    /// A variation for the rarest mark, if any is rare.
    fn variation(&mut self) -> Option<Request> {
        let marks = self.marks.iter_mut();
        let (mark, reached) = marks.min_by_key(|(_, reached)| reached.visits)?;
        if reached.visits * RARE_ONE_IN > self.reported {
            return None;
        }
        reached.visits += 1;
        self.varied += 1;

        let plan = reached.by.to_plan().expect("a worker has run it");
        Some(Request::of_plan(&vary(plan, mark, &mut self.random)))
    }
}

/// `plan` with another schedule and one change. No change adds a kind of harm, so what was promised
/// for the plan stays promised.
fn vary(mut plan: Plan, mark: &str, random: &mut Stream) -> Plan {
    plan.seed = random.next_u64() >> 16;

    match random.below(4) {
        0 => plan.yield_percent = random.between(0, 100) as u32,
        1 if !plan.faults.is_empty() => move_a_fault(&mut plan, random),
        _ if plan.drill().is_some() || plan.is_lifetime() => {}
        _ if plan.faults.len() < FAULTS_MAX => hold_at(&mut plan, mark, random),
        _ => {}
    }

    plan.faults.sort_by_key(|fault| fault.at_us);
    plan
}

/// Lets one fault begin just after another one.
fn move_a_fault(plan: &mut Plan, random: &mut Stream) {
    let count = plan.faults.len() as u64;
    let other = &plan.faults[random.below(count) as usize];
    let at_us = other.at_us + random.below(50_000);

    // Damage of files is drawn for a moment at which its node is down.
    let moved = &mut plan.faults[random.below(count) as usize];
    if moved.data_loss() < DataLoss::Corruption {
        moved.at_us = at_us.min(plan.safety_ms * 1_000);
    }
}

/// Holds a task at `mark` on every node, since the new schedule may reach the mark on any.
fn hold_at(plan: &mut Plan, mark: &str, random: &mut Stream) {
    let span = Duration::from_millis(1 << random.below(13));
    let wants_power_loss = random.below(3) == 0;

    for node in 0..plan.node_count() {
        let loses_power = plan
            .faults_of_nodes()
            .any(|fault| fault.node() == node && fault.data_loss() == DataLoss::Unsynced);
        let kind = if wants_power_loss && loses_power {
            HOLD_THEN_POWER
        } else {
            HOLD
        };

        let fault = at_mark(kind, mark, plan.safety(), span);
        plan.faults.push(fault.on_node(node));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::{draw, draw_nodes};

    #[test]
    fn only_the_plan_of_a_rare_mark_is_varied_and_no_seed_is_skipped() {
        let mut search = Search::new(1);
        let mut seeds = Vec::new();

        for number in 0..100 {
            let request = search.next_run(Request::of_seed);
            if request.plan.is_some() {
                assert_eq!(request.to_plan().unwrap().producers, draw(7).producers);
            } else {
                seeds.push(request.seed);
            }

            let mut report = Report::default();
            report.sums.insert("mark: usual".to_owned(), 1);
            if request.seed == 7 {
                report.sums.insert("mark: rare".to_owned(), 1);
            }
            search.take_in(number, &report);
        }

        assert_eq!(search.varied(), 4);
        assert_eq!(seeds, Vec::from_iter(0..96));
    }

    #[test]
    fn a_variation_is_a_valid_plan_with_the_same_promises() {
        let mut random = Stream::new(1, Salt::Faults, "test");
        for seed in 0..100 {
            let plan = draw_nodes(seed, 1 + seed as u16 % 2 * 2);
            let varied = vary(plan.clone(), "a mark", &mut random);

            assert_ne!(varied, plan);
            assert_eq!(varied.is_within_promises(), plan.is_within_promises());
            assert_eq!(varied.to_string().parse::<Plan>(), Ok(varied));
        }
    }
}
