//! The end of a test's output: what it has covered, what it has not, and its result.

use std::path::Path;
use std::time::Duration;

use super::baseline::Baseline;
use super::fault::Fault;
use super::{Outcome, Promise, TestOptions, TestResult, Verdict};
use crate::judge::counted;

/// What the rounds have covered. `left_out` has the faults that got no round.
pub(super) fn coverage(
    baseline: &Baseline,
    outcomes: &[Outcome],
    left_out: &[String],
) -> Vec<String> {
    let results = &baseline.look.results;
    let traced = results
        .items
        .iter()
        .filter(|item| baseline.origins.of(item).is_some())
        .count();
    let examined = outcomes
        .iter()
        .map(|outcome| outcome.tally.examined_commits)
        .sum();
    let mut covered = format!(
        "covered:      {}; {traced} traced to their input",
        results.summary()
    );
    if traced > 0 && baseline.reads() {
        covered += &format!("; {} examined", counted(examined, "commit"));
    }

    let mut lines = vec![covered];
    if !baseline.is_traced && baseline.reads() {
        lines.push(
            "not seen:     whether each commit follows its results; that takes an id of the input \
             in each result, and results for a quarter of the inputs"
                .to_owned(),
        );
    }

    let unanswered = baseline.unanswered().len();
    if baseline.has_origins && unanswered > 0 {
        lines.push(format!(
            "not seen:     a result for {}, even without a fault",
            counted(unanswered, "input")
        ));
    }
    for topic in baseline.look.written_topics() {
        if !baseline.compares(topic) && !baseline.look.reads(topic) {
            lines.push(format!(
                "not seen:     losses in {topic}, which no --output names"
            ));
        }
    }

    let doubling = outcomes
        .iter()
        .filter(|outcome| outcome.tally.doubled_results > 0);
    let doubled: usize = doubling
        .clone()
        .map(|outcome| outcome.tally.doubled_results)
        .sum();
    if doubled > 0 {
        lines.push(format!(
            "duplicated:   {} in {}; only --promise exactly-once forbids that",
            counted(doubled, "result"),
            counted(doubling.count(), "round")
        ));
    }

    for outcome in outcomes
        .iter()
        .filter(|outcome| matches!(outcome.verdict, Verdict::Missed))
    {
        lines.push(format!(
            "never struck: {}, which met nothing to strike",
            outcome.name
        ));
    }
    lines.extend(
        left_out
            .iter()
            .map(|clause| format!("never struck: {clause}")),
    );
    lines
}

/// The result, and the last line.
pub(super) fn conclude(
    options: &TestOptions,
    outcomes: &[Outcome],
    took: Duration,
    junit: &Path,
) -> (TestResult, String) {
    let count = |is_meant: fn(&Verdict) -> bool| {
        outcomes
            .iter()
            .filter(|outcome| is_meant(&outcome.verdict))
            .count()
    };
    let passed = count(|verdict| matches!(verdict, Verdict::Passed(_)));
    let found = count(|verdict| matches!(verdict, Verdict::Found(_)));
    let unjudged = count(|verdict| matches!(verdict, Verdict::Unjudged(_)));
    let missed = count(|verdict| matches!(verdict, Verdict::Missed));

    let mut summary = format!(
        "{}, {} passed",
        counted(found, "finding"),
        counted(passed, "round")
    );
    for (rounds, what) in [(unjudged, "not judged"), (missed, "struck nothing")] {
        if rounds > 0 {
            summary.push_str(&format!(", {rounds} {what}"));
        }
    }
    summary += &format!(", in {}s; see {}", took.as_secs(), junit.display());

    // Whoever names a fault wants to know about that fault, and only one fault tests no-gaps.
    let mut demanded = Vec::from_iter(options.only.iter().map(String::as_str));
    if demanded.is_empty() && options.promises.contains(&Promise::NoGaps) {
        demanded.push(Fault::Retention.word());
    }
    demanded.retain(|name| options.skipped.iter().all(|skipped| skipped != name));
    let has_passed = |name: &str| {
        let mut rounds = outcomes
            .iter()
            .filter(|outcome| outcome.fault.map(Fault::word) == Some(name))
            .peekable();
        rounds.peek().is_some()
            && rounds.all(|outcome| matches!(outcome.verdict, Verdict::Passed(_)))
    };
    let lacks_fault = match options.strike.is_some() || options.round.is_some() {
        true => missed > 0,
        false => !demanded.into_iter().all(has_passed),
    };

    let result = if found > 0 {
        TestResult::Found
    } else if unjudged > 0 || passed == 0 || lacks_fault {
        TestResult::Unjudged
    } else {
        TestResult::Passed
    };
    (result, summary)
}
