//! A story tells what a user has lost and why, from the facts of a run.

use milena_sim::scenario::{Scenario, play};
use milena_sim::view::{Story, View};
use milena_world::{Event, FACT};

use crate::support::{recorded, sim};

/// "two" and "three" are acknowledged by n1 alone, and n2 is elected without them.
const UNCLEAN_ELECTION: &str = "\
start n1 n2 n3
create-topic orders on=n1,n2 unclean.leader.election.enable=true min.insync.replicas=1
produce orders-0 one
crash n2
tick 3s
produce orders-0 two three
crash n1
restart n2
tick 5s
produce orders-0 four
restart n1
tick 3s
";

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
";

const RECREATED: &str = "\
start n1
create-topic orders
produce orders-0 old
delete-topic orders
create-topic orders
produce orders-0 new client=c2
";

fn events_of(scenario: &str) -> Vec<Event> {
    let played = play(&Scenario::read(scenario).unwrap());
    assert!(played.failure.is_none(), "{:?}", played.failure);
    played.result.trace
}

/// Fails unless the sentences of `story` contain these texts, in this order.
#[track_caller]
fn assert_tells(story: &Story, texts: &[&str]) {
    let mut lines = story.lines.iter();
    for text in texts {
        let is_told = lines.any(|line| line.sentence.contains(text));
        assert!(is_told, "no further sentence has: {text}\n{story}");
    }
}

#[test]
fn an_unclean_election_is_told_with_the_records_that_it_loses() {
    let story = Story::of(&events_of(UNCLEAN_ELECTION), None);
    assert_tells(
        &story,
        &[
            "n2 is killed.",
            "Only n1 is in sync.",
            "n1 acknowledges “two” and “three” to c1 at offsets 1 and 2 of orders-0",
            "n2 becomes the leader of orders-0 by an unclean election. It lacks “two” and “three”",
            "Offset 1 was acknowledged for “two” before.",
            "n1 truncates orders-0 at offset 1",
        ],
    );
    assert!(story.lines.len() <= 24, "{story}");

    let election = story.lines.iter().find(|line| line.is_surprise).unwrap();
    let replicas = Vec::from_iter(election.replicas.iter().map(ToString::to_string));
    assert_eq!(
        replicas[0],
        "n1 is down with orders-0: 0 “one” | 1 “two” | 2 “three”"
    );
    assert!(replicas[1].ends_with("orders-0: 0 “one”"), "{replicas:?}");
}

#[test]
fn a_duplicate_is_told_with_the_lost_reply() {
    let story = Story::of(&events_of(DUPLICATE), None);
    assert_tells(
        &story,
        &[
            "Nothing passes from n1 to c1.",
            "The reply never reaches c1.",
            "The log already has “second” at offset 1.",
        ],
    );
}

#[test]
fn topics_of_one_name_are_told_apart() {
    let story = Story::of(&events_of(RECREATED), None);
    assert_tells(
        &story,
        &[
            "“old” to c1 at offset 0 of orders-0",
            "The topic orders is deleted.",
            "“new” to c2 at offset 0 of the new orders-0",
        ],
    );
    assert!(story.lines.iter().all(|line| !line.is_surprise), "{story}");

    let line_of = |record: &str| {
        story
            .lines
            .iter()
            .find(|line| line.sentence.contains(record))
            .unwrap()
    };
    assert_ne!(line_of("“old”").topic_id, line_of("“new”").topic_id);
    assert!(line_of("“old”").task.is_some());
}

#[test]
fn a_story_and_the_causes_of_events_need_no_text_of_the_trace() {
    let events = events_of(UNCLEAN_ELECTION);
    let mut blank = events.clone();
    for event in blank.iter_mut().filter(|event| event.kind != FACT) {
        event.detail.clear();
    }
    assert_eq!(Story::of(&blank, None), Story::of(&events, None));

    let pairs = View::of(&blank)
        .moments
        .into_iter()
        .zip(View::of(&events).moments);
    for (without, with) in pairs {
        assert_eq!(without.subject, with.subject, "{with:?}");
        assert_eq!(without.offsets, with.offsets, "{with:?}");
        assert_eq!(without.causes, with.causes, "{with:?}");
    }
}

