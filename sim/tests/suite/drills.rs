//! Plans of drills are read and run like all others.

use crate::support::{passes, refusal};

const WORLD: &str = "milena-plan form=2\nworld seed=1\n";
const DRILL: &str = "act at_us=0 client=0 kind=mirror planned=0 replicated=0 us=1000000\n";
const FAULT: &str = "act at_us=1 client=0 kind=site-fault how=split node=0 round=0 site=1 us=9\n";
const SWIZZLE: &str = "fault at_us=1 kind=swizzle client=0 node=4 round=0 site=1 us=9 way=both\n";

#[test]
fn a_plan_runs_its_drill_with_its_faults() {
    let plan = [WORLD, DRILL, FAULT, SWIZZLE].concat().parse().unwrap();
    let outcome = passes(plan, &[]);
    assert_eq!(outcome.counts.did["site-fault"], 1);
    assert_eq!(outcome.counts.did["mirror: went back"], 1);
    assert_eq!(outcome.counts.did["swizzle"], 1);
    assert!(outcome.counts.looks["log-state"] > 0);
}

#[test]
fn an_ordinary_plan_mirrors_backs_up_and_recovers_its_cluster() {
    let text = "milena-plan form=2\nworld seed=1 security=closed\ntopic\nproducer\n\
                act at_us=0 client=0 kind=start-mirror faulty=0 replicated=0\n\
                act at_us=0 client=0 kind=start-backup interval_us=1000000\n\
                act at_us=0 client=0 kind=recover-quorum lost=0\n";
    let outcome = passes(text.parse().unwrap(), &[]);
    assert_eq!(outcome.counts.did["recover-quorum"], 1);
    assert_eq!(outcome.counts.did["compared a partition with its copy"], 2);
}

#[test]
fn a_backup_without_topics_is_not_restored() {
    let backup = "act at_us=0 client=0 kind=start-backup interval_us=1000000\n";
    let outcome = passes([WORLD, backup].concat().parse().unwrap(), &[]);
    assert!(!outcome.counts.did.contains_key("start-backup"));
}

#[test]
fn a_line_that_would_be_ignored_is_refused() {
    for (lines, reason) in [
        ([FAULT, ""], "needs a drill"),
        ([SWIZZLE, ""], "needs a drill"),
        ([DRILL, DRILL], "has its own clusters"),
        (
            [DRILL, "fault at_us=1 kind=kill down_us=1"],
            "has its own clusters",
        ),
    ] {
        let error = refusal(&lines.concat());
        assert!(error.contains(reason), "{error}");
    }
}
