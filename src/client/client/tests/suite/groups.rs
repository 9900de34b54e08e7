//! Tests the administration of groups with two brokers in the same process.

use std::collections::BTreeSet;

use milena_client::{
    Client, CommittedOffset, GroupFilter, GroupState, GroupType, Isolation, Lag, MemberRef,
    OffsetSpec, PartitionLag,
};
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicName, TopicPartition};
use milena_wire::ApiKey;

use crate::support::{Brokers, Fault, Group, State};

struct Test {
    brokers: Brokers,
    client: Client,
}

impl Test {
    /// Starts brokers with the groups that `prepare` adds. Each partition has the offsets 10 to 99.
    fn new(prepare: impl FnOnce(&mut State)) -> Test {
        let brokers = Brokers::start();
        brokers.state().create("orders", 4);
        for partition in 0..4 {
            brokers.state().log("orders", partition).start = 10;
            brokers.append("orders", partition, 10..=99);
        }
        prepare(&mut brokers.state());

        let client = brokers.client();
        Test { brokers, client }
    }

    /// Runs `work` with the client to its end.
    fn run<T: Send + 'static, F>(&self, work: impl FnOnce(Client) -> F) -> T
    where
        F: Future<Output = T> + Send + 'static,
    {
        self.brokers.world.run(work(self.client.clone()))
    }
}

fn at(topic: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).unwrap(),
        partition: PartitionIndex(index),
    }
}

fn codes<T>(answers: milena_client::PerGroup<T>) -> Vec<(String, Option<ErrorCode>)> {
    let code = |answer: Result<T, milena_client::ClientError>| match answer {
        Ok(_) => None,
        Err(error) => Some(error.code().unwrap_or(ErrorCode::UnknownServerError)),
    };
    answers
        .into_iter()
        .map(|(group, answer)| (group, code(answer)))
        .collect()
}

#[test]
fn groups_of_all_types_and_brokers_are_listed() {
    let test = Test::new(|brokers| {
        brokers.add("a", Group::on(1).with_member("m", &[("orders", 0)]));
        brokers.add(
            "b",
            Group {
                kind: "Consumer",
                ..Group::on(2)
            },
        );

        brokers.add(
            "c",
            Group {
                kind: "Share",
                ..Group::on(2)
            },
        );

        brokers.add(
            "d",
            Group {
                kind: "Newer",
                ..Group::on(1)
            },
        );
    });
    let listed =
        test.run(async |client| client.list_groups(&GroupFilter::default()).await.unwrap());
    let shown: Vec<_> = listed
        .iter()
        .map(|group| (group.id.as_str(), group.group_type, group.coordinator.get()))
        .collect();

    let classic = GroupType::Classic;
    let consumer = GroupType::Consumer;
    assert_eq!(
        shown,
        [
            ("a", classic, 1),
            ("b", consumer, 2),
            ("c", GroupType::Share, 2),
            ("d", GroupType::Unknown, 1)
        ]
    );

    assert_eq!(
        (listed[0].state, listed[1].state),
        (GroupState::Stable, GroupState::Empty)
    );
}

#[test]
fn many_groups_are_asked_about_in_few_requests() {
    let test = Test::new(|brokers| {
        for index in 0..5_000 {
            let group = Group::on(1 + index % 2)
                .with_offsets((0..3).map(|partition| ("orders", partition, 15)));
            brokers.add(&format!("group-{index:04}"), group);
        }
    });

    let lag = test.run(async |client| {
        let groups = client.list_groups(&GroupFilter::default()).await.unwrap();
        let ids: Vec<String> = groups.into_iter().map(|group| group.id).collect();
        client
            .group_lag(&ids, Isolation::ReadUncommitted)
            .await
            .unwrap()
    });
    assert_eq!(lag.len(), 5_000);

    for group in lag.into_values() {
        let lag: Vec<_> = group
            .unwrap()
            .partitions
            .into_values()
            .map(|partition| records(&partition))
            .collect();
        assert_eq!(lag, [Some(85), Some(85), Some(85)]);
    }

    let asked = test.brokers.state().asked.clone();
    for (api, most) in [
        (ApiKey::ListGroups, 2),
        (ApiKey::FindCoordinator, 1),
        (ApiKey::DescribeGroups, 30),
        (ApiKey::OffsetFetch, 30),
        (ApiKey::ListOffsets, 4),
    ] {
        let count = asked[&api].len();
        assert!(count <= most, "{api}: {count} requests");
    }
}

fn records(partition: &PartitionLag) -> Option<u64> {
    if let Lag::Records(lag) = partition.lag {
        Some(lag)
    } else {
        None
    }
}

