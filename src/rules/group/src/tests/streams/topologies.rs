//! The partitions of internal topics, and topologies that do not fit.

use milena_wire::messages::streams_group_heartbeat_request::CopartitionGroup;
use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// Joins a cluster with the topics `two` and `five`, which have that many partitions.
fn join(subtopologies: Vec<Subtopology>) -> (World, StreamsHeartbeatReply) {
    let mut world = world_with("two");
    create(&mut world, "five", 5);
    let topology = Some(Topology {
        subtopologies,
        ..Default::default()
    });

    let reply = send(
        &mut world,
        Beat {
            topology,
            ..Thread::new("a").request()
        },
    );
    (world, reply)
}

/// The topics to create, or else the status.
fn outcome(parts: &[Subtopology]) -> String {
    let StreamsHeartbeatReply {
        response,
        missing_topics,
    } = join(parts.to_vec()).1;
    if missing_topics.is_empty() {
        let status = &response.status.unwrap()[0];
        return format!("{}: {}", status.status_code, status.status_detail);
    }

    let topics = missing_topics
        .iter()
        .map(|topic| format!("{} {}", topic.name, topic.num_partitions));
    topics.collect::<Vec<_>>().join(", ")
}

/// Joins all inputs of `part`.
fn joined(mut part: Subtopology) -> Subtopology {
    part.copartition_groups.push(CopartitionGroup {
        source_topics: (0..part.source_topics.len() as i16).collect(),
        repartition_source_topics: (0..part.repartition_source_topics.len() as i16).collect(),
        ..Default::default()
    });
    part
}

fn fixed(mut part: Subtopology, partitions: i32) -> Subtopology {
    part.repartition_source_topics[0].partitions = partitions;
    part
}

#[test]
fn internal_topics_follow_their_inputs_and_joins() {
    let to_r = || part("0", ["five two", "", "r", ""]);
    let to_s = || part("1", ["two", "", "s", ""]);
    let reader = |sources, repartitions| part("2", [sources, repartitions, "", "log"]);
    assert_eq!(outcome(&[to_r(), reader("", "r")]), "log 5, r 5");
    assert_eq!(outcome(&[to_r(), fixed(reader("", "r"), 3)]), "log 3, r 3");
    assert_eq!(outcome(&[to_r(), joined(reader("two", "r"))]), "log 2, r 2");
    assert_eq!(
        outcome(&[to_r(), to_s(), joined(reader("", "r s"))]),
        "log 5, r 5, s 5"
    );
    assert_eq!(
        outcome(&[to_r(), to_s(), fixed(joined(reader("", "r s")), 3)]),
        "log 3, r 3, s 3"
    );

    // a join on a foreign key sends requests to the other table, and gets responses back
    let sides = [
        part("0", ["two", "back", "forth", ""]),
        part("1", ["five", "forth", "back", ""]),
    ];
    assert_eq!(outcome(&sides.map(joined)), "back 2, forth 5");
}

#[test]
fn topics_that_do_not_fit_are_named() {
    let reader = |sources, repartitions| part("0", [sources, repartitions, "", ""]);
    assert_eq!(
        outcome(&[reader("a b c d e two", "")]),
        "1: Source topics a, b, c and 2 additional topics are missing."
    );
    assert_eq!(
        outcome(&[joined(reader("two five", ""))]),
        "2: two and five are joined, but have 2 and 5 partitions."
    );
    assert_eq!(
        outcome(&[fixed(joined(reader("two", "r")), 3)]),
        "2: Number of partitions [3] of repartition topic [r] doesn't match number of partitions \
         [2] of the source topic."
    );

    let logged = part("0", ["two", "", "", "five"]);
    assert_eq!(
        outcome(&[logged]),
        "2: The internal topic five has 5 partitions but needs 2."
    );

    let huge = fixed(reader("", "r"), i32::MAX);
    assert_eq!(
        outcome(&[huge]),
        "2: The topology has 2147483647 tasks; the limit is 20000."
    );
}

#[test]
fn impossible_topologies_are_refused_and_create_no_group() {
    let one = |topics| part("0", topics);
    let mut sized = one(["two", "", "", "log"]);
    sized.state_changelog_topics[0].partitions = 2;
    let out_of_range = Subtopology {
        source_topics: vec!["two".into()],
        ..joined(one(["a b", "", "", ""]))
    };

    let many = "topic ".repeat(100_000);
    for (parts, reason) in [
        (vec![one(["", "", "", ""])], "reads no topic"),
        (vec![one(["two", "", "", ""]); 2], "occurs twice"),
        (vec![one(["a/b", "", "", ""])], "not a valid topic name"),
        (
            vec![one(["two", "", "", "__transaction_state"])],
            "belongs to the cluster",
        ),
        (vec![one(["two", "r", "", ""])], "No source topic leads"),
        (
            vec![one(["", "r", "s", ""]), part("1", ["", "s", "r", ""])],
            "No source topic leads",
        ),
        (vec![fixed(one(["", "r", "", ""]), -1)], "-1 partitions"),
        (vec![sized], "changelog topic log"),
        (vec![out_of_range], "out of range"),
        (vec![one([&many, "", "", ""])], "larger than"),
    ] {
        let (world, StreamsHeartbeatReply { response, .. }) = join(parts);
        assert_eq!(
            response.error_code,
            ErrorCode::StreamsInvalidTopology.code(),
            "{reason}"
        );
        assert!(response.error_message.unwrap().contains(reason), "{reason}");
        assert!(world.log.is_empty() && world.groups.groups.is_empty());
    }
}

#[test]
fn a_long_chain_against_the_order_of_subtopologies_is_resolved() {
    let link = |at: i32| {
        part(
            &at.to_string(),
            ["", &format!("r{}", at + 1), &format!("r{at}"), ""],
        )
    };
    let (_, reply) = join(
        (0..9000)
            .map(link)
            .chain([part("9000", ["two", "", "r9000", ""])])
            .collect(),
    );

    assert_eq!(
        reply
            .missing_topics
            .iter()
            .filter(|topic| topic.num_partitions == 2)
            .count(),
        9000
    );
}

fn any_part() -> impl Strategy<Value = Subtopology> {
    let topics = [
        "(two )?(five )?",
        "(r )?(s )?",
        "(r )?(s )?",
        "(log |r |five )?",
    ];

    ("[0-9]", topics, any::<bool>(), 0..3).prop_map(|(id, topics, is_join, partitions)| {
        let mut part = part(&id, topics.each_ref().map(String::as_str));
        part.repartition_source_topics
            .iter_mut()
            .take(1)
            .for_each(|topic| topic.partitions = partitions);
        if is_join { joined(part) } else { part }
    })
}

proptest! {
    #[test]
    fn any_topology_is_refused_or_gets_tasks_or_a_reason(parts in vec(any_part(), 1..4)) {
        let (mut world, reply) = join(parts);
        prop_assert_eq!(reply.response.error_code != 0, world.log.is_empty());
        if reply.response.error_code == 0 {
            for topic in &reply.missing_topics {
                prop_assert!(topic.num_partitions > 0);
                create(&mut world, &topic.name, topic.num_partitions);
            }
            let told = Thread { epoch: reply.response.member_epoch, ..Thread::new("a") }.beat(&mut world);
            prop_assert!(told == "status 2" || (told.contains('_') && !told.contains("status")), "{told}");
        }
    }
}
