//! Commits, reads and expires offsets.

use std::time::Duration;

use milena_types::{TopicId, TopicName, Uuid};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_commit_value::OffsetCommitValue;
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};

use super::joining::TWO_MEMBERS;
use super::story::story;
use super::{SETTINGS, World, beat, member_of};
use crate::{Record, Reply, Request};

const OLD: TopicId = Uuid([1; 16]);
const NEW: TopicId = Uuid([2; 16]);

/// A commit by a client that belongs to no group.
pub(super) fn commit(topic_id: TopicId, offset: i64, metadata: &str) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition {
        partition_index: 0,
        committed_offset: offset,
        committed_leader_epoch: 7,
        committed_metadata: Some(Str::copy_from(metadata)),
        ..OffsetCommitRequestPartition::default()
    };

    let topic = OffsetCommitRequestTopic {
        name: Str::from("orders"),
        topic_id,
        partitions: vec![partition],
        ..OffsetCommitRequestTopic::default()
    };
    OffsetCommitRequest {
        group_id: Str::from("g"),
        topics: vec![topic],
        ..OffsetCommitRequest::default()
    }
}

/// The error of a commit of one partition.
pub(super) fn commit_error(world: &mut World, request: OffsetCommitRequest) -> i16 {
    match world.ask(Request::OffsetCommit {
        version: 8,
        request,
    }) {
        Reply::OffsetCommit(response) => response.topics[0].partitions[0].error_code,
        other => panic!("{other:?}"),
    }
}