#[test]
fn older_brokers_are_asked_about_one_group_at_a_time() {
    let test = Test::new(|brokers| {
        brokers.are_old = true;
        brokers.add("a", Group::on(1).with_offsets([("orders", 0, 5)]));
        brokers.add("b", Group::on(2).with_offsets([("orders", 1, 6)]));
    });

    let (described, offsets) = test.run(async |client| {
        let described = client
            .describe_groups(&["a", "b", "missing"])
            .await
            .unwrap();

        (
            described,
            client
                .committed_offsets(&["a", "b", "missing"])
                .await
                .unwrap(),
        )
    });

    let found = |group: &str| {
        offsets[group]
            .as_ref()
            .unwrap()
            .values()
            .map(|committed| committed.offset)
            .collect::<Vec<_>>()
    };

    assert_eq!(
        (found("a"), found("b"), found("missing")),
        (vec![Offset(5)], vec![Offset(6)], vec![])
    );
    assert_eq!(
        codes(described)[2],
        ("missing".to_owned(), Some(ErrorCode::GroupIdNotFound))
    );
}

#[test]
fn groups_with_a_new_coordinator_are_found_again() {
    let test = Test::new(|brokers| {
        brokers.add("a", Group::on(1));
        brokers.add("b", Group::on(1));
    });
    test.run(async |client| codes(client.describe_groups(&["a", "b"]).await.unwrap()));
    test.brokers
        .state()
        .groups
        .get_mut("b")
        .unwrap()
        .coordinator = 2;
    test.brokers.state().asked.clear();

    let described = test.run(async |client| client.describe_groups(&["a", "b"]).await.unwrap());
    assert_eq!(described["b"].as_ref().unwrap().coordinator.get(), 2);
    assert_eq!(described["a"].as_ref().unwrap().coordinator.get(), 1);
    assert_eq!(
        test.brokers.state().asked[&ApiKey::DescribeGroups].len(),
        2,
        "only the moved group is asked about again"
    );
}

#[test]
fn groups_of_the_consumer_protocol_are_described() {
    let test = Test::new(|brokers| {
        let group = Group {
            kind: "Consumer",
            ..Group::on(2)
        };
        brokers.add(
            "new",
            group.with_member("m", &[("orders", 1), ("orders", 0)]),
        );
        brokers.add("old", Group::on(1).with_member("n", &[("orders", 2)]));

        brokers.add(
            "queue",
            Group {
                kind: "Share",
                ..Group::on(1)
            },
        );
    });

    let described = test.run(async |client| {
        client
            .describe_groups(&["new", "old", "queue"])
            .await
            .unwrap()
    });
    let new = described["new"].as_ref().unwrap();
    assert_eq!((new.group_type, new.epoch), (GroupType::Consumer, Some(3)));
    assert_eq!(
        new.members[0].assignment,
        Some(vec![at("orders", 0), at("orders", 1)])
    );

    let old = described["old"].as_ref().unwrap();
    assert_eq!((old.group_type, old.epoch), (GroupType::Classic, None));
    assert_eq!(old.members[0].assignment, Some(vec![at("orders", 2)]));
    assert_eq!(codes(described)[2].1, Some(ErrorCode::GroupIdNotFound));
}

#[test]
fn groups_are_deleted_even_if_the_answer_is_lost() {
    let test = Test::new(|brokers| {
        brokers.add("a", Group::on(1));
        brokers.add("b", Group::on(2).with_member("m", &[]));
        brokers
            .faults
            .push_back((ApiKey::DeleteGroups, Fault::LoseReply));
    });

    let deleted = test.run(async |client| codes(client.delete_groups(&["a", "b"]).await.unwrap()));
    assert_eq!(
        deleted,
        [
            ("a".to_owned(), None),
            ("b".to_owned(), Some(ErrorCode::NonEmptyGroup))
        ]
    );

    let missing = test.run(async |client| codes(client.delete_groups(&["a"]).await.unwrap()));
    assert_eq!(missing[0].1, Some(ErrorCode::GroupIdNotFound));
    assert!(test.brokers.state().groups.keys().eq(["b"]));
}

#[test]
fn a_coordinator_that_loads_its_groups_is_waited_for() {
    let test = Test::new(|brokers| {
        brokers.add("a", Group::on(1));
        for _ in 0..3 {
            let fault = Fault::Answer(ErrorCode::CoordinatorLoadInProgress);
            brokers.faults.push_back((ApiKey::DeleteGroups, fault));
        }
    });

    // such an answer means that nothing was done, so a missing group stays an error
    let deleted =
        test.run(async |client| codes(client.delete_groups(&["a", "typo"]).await.unwrap()));
    assert_eq!(
        deleted,
        [
            ("a".to_owned(), None),
            ("typo".to_owned(), Some(ErrorCode::GroupIdNotFound))
        ]
    );
}

