//! Seeds stay small. Turns of tasks measure their work, and are equal on every machine.

use milena_sim::draw::{draw_nodes, is_large};
use milena_sim::run::{How, execute};

const SEEDS: u64 = 15;
const MEDIAN_TURNS_MAX: u64 = 70_000;

#[test]
fn the_median_seed_of_three_nodes_is_small() {
    // A large seed would take long, and is above the median anyway.
    let turns_of = |seed| match is_large(seed) {
        true => u64::MAX,
        false => execute(draw_nodes(seed, 3), &How::default()).result.polls,
    };

    let mut turns = Vec::from_iter((0..SEEDS).map(turns_of));
    turns.sort_unstable();
    assert!(turns[turns.len() / 2] <= MEDIAN_TURNS_MAX, "{turns:?}");
}
