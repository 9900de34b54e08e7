//! The control plane of several nodes under faults: some seeds, and one of them twice.

use milena_world::double_run;

#[path = "../../tests/streams/scenarios.rs"]
mod streams_scenarios;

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
    assert!(!is_quiet && sum.faults > 100 && sum.compared > 1_000, "too few faults: {sum:?}");
    assert!(sum.aimed > 5 && sum.voter_changes > 5, "too few aimed faults or changes of voters: {sum:?}");
    assert!(sum.snapshots > 20, "too few began with a snapshot: {sum:?}");
}

#[test]
fn two_runs_of_a_seed_are_equal() {
    for seed in [1, 2] {
        let result = double_run(seed, Duration::from_secs(900), |world| run_phases(world, 3));
        assert_eq!(result.unwrap_or_else(|difference| panic!("{difference}")).failure, None);
    }
}

#[test]
fn two_registries_keep_their_schemas_under_faults() {
    use milena_sim::companion::registry;
    let twice = double_run(0, registry::LIMIT, registry::run_phases);
    let mut runs = vec![twice.unwrap_or_else(|difference| panic!("{difference}")).expect()];
    runs.extend((1..5).map(|seed| registry::execute(seed).expect()));
    for (event, least) in [("registered", 100), ("deleted", 10), ("unanswered", 10), ("broker faults", 10)] {
        assert!(runs.iter().filter_map(|run| run.get(event)).sum::<u64>() >= least, "{event}: {runs:?}");
    }
}

#[test]
fn a_streams_application_is_exact_under_faults() {
    use milena_sim::companion::streams;
    let twice = double_run(0, streams::LIMIT, streams::run_phases);
    let runs =
        [twice.unwrap_or_else(|difference| panic!("{difference}")).expect(), streams::execute(1).expect()];
    for event in ["commits", "aborts", "restored", "seconds with state on disk", "broker faults"] {
        assert!(runs.iter().filter_map(|run| run.get(event)).sum::<u64>() > 0, "{event}: {runs:?}");
    }
}

#[test]
fn streams_instances_answer_queries_handle_errors_and_are_reset() {
    use milena_sim::companion::streams::{LIMIT, on_calm_cluster};
    let scenarios = |client| streams_scenarios::all(client, "state".to_owned());
    milena_world::run(0, LIMIT, move |world| on_calm_cluster(world, scenarios)).expect();
}

#[test]
fn connect_workers_lose_and_repeat_nothing_under_faults() {
    use milena_sim::companion::connect;
    let twice = double_run(2, connect::LIMIT, connect::run_phases);
    let mut runs = vec![twice.unwrap_or_else(|difference| panic!("{difference}")).expect()];
    runs.push(connect::execute(1).expect());
    for (event, least) in [("numbers", 300), ("changes", 6), ("worker starts", 8), ("broker faults", 3)] {
        assert!(runs.iter().filter_map(|run| run.get(event)).sum::<u64>() >= least, "{event}: {runs:?}");
    }
}

#[test]
fn brokers_follow_changes_of_users_acls_and_quotas_under_faults() {
    use milena_sim::companion::security;
    let twice = double_run(0, security::LIMIT, security::run_phases);
    let mut runs = vec![twice.unwrap_or_else(|difference| panic!("{difference}")).expect()];
    runs.extend((1..8).map(|seed| security::execute(seed).expect()));
    for event in [
        "revoked on an open connection",
        "produced",
        "committed",
        "deleted users refused",
        "produce throttled",
        "fetches withheld",
        "oversized fetches served",
        "requests held back",
        "broker faults",
    ] {
        assert!(runs.iter().any(|run| run.contains_key(event)), "{event}: {runs:?}");
    }
}
