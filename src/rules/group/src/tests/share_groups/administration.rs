//! Setting and deleting the offsets of share groups, and deleting the groups.

use milena_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use milena_wire::messages::delete_share_group_offsets_request::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};

use super::*;

const OK: ErrorCode = ErrorCode::None;
const UNKNOWN: ErrorCode = ErrorCode::UnknownTopicOrPartition;
const UNAVAILABLE: ErrorCode = ErrorCode::CoordinatorNotAvailable;
const BUSY: ErrorCode = ErrorCode::CoordinatorLoadInProgress;

/// A group that has consumed `jobs`, and has no members.
fn abandoned_world() -> World {
    let mut world = world_with_member();
    world.share_step(brief("a", -1)).unwrap();
    world
}

pub(super) fn alter(offsets: &[(&str, i32, i64)]) -> Request {
    let mut topics = Vec::new();
    for &(name, partition_index, start_offset) in offsets {
        let partition = AlterShareGroupOffsetsRequestPartition {
            partition_index,
            start_offset,
            ..Default::default()
        };
        topics.push(AlterShareGroupOffsetsRequestTopic {
            topic_name: Str::copy_from(name),
            partitions: vec![partition],
            ..Default::default()
        });
    }

    Request::AlterShareOffsets(AlterShareGroupOffsetsRequest {
        group_id: Str::from("g"),
        topics,
        ..Default::default()
    })
}

pub(super) fn delete_offsets(names: &[&str]) -> Request {
    let topics = names
        .iter()
        .map(|name| DeleteShareGroupOffsetsRequestTopic {
            topic_name: Str::copy_from(name),
            ..Default::default()
        });
    Request::DeleteShareOffsets(DeleteShareGroupOffsetsRequest {
        group_id: Str::from("g"),
        topics: topics.collect(),
        ..Default::default()
    })
}

pub(super) fn delete_group() -> Request {
    Request::DeleteShareGroup(Str::from("g"))
}

/// The error of the last reply, or the codes of its parts.
fn codes(world: &mut World) -> Result<Vec<ErrorCode>, ErrorCode> {
    let (code, parts): (i16, Vec<i16>) = match world.replies.pop().expect("there is a reply").1 {
        Reply::AlterShareOffsets(response) => {
            let parts = response.responses.iter().flat_map(|it| &it.partitions);
            (response.error_code, parts.map(|it| it.error_code).collect())
        }
        Reply::DeleteShareOffsets(response) => {
            let parts = response.responses.iter();
            (response.error_code, parts.map(|it| it.error_code).collect())
        }
        Reply::DeleteGroup(result) => (result.error_code, Vec::new()),
        other => panic!("{other:?}"),
    };

    result(code)?;
    Ok(parts.into_iter().filter_map(ErrorCode::from_wire).collect())
}

#[test]
fn offsets_that_are_set_before_the_first_member_joins_stay() {
    let mut world = world();
    let offsets = [
        ("jobs", 0, 7),
        ("jobs", 1, 8),
        ("jobs", 2, 0),
        ("other", 0, 0),
        ("mails", 0, -2),
    ];
    world.send(alter(&offsets));
    assert_eq!(world.replies, []);

    let change = world.report(&[]);
    assert_eq!(start_offsets(&change), [(0, Some(7)), (1, Some(8))]);
    let expected = vec![OK, OK, UNKNOWN, UNKNOWN, ErrorCode::InvalidRequest];
    assert_eq!(codes(&mut world), Ok(expected));

    assert_eq!(world.share_step(join("a")), Ok((3, Some(vec![0, 1]))));
    assert_eq!(world.state_changes, []);
}

#[test]
fn a_reset_of_only_unknown_topics_creates_no_group() {
    let mut world = world();
    world.send(alter(&[("other", 0, 0)]));
    assert_eq!(codes(&mut world), Ok(vec![UNKNOWN]));
    assert_eq!(world.log, []);

    world.send(delete_group());
    assert_eq!(codes(&mut world), Err(ErrorCode::GroupIdNotFound));
}