#[test]
fn offsets_are_changed_and_deleted() {
    let test = Test::new(|brokers| {
        brokers.add("idle", Group::on(1).with_offsets([("orders", 0, 5)]));
        brokers.add("busy", Group::on(2).with_member("m", &[("orders", 0)]));
    });
    let offsets = [
        (at("orders", 0), 7),
        (at("orders", 1), 8),
        (at("orders", 9), 9),
    ]
    .map(|(partition, offset)| (partition, CommittedOffset::new(Offset(offset))));
    let (refused, busy, found) = test.run(async move |client| {
        let offsets = offsets.into();
        let refused = client.alter_offsets("idle", &offsets).await.unwrap();
        let busy = client.alter_offsets("busy", &offsets).await.unwrap_err();
        (
            refused,
            busy,
            client.committed_offsets(&["idle"]).await.unwrap(),
        )
    });
    assert_eq!(
        refused
            .iter()
            .map(|(at, _)| at.to_string())
            .collect::<Vec<_>>(),
        ["orders-9"]
    );
    assert_eq!(busy.code(), Some(ErrorCode::UnknownMemberId));
    let found: Vec<i64> = found["idle"]
        .as_ref()
        .unwrap()
        .values()
        .map(|committed| committed.offset.get())
        .collect();
    assert_eq!(found, [7, 8]);

    let partitions = BTreeSet::from([at("orders", 0), at("orders", 2)]);
    let (idle, busy) = test.run(async move |client| {
        let idle = client.delete_offsets("idle", &partitions).await.unwrap();
        (
            idle,
            client.delete_offsets("busy", &partitions).await.unwrap(),
        )
    });
    assert!(idle.is_empty());
    assert!(
        busy.iter()
            .all(|(_, error)| error.code() == Some(ErrorCode::GroupSubscribedToTopic))
    );
    assert_eq!(busy.len(), 2);
    assert!(
        test.brokers.state().groups["idle"]
            .offsets
            .keys()
            .eq([&("orders".to_owned(), 1)])
    );
}

#[test]
fn members_are_removed() {
    let test = Test::new(|brokers| {
        brokers.add(
            "g",
            Group::on(1).with_member("m", &[]).with_member("n", &[]),
        );
        brokers
            .faults
            .push_back((ApiKey::LeaveGroup, Fault::LoseReply));
    });

    let remove = |ids: &'static [&'static str]| {
        test.run(async move |client| {
            let members: Vec<MemberRef> = ids
                .iter()
                .map(|id| MemberRef::Id((*id).to_owned()))
                .collect();
            client
                .remove_members("g", &members, "maintenance")
                .await
                .unwrap()
                .len()
        })
    };
    assert_eq!(remove(&["m"]), 0, "the repeated request finds no member");
    assert_eq!(remove(&["m", "n"]), 1, "an unknown member is an error");
    assert!(test.brokers.state().groups["g"].members.is_empty());
}

#[test]
fn each_partition_has_its_own_lag() {
    let test = Test::new(|brokers| {
        let offsets = [
            ("orders", 0, 100),
            ("orders", 1, 9),
            ("orders", 3, 101),
            ("deleted", 0, 5),
        ];
        brokers.add(
            "g",
            Group::on(1)
                .with_member("m", &[("orders", 2)])
                .with_offsets(offsets),
        );
    });

    let lag = test.run(async |client| {
        client
            .group_lag(&["g"], Isolation::ReadUncommitted)
            .await
            .unwrap()
    });

    let shown: Vec<String> = lag["g"]
        .as_ref()
        .unwrap()
        .partitions
        .iter()
        .map(|(at, partition)| match &partition.lag {
            Lag::Records(lag) => format!("{at} {lag}"),
            Lag::NoCommit => format!("{at} no commit"),
            Lag::OutOfRange => format!("{at} out of range"),
            Lag::Unknown(error) => format!("{at} {}", error.code().unwrap()),
        })
        .collect();

    let expected = [
        "deleted-0 UNKNOWN_TOPIC_OR_PARTITION",
        "orders-0 0",
        "orders-1 out of range",
        "orders-2 no commit",
        "orders-3 out of range",
    ];
    assert_eq!(shown, expected);
}

#[test]
fn offsets_of_partitions_follow_their_leader() {
    let test = Test::new(|brokers| {
        let fault = Fault::Answer(ErrorCode::NotLeaderOrFollower);
        brokers.faults.push_back((ApiKey::ListOffsets, fault));
    });
    let partitions = BTreeSet::from([
        at("orders", 0),
        at("orders", 1),
        at("orders", 9),
        at("missing", 0),
    ]);
    let found = test.run(async move |client| {
        client
            .partition_offsets(&partitions, OffsetSpec::Latest, Isolation::ReadUncommitted)
            .await
            .unwrap()
    });
    let offsets: Vec<_> = found
        .into_values()
        .map(|found| found.map(|found| found.offset.get()).ok())
        .collect();
    assert_eq!(offsets, [None, Some(100), Some(100), None]);
}

#[test]
fn calls_can_run_in_any_task() {
    fn check(_: impl Send) {}

    let test = Test::new(|_| {});
    let client = test.client.clone();
    let offsets = Default::default();
    let partitions = BTreeSet::new();
    check(client.list_groups(&GroupFilter::default()));
    check(client.group_lag(&["g"], Isolation::ReadUncommitted));
    check(client.alter_offsets("g", &offsets));
    check(client.delete_offsets("g", &partitions));
    check(client.delete_groups(&["g"]));
    check(client.remove_members("g", &[], ""));
}
