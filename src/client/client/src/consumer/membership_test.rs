//! Tests of the membership: each plays the coordinator and the application.

use milena_types::{PartitionIndex, Timestamp};
use milena_wire::messages::join_group_response::JoinGroupResponseMember;

use super::*;

const GROUP: &str = "g";

impl PartialEq for Action {
    fn eq(&self, other: &Action) -> bool {
        format!("{self:?}") == format!("{other:?}")
    }
}

fn topic(name: &str) -> TopicName {
    TopicName::new(name).unwrap()
}

fn at(name: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: topic(name),
        partition: PartitionIndex(index),
    }
}

struct Test {
    member: Membership,
    now: Instant,
}

impl Test {
    fn new(assignors: &[Assignor], instance: Option<&str>) -> Test {
        let settings = Settings {
            group: GROUP.to_owned(),
            instance: instance.map(str::to_owned),
            rack: None,
            session_timeout: Duration::from_secs(45),
            rebalance_timeout: Duration::from_secs(300),
            heartbeat_interval: Duration::from_secs(3),
            retry_backoff: Duration::from_millis(100),
            retry_backoff_max: Duration::from_secs(1),
            assignors: assignors.to_vec(),
            is_cooperative: assignors == [Assignor::CooperativeSticky],
        };

        Test {
            member: Membership::new(settings, 7),
            now: Instant(1_000_000_000),
        }
    }

    fn eager() -> Test {
        Test::new(&[Assignor::Range], None)
    }

    fn cooperative() -> Test {
        Test::new(&[Assignor::CooperativeSticky], None)
    }

    fn feed(&mut self, event: Event) -> Vec<Action> {
        let mut actions = Vec::new();
        let now = Now {
            monotonic: self.now,
            wall: Timestamp(0),
        };
        self.member.on_event(event, now, &mut actions);
        actions
    }

    /// Lets time pass up to the next deadline.
    fn wait(&mut self) -> Vec<Action> {
        self.now = self.member.next_deadline().expect("there is a deadline");
        self.feed(Event::Timer)
    }

    /// The only action, which is a request to join.
    fn join(actions: Vec<Action>) -> (u64, JoinGroupRequest) {
        match <[Action; 1]>::try_from(actions) {
            Ok([Action::Join(attempt, request)]) => (attempt, request),
            other => panic!("expected one request to join: {other:?}"),
        }
    }

    fn sync(actions: Vec<Action>) -> (u64, SyncGroupRequest) {
        match <[Action; 1]>::try_from(actions) {
            Ok([Action::Sync(attempt, request)]) => (attempt, request),
            other => panic!("expected one request to sync: {other:?}"),
        }
    }

    /// Answers a request to join with `generation`, as a member that is not the leader.
    fn joined(&mut self, attempt: u64, generation: i32) -> (u64, SyncGroupRequest) {
        let answer = JoinGroupResponse {
            generation_id: generation,
            protocol_name: Some(self.member.settings.assignors[0].name().into()),
            leader: "leader".into(),
            member_id: "me".into(),
            ..Default::default()
        };
        Test::sync(self.feed(Event::Joined(attempt, Ok(answer))))
    }

    fn synced(&mut self, attempt: u64, assigned: &[TopicPartition]) -> Vec<Action> {
        let assignment = encode_assignment(&assigned.iter().cloned().collect()).unwrap();
        self.feed(Event::Synced(
            attempt,
            Ok(SyncGroupResponse {
                assignment,
                ..Default::default()
            }),
        ))
    }

    /// A member of generation 1 with these partitions of topic `t`.
    fn stable(mut self, partitions: &[i32]) -> Test {
        let assigned: Vec<TopicPartition> =
            partitions.iter().map(|index| at("t", *index)).collect();
        let (attempt, request) = Test::join(self.feed(Event::Subscribed([topic("t")].into())));
        assert_eq!((&*request.group_id, &*request.member_id), (GROUP, ""));

        let (attempt, _) = self.joined(attempt, 1);
        assert_eq!(
            self.synced(attempt, &assigned),
            [Action::Assign(assigned.into_iter().collect())]
        );
        self
    }

    fn refuse_beat(&mut self, code: ErrorCode) -> Vec<Action> {
        assert!(matches!(self.wait()[..], [Action::Heartbeat(_)]));
        self.feed(Event::Heartbeat(1, Err(ClientError::api("", code.code()))))
    }
}