/// The offset, leader epoch and metadata of `orders-0`.
pub(super) fn fetched(world: &mut World, topic_id: TopicId) -> (i64, i32, String) {
    let topic = OffsetFetchRequestTopics {
        name: Str::from("orders"),
        topic_id,
        partition_indexes: vec![0],
        ..OffsetFetchRequestTopics::default()
    };
    let group = OffsetFetchRequestGroup {
        group_id: Str::from("g"),
        topics: Some(vec![topic]),
        ..OffsetFetchRequestGroup::default()
    };

    match world.ask(Request::OffsetFetch {
        group,
        require_stable: true,
    }) {
        Reply::OffsetFetch(response) => {
            let partition = &response.topics[0].partitions[0];
            let metadata = partition.metadata.as_ref().unwrap().to_string();
            (
                partition.committed_offset,
                partition.committed_leader_epoch,
                metadata,
            )
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn members_commit_offsets_and_the_next_ones_read_them() {
    story(&format!(
        "{TWO_MEMBERS}
        > a commits orders-0=5 orders-1=6
        a: ok ok
        log: g orders-0 5
        log: g orders-1 6
        > a commits orders-0=7
        a: ok
        log: g orders-0 7
        > another broker takes over
        > b fetches partitions=orders-0,orders-1,orders-2
        b: orders-0=7 orders-1=6 orders-2=-1
        > b fetches
        b: orders-0=7 orders-1=6
        > b fetches group=other partitions=orders-0
        b: orders-0=-1
        > b fetches group=other
        b: nothing"
    ));
}

#[test]
fn commits_of_other_generations_and_strangers_change_nothing() {
    story(&format!(
        "{TWO_MEMBERS}
        > a commits orders-0=5 generation=0
        a: ILLEGAL_GENERATION
        > stranger commits orders-0=5
        stranger: UNKNOWN_MEMBER_ID
        > a commits orders-0=5 group=other
        a: GROUP_ID_NOT_FOUND
        > a commits orders-0=5 group=other version=8
        a: ILLEGAL_GENERATION
        > a fetches
        a: nothing"
    ));
}

#[test]
fn members_may_commit_until_they_have_joined_again() {
    story(&format!(
        "{TWO_MEMBERS}
        > b joins topics=orders,payments
        > a commits orders-0=5
        a: ok
        log: g orders-0 5
        > a joins
        a: generation 2, range, leader a of a b
        b: generation 2, range, leader a
        > a commits orders-0=6
        a: REBALANCE_IN_PROGRESS
        > a commits orders-0=6 generation=1
        a: ILLEGAL_GENERATION"
    ));
}

#[test]
fn a_commit_counts_as_a_heartbeat() {
    story(&format!(
        "{TWO_MEMBERS}
        > 6 s pass
        > a commits orders-0=5
        a: ok
        log: g orders-0 5
        > b beats
        b: ok
        > 9 s pass
        > a beats
        a: ok"
    ));
}

#[test]
fn clients_without_a_group_commit_as_long_as_there_are_no_members() {
    story(
        "
        > tool commits orders-0=5
        tool: ok
        log: g orders-0 5
        > a joins version=3
        > tool commits orders-0=6
        tool: UNKNOWN_MEMBER_ID
        > 3 s pass
        a: generation 1, range, leader a of a
        > a leaves
        a: ok
        log: g generation 2 is empty
        > tool commits orders-0=7
        tool: ok
        log: g orders-0 7",
    );
}

#[test]
fn an_offset_is_returned_with_everything_that_was_committed() {
    let mut world = World::new(SETTINGS);
    assert_eq!(commit_error(&mut world, commit(OLD, 5, "a note")), 0);
    assert_eq!(fetched(&mut world, OLD), (5, 7, "a note".to_owned()));
    world.fail_over();
    assert_eq!(fetched(&mut world, OLD), (5, 7, "a note".to_owned()));
}

/// Kafka counts UTF-16 units.
#[test]
fn long_metadata_are_refused() {
    let mut world = World::new(SETTINGS);
    let longest = "ü".repeat(SETTINGS.offset_metadata_max_bytes);
    assert_eq!(commit_error(&mut world, commit(OLD, 5, &longest)), 0);
    assert_eq!(
        commit_error(&mut world, commit(OLD, 6, &format!("{longest}a"))),
        12
    );
    assert_eq!(fetched(&mut world, OLD).0, 5);
}

#[test]
fn offsets_of_a_deleted_topic_do_not_count_for_its_successor() {
    let mut world = World::new(SETTINGS);
    commit_error(&mut world, commit(OLD, 5, ""));
    assert_eq!(fetched(&mut world, NEW).0, -1);
    let orders = TopicName::new("orders").unwrap();
    let other = TopicName::new("payments").unwrap();
    world.ask(Request::TopicsDeleted(vec![
        (other, OLD),
        (orders.clone(), NEW),
    ]));
    assert_eq!(fetched(&mut world, OLD).0, 5);
    commit_error(&mut world, commit(NEW, 6, ""));
    world.ask(Request::TopicsDeleted(vec![(orders.clone(), OLD)]));
    assert_eq!(fetched(&mut world, NEW).0, 6);
    world.ask(Request::TopicsDeleted(vec![(orders, NEW)]));
    assert_eq!(fetched(&mut world, NEW).0, -1);
}

#[test]
fn a_group_outlives_its_last_offset_until_it_is_deleted_or_expires() {
    let without_offsets = || {
        let mut world = World::new(SETTINGS);
        commit_error(&mut world, commit(OLD, 5, ""));
        let orders = TopicName::new("orders").unwrap();
        world.ask(Request::TopicsDeleted(vec![(orders, OLD)]));
        world.fail_over();
        world
    };

    let mut world = without_offsets();
    let reply = world.ask(Request::DeleteGroup(Str::from("g")));
    assert!(matches!(reply, Reply::DeleteGroup(result) if result.error_code == 0));
    assert!(world.groups.groups.is_empty());

    let mut world = without_offsets();
    world.pass(SETTINGS.offsets_retention_check_interval);
    assert!(world.groups.groups.is_empty());
}

#[test]
fn offsets_expire_after_the_last_commit_if_no_group_uses_them() {
    story(
        "
        > tool commits orders-0=5
        tool: ok
        log: g orders-0 5
        > 4 d pass
        > tool commits orders-1=5
        tool: ok
        log: g orders-1 5
        > 4 d pass
        log: g orders-0 is deleted
        > 4 d pass
        log: g orders-1 is deleted
        log: g is deleted",
    );
}

/// KIP-211.
#[test]
fn offsets_of_a_group_expire_when_it_has_been_empty_for_long() {
    story(
        "
        > a joins version=3 session=1800
        > 3 s pass
        a: generation 1, range, leader a of a
        > a syncs a=P0
        a: assigned \"P0\"
        log: g generation 1 a=P0
        > a commits orders-0=5
        a: ok
        log: g orders-0 5
        > 1799 s pass
        > a beats
        a: ok
        > 1 d pass
        log: g generation 2 is empty
        > 6 d pass
        > 1 d pass
        log: g orders-0 is deleted
        log: g is deleted",
    );
}

#[test]
fn offsets_of_a_live_group_expire_only_for_topics_that_it_does_not_consume() {
    let mut world = World::new(SETTINGS);
    let member_id = member_of(&mut world, "g", "consumer");
    let mut request = commit(OLD, 5, "");
    request.topics.push(OffsetCommitRequestTopic {
        name: Str::from("payments"),
        ..request.topics[0].clone()
    });
    request = OffsetCommitRequest {
        generation_id_or_member_epoch: 1,
        member_id: member_id.clone(),
        ..request
    };
    assert_eq!(commit_error(&mut world, request), 0);

    for _ in 0..8 * 24 {
        world.pass(Duration::from_secs(1799));
        beat(&mut world, "g", &member_id);
        world.pass(Duration::from_secs(1799));
        beat(&mut world, "g", &member_id);
    }

    let group = OffsetFetchRequestGroup {
        group_id: Str::from("g"),
        topics: None,
        ..Default::default()
    };
    let Reply::OffsetFetch(left) = world.ask(Request::OffsetFetch {
        group,
        require_stable: false,
    }) else {
        panic!("another reply")
    };

    assert_eq!(
        left.topics
            .iter()
            .map(|topic| &*topic.name)
            .collect::<Vec<_>>(),
        ["orders"]
    );
}

#[test]
fn clients_of_old_versions_choose_how_long_offsets_are_kept() {
    let mut world = World::new(SETTINGS);
    let request = OffsetCommitRequest {
        retention_time_ms: 3_600_000,
        ..commit(OLD, 5, "")
    };
    commit_error(&mut world, request);
    assert_eq!(world.log.last().map(Record::value_version), Some(1));
    world.pass(Duration::from_secs(3000));
    assert_eq!(fetched(&mut world, OLD).0, 5);
    world.pass(Duration::from_secs(1200));
    assert_eq!(fetched(&mut world, OLD).0, -1);
}

#[test]
fn many_offsets_expire_in_parts() {
    let record = |group: i32| {
        let key = OffsetCommitKey {
            group: Str::from(format!("g{group}")),
            ..OffsetCommitKey::default()
        };
        Record::Plain(GroupRecord::OffsetCommit(
            key,
            Some(OffsetCommitValue::default()),
        ))
    };
    let mut world = World::with_log(SETTINGS, (0..3000).map(record).collect());

    // the parts follow at once, but requests come first
    world.pass(SETTINGS.offsets_retention_check_interval + Duration::from_secs(1));
    assert!(world.groups.groups.is_empty());
}
