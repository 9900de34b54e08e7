//! The Schema Registry, Streams, Connect and security on failing brokers: some seeds of each, and
//! one of them twice.

use milena_sim::companion::{connect, registry, security, streams};
use milena_world::double_run;

#[test]
fn two_registries_keep_their_schemas_under_faults() {
    let twice = double_run(0, registry::LIMIT, registry::run_phases);
    let mut runs = vec![
        twice
            .unwrap_or_else(|difference| panic!("{difference}"))
            .expect(),
    ];
    runs.extend((1..5).map(|seed| registry::execute(seed).expect()));

    for (event, least) in [
        ("registered", 100),
        ("deleted", 10),
        ("unanswered", 10),
        ("broker faults", 10),
    ] {
        assert!(
            runs.iter().filter_map(|run| run.get(event)).sum::<u64>() >= least,
            "{event}: {runs:?}"
        );
    }
}

#[test]
fn a_streams_application_is_exact_under_faults() {
    let twice = double_run(0, streams::LIMIT, streams::run_phases);
    let runs = [
        twice
            .unwrap_or_else(|difference| panic!("{difference}"))
            .expect(),
        streams::execute(1).expect(),
    ];

    for event in [
        "commits",
        "aborts",
        "restored",
        "seconds with state on disk",
        "broker faults",
    ] {
        assert!(
            runs.iter().filter_map(|run| run.get(event)).sum::<u64>() > 0,
            "{event}: {runs:?}"
        );
    }
}

#[test]
fn connect_workers_lose_and_repeat_nothing_under_faults() {
    let twice = double_run(2, connect::LIMIT, connect::run_phases);
    let mut runs = vec![
        twice
            .unwrap_or_else(|difference| panic!("{difference}"))
            .expect(),
    ];
    runs.push(connect::execute(1).expect());

    for (event, least) in [
        ("numbers", 300),
        ("changes", 6),
        ("worker starts", 8),
        ("broker faults", 3),
    ] {
        assert!(
            runs.iter().filter_map(|run| run.get(event)).sum::<u64>() >= least,
            "{event}: {runs:?}"
        );
    }
}

#[test]
fn brokers_follow_changes_of_users_acls_and_quotas_under_faults() {
    let twice = double_run(0, security::LIMIT, security::run_phases);
    let mut runs = vec![
        twice
            .unwrap_or_else(|difference| panic!("{difference}"))
            .expect(),
    ];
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
        assert!(
            runs.iter().any(|run| run.contains_key(event)),
            "{event}: {runs:?}"
        );
    }
}
