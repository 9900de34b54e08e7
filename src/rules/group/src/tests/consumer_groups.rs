//! Consumer groups (KIP-848): reconciliation, fencing, static members, patterns and invalid
//! requests.

use std::time::Duration;

use milena_types::{ErrorCode, TopicId, Uuid};
use milena_wire::Str;
use milena_wire::messages::consumer_group_describe_response::DescribedGroup;
use milena_wire::messages::consumer_group_heartbeat_request::{
    ConsumerGroupHeartbeatRequest as Beat, TopicPartitions,
};
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

use super::{SETTINGS, World, caller, offsets};
use crate::{Reply, Request};

pub(super) const ORDERS: TopicId = Uuid([1; 16]);
const SECOND: Duration = Duration::from_secs(1);

/// A world with the topic `orders` of four partitions, in which groups are assigned without delay.
pub(super) fn world() -> World {
    let mut world = World::new(SETTINGS);
    world.change_cluster(|cluster| {
        cluster.topics.insert("orders".to_owned(), (ORDERS, 4));
        cluster.config.consumer.assignment_interval = Duration::ZERO;
    });
    world
}

/// A heartbeat that reports nothing.
pub(super) fn brief(member: &str, member_epoch: i32) -> Beat {
    Beat {
        group_id: Str::from("g"),
        member_id: Str::copy_from(member),
        member_epoch,
        ..Beat::default()
    }
}

/// A heartbeat with all fields.
pub(super) fn full(member: &str, epoch: i32, owned: &[i32]) -> Beat {
    let topic = TopicPartitions {
        topic_id: ORDERS,
        partitions: owned.to_vec(),
        ..Default::default()
    };

    Beat {
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec![Str::from("orders")]),
        topic_partitions: Some(if owned.is_empty() {
            vec![]
        } else {
            vec![topic]
        }),
        ..brief(member, epoch)
    }
}

pub(super) fn join(member: &str) -> Beat {
    full(member, 0, &[])
}

pub(super) fn result(code: i16) -> Result<(), ErrorCode> {
    if code == 0 {
        Ok(())
    } else {
        Err(ErrorCode::from_wire(code).unwrap())
    }
}

impl World {
    pub(super) fn response(&mut self, request: Beat) -> ConsumerGroupHeartbeatResponse {
        match self.ask(Request::ConsumerHeartbeat {
            caller: caller("client", 1),
            entropy: [1, 2],
            request,
        }) {
            Reply::ConsumerHeartbeat(response) => response,
            other => panic!("{other:?}"),
        }
    }

    /// The epoch and the partitions in the response.
    pub(super) fn step(&mut self, request: Beat) -> Result<(i32, Vec<i32>), ErrorCode> {
        let response = self.response(request);
        result(response.error_code)?;
        let topics = response
            .assignment
            .into_iter()
            .flat_map(|assignment| assignment.topic_partitions);
        Ok((
            response.member_epoch,
            topics.flat_map(|topic| topic.partitions).collect(),
        ))
    }

    pub(super) fn consumer_group(&mut self) -> DescribedGroup {
        match self.ask(Request::DescribeConsumer(Str::from("g"))) {
            Reply::DescribeConsumer(group) => group,
            other => panic!("{other:?}"),
        }
    }

    fn commit_as(&mut self, member: &str, epoch: i32, partition: i32) -> Result<(), ErrorCode> {
        let mut request = offsets::commit(ORDERS, 5, "");
        request.member_id = Str::copy_from(member);
        request.generation_id_or_member_epoch = epoch;
        request.topics[0].partitions[0].partition_index = partition;

        match self.ask(Request::OffsetCommit {
            version: 9,
            request,
        }) {
            Reply::OffsetCommit(response) => result(response.topics[0].partitions[0].error_code),
            other => panic!("{other:?}"),
        }
    }
}

/// `a` was asked to revoke the partitions 2 and 3, for which `b` waits.
fn revoking() -> World {
    let mut world = world();
    assert_eq!(world.step(join("a")), Ok((2, vec![0, 1, 2, 3])));
    assert_eq!(world.step(join("b")), Ok((3, vec![])));
    assert_eq!(world.step(brief("a", 2)), Ok((2, vec![0, 1])));
    world
}

