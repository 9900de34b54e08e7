//! Removing a fault or an act from a plan changes no event before that line's time, unless the run
//! is set up differently without it. Shrinking relies on this.

use std::time::Duration;

use milena_sim::draw::{Focus, draw_focused};
use milena_sim::plan::Plan;
use milena_sim::run::{How, execute_until};
use milena_world::{Event, first_difference};

use crate::support::plan;

/// The events of `plan` before `at_us`.
fn events_before(plan: &Plan, at_us: u64) -> Vec<Event> {
    let how = How {
        record: true,
        ..How::default()
    };
    let end = Duration::from_micros(at_us);
    let mut events = execute_until(plan.clone(), &how, end).result.trace;
    events.retain(|event| event.at_ns < at_us * 1_000);
    events
}

/// The time of each fault and act, and the plan without it.
fn removals(plan: &Plan) -> Vec<(u64, Plan)> {
    let mut removals = Vec::new();
    for index in 0..plan.faults.len() {
        let mut rest = plan.clone();
        removals.push((rest.faults.remove(index).at_us, rest));
    }
    for index in 0..plan.acts.len() {
        let mut rest = plan.clone();
        removals.push((rest.acts.remove(index).at_us, rest));
    }
    removals
}

/// Removes each line of `plan` up to `until_us`, and compares the runs. A later line is compared up
/// to that time. Returns how many lines were compared, and how many belong to the set-up.
fn compare_removals(plan: &Plan, until_us: u64) -> (usize, usize) {
    let whole = events_before(plan, until_us);
    let mut compared = 0;
    let mut of_set_up = 0;

    for (at_us, rest) in removals(plan) {
        if at_us == 0 {
            continue;
        }
        if rest.set_up() != plan.set_up() {
            of_set_up += 1;
            continue;
        }

        let end_us = at_us.min(until_us);
        let count = whole.partition_point(|event| event.at_ns < end_us * 1_000);
        if let Some(difference) = first_difference(&whole[..count], &events_before(&rest, end_us)) {
            panic!("without a line at {at_us} µs: {difference}\n{plan}\n{rest}");
        }
        compared += 1;
    }
    (compared, of_set_up)
}

/// Compares the removals in the plans of `seeds`, for at most `until_us` of each.
fn compare_seeds(seeds: std::ops::Range<u64>, nodes: u16, until_us: u64) {
    let mut compared = 0;
    let mut of_set_up = 0;
    for seed in seeds {
        let plan = draw_focused(seed, nodes, Focus::of_seed(seed, nodes));
        if plan.drill().is_some() || plan.is_lifetime() {
            // Their times do not count from the start of the run.
            continue;
        }

        let (same, other) = compare_removals(&plan, until_us.min(plan.safety_ms * 1_000));
        println!("seed {seed}: {same} lines compared, {other} belong to the set-up");
        compared += same;
        of_set_up += other;
    }
    assert!(compared > 4 * of_set_up, "{compared} and {of_set_up}");
}

#[test]
fn a_line_changes_no_earlier_event_of_one_node() {
    compare_seeds(1..2, 1, 1_500_000);
}

#[test]
fn a_line_changes_no_earlier_event_of_three_nodes() {
    compare_seeds(1..2 + further_seeds(), 3, 1_500_000);
}

/// How many further seeds the tests compare. Each takes seconds, so the default is none.
fn further_seeds() -> u64 {
    std::env::var("TIMED_LINES_SEEDS").map_or(0, |count| count.parse().unwrap())
}

/// Removes all lines from the second half of the plan of `seed` that are not of its set-up.
fn compare_without_second_half(seed: u64, nodes: u16) {
    let plan = draw_focused(seed, nodes, Focus::of_seed(seed, nodes));
    if plan.drill().is_some() || plan.is_lifetime() {
        return;
    }

    let half_us = plan.safety_ms * 500;
    let set_up = plan.set_up();
    let is_later = |(at_us, rest): &(u64, Plan)| *at_us >= half_us && rest.set_up() == set_up;
    let mut rest = plan.clone();
    while let Some((_, smaller)) = removals(&rest).into_iter().find(is_later) {
        rest = smaller;
    }

    let whole = events_before(&plan, half_us);
    let difference = first_difference(&whole, &events_before(&rest, half_us));
    assert_eq!(difference, None, "seed {seed} with {nodes} nodes");
    println!(
        "seed {seed}: {} lines removed",
        removals(&plan).len() - removals(&rest).len()
    );
}

#[test]
fn the_second_half_of_a_plan_changes_no_event_of_the_first() {
    for seed in 2..6 + further_seeds() {
        compare_without_second_half(seed, 1);
    }
    for seed in 6..6 + further_seeds() {
        compare_without_second_half(seed, 3);
    }
}

#[test]
fn the_last_line_and_the_length_of_the_faults_change_no_earlier_event() {
    let clients = "topic\nproducer\nreader\n";
    let kill = "fault at_us=900000 kind=kill down_us=1000";
    let long = plan(&format!("world seed=1 safety_ms=9000\n{clients}{kill}"));
    let short = plan(&format!("world seed=1 safety_ms=900\n{clients}"));

    let events = events_before(&long, 900_000);
    assert!(events.len() > 1_000);
    assert_eq!(
        first_difference(&events, &events_before(&short, 900_000)),
        None
    );
}

#[test]
fn a_line_that_needs_a_listener_belongs_to_the_set_up() {
    let monitor = "act at_us=500000 client=0 kind=monitor rounds=1 pause_us=1";
    let with = plan(&format!("world seed=1\n{monitor}"));
    let without = plan("world seed=1");

    assert_ne!(with.set_up(), without.set_up());
    assert!(events_before(&with, 500_000) != events_before(&without, 500_000));
}
