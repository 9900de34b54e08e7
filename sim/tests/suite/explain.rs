//! A failure is explained on one screen, by the events that broke its rule.

use std::time::Duration;

use milena_sim::scenario::{Scenario, play};
use milena_sim::view::{Explanation, Moment, View};
use milena_world::Failure;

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

/// A producer without idempotence loses a reply, and writes its second record twice.
const DUPLICATE: &str = "\
start n1

create-topic payments

produce payments-0 first acks=1

cut c1 n1 way=out

produce payments-0 second acks=1 as=second

tick 5s

heal

await second

produce payments-0 third acks=1

expect records payments-0 first second second third
";

#[test]
fn a_duplicate_is_explained_by_both_writes() {
    let played = play(&Scenario::read(DUPLICATE).unwrap());
    assert!(played.broken.is_empty(), "{:?}", played.broken);

    let view = View::of(&played.result.trace);
    let failure = Failure::Oracle {
        oracle: "idempotent-duplicate",
        message: "r2 is at payments-0@1 and at payments-0@2".to_owned(),
        at: Duration::from_secs(6),
    };
    let explanation = Explanation::of(&view, &failure);
    let text = explanation.text(&view);

    let events = explanation.events.iter().map(|index| &view.moments[*index]);
    let writes = events.clone().filter(|moment| moment.kind == "write");
    let offsets: Vec<_> = writes.filter_map(|moment| moment.offsets).collect();
    assert_eq!(offsets, [(1, 1), (2, 2)], "{text}");

    let requests = events.filter(|moment| moment.kind == "request-in");
    assert_eq!(requests.count(), 2, "{text}");
    assert!(text.starts_with("promised: A record of an idempotent producer"));
    assert!(text.lines().count() <= SCREEN_LINES, "{text}");
}

#[test]
fn replay_shows_the_promise_the_refusal_and_its_own_command() {
    let file = std::env::temp_dir().join(format!("milena-explain-{}.plan", std::process::id()));
    std::fs::write(&file, FAILING_PLAN).unwrap();
    let text = sim(&["replay", file.to_str().unwrap()], 1);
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

    let failure = Failure::Oracle {
        oracle: "acknowledged-lost",
        message: "p0#0 was acknowledged at t0-0@0, and is missing".to_owned(),
        at: Duration::from_secs(6),
    };
    let explanation = Explanation::of(&view, &failure);
    let text = explanation.text(&view);
    assert!(kinds(&explanation.events).contains(&"power-loss"), "{text}");
    assert!(text.contains("down_us=1000"), "{text}");

    let is_read = |moment: &Moment| moment.kind == "fetched" && moment.offsets == Some((0, 0));
    let last_read = view.moments.iter().rposition(is_read).unwrap();
    let chain = kinds(&view.follow(last_read));
    assert!(chain.ends_with(&["request-in", "send"]), "{chain:?}");
}
