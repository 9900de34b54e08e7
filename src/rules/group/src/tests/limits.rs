//! What a client can make the coordinator keep.

use std::time::Duration;

use bytes::Bytes;
use milena_machine::Decide;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::{SETTINGS, World, beat, caller, member_of, protocols};
use crate::{Reply, Request};

fn join(member_id: &Str, protocols: Vec<JoinGroupRequestProtocol>) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: Str::from("g"),
        session_timeout_ms: 10_000,
        protocol_type: Str::from("consumer"),
        member_id: member_id.clone(),
        protocols,
        ..JoinGroupRequest::default()
    }
}

/// Sends a JoinGroup request that is answered at once.
fn answer(
    world: &mut World,
    client_id: &str,
    version: i16,
    request: JoinGroupRequest,
) -> (Str, Option<ErrorCode>) {
    let entropy = [world.next_token, 0];
    let answer = world.ask(Request::JoinGroup {
        caller: caller(client_id, version),
        entropy,
        request,
    });
    let Reply::JoinGroup(response) = answer else {
        panic!("another reply")
    };

    (
        response.member_id,
        ErrorCode::from_wire(response.error_code),
    )
}

#[test]
fn invalid_requests_are_refused_and_leave_at_most_an_empty_group() {
    let valid = join(&Str::new(), protocols(&["range"], &["orders"]));
    let cases = [
        (
            JoinGroupRequest {
                group_id: Str::new(),
                ..valid.clone()
            },
            ErrorCode::InvalidGroupId,
        ),
        (
            JoinGroupRequest {
                session_timeout_ms: 5999,
                ..valid.clone()
            },
            ErrorCode::InvalidSessionTimeout,
        ),
        (
            JoinGroupRequest {
                session_timeout_ms: 1_800_001,
                ..valid.clone()
            },
            ErrorCode::InvalidSessionTimeout,
        ),
        (
            JoinGroupRequest {
                session_timeout_ms: -1,
                ..valid.clone()
            },
            ErrorCode::InvalidSessionTimeout,
        ),
        (
            JoinGroupRequest {
                protocols: Vec::new(),
                ..valid.clone()
            },
            ErrorCode::InconsistentGroupProtocol,
        ),
        (
            JoinGroupRequest {
                protocol_type: Str::new(),
                ..valid.clone()
            },
            ErrorCode::InconsistentGroupProtocol,
        ),
        (
            JoinGroupRequest {
                member_id: Str::from("stranger"),
                ..valid
            },
            ErrorCode::UnknownMemberId,
        ),
    ];

    for (request, code) in cases {
        let mut world = World::new(SETTINGS);
        assert_eq!(answer(&mut world, "a", 9, request).1, Some(code));

        let created = usize::from(code == ErrorCode::InconsistentGroupProtocol);
        assert_eq!(
            (world.groups.groups.len(), world.log.len()),
            (created, created)
        );
    }
}

#[test]
fn clients_that_ask_for_an_id_and_vanish_leave_nothing() {
    let mut world = World::new(SETTINGS);
    for _ in 0..20_000 {
        answer(
            &mut world,
            "ghost",
            9,
            join(&Str::new(), protocols(&["range"], &["orders"])),
        );
    }

    assert_eq!(world.groups.groups.len(), 1);
    world.pass(SETTINGS.offsets_retention_check_interval);
    assert!(world.groups.groups.is_empty());
    assert_eq!(world.log.len(), 2, "the empty group and its tombstone");
}

#[test]
fn ids_of_members_are_not_as_long_as_clients_like() {
    let mut world = World::new(SETTINGS);
    let request = join(&Str::new(), protocols(&["range"], &["orders"]));
    let (member_id, _) = answer(&mut world, &"ü".repeat(30_000), 9, request);
    assert_eq!(member_id.chars().count(), 255 + 37);
}

#[test]
fn a_protocol_that_is_listed_twice_counts_once() {
    let mut world = World::new(SETTINGS);
    let request = join(&Str::new(), protocols(&["range", "range"], &["orders"]));
    world.send(Request::JoinGroup {
        caller: caller("a", 3),
        entropy: [0, 0],
        request,
    });
    world.pass(Duration::from_secs(3));

    let Some((_, Reply::JoinGroup(joined))) = world.replies.pop() else {
        panic!("no reply")
    };

    assert_eq!(joined.protocol_name.as_deref(), Some("range"));
}

fn large_metadata(mebibytes: usize) -> Vec<JoinGroupRequestProtocol> {
    vec![JoinGroupRequestProtocol {
        name: Str::from("range"),
        metadata: Bytes::from(vec![0; mebibytes << 20]),
        ..JoinGroupRequestProtocol::default()
    }]
}

#[test]
fn members_with_too_many_metadata_are_refused_and_the_others_stay() {
    let mut world = World::new(SETTINGS);
    let member_id = member_of(&mut world, "g", "consumer");
    let refused = answer(&mut world, "b", 3, join(&Str::new(), large_metadata(8)));
    assert_eq!(refused.1, Some(ErrorCode::GroupMaxSizeReached));
    beat(&mut world, "g", &member_id);
}

#[test]
fn an_assignment_that_is_too_large_is_refused() {
    let mut world = World::new(SETTINGS);
    let member_id = member_of(&mut world, "g", "consumer");
    let request = join(&member_id, protocols(&["range"], &["orders"]));
    let (_, joined) = answer(&mut world, "a", 9, request);
    assert_eq!(joined, Some(ErrorCode::None));

    let assignment = SyncGroupRequestAssignment {
        member_id: member_id.clone(),
        assignment: Bytes::from(vec![0; 8 << 20]),
        ..SyncGroupRequestAssignment::default()
    };
    let records = world.log.len();

    let sync = SyncGroupRequest {
        group_id: Str::from("g"),
        generation_id: 2,
        member_id,
        assignments: vec![assignment],
        ..SyncGroupRequest::default()
    };
    let Reply::SyncGroup(response) = world.ask(Request::SyncGroup(sync)) else {
        panic!("another reply")
    };

    assert_eq!(response.error_code, ErrorCode::UnknownServerError as i16);
    assert_eq!(world.log.len(), records);
}

#[test]
fn a_full_coordinator_refuses_new_groups_until_others_are_gone() {
    let mut world = World::new(SETTINGS);
    let attempt = |world: &mut World, number: usize| {
        let group_id = Str::from(format!("{number:<32256}"));
        let request = JoinGroupRequest {
            group_id,
            ..join(&Str::new(), protocols(&["range"], &["orders"]))
        };

        // `World::ask` would compare the whole state after each request
        let request = Request::JoinGroup {
            caller: caller("a", 9),
            entropy: [number as u64, 0],
            request,
        };

        let outcome = world.groups.decide(0, request, world.now);
        for record in outcome.records {
            world.append(record);
        }
        match &outcome.replies[..] {
            [(_, Reply::JoinGroup(response))] => ErrorCode::from_wire(response.error_code),
            other => panic!("{other:?}"),
        }
    };

    let accepted = Some(ErrorCode::MemberIdRequired);
    let refused = Some(ErrorCode::GroupMaxSizeReached);
    assert!((0..1024).all(|number| attempt(&mut world, number) == accepted));
    assert_eq!(
        (attempt(&mut world, 1024), attempt(&mut world, 0)),
        (refused, accepted)
    );
    world.pass(SETTINGS.offsets_retention_check_interval);
    assert_eq!(attempt(&mut world, 1024), accepted);
}
