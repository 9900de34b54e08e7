//! The control plane of several nodes under faults: some seeds, and one of them twice.

use milena_world::double_run;

use std::time::Duration;

use milena_sim::control_plane::{Counts, execute, run_phases};

#[test]
fn three_and_five_nodes_pass_under_faults() {
    let mut sum = Counts::default();
    for seed in 0..12 {
        let controllers = if seed % 4 == 3 { 5 } else { 3 };
        sum = sum.plus(&execute(seed, controllers, false).expect());
    }

    let is_quiet = sum.made < 100 || sum.deleted < 20 || sum.producer_ids < 50 || sum.terms < 40;
    assert!(
        !is_quiet && sum.faults > 100 && sum.compared > 1_000,
        "too few faults: {sum:?}"
    );
    assert!(
        sum.aimed > 5 && sum.voter_changes > 5,
        "too few aimed faults or changes of voters: {sum:?}"
    );
    assert!(sum.snapshots > 20, "too few began with a snapshot: {sum:?}");
}

#[test]
fn two_runs_of_a_seed_are_equal() {
    for seed in [1, 2] {
        let result = double_run(seed, Duration::from_secs(900), |world| run_phases(world, 3));
        assert_eq!(
            result
                .unwrap_or_else(|difference| panic!("{difference}"))
                .failure,
            None
        );
    }
}
