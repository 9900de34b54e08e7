//! Tests of the membership in a consumer group: each plays the coordinator and the application.

use milena_types::Timestamp;
use milena_wire::messages::consumer_group_heartbeat_response as response;

use super::*;

struct Test {
    member: Reconciler,
    now: Instant,
    topic_id: TopicId,
}

fn topic() -> TopicName {
    TopicName::new("t").unwrap()
}

fn show(action: &Action) -> Option<String> {
    let indexes = |all: &BTreeSet<TopicPartition>| {
        all.iter().map(|at| at.partition.get()).collect::<Vec<_>>()
    };
    Some(match action {
        Action::ConsumerHeartbeat(_, request) => match &request.topic_partitions {
            None => format!("beat {}", request.member_epoch),
            Some(held) => {
                let held: Vec<_> = held.iter().flat_map(|topic| &topic.partitions).collect();
                format!("beat {} {held:?}", request.member_epoch)
            }
        },
        Action::ConsumerLeave(request) => format!("leave {}", request.member_epoch),
        Action::Resolve(_) => "resolve".to_owned(),
        Action::Assign(all) => format!("assign {:?}", indexes(all)),
        Action::Revoke(all) => format!("revoke {:?}", indexes(all)),
        Action::Lose(all) => format!("lose {:?}", indexes(all)),
        Action::Fail(error) => format!("fail {:?}", error.code()?),
        _ => return None,
    })
}

impl Test {
    /// A member of epoch 1 that reads partitions 0 and 1, and waits for the answer to a heartbeat.
    fn reading(instance: Option<&str>) -> Test {
        let settings = Settings {
            group: "g".to_owned(),
            instance: instance.map(str::to_owned),
            rack: None,
            session_timeout: Duration::from_secs(45),
            rebalance_timeout: Duration::from_secs(300),
            heartbeat_interval: Duration::from_secs(3),
            retry_backoff: Duration::from_millis(100),
            retry_backoff_max: Duration::from_secs(1),
            assignors: Vec::new(),
            is_cooperative: true,
        };
        let member = Reconciler::new(settings, None, 7);
        let mut test = Test {
            member,
            now: Instant(1_000_000_000),
            topic_id: TopicId::from_entropy(1, 1),
        };
        assert_eq!(test.feed(Event::Subscribed([topic()].into())), "beat 0 []");
        assert_eq!(test.answer(1, &[0, 1]), "beat 1 [0, 1], resolve");
        assert_eq!(test.resolve(), "assign [0, 1]");
        test
    }

    fn feed(&mut self, event: Event) -> String {
        let mut actions = Vec::new();
        self.member.on_event(
            event,
            Now {
                monotonic: self.now,
                wall: Timestamp(0),
            },
            &mut actions,
        );

        actions
            .iter()
            .filter_map(show)
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn wait(&mut self) -> String {
        self.now = self.member.next_deadline().expect("there is a deadline");
        self.feed(Event::Timer)
    }

    fn resolve(&mut self) -> String {
        self.feed(Event::Resolved([(self.topic_id, topic())].into()))
    }

    fn answer(&mut self, member_epoch: i32, partitions: &[i32]) -> String {
        let topic_id = self.topic_id;
        let partitions = partitions.to_vec();
        let topic_partitions = vec![response::TopicPartitions {
            topic_id,
            partitions,
            ..Default::default()
        }];

        let answer = ConsumerGroupHeartbeatResponse {
            member_epoch,
            heartbeat_interval_ms: 5000,
            assignment: Some(response::Assignment {
                topic_partitions,
                ..Default::default()
            }),
            ..Default::default()
        };
        self.feed(Event::ConsumerHeartbeat(self.member.attempt, Ok(answer)))
    }

    fn refuse(&mut self, code: ErrorCode) -> String {
        self.feed(Event::ConsumerHeartbeat(
            self.member.attempt,
            Err(ClientError::api("", code.code())),
        ))
    }
}

#[test]
fn a_revoked_partition_is_reported_until_the_application_has_finished_with_it() {
    let mut test = Test::reading(None);
    assert_eq!(test.answer(1, &[0]), "revoke [1], beat 1 [0, 1]");
    assert_eq!(test.answer(1, &[0]), "");
    assert_eq!(test.feed(Event::Released), "assign [], beat 1 [0]");
    assert_eq!(test.answer(2, &[0, 2]), "assign [2], beat 2 [0, 2]");
}

#[test]
fn a_heartbeat_has_all_fields_only_after_a_change_or_an_error() {
    let mut test = Test::reading(None);
    assert_eq!(test.answer(1, &[0, 1]), "");
    assert_eq!(test.wait(), "beat 1");
    assert_eq!(test.refuse(ErrorCode::NotCoordinator), "");
    assert_eq!(test.wait(), "beat 1 [0, 1]");
    assert_eq!(test.answer(1, &[0, 1]), "");
    assert_eq!(
        test.feed(Event::CommitRefused(1, ErrorCode::StaleMemberEpoch)),
        "beat 1 [0, 1]"
    );
}

#[test]
fn a_fenced_member_joins_again_after_the_application_has_seen_the_loss() {
    for code in [
        ErrorCode::FencedMemberEpoch,
        ErrorCode::UnknownMemberId,
        ErrorCode::GroupIdNotFound,
    ] {
        let mut test = Test::reading(None);
        assert_eq!(test.refuse(code), "lose [0, 1]");
        assert_eq!(test.member.next_deadline(), None);
        assert_eq!(test.feed(Event::Released), "");
        assert_eq!(test.wait(), "beat 0 []");
        assert_eq!(
            test.refuse(ErrorCode::GroupIdNotFound),
            "fail GroupIdNotFound"
        );
    }
}

#[test]
fn partitions_of_a_recreated_topic_are_revoked_before_the_new_ones_are_read() {
    let mut test = Test::reading(None);
    test.topic_id = TopicId::from_entropy(2, 2);
    assert_eq!(
        test.answer(1, &[0]),
        "revoke [0, 1], beat 1 [0, 1, 0], resolve"
    );
    assert_eq!(test.feed(Event::Resolved(BTreeMap::new())), "");
    assert_eq!(test.wait(), "resolve");
    assert_eq!(test.resolve(), "");
    assert_eq!(test.feed(Event::Released), "assign [0]");
}

#[test]
fn a_slow_application_leaves_and_only_a_static_member_keeps_its_id() {
    for (instance, left) in [
        (None, "leave -1, lose [0, 1]"),
        (Some("i"), "leave -2, lose [0, 1]"),
    ] {
        let mut test = Test::reading(instance);
        let id = test.member.member_id.clone();
        assert_eq!(test.feed(Event::Overdue), left);
        assert_eq!(test.feed(Event::Released), "beat 0 []");
        assert_eq!(test.member.member_id == id, instance.is_some());
    }
}

#[test]
fn topics_replace_a_pattern() {
    let mut test = Test::reading(None);
    assert_eq!(test.feed(Event::SubscribedToPattern("t.*".to_owned())), "");
    assert_eq!(
        test.member.full_request().subscribed_topic_regex.as_deref(),
        Some("t.*")
    );
    assert_eq!(
        test.feed(Event::Subscribed([TopicName::new("u").unwrap()].into())),
        "revoke [0, 1]"
    );
    assert_eq!(
        test.member.full_request().subscribed_topic_regex.as_deref(),
        Some("")
    );
}