fn partitions(indexes: &[i32]) -> BTreeSet<TopicPartition> {
    indexes.iter().map(|index| at("t", *index)).collect()
}

#[test]
fn a_member_joins_again_with_the_id_that_the_coordinator_chose() {
    let mut test = Test::eager();
    let (attempt, _) = Test::join(test.feed(Event::Subscribed([topic("t")].into())));
    let code = ErrorCode::MemberIdRequired.code();
    let answer = JoinGroupResponse {
        error_code: code,
        member_id: "chosen".into(),
        ..Default::default()
    };
    let (_, request) = Test::join(test.feed(Event::Joined(attempt, Ok(answer))));
    assert_eq!(&*request.member_id, "chosen");
}

#[test]
fn an_eager_member_joins_only_after_the_application_has_finished_with_all_partitions() {
    let mut test = Test::eager().stable(&[0, 1]);
    assert_eq!(
        test.refuse_beat(ErrorCode::RebalanceInProgress),
        [Action::Revoke(partitions(&[0, 1]))]
    );
    assert!(test.member.is_releasing());

    let can_commit = matches!(
        test.member.standing(),
        Standing::Member {
            identity: Some(_),
            is_settled: true
        }
    );
    assert!(can_commit, "the application commits the revoked partitions");
    assert!(
        matches!(test.wait()[..], [Action::Heartbeat(_)]),
        "heartbeats go on while the application works"
    );

    let (_, request) = Test::join(test.feed(Event::Released));
    let subscription = Subscription::decode(request.protocols[0].metadata.clone()).unwrap();
    assert_eq!(
        (&*request.member_id, subscription.owned),
        ("me", BTreeSet::new())
    );
}

#[test]
fn a_cooperative_member_gives_up_only_what_moves() {
    let mut test = Test::cooperative().stable(&[0, 1]);
    let (attempt, request) = Test::join(test.refuse_beat(ErrorCode::RebalanceInProgress));
    let subscription = Subscription::decode(request.protocols[0].metadata.clone()).unwrap();
    assert_eq!(
        (subscription.owned, subscription.generation),
        (partitions(&[0, 1]), 1)
    );

    let (attempt, _) = test.joined(attempt, 2);
    let actions = test.synced(attempt, &[at("t", 0), at("t", 2)]);
    assert_eq!(
        actions,
        [
            Action::Revoke(partitions(&[1])),
            Action::Assign(partitions(&[2]))
        ]
    );

    let (_, request) = Test::join(test.feed(Event::Released));
    let subscription = Subscription::decode(request.protocols[0].metadata.clone()).unwrap();
    assert_eq!(
        (subscription.owned, subscription.generation),
        (partitions(&[0, 2]), 2)
    );
}

#[test]
fn the_leader_assigns_the_partitions_of_all_members_and_watches_their_topics() {
    let mut test = Test::eager();
    let (attempt, request) = Test::join(test.feed(Event::Subscribed([topic("t")].into())));
    let member = |id: &'static str, metadata: Bytes| JoinGroupResponseMember {
        member_id: id.into(),
        metadata,
        ..Default::default()
    };

    let mine = request.protocols[0].metadata.clone();
    let answer = JoinGroupResponse {
        generation_id: 1,
        protocol_name: Some("range".into()),
        leader: "me".into(),
        member_id: "me".into(),
        members: vec![
            member("me", mine.clone()),
            member("other", mine),
            member("odd", Bytes::from_static(b"?")),
        ],
        ..Default::default()
    };

    let asked: BTreeSet<TopicName> = [topic("t")].into();
    assert_eq!(
        test.feed(Event::Joined(attempt, Ok(answer))),
        [Action::Count(asked.clone())]
    );

    let counts = |count| PartitionCounts::from([(topic("t"), count)]);
    assert!(
        test.feed(Event::Counted([topic("older")].into(), counts(9)))
            .is_empty(),
        "an answer for others"
    );

    let (attempt, request) = Test::sync(test.feed(Event::Counted(asked.clone(), counts(3))));
    let assigned: Vec<(String, BTreeSet<TopicPartition>)> = request
        .assignments
        .into_iter()
        .map(|member| {
            (
                member.member_id.to_string(),
                decode_assignment(member.assignment).unwrap(),
            )
        })
        .collect();

    let expected = [
        ("me", partitions(&[0, 1])),
        ("odd", partitions(&[])),
        ("other", partitions(&[2])),
    ];
    assert_eq!(
        assigned,
        expected.map(|(id, assigned)| (id.to_owned(), assigned))
    );
    test.synced(attempt, &[at("t", 0), at("t", 1)]);
    assert!(
        test.feed(Event::Counted(asked.clone(), counts(3)))
            .is_empty()
    );

    let actions = test.feed(Event::Counted(asked, counts(4)));
    assert_eq!(
        actions,
        [Action::Revoke(partitions(&[0, 1]))],
        "new partitions need a new assignment"
    );
}