#[test]
fn after_damaged_records_the_members_join_again_and_get_all_partitions() {
    let requests = [
        join("a"),
        join("b"),
        brief("a", 2),
        full("a", 2, &[0, 1]),
        brief("b", 3),
    ];

    for damaged in 0..requests.len() {
        let mut world = world();
        let mut starts = vec![0];
        for request in requests.clone() {
            world.step(request).unwrap();
            starts.push(world.log.len());
        }

        world.fail_over_without(starts[damaged]..starts[damaged + 1]);
        assert_eq!(world.step(brief("a", 3)), Err(ErrorCode::UnknownMemberId));
        assert_eq!(world.step(brief("b", 3)), Err(ErrorCode::UnknownMemberId));
        assert_eq!(world.step(join("a")).unwrap().1, [0, 1, 2, 3]);
    }
}

#[test]
fn an_empty_group_whose_last_epoch_is_damaged_assigns_partitions_again() {
    let mut world = world();
    world.step(join("a")).unwrap();
    let last_epoch = world.log.len();
    world.step(brief("a", -1)).unwrap();

    world.fail_over_without(last_epoch..last_epoch + 1);
    assert_eq!(world.step(join("b")).unwrap().1, [0, 1, 2, 3]);
}

#[test]
fn a_partition_moves_only_after_its_revocation_also_across_a_failover() {
    let mut world = revoking();
    world.fail_over();
    assert_eq!(world.step(full("a", 2, &[0, 1, 2])), Ok((2, vec![0, 1])));
    let waiting = world.response(brief("b", 3));
    assert_eq!(
        (waiting.assignment, waiting.heartbeat_interval_ms),
        (None, 500)
    );
    assert_eq!(world.consumer_group().group_state, "Reconciling");
    assert_eq!(world.step(full("a", 2, &[0, 1])), Ok((3, vec![0, 1])));
    assert_eq!(world.step(brief("b", 3)), Ok((3, vec![2, 3])));
    assert_eq!(world.consumer_group().group_state, "Stable");

    let records = world.log.len();
    let steady = world.response(brief("b", 3));
    assert_eq!(
        (
            steady.assignment,
            steady.heartbeat_interval_ms,
            world.log.len()
        ),
        (None, 5000, records)
    );
}

#[test]
fn a_partition_that_comes_back_during_its_revocation_keeps_its_owner() {
    let mut world = revoking();
    world.step(brief("b", -1)).unwrap();
    assert_eq!(world.step(full("a", 2, &[0, 1])), Ok((4, vec![0, 1, 2, 3])));
    assert_eq!(world.step(join("c")), Ok((5, vec![])));
    assert_eq!(world.commit_as("a", 2, 3), Err(ErrorCode::StaleMemberEpoch));
}

#[test]
fn a_late_commit_is_refused_if_one_revocation_follows_another() {
    let mut world = revoking();
    for member in ["c", "d"] {
        world.step(join(member)).unwrap();
    }

    let (epoch, kept) = world.step(full("a", 2, &[0, 1])).unwrap();
    assert_eq!((epoch, kept.len()), (3, 1));
    assert_eq!(world.commit_as("a", 2, 3), Err(ErrorCode::StaleMemberEpoch));
    assert_eq!(
        world.commit_as("a", 3, 1),
        Ok(()),
        "it has not revoked this partition yet"
    );
}

#[test]
fn old_epochs_count_only_for_partitions_that_the_member_has_kept() {
    let mut world = revoking();
    assert_eq!(world.commit_as("a", 2, 3), Ok(()));

    for _ in 0..3 {
        assert_eq!(
            world.step(full("a", 2, &[0, 1])),
            Ok((3, vec![0, 1])),
            "responses may be lost"
        );
    }

    world.fail_over();
    for stale in [
        full("a", 2, &[0, 3]),
        brief("a", 2),
        full("a", 1, &[]),
        full("a", 4, &[]),
    ] {
        assert_eq!(world.step(stale), Err(ErrorCode::FencedMemberEpoch));
    }

    assert_eq!(world.commit_as("a", 2, 0), Ok(()));
    assert_eq!(world.commit_as("a", 2, 3), Err(ErrorCode::StaleMemberEpoch));
    assert_eq!(world.commit_as("a", 4, 0), Err(ErrorCode::StaleMemberEpoch));
    assert_eq!(world.commit_as("", -1, 0), Err(ErrorCode::UnknownMemberId));

    let group = OffsetFetchRequestGroup {
        group_id: "g".into(),
        member_id: Some("a".into()),
        member_epoch: 2,
        ..Default::default()
    };
    let fetched = world.ask(Request::OffsetFetch {
        group,
        require_stable: false,
    });
    assert!(
        matches!(fetched, Reply::OffsetFetch(group) if group.error_code == ErrorCode::StaleMemberEpoch.code())
    );
}

