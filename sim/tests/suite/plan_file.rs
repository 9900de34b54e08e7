//! Plans as text, with all operations and services of the simulator.

use milena_sim::draw::draw;
use milena_sim::plan::Plan;
use milena_sim::plan_file::{Broke, SavedPlan};
use proptest::prelude::*;

proptest! {
    #[test]
    fn a_written_plan_is_read_as_the_same_plan(seed: u64, fingerprint: u32) {
        let plan = draw(seed);
        let text = plan.to_string();
        let read = text.parse::<Plan>().map_err(|error| error.to_string());
        prop_assert_eq!(read, Ok(plan.clone()), "{}", text);
        let fingerprint = format!("{fingerprint:08x}");
        let broke = Broke { rule: "panic".into(), fingerprint, ..Broke::default() };
        let kept = SavedPlan { plan, broke: Some(broke) };
        let read = kept.to_string().parse::<SavedPlan>().map_err(|error| error.to_string());
        prop_assert_eq!(read, Ok(kept));
    }

    #[test]
    fn reading_never_panics(
        text in "(milena-plan form=[12]\n)?\
            ((world|fault|topic|reader|broke)( [a-z_]{1,9}=[a-z0-9]{0,4}){0,4}\n){0,4}"
    ) {
        let _ = text.parse::<Plan>();
    }
}

fn error_of_text(text: &str) -> String {
    text.parse::<Plan>().unwrap_err().to_string()
}

fn error_of(lines: &str) -> String {
    error_of_text(&format!("milena-plan form=2\nworld seed=1\n{lines}"))
}

#[test]
fn an_error_has_its_line_the_expected_words_and_a_suggestion() {
    for (lines, reported) in [
        (
            "reader clint=0",
            ["line 3", "clint", "did you mean `client`"],
        ),
        (
            "reader kind=tale",
            [
                "line 3",
                "one of offsets, reread, session, tail",
                "did you mean `tail`",
            ],
        ),
        (
            "topic\nfalt kind=kill",
            ["line 4", "plans have no `falt`", "did you mean `fault`"],
        ),
        (
            "fault at_us=1 kind=powr down_us=1",
            ["line 3", "powr", "did you mean `power`"],
        ),
        (
            "fault at_us=1 kind=kill dwn_us=1",
            ["line 3", "down_us", "missing"],
        ),
        (
            "fault at_us=soon kind=evict",
            ["line 3", "at_us=soon", "a whole number, 0 or more"],
        ),
        (
            "knobs num.partitons=3",
            ["line 3", "num.partitons", "did you mean `num.partitions`"],
        ),
        (
            "topic segmnt.ms=3",
            ["line 3", "segmnt.ms", "did you mean `segment.ms`"],
        ),
        ("topic made=admin made=auto", ["line 3", "made", "twice"]),
    ] {
        let error = error_of(lines);
        assert!(
            reported.iter().all(|part| error.contains(part)),
            "{lines}: {error}"
        );
    }

    let other = error_of_text("milena-plan form=3\nworld seed=1");
    assert!(
        other.contains("another build") && other.contains("form 1 to 2"),
        "{other}"
    );
    assert!(error_of_text("").contains("has no plan"));
}

#[test]
fn an_impossible_plan_is_rejected_with_the_reason() {
    let many = error_of_text("milena-plan form=2\nworld seed=1 nodes=10");
    assert!(
        many.contains("1 to 9") && many.starts_with("line 2"),
        "{many}"
    );

    for (lines, reason) in [
        ("producer topic=1", "topic=1"),
        ("topic\nproducer client=3", "client=3"),
        ("topic partitions=0", "partitions"),
        ("topic\nproducer burst=0", "burst"),
        ("fault at_us=99000000 kind=evict", "repaired"),
        ("fault at_us=1 kind=reset client=7", "client=7"),
        ("fault at_us=1 kind=kill down_us=5 node=1", "node=1"),
        (
            "fault at_us=1 kind=short-reads percent=101 us=5",
            "percent=101",
        ),
        (
            "fault at_us=1 kind=clock-drift client=-1 ppm=900000 us=5",
            "ppm=900000",
        ),
        ("topic partitions=3 made=auto", "num.partitions"),
        ("knobs node.id=3", "node.id"),
        (
            "knobs broker.session.timeout.ms=never",
            "broker.session.timeout.ms",
        ),
        ("topic segment.ms=-5", "segment.ms"),
        ("service kind=sql instances=0", "instances=0"),
        ("service kind=sql\nservice kind=sql", "one service"),
        ("fault at_us=1 kind=evict machine=sql1", "machine=sql1"),
        ("fault at_us=1 kind=kill down_us=5 machine=c0", "outcast"),
        ("world seed=2", "one `world`"),
        ("fault at_us=1 kind=absent", "needs 2 nodes"),
        (
            "fault at_us=1 kind=clock-jump client=-1 ms=9223372036854775807",
            "ms=9223372036854775807",
        ),
        (
            "topic\nact at_us=1 client=0 kind=create-topic number=-1 partitions=2",
            "number=-1",
        ),
    ] {
        let error = error_of(lines);
        assert!(
            error.contains(reason) && error.starts_with("line "),
            "{lines}: {error}"
        );
    }
}

#[test]
fn default_values_are_left_out() {
    let text = "milena-plan form=2\nworld seed=7\ntopic\nproducer records=3\n\
                fault at_us=5 kind=kill down_us=9\n";
    assert_eq!(text.parse::<Plan>().unwrap().to_string(), text);
}

#[test]
fn one_message_names_all_that_a_line_lacks() {
    assert_eq!(
        error_of("act kind=create-topic"),
        "line 3: `at_us=N client=N number=N partitions=N` are missing"
    );
    assert_eq!(
        error_of("fault at_us=1 kind=kill dwn_us=1"),
        "line 3: `down_us=N` is missing, and `dwn_us=1` is not expected here; \
         expected `down_us`; did you mean `down_us`?"
    );

    let member = error_of("act at_us=1 client=0 kind=group-member topic=0");
    assert!(member.contains("`group=N member=N topics=N "), "{member}");
    assert!(member.contains(" end=close|drop|kill|power"), "{member}");
}

#[test]
fn a_line_without_its_kind_is_told_the_kinds() {
    let error = error_of("fault");
    assert!(
        error.starts_with("line 3: `at_us=N kind=WORD` are missing; expected one of absent, "),
        "{error}"
    );
}