#[test]
fn an_expired_member_loses_its_partitions_and_joins_when_the_application_goes_on() {
    for mut test in [Test::eager(), Test::cooperative()].map(|test| test.stable(&[0])) {
        assert_eq!(
            test.refuse_beat(ErrorCode::UnknownMemberId),
            [Action::Lose(partitions(&[0]))]
        );

        assert_eq!(
            test.member.standing(),
            Standing::Member {
                identity: None,
                is_settled: true
            }
        );

        let (_, request) = Test::join(test.feed(Event::Released));
        assert_eq!(&*request.member_id, "");
    }

    let mut idle = Test::eager().stable(&[]);
    let (_, request) = Test::join(idle.refuse_beat(ErrorCode::IllegalGeneration));
    assert_eq!(
        &*request.member_id, "me",
        "the member is still known, so the group need not wait"
    );
}

#[test]
fn a_stuck_application_leaves_the_group_until_it_goes_on() {
    let mut test = Test::eager().stable(&[0]);
    let actions = test.feed(Event::Overdue);
    assert!(
        matches!(&actions[..], [Action::Leave(_), Action::Lose(lost)] if *lost == partitions(&[0]))
    );
    assert!(test.feed(Event::Overdue).is_empty(), "it has left already");
    assert_eq!(test.member.next_deadline(), None);
    Test::join(test.feed(Event::Released));

    let mut fixed = Test::new(&[Assignor::Range], Some("i")).stable(&[0]);
    assert_eq!(
        fixed.feed(Event::Overdue),
        [Action::Lose(partitions(&[0]))],
        "static members do not leave"
    );
}

#[test]
fn an_unavailable_coordinator_is_tried_again_with_a_growing_pause() {
    let mut test = Test::eager();
    let (mut attempt, _) = Test::join(test.feed(Event::Subscribed([topic("t")].into())));
    let mut pauses = Vec::new();
    for _ in 0..6 {
        let moved = ClientError::api("", ErrorCode::NotCoordinator.code());
        assert!(test.feed(Event::Joined(attempt, Err(moved))).is_empty());
        let before = test.now;
        (attempt, _) = Test::join(test.wait());
        pauses.push(test.now.since(before).as_millis());
    }

    assert!(
        pauses[0] <= 120 && (800..=1200).contains(&pauses[5]),
        "{pauses:?}"
    );
}

#[test]
fn a_permanent_error_is_shown_and_the_next_call_tries_again() {
    let mut test = Test::new(&[Assignor::Range], Some("i"));
    let (attempt, _) = Test::join(test.feed(Event::Subscribed([topic("t")].into())));
    let answer = JoinGroupResponse {
        error_code: ErrorCode::FencedInstanceId.code(),
        ..Default::default()
    };
    let actions = test.feed(Event::Joined(attempt, Ok(answer)));
    let is_fenced = |error: &ConsumerError| match error {
        ConsumerError::Fenced { instance } => instance == "i",
        _ => false,
    };
    assert!(
        matches!(&actions[..], [Action::Fail(error)] if is_fenced(error)),
        "{actions:?}"
    );
    assert_eq!(test.member.next_deadline(), None);
    Test::join(test.feed(Event::Released));
}

#[test]
fn a_changed_subscription_starts_a_rebalance() {
    let mut test = Test::cooperative().stable(&[0]);
    let (attempt, _) = Test::join(test.feed(Event::Subscribed([topic("t"), topic("u")].into())));
    assert!(
        test.feed(Event::Subscribed([topic("u")].into())).is_empty(),
        "one rebalance after the other"
    );

    let (attempt, _) = test.joined(attempt, 2);
    let (_, request) = {
        let actions = test.synced(attempt, &[at("t", 0), at("u", 0)]);
        assert_eq!(
            actions,
            [Action::Revoke(partitions(&[0]))],
            "it does not read `t` any more"
        );
        Test::join(test.feed(Event::Released))
    };
    let subscription = Subscription::decode(request.protocols[0].metadata.clone()).unwrap();
    assert_eq!(subscription.topics, [topic("u")].into());
}