#[test]
fn members_that_do_not_revoke_or_are_silent_are_removed() {
    let mut world = revoking();
    world.fail_over();
    world.pass(29 * SECOND);
    world.step(brief("a", 2)).unwrap();
    world.pass(2 * SECOND);
    assert_eq!(world.step(brief("a", 2)), Err(ErrorCode::UnknownMemberId));
    assert_eq!(world.step(brief("b", 3)), Ok((4, vec![0, 1, 2, 3])));
    world.pass(44 * SECOND);
    assert_eq!(world.consumer_group().group_state, "Stable");
    world.pass(2 * SECOND);

    let group = world.consumer_group();
    assert_eq!(
        (
            &*group.group_state,
            group.group_epoch,
            group.assignment_epoch
        ),
        ("Empty", 5, 5)
    );
}

#[test]
fn a_static_member_is_replaced_without_a_new_epoch_after_it_has_left() {
    let of_instance = |beat| Beat {
        instance_id: Some("i".into()),
        ..beat
    };
    let mut world = world();
    world.change_cluster(|cluster| cluster.config.consumer.max_size = 1);

    for _ in 0..2 {
        assert_eq!(
            world.step(of_instance(join("a"))),
            Ok((2, vec![0, 1, 2, 3]))
        );
    }

    assert_eq!(
        world.step(of_instance(join("b"))),
        Err(ErrorCode::UnreleasedInstanceId)
    );
    assert_eq!(world.step(of_instance(brief("a", -2))), Ok((-2, vec![])));
    world.fail_over();
    assert_eq!(world.step(join("c")), Err(ErrorCode::GroupMaxSizeReached));
    assert_eq!(
        world.step(of_instance(join("b"))),
        Ok((2, vec![0, 1, 2, 3]))
    );
    assert_eq!(
        world.step(of_instance(brief("a", 2))),
        Err(ErrorCode::FencedInstanceId)
    );
}

#[test]
fn after_a_failover_a_static_member_that_has_left_while_revoking_has_its_rebalance_timeout() {
    let of_instance = |beat| Beat {
        instance_id: Some("i".into()),
        ..beat
    };
    let mut world = world();
    world.step(of_instance(join("a"))).unwrap();
    world.step(join("b")).unwrap();
    let (_, kept) = world.step(full("a", 2, &[0, 1, 2, 3])).unwrap();
    assert_eq!(kept.len(), 2);
    world.step(of_instance(brief("a", -2))).unwrap();

    // The session lasts 45 seconds.
    world.fail_over();
    world.pass(29 * SECOND);
    assert_eq!(world.consumer_group().members.len(), 2);
    world.pass(2 * SECOND);
    assert_eq!(world.consumer_group().members.len(), 1);
}

#[test]
fn the_next_assignment_waits_for_its_interval_but_an_unsubscribed_topic_does_not() {
    let mut world = world();
    world.change_cluster(|cluster| cluster.config.consumer.assignment_interval = SECOND);
    world.step(join("a")).unwrap();

    assert_eq!(
        world.step(Beat {
            server_assignor: Some("range".into()),
            ..join("b")
        }),
        Ok((2, vec![]))
    );

    let unsubscribed = |owned: &[i32]| Beat {
        subscribed_topic_names: Some(vec![]),
        ..full("a", 2, owned)
    };
    assert_eq!(world.step(unsubscribed(&[0, 1, 2, 3])), Ok((2, vec![])));
    world.step(unsubscribed(&[])).unwrap();

    let group = world.consumer_group();
    assert_eq!(
        (&*group.group_state, &*group.assignor_name),
        ("Assigning", "range")
    );
    world.pass(SECOND);
    assert_eq!(world.step(brief("b", 2)), Ok((4, vec![0, 1, 2, 3])));
}

fn by_pattern(pattern: &'static str) -> Beat {
    Beat {
        subscribed_topic_names: None,
        subscribed_topic_regex: Some(pattern.into()),
        ..join("a")
    }
}

#[test]
fn a_pattern_follows_the_topics() {
    let mut world = world();
    assert_eq!(world.step(by_pattern("new-.*")), Ok((1, vec![])));

    for (epoch, partitions) in [(1, 1), (2, 2)] {
        world.change_cluster(|cluster| {
            _ = cluster
                .topics
                .insert("new-1".to_owned(), (Uuid([2; 16]), partitions))
        });
        world.pass(SECOND);
        assert_eq!(
            world.step(brief("a", epoch)),
            Ok((epoch + 1, (0..partitions).collect()))
        );
    }

    world.fail_over();
    assert_eq!(world.response(brief("a", 3)).member_epoch, 3);
    world.change_cluster(|cluster| _ = cluster.topics.remove("new-1"));
    world.pass(SECOND);
    assert_eq!(
        world.response(brief("a", 3)).assignment,
        Some(Default::default())
    );
}