#[test]
fn a_healthy_cluster_has_no_surprise() {
    let plan = "milena-plan form=2\nworld seed=1 nodes=3 safety_ms=6000\ntopic partitions=2\nproducer records=20\nreader\n";
    let (outcome, _) = recorded(plan.parse().unwrap());
    let story = Story::of(&outcome.result.trace, outcome.result.failure.as_ref());

    assert_tells(&story, &["acknowledges"]);
    for line in &story.lines {
        assert!(
            !line.is_surprise && !line.sentence.contains("not synced"),
            "{story}"
        );
    }
}

#[test]
fn replay_begins_with_the_story_of_a_failing_plan() {
    let plan = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/failing/lost-records.plan"
    );
    let text = sim(&["replay", plan], 1);
    let words = Vec::from_iter(text.split_whitespace()).join(" ");

    let (story, _) = words.split_once("promised: ").unwrap();
    for told in [
        "flush.messages=1000",
        "not synced",
        "n2 loses power.",
        "It has lost",
        "The check `acknowledged-lost` fails.",
    ] {
        assert!(story.contains(told), "{told}\n{text}");
    }
}

#[test]
fn steps_walk_through_the_story_with_the_replicas() {
    let events = events_of(UNCLEAN_ELECTION);
    let story = Story::of(&events, None);

    let mut out = Vec::new();
    let commands = "n\n\np\n/by an unclean\nw\n/nothing such\n999\nq\nn\n";
    story
        .step(&View::of(&events), commands.as_bytes(), &mut out)
        .unwrap();
    let out = String::from_utf8(out).unwrap();

    let last = story.lines.len();
    let election = 1 + story
        .lines
        .iter()
        .position(|line| line.is_surprise)
        .unwrap();
    let headers = out
        .lines()
        .filter_map(|line| line.split_once(&format!(" of {last}, step ")));
    let shown = Vec::from_iter(headers.map(|(number, _)| number.parse::<usize>().unwrap()));
    assert_eq!(shown, [1, 2, 3, 2, election, last], "{out}");

    for told in [
        "  because ",
        "no further `nothing such`",
        "n1 follows orders-0: 0 “one” | 1 “four”",
    ] {
        assert!(out.contains(told), "{told}\n{out}");
    }
}

#[test]
fn an_output_never_replaces_the_input() {
    let file = std::env::temp_dir().join(format!("milena-own-output-{}.txt", std::process::id()));
    std::fs::write(&file, RECREATED).unwrap();
    let path = file.to_str().unwrap();

    for [command, option] in [
        ["replay", "--svg"],
        ["replay", "--html"],
        ["scenario", "--html"],
    ] {
        let text = sim(&[command, path, option, path], 1);
        assert!(text.contains("is the input"), "{text}");
    }
    assert_eq!(std::fs::read_to_string(&file).unwrap(), RECREATED);
    std::fs::remove_file(&file).unwrap();
}

#[test]
fn a_reassignment_and_a_stale_copy_lose_nothing() {
    let moved = "start n1 n2\ncreate-topic o on=n1\nproduce o-0 a\nreassign o-0 n2\ntick 3s\n";
    let stale = "start controller\nstart n1 n2 n3\ncreate-topic o on=n1,n2,n3\nproduce o-0 a\n\
                 pause n1\ntick 10s\nproduce o-0 b\nresume n1\ntick 2s\n";

    for scenario in [moved, stale] {
        let story = Story::of(&events_of(scenario), None);
        assert_tells(&story, &["n2 becomes the leader of o-0."]);
        assert!(story.lines.iter().all(|line| !line.is_surprise), "{story}");
    }
}
