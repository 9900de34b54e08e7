//! Each rule that is broken on purpose must be detected, by an invariant that depends on it.

use super::defect::Defect;
use super::random_tests::run_one;

/// Counts the runs in which an invariant fails, and checks that it is one of `expected`.
fn failures(defect: Defect, voters: usize, seeds: u64, expected: &[&str]) -> usize {
    let broken: Vec<String> = (0..seeds)
        .filter_map(|seed| run_one(seed, voters, 0, Some(defect)).err())
        .collect();
    for text in &broken {
        assert!(
            expected.iter().any(|invariant| text.contains(invariant)),
            "{defect:?}: {text}"
        );
    }
    broken.len()
}

#[test]
fn answering_before_the_state_is_durable_is_detected() {
    let broken = failures(Defect::EarlyPersisted, 3, 100, &["C2", "vote:", "C1"]);
    assert!(broken >= 20, "{broken}");
}

#[test]
fn acknowledging_unsynced_records_is_detected() {
    let broken = failures(Defect::EarlySynced, 3, 50, &["C3", "C4"]);
    assert!(broken >= 40, "{broken}");
}

#[test]
fn forgetting_votes_is_detected() {
    let broken = failures(Defect::ForgetVotes, 3, 100, &["C2", "vote:", "C1"]);
    assert!(broken >= 20, "{broken}");
}

#[test]
fn counting_one_log_twice_is_detected() {
    let broken = failures(Defect::CountLogTwice, 5, 50, &["C3", "C4"]);
    assert!(broken >= 20, "{broken}");
}

#[test]
fn not_comparing_logs_is_detected() {
    let broken = failures(
        Defect::SkipLogComparison,
        3,
        200,
        &[
            "C4",
            "KAFKA-12460",
            "a replica reported a protocol violation",
        ],
    );
    assert!(broken >= 10, "{broken}");
}
