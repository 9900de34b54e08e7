//! The table of events explains a failure, and follows a record.

use milena_sim::view::{Explanation, Moment};

use crate::support::{recorded, sim};

/// A plan that fails without a bug: no record fits into a batch.
pub const FAILING_PLAN: &str = "\
milena-plan form=2
world seed=1 safety_ms=1000
knobs message.max.bytes=10
topic
producer records=3
";

/// The lines of a small terminal.
const SCREEN_LINES: usize = 24;

#[test]
fn the_table_shows_the_promise_the_refusal_and_its_own_command() {
    let file = std::env::temp_dir().join(format!("milena-explain-{}.plan", std::process::id()));
    std::fs::write(&file, FAILING_PLAN).unwrap();
    let text = sim(&["replay", file.to_str().unwrap(), "--events"], 1);
    std::fs::remove_file(&file).unwrap();

    assert!(text.starts_with("promised: Once all faults are"), "{text}");
    assert!(text.lines().count() <= SCREEN_LINES, "{text}");

    let is_refusal = |line: &str| line.contains(" reply ") && line.ends_with("MESSAGE_TOO_LARGE");
    assert!(text.lines().any(is_refusal), "{text}");

    let command = format!("# cargo sim replay {}\n", file.display());
    assert!(text.contains(&command), "{text}");
}

/// A record is written, harmless faults follow, and then its node loses power.
const POWER_LOSS: &str = "\
milena-plan form=2
world seed=1 safety_ms=3000
topic
producer records=3
reader
fault at_us=1000000 kind=pause us=1000
fault at_us=1100000 kind=pause us=1000
fault at_us=1200000 kind=pause us=1000
fault at_us=2000000 kind=power down_us=1000
";

#[test]
fn a_record_is_followed_to_its_send_and_to_the_power_loss() {
    let (_, view) = recorded(POWER_LOSS.parse().unwrap());
    let kinds = |events: &[usize]| -> Vec<&str> {
        let moments = events.iter().map(|index| &view.moments[*index]);
        moments.map(|moment| moment.kind.as_str()).collect()
    };

    let is_read = |moment: &Moment| moment.kind == "fetched" && moment.offsets == Some((0, 0));
    let last_read = view.moments.iter().rposition(is_read).unwrap();
    let chain = kinds(&view.follow(last_read));
    assert!(chain.contains(&"power-loss"), "{chain:?}");
    assert!(chain.ends_with(&["request-in", "send"]), "{chain:?}");
}

#[test]
fn a_failure_without_a_story_has_the_write_and_the_power_loss_of_its_record() {
    let plan = include_str!("../../../scenarios/failing/lost-records.plan");
    let (outcome, view) = recorded(plan.parse().unwrap());
    let explanation = Explanation::of(&view, outcome.result.failure.as_ref().unwrap());

    let kinds = Vec::from_iter(
        explanation
            .events
            .iter()
            .map(|index| view.moments[*index].kind.as_str()),
    );
    for kind in ["request-in", "write", "power-loss", "fault", "acknowledged"] {
        assert!(kinds.contains(&kind), "{kind}: {}", explanation.text(&view));
    }
}