#[test]
fn a_failed_reset_is_reported_and_does_not_make_the_partition_start_over() {
    let mut world = abandoned_world();
    world.send(alter(&[("jobs", 0, 7), ("mails", 0, 1)]));
    assert!(world.report(&[JOBS]).state_epoch > 2);
    assert_eq!(codes(&mut world), Ok(vec![UNAVAILABLE, OK]));

    world.fail_over();
    assert_eq!(world.share_step(join("a")), Ok((5, Some(vec![0, 1]))));
    assert_eq!(world.state_changes, []);
}

#[test]
fn administration_needs_an_empty_group_without_a_running_change() {
    for request in [alter(&[]), delete_offsets(&[]), delete_group()] {
        let mut world = world_with_member();
        world.send(request.clone());
        assert_eq!(codes(&mut world), Err(ErrorCode::NonEmptyGroup));

        let mut world = abandoned_world();
        world.send(alter(&[("jobs", 0, 7)]));
        world.send(request);
        assert_eq!(codes(&mut world), Err(BUSY));
    }
}

#[test]
fn nothing_is_deleted_of_a_group_that_does_not_exist() {
    let mut world = world();
    for request in [delete_offsets(&["jobs"]), delete_group()] {
        world.send(request);
        assert_eq!(codes(&mut world), Err(ErrorCode::GroupIdNotFound));
    }
    assert_eq!(world.log, []);
}

#[test]
fn a_topic_whose_offsets_were_deleted_is_initialized_again_afterwards() {
    let mut world = abandoned_world();
    world.send(delete_offsets(&["jobs", "mails", "other"]));
    assert_eq!(world.share_step(join("a")), Ok((5, Some(vec![]))));
    assert_eq!(world.state_changes.len(), 1);

    assert_eq!(start_offsets(&world.report(&[])), [(0, None), (1, None)]);
    assert_eq!(codes(&mut world), Ok(vec![OK, UNKNOWN, UNKNOWN]));

    world.share_step(brief("a", 5)).unwrap();
    let change = world.report(&[]);
    assert_eq!(start_offsets(&change), [(0, Some(-1)), (1, Some(-1))]);
}

#[test]
fn a_deletion_of_unknown_fate_delays_the_next_initialization() {
    for is_failover in [false, true] {
        let mut world = abandoned_world();
        world.send(delete_offsets(&["jobs"]));
        if is_failover {
            world.fail_over();
        }
        world.report(&[JOBS]);

        world.pass(29 * SECOND);
        world.send(alter(&[("jobs", 0, 7)]));
        assert_eq!(codes(&mut world), Err(BUSY));
        world.share_step(join("a")).unwrap();
        assert_eq!(world.state_changes, []);

        world.pass(SECOND);
        world.share_step(join("a")).unwrap();
        assert_eq!(world.state_changes.len(), 1);
    }
}

#[test]
fn a_group_is_deleted_only_after_its_state() {
    let mut world = abandoned_world();
    let reply = world.ask(Request::DeleteGroup(Str::from("g")));
    assert_eq!(reply, Reply::HasShareState);

    world.send(delete_group());
    world.report(&[JOBS]);
    assert_eq!(codes(&mut world), Err(UNAVAILABLE));

    world.fail_over();
    world.send(delete_group());
    assert_eq!(start_offsets(&world.report(&[])), [(0, None), (1, None)]);
    assert_eq!(codes(&mut world), Ok(vec![]));

    assert!(world.groups.groups.is_empty());
    assert_eq!(
        names(&world.log[world.log.len() - 3..]),
        [
            "-TargetAssignmentMetadata",
            "-StatePartitionMetadata",
            "-Metadata"
        ]
    );
}

#[test]
fn a_group_without_state_is_deleted_at_once() {
    let mut world = world();
    world.share_step(subscribe("a", 0, &["other"])).unwrap();
    world.share_step(brief("a", -1)).unwrap();

    world.send(Request::DeleteGroup(Str::from("g")));
    assert_eq!(codes(&mut world), Ok(vec![]));
    assert!(world.groups.groups.is_empty());
}

#[test]
fn a_member_that_joins_during_the_deletion_keeps_the_group() {
    let mut world = abandoned_world();
    world.send(delete_group());
    world.share_step(join("a")).unwrap();

    world.report(&[]);
    assert_eq!(codes(&mut world), Err(ErrorCode::NonEmptyGroup));
    assert_eq!(world.share_group().members.len(), 1);
}
