//! Lists, describes and deletes groups, and deletes offsets.

use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};

use super::offsets::commit;
use super::{SETTINGS, World, member_of};
use crate::{Reply, Request};

/// A world with the empty group `tool`, and `g` with the member `a` and an offset of `orders-0`.
fn world_with_groups() -> World {
    let mut world = World::new(SETTINGS);
    world.ask(Request::OffsetCommit {
        version: 8,
        request: commit_to("tool"),
    });
    world.ask(Request::OffsetCommit {
        version: 8,
        request: commit_to("g"),
    });
    member_of(&mut world, "g", "consumer");
    world
}

fn commit_to(group_id: &'static str) -> OffsetCommitRequest {
    OffsetCommitRequest {
        group_id: Str::from(group_id),
        ..commit(TopicId::default(), 5, "")
    }
}

fn listed(world: &mut World, states: &[&'static str], types: &[&'static str]) -> Vec<String> {
    let filter = |names: &[&'static str]| names.iter().map(|name| Str::from(*name)).collect();
    let request = ListGroupsRequest {
        states_filter: filter(states),
        types_filter: filter(types),
        ..ListGroupsRequest::default()
    };
    let Reply::ListGroups(groups) = world.ask(Request::ListGroups(request)) else {
        panic!("another reply")
    };

    let told = groups.iter().map(|group| {
        let state = &group.group_state;
        let kind = &group.group_type;
        format!(
            "{} {state} {kind} {:?}",
            group.group_id, group.protocol_type
        )
    });
    told.collect()
}

#[test]
fn groups_are_listed_by_state_and_type() {
    let mut world = world_with_groups();
    let g = r#"g Stable classic "consumer""#;
    let tool = r#"tool Empty classic """#;
    assert_eq!(listed(&mut world, &[], &[]), [g, tool]);
    assert_eq!(listed(&mut world, &["stable", "Dead"], &[]), [g]);
    assert_eq!(listed(&mut world, &[" EMPTY "], &["Classic"]), [tool]);
    assert!(listed(&mut world, &[], &["consumer"]).is_empty());
    assert!(listed(&mut world, &["nonsense"], &[]).is_empty());
}

#[test]
fn a_group_is_described_with_its_members() {
    let mut world = world_with_groups();
    let mut describe = |version, group_id: &'static str| match world.ask(Request::DescribeGroup {
        version,
        group_id: Str::from(group_id),
    }) {
        Reply::DescribeGroup(described) => described,
        other => panic!("{other:?}"),
    };
    let described = describe(5, "g");
    assert_eq!(
        (&*described.group_state, &*described.protocol_data),
        ("Stable", "range")
    );
    let member = &described.members[0];
    assert_eq!(
        (&*member.client_id, &*member.client_host),
        ("a", "/10.0.0.1")
    );
    assert_eq!(member.member_assignment, "P0");
    assert!(!member.member_metadata.is_empty());

    let absent = describe(5, "nothing");
    assert_eq!((&*absent.group_state, absent.error_code), ("Dead", 0));
    let absent = describe(6, "nothing");
    assert_eq!(absent.error_code, ErrorCode::GroupIdNotFound as i16);
    assert_eq!(
        absent.error_message.as_deref(),
        Some("Group nothing not found.")
    );
}

fn delete(world: &mut World, group_id: &'static str) -> Option<ErrorCode> {
    let Reply::DeleteGroup(result) = world.ask(Request::DeleteGroup(Str::from(group_id))) else {
        panic!("another reply")
    };
    ErrorCode::from_wire(result.error_code).filter(|code| *code != ErrorCode::None)
}

#[test]
fn only_empty_groups_are_deleted() {
    let mut world = world_with_groups();
    assert_eq!(delete(&mut world, "g"), Some(ErrorCode::NonEmptyGroup));
    assert_eq!(
        delete(&mut world, "nothing"),
        Some(ErrorCode::GroupIdNotFound)
    );
    assert_eq!(delete(&mut world, "tool"), None);
    assert_eq!(delete(&mut world, "tool"), Some(ErrorCode::GroupIdNotFound));
    world.fail_over();
    assert_eq!(listed(&mut world, &[], &[]).len(), 1);
}

/// The top-level error and that of the partition.
fn delete_offset(
    world: &mut World,
    group_id: &'static str,
    topic: &'static str,
) -> (i16, Option<i16>) {
    let partitions = vec![OffsetDeleteRequestPartition::default()];
    let topic = OffsetDeleteRequestTopic {
        name: Str::from(topic),
        partitions,
    };
    let request = OffsetDeleteRequest {
        group_id: Str::from(group_id),
        topics: vec![topic],
    };
    let Reply::OffsetDelete(response) = world.ask(Request::OffsetDelete(request)) else {
        panic!("another reply")
    };

    (
        response.error_code,
        response
            .topics
            .first()
            .map(|topic| topic.partitions[0].error_code),
    )
}

#[test]
fn offsets_of_topics_that_a_group_consumes_are_not_deleted() {
    let mut world = world_with_groups();
    let subscribed = ErrorCode::GroupSubscribedToTopic as i16;
    assert_eq!(
        delete_offset(&mut world, "g", "orders"),
        (0, Some(subscribed))
    );
    assert_eq!(delete_offset(&mut world, "g", "payments"), (0, Some(0)));
    assert_eq!(
        delete_offset(&mut world, "nothing", "orders"),
        (ErrorCode::GroupIdNotFound as i16, None)
    );
    assert_eq!(delete_offset(&mut world, "tool", "orders"), (0, Some(0)));
    assert_eq!(
        listed(&mut world, &[], &[]).len(),
        2,
        "the group outlives its last offset"
    );
    member_of(&mut world, "workers", "connect");
    assert_eq!(
        delete_offset(&mut world, "workers", "orders"),
        (ErrorCode::NonEmptyGroup as i16, None)
    );
}
