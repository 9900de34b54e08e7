//! Runs every plan in `scenarios/found`: plans that once failed. The first line of each says how.
//! Also measures a stall.

use std::fs;
use std::path::Path;

use milena_sim::plan::Plan;
use milena_sim::run::{How, execute};

#[test]
fn plans_that_once_failed_pass() {
    run_saved_plans(0, |plan| plan);
}

#[test]
fn plans_that_once_failed_pass_with_the_journal() {
    run_saved_plans(4, Plan::with_journal);
}

/// All plans together take minutes, so `cargo xtask test` asks for another eighth at each commit.
/// With a different `shift`, the two tests together run a quarter.
fn run_saved_plans(shift: usize, change: fn(Plan) -> Plan) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/found");
    let entries = fs::read_dir(&folder).expect("the folder of plans");
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();

    if let Ok(eighth) = std::env::var("FOUND_PLANS_EIGHTH") {
        let eighth: usize = eighth.parse().expect("a number from 0 to 7");
        let first = (eighth + shift) % 8;
        files = files.into_iter().skip(first).step_by(8).collect();
    }
    assert!(!files.is_empty(), "no plan in {}", folder.display());

    for file in files {
        let name = file.display();
        let text = fs::read_to_string(&file).expect("a plan is a text");
        let plan: Plan = text
            .parse()
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        if let Some(failure) = execute(change(plan), &How::default()).result.failure {
            panic!("{name}: {failure}");
        }
    }
}

#[test]
fn a_clean_stop_stalls_records_briefly_and_a_pause_until_the_failover() {
    let longest_ms = |fault: &str| {
        let text = format!(
            "milena-plan form=2\nworld seed=1 nodes=3 safety_ms=14000\ntopic partitions=3\n\
             producer records=280 pause_us=100000 request_ms=500\nfault at_us=5000000 node=1 {fault}\n"
        );
        let outcome = execute(text.parse().expect("a plan"), &How::default());
        assert_eq!(outcome.result.failure, None);

        assert!(
            outcome
                .counts
                .did
                .contains_key("bounded during an outage: a record"),
            "{fault}"
        );

        outcome
            .counts
            .longest_stall
            .expect("records waited")
            .span
            .as_millis()
    };
    assert!(longest_ms("kind=stop down_us=8000000") < 1_000);
    assert!((2_000..8_000).contains(&longest_ms("kind=pause us=8000000")));
}
