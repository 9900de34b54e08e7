//! Lifetimes are drawn, read and run like other plans.

use crate::support::{refusal, sim};

#[test]
fn a_drawn_lifetime_passes() {
    let arguments = ["run", "--focus=lifetime", "--from=5", "--seeds=1", "--all"];
    let text = sim(&arguments, 0);
    assert!(text.contains("lifetime: something piled up"), "{text}");
    assert!(text.contains("lifetime: something expired"), "{text}");
}

#[test]
fn a_line_that_would_be_ignored_is_refused() {
    for (lines, reason) in [
        ("skip-time hours=1 restart=kill", "needs a lifetime"),
        ("lifetime restart=kill\ntopic", "has its own topics"),
        ("repeat-requests api=999 one_group=0", "no API of brokers"),
    ] {
        let error = refusal(&format!("act at_us=0 client=0 kind={lines}"));
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn the_benchmark_measures_requests_before_and_after_the_history() {
    let text = sim(&["bench", "--lifetime", "--seed=5", "--json"], 0);
    let report: serde_json::Value = serde_json::from_str(&text).unwrap();
    let steps = report["steps"].as_array().unwrap();

    let has_grown = |step: &serde_json::Value| {
        step["response_bytes"][1].as_u64() > step["response_bytes"][0].as_u64()
    };
    assert!(steps.iter().any(has_grown), "{text}");
}