#[test]
fn a_pattern_matches_only_topics_that_its_subscriber_may_describe() {
    fn partitions_of_ann(world: &mut World, request: Beat) -> (i32, Option<usize>) {
        let client = Some(crate::Client {
            principal: "User:ann".into(),
            address: [10, 0, 0, 1].into(),
        });
        let caller = crate::Caller {
            client,
            ..caller("client", 1)
        };
        let reply = world.ask(Request::ConsumerHeartbeat {
            caller,
            entropy: [1, 2],
            request,
        });
        let Reply::ConsumerHeartbeat(response) = reply else {
            panic!("{reply:?}")
        };

        (
            response.member_epoch,
            response
                .assignment
                .map(|assignment| assignment.topic_partitions.len()),
        )
    }
    let denied = |topic: &str| Some([("User:ann".to_owned(), topic.to_owned())].into());
    let mut world = world();
    world.change_cluster(|cluster| cluster.denied = denied("orders"));
    assert_eq!(
        partitions_of_ann(&mut world, by_pattern("ord.*")),
        (1, Some(0))
    );

    world.change_cluster(|cluster| cluster.denied = denied("orders-2"));
    world.pass(SECOND);
    assert_eq!(partitions_of_ann(&mut world, brief("a", 1)), (2, Some(1)));

    // a new coordinator does not know the subscriber until its next heartbeat
    world.fail_over();
    world.change_cluster(|cluster| {
        _ = cluster
            .topics
            .insert("orders-2".to_owned(), (Uuid([2; 16]), 1))
    });
    world.change_cluster(|cluster| {
        _ = cluster
            .topics
            .insert("orders-3".to_owned(), (Uuid([3; 16]), 1))
    });
    world.pass(SECOND);
    assert_eq!(world.response(brief("a", 2)).member_epoch, 2);
    assert_eq!(partitions_of_ann(&mut world, brief("a", 2)), (3, Some(2)));
}

#[test]
fn a_costly_pattern_is_matched_in_slices() {
    let mut world = world();
    let topics =
        (0..1000u128).map(|number| (format!("topic-{number}"), (Uuid(number.to_be_bytes()), 1)));
    world.change_cluster(|cluster| cluster.topics.extend(topics));
    assert_eq!(world.step(by_pattern("(.?){300}7")), Ok((1, vec![])));
    world.pass(5 * SECOND);
    assert_eq!(world.step(brief("a", 1)), Ok((2, vec![0; 100])));
}

#[test]
fn invalid_requests_get_kafkas_codes_and_leave_no_trace() {
    let mut world = world();
    for (request, code) in [
        (join(" "), ErrorCode::InvalidRequest),
        (join(&"a".repeat(32_768)), ErrorCode::InvalidRequest),
        (
            Beat {
                group_id: Str::new(),
                ..join("a")
            },
            ErrorCode::InvalidRequest,
        ),
        (
            Beat {
                subscribed_topic_names: None,
                ..join("a")
            },
            ErrorCode::InvalidRequest,
        ),
        (
            Beat {
                subscribed_topic_names: Some(vec!["topic".into(); 200_000]),
                ..join("a")
            },
            ErrorCode::InvalidRequest,
        ),
        (
            Beat {
                rebalance_timeout_ms: -1,
                ..join("a")
            },
            ErrorCode::InvalidRequest,
        ),
        (full("a", 0, &[1]), ErrorCode::InvalidRequest),
        (brief("a", -2), ErrorCode::InvalidRequest),
        (brief("a", -3), ErrorCode::InvalidRequest),
        (brief("a", 1), ErrorCode::GroupIdNotFound),
        (
            Beat {
                server_assignor: Some("sticky".into()),
                ..join("a")
            },
            ErrorCode::UnsupportedAssignor,
        ),
        (by_pattern("*"), ErrorCode::InvalidRegularExpression),
    ] {
        assert_eq!(world.step(request), Err(code));
    }

    assert!(world.log.is_empty() && world.groups.groups.is_empty());
}

#[test]
fn a_group_is_full_before_its_records_outgrow_a_decision() {
    let mut world = world();
    let mut joins = (0..100).map(|number| world.step(join(&format!("{number:x<32000}"))));
    assert_eq!(
        joins.position(|joined| joined == Err(ErrorCode::GroupMaxSizeReached)),
        Some(87)
    );
}
