//! What groups of other types than the classic one have in common.

use std::time::Duration;

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
use milena_wire::messages::consumer_group_metadata_key::ConsumerGroupMetadataKey;
use milena_wire::messages::consumer_group_target_assignment_metadata_key::ConsumerGroupTargetAssignmentMetadataKey;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::share_group_metadata_key::ShareGroupMetadataKey;

use super::offsets::{commit, commit_error, fetched};
use super::{SETTINGS, World, caller, protocols};
use crate::{Record, Reply, Request};

const TOPIC: milena_types::TopicId = milena_types::Uuid([1; 16]);

fn group_id() -> Str {
    Str::from("g")
}

/// A consumer group (KIP-848) without members.
fn consumer_group() -> [Record; 2] {
    let epoch = ConsumerGroupMetadataKey {
        group_id: group_id(),
    };
    let assignment = ConsumerGroupTargetAssignmentMetadataKey {
        group_id: group_id(),
    };
    [
        Record::Plain(GroupRecord::ConsumerGroupMetadata(
            epoch,
            Some(Default::default()),
        )),
        Record::Plain(GroupRecord::ConsumerGroupTargetAssignmentMetadata(
            assignment,
            Some(Default::default()),
        )),
    ]
}

fn member(exists: bool) -> Record {
    let key = ConsumerGroupMemberMetadataKey {
        group_id: group_id(),
        member_id: Str::from("m"),
    };
    Record::Plain(GroupRecord::ConsumerGroupMemberMetadata(
        key,
        exists.then(Default::default),
    ))
}

fn share_group() -> Record {
    let key = ShareGroupMetadataKey {
        group_id: group_id(),
    };
    Record::Plain(GroupRecord::ShareGroupMetadata(
        key,
        Some(Default::default()),
    ))
}

fn names(log: &[Record]) -> Vec<&'static str> {
    let name = |record: &Record| match record {
        Record::Plain(record) => record.name(),
        other => panic!("{other:?}"),
    };
    log.iter().map(name).collect()
}

/// The error of a JoinGroup request, if it is answered at once.
fn join(world: &mut World) -> Option<ErrorCode> {
    world.send(Request::JoinGroup {
        caller: caller("a", 3),
        entropy: [0, 0],
        request: JoinGroupRequest {
            group_id: group_id(),
            session_timeout_ms: 10_000,
            protocol_type: Str::from("consumer"),
            protocols: protocols(&["range"], &["orders"]),
            ..JoinGroupRequest::default()
        },
    });

    match world.replies.pop() {
        Some((_, Reply::JoinGroup(response))) => ErrorCode::from_wire(response.error_code),
        other => {
            assert_eq!(other, None);
            None
        }
    }
}

fn listed(world: &mut World) -> Vec<String> {
    let Reply::ListGroups(groups) = world.ask(Request::ListGroups(Default::default())) else {
        panic!("another reply")
    };

    groups
        .iter()
        .map(|group| format!("{} {}", group.group_type, group.group_state))
        .collect()
}

#[test]
fn requests_of_strangers_to_a_consumer_group_with_members_are_refused() {
    let mut world = World::with_log(SETTINGS, [&consumer_group()[..], &[member(true)]].concat());
    assert_eq!(listed(&mut world), ["consumer Stable"]);
    let beat = HeartbeatRequest {
        group_id: group_id(),
        member_id: Str::from("x"),
        ..Default::default()
    };
    let Reply::Heartbeat(response) = world.ask(Request::Heartbeat(beat)) else {
        panic!("another reply")
    };

    assert_eq!(response.error_code, ErrorCode::UnknownMemberId as i16);
    let request = OffsetCommitRequest {
        member_id: Str::from("x"),
        ..commit(TOPIC, 5, "")
    };
    assert_eq!(
        commit_error(&mut world, request),
        ErrorCode::UnknownMemberId as i16
    );

    let Reply::DeleteGroup(result) = world.ask(Request::DeleteGroup(group_id())) else {
        panic!("another reply")
    };

    assert_eq!(result.error_code, ErrorCode::NonEmptyGroup as i16);
    let describe = Request::DescribeGroup {
        version: 6,
        group_id: group_id(),
    };
    let Reply::DescribeGroup(described) = world.ask(describe) else {
        panic!("another reply")
    };

    assert_eq!(
        described.error_message.as_deref(),
        Some("Group g is not a classic group.")
    );
    assert_eq!(world.log.len(), 3);
}

#[test]
fn an_empty_consumer_group_expires_with_its_last_offset() {
    let mut world = World::with_log(SETTINGS, consumer_group().to_vec());
    assert_eq!(commit_error(&mut world, commit(TOPIC, 5, "")), 0);
    world.pass(Duration::from_secs(6 * 24 * 3600));
    assert_eq!(fetched(&mut world, TOPIC).0, 5);
    assert_eq!(listed(&mut world), ["consumer Empty"]);
    world.pass(Duration::from_secs(2 * 24 * 3600));
    assert!(world.groups.groups.is_empty());
}

#[test]
fn an_empty_consumer_group_becomes_a_classic_one_when_a_classic_member_joins() {
    let log = [&consumer_group()[..], &[member(true), member(false)]].concat();
    let mut world = World::with_log(SETTINGS, log);
    commit_error(&mut world, commit(TOPIC, 5, ""));
    assert_eq!(join(&mut world), None);

    let tombstones = [
        "ConsumerGroupTargetAssignmentMetadata",
        "ConsumerGroupMetadata",
    ];
    assert_eq!(names(&world.log[5..7]), tombstones);
    assert_eq!(names(&world.log[7..]), ["GroupMetadata"]);
    assert_eq!(listed(&mut world), ["classic PreparingRebalance"]);
    world.fail_over();
    assert_eq!(listed(&mut world), ["classic Empty"]);
    assert_eq!(fetched(&mut world, TOPIC).0, 5);
}

#[test]
fn an_empty_consumer_group_is_deleted_with_all_its_records() {
    let mut world = World::with_log(SETTINGS, consumer_group().to_vec());
    commit_error(&mut world, commit(TOPIC, 5, ""));
    let deleted = world.ask(Request::DeleteGroup(group_id()));
    assert!(matches!(deleted, Reply::DeleteGroup(result) if result.error_code == 0));

    let tombstones = [
        "OffsetCommit",
        "ConsumerGroupTargetAssignmentMetadata",
        "ConsumerGroupMetadata",
    ];
    assert_eq!(names(&world.log[3..]), tombstones);
    assert!(world.groups.groups.is_empty());
}

#[test]
fn an_empty_share_group_keeps_its_type_and_never_expires() {
    let mut world = World::with_log(SETTINGS, vec![share_group()]);
    assert_eq!(join(&mut world), Some(ErrorCode::InconsistentGroupProtocol));
    assert_eq!(
        commit_error(&mut world, commit(TOPIC, 5, "")),
        ErrorCode::GroupIdNotFound as i16
    );

    world.pass(Duration::from_secs(8 * 24 * 3600));
    assert_eq!(listed(&mut world), ["share Empty"]);
}

/// Kafka converts groups in both directions (KIP-848).
#[test]
fn the_last_type_counts() {
    let classic = super::records::group(Default::default());
    let deleted = super::records::deleted_group();
    let mut world = World::with_log(
        SETTINGS,
        [&consumer_group()[..], std::slice::from_ref(&classic)].concat(),
    );
    assert_eq!(listed(&mut world), ["classic Empty"]);
    world = World::with_log(
        SETTINGS,
        [&[classic, deleted], &consumer_group()[..]].concat(),
    );
    assert_eq!(listed(&mut world), ["consumer Empty"]);
}
