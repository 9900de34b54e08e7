//! Plans of drills are read and run like all others.

use milena_sim::plan::Plan;
use milena_sim::run::{How, execute};

const WORLD: &str = "milena-plan form=2\nworld seed=1\n";
const DRILL: &str = "act at_us=0 client=0 kind=mirror planned=0 replicated=0 us=1000000\n";
const FAULT: &str = "act at_us=1 client=0 kind=site-fault how=split node=0 round=0 site=1 us=9\n";

#[test]
fn a_plan_runs_its_drill_with_its_faults() {
    let plan = [WORLD, DRILL, FAULT].concat().parse().unwrap();
    let outcome = execute(plan, &How::default());

    assert_eq!(outcome.rule(), None);
    assert_eq!(outcome.counts.did["site-fault"], 1);
    assert_eq!(outcome.counts.did["mirror: went back"], 1);
}

#[test]
fn a_line_that_would_be_ignored_is_refused() {
    for (lines, reason) in [
        ([FAULT, ""], "needs a drill"),
        ([DRILL, DRILL], "has its own clusters"),
        (
            [DRILL, "fault at_us=1 kind=kill down_us=1"],
            "has its own clusters",
        ),
    ] {
        let text = format!("{WORLD}{}", lines.concat());
        let error = text.parse::<Plan>().unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}