#[test]
fn answers_after_leaving_change_nothing_but_remove_a_new_membership() {
    let mut test = Test::eager();
    let (attempt, _) = Test::join(test.feed(Event::Subscribed([topic("t")].into())));
    assert!(
        test.feed(Event::Leave("closed")).is_empty(),
        "it has no member id yet"
    );

    let answer = JoinGroupResponse {
        generation_id: 1,
        member_id: "late".into(),
        ..Default::default()
    };
    let actions = test.feed(Event::Joined(attempt, Ok(answer)));
    assert!(
        matches!(&actions[..], [Action::Leave(request)] if &*request.members[0].member_id == "late")
    );

    let mut test = Test::eager().stable(&[0]);
    assert!(matches!(
        test.feed(Event::Leave("closed"))[..],
        [Action::Leave(_)]
    ));
    assert_eq!(test.member.next_deadline(), None);
}

#[test]
fn a_refused_commit_ends_only_the_generation_that_sent_it() {
    let mut test = Test::eager().stable(&[0]);
    assert!(
        test.feed(Event::CommitRefused(0, ErrorCode::IllegalGeneration))
            .is_empty()
    );
    let lost = test.feed(Event::CommitRefused(1, ErrorCode::IllegalGeneration));
    assert_eq!(lost, [Action::Lose(partitions(&[0]))]);
}

/// Makes the member the leader of a group with one other member, which says that it owns `others`,
/// and with three partitions. Returns its request to sync.
fn lead(test: &mut Test, others: &[i32], skip_assignment: bool) -> (u64, SyncGroupRequest) {
    let assignor = test.member.settings.assignors[0];
    let (attempt, _) = Test::join(test.feed(Event::Subscribed([topic("t")].into())));

    let member = |id: &'static str, owned| {
        let subscription = Subscription {
            topics: [topic("t")].into(),
            owned,
            generation: 1,
            rack: None,
        };
        let metadata = subscription.encode(assignor).unwrap();
        JoinGroupResponseMember {
            member_id: id.into(),
            metadata,
            ..Default::default()
        }
    };

    let answer = JoinGroupResponse {
        generation_id: 2,
        protocol_name: Some(assignor.name().into()),
        leader: "me".into(),
        member_id: "me".into(),
        members: vec![
            member("me", partitions(&[])),
            member("other", partitions(others)),
        ],
        skip_assignment,
        ..Default::default()
    };
    test.feed(Event::Joined(attempt, Ok(answer)));
    Test::sync(test.feed(Event::Counted(
        [topic("t")].into(),
        PartitionCounts::from([(topic("t"), 3)]),
    )))
}

#[test]
fn a_static_leader_that_returns_joins_again_unless_each_partition_has_an_owner() {
    let learns = |owned: Option<&[i32]>| {
        let mut test = Test::new(&[Assignor::CooperativeSticky], Some("i"));
        let (attempt, request) = lead(&mut test, &[], true);
        assert!(request.assignments.is_empty());
        let expected = [
            Action::Assign(partitions(&[2])),
            Action::Describe(attempt, GROUP.to_owned()),
        ];
        assert_eq!(test.synced(attempt, &[at("t", 2)]), expected);
        assert!(test.feed(Event::Described(attempt - 1, None)).is_empty());
        test.feed(Event::Described(attempt, owned.map(partitions)))
    };
    assert!(learns(Some(&[0, 1, 2])).is_empty());
    assert!(matches!(learns(Some(&[0, 2]))[..], [Action::Join(..)]));
    assert!(matches!(learns(None)[..], [Action::Join(..)]));
}

#[test]
fn a_leader_starts_the_second_round_if_no_former_owner_does_within_the_session_timeout() {
    let joins_after = |others: &[i32]| {
        let mut test = Test::cooperative();
        let start = test.now;
        let (attempt, _) = lead(&mut test, others, false);
        test.synced(attempt, &[]);

        for _ in 0..30 {
            if matches!(test.wait()[..], [Action::Join(..)]) {
                return Some(test.now == start.after(test.member.settings.session_timeout));
            }
            test.feed(Event::Heartbeat(2, Ok(())));
        }
        None
    };
    assert_eq!(joins_after(&[0, 1, 2]), Some(true), "a partition moves");
    assert_eq!(joins_after(&[0]), None, "no partition moves");
}
