//! Any records and any requests: nothing panics, the invariants hold, and no request is answered
//! twice.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_types::{ProducerEpoch, ProducerId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
use milena_wire::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;
use milena_wire::messages::offset_delete_request::{OffsetDeleteRequest, OffsetDeleteRequestTopic};
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use milena_wire::messages::streams_group_metadata_key::StreamsGroupMetadataKey;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use proptest::prelude::*;

use super::{SETTINGS, World, caller};
use crate::{Record, Request, Transaction};

/// Names that meet each other: of groups, members, instances, protocols and topics.
fn name() -> impl Strategy<Value = Str> {
    prop::sample::select(vec!["", "a", "b", "consumer"]).prop_map(Str::from)
}

fn optional_name() -> impl Strategy<Value = Option<Str>> {
    prop::option::of(name())
}

fn number() -> impl Strategy<Value = i32> {
    prop_oneof![4 => 0..3, 1 => Just(-1), 1 => Just(i32::MIN), 1 => Just(i32::MAX), 3 => 5000..9000]
}

fn long() -> impl Strategy<Value = i64> {
    prop_oneof![4 => 0..3i64, 1 => Just(-1), 1 => Just(i64::MIN), 1 => Just(i64::MAX)]
}

/// A subscription, or any bytes.
fn metadata() -> impl Strategy<Value = Bytes> {
    let subscription = Bytes::from_static(&[0, 0, 0, 0, 0, 1, 0, 1, b'a', 0xff, 0xff, 0xff, 0xff]);
    prop_oneof![
        Just(subscription),
        prop::collection::vec(any::<u8>(), 0..12).prop_map(Bytes::from)
    ]
}

fn member() -> impl Strategy<Value = MemberMetadata> {
    (name(), optional_name(), number(), number(), metadata()).prop_map(
        |(member_id, group_instance_id, session_timeout, rebalance_timeout, subscription)| {
            MemberMetadata {
                member_id,
                group_instance_id,
                session_timeout,
                rebalance_timeout,
                subscription,
                ..MemberMetadata::default()
            }
        },
    )
}

fn group_metadata() -> impl Strategy<Value = GroupMetadataValue> {
    let members = prop::collection::vec(member(), 0..4);
    (
        number(),
        name(),
        optional_name(),
        optional_name(),
        long(),
        members,
    )
        .prop_map(
            |(generation, protocol_type, protocol, leader, current_state_timestamp, members)| {
                GroupMetadataValue {
                    generation,
                    protocol_type,
                    protocol,
                    leader,
                    current_state_timestamp,
                    members,
                    ..GroupMetadataValue::default()
                }
            },
        )
}

fn group_record() -> impl Strategy<Value = GroupRecord> {
    let group = (name(), prop::option::of(group_metadata())).prop_map(|(group, value)| {
        let key = milena_wire::messages::group_metadata_key::GroupMetadataKey { group };
        GroupRecord::GroupMetadata(key, value)
    });

    let value =
        (long(), long(), long()).prop_map(|(offset, commit_timestamp, expire_timestamp)| {
            OffsetCommitValue {
                offset,
                commit_timestamp,
                expire_timestamp,
                ..OffsetCommitValue::default()
            }
        });

    let offset = (name(), name(), number(), prop::option::of(value)).prop_map(
        |(group, topic, partition, value)| {
            GroupRecord::OffsetCommit(
                OffsetCommitKey {
                    group,
                    topic,
                    partition,
                },
                value,
            )
        },
    );

    let consumer = (name(), name(), any::<bool>()).prop_map(|(group_id, member_id, exists)| {
        let key = ConsumerGroupMemberMetadataKey {
            group_id,
            member_id,
        };
        GroupRecord::ConsumerGroupMemberMetadata(key, exists.then(Default::default))
    });

    let streams = (name(), any::<bool>()).prop_map(|(group_id, exists)| {
        let key = StreamsGroupMetadataKey { group_id };
        GroupRecord::StreamsGroupMetadata(key, exists.then(Default::default))
    });
    prop_oneof![3 => group, 3 => offset, 1 => consumer, 1 => streams]
}

fn record() -> impl Strategy<Value = Record> {
    let transaction = |producer| Transaction {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(0),
    };

    prop_oneof![
        4 => group_record().prop_map(Record::Plain),
        2 => (0..2i64, group_record()).prop_map(move |(producer, record)| {
            Record::Transactional(transaction(producer), record)
        }),
        1 => (0..2i64, any::<bool>()).prop_map(move |(producer, is_committed)| {
            Record::End { transaction: transaction(producer), is_committed, coordinator_epoch: 0 }
        }),
    ]
}

fn join() -> impl Strategy<Value = Request> {
    let protocol = (name(), metadata()).prop_map(|(name, metadata)| JoinGroupRequestProtocol {
        name,
        metadata,
        ..JoinGroupRequestProtocol::default()
    });

    let protocols = prop::collection::vec(protocol, 0..3);
    let ids = (name(), name(), optional_name(), name());
    (
        0..10i16,
        ids,
        5000..9000,
        number(),
        protocols,
        any::<[u64; 2]>(),
    )
        .prop_map(
            |(version, ids, session_timeout_ms, rebalance_timeout_ms, protocols, entropy)| {
                let (group_id, member_id, group_instance_id, protocol_type) = ids;
                let request = JoinGroupRequest {
                    group_id,
                    member_id,
                    group_instance_id,
                    protocol_type,
                    session_timeout_ms,
                    rebalance_timeout_ms,
                    protocols,
                    ..JoinGroupRequest::default()
                };

                Request::JoinGroup {
                    caller: caller("a", version),
                    entropy,
                    request,
                }
            },
        )
}

fn request_of_member() -> impl Strategy<Value = Request> {
    (0..4, 0..10i16, name(), name(), optional_name(), number()).prop_map(
        |(kind, version, group_id, member_id, group_instance_id, generation_id)| match kind {
            0 => Request::Heartbeat(HeartbeatRequest {
                group_id,
                member_id,
                group_instance_id,
                generation_id,
                ..HeartbeatRequest::default()
            }),
            1 => {
                let assignment = SyncGroupRequestAssignment {
                    member_id: member_id.clone(),
                    ..Default::default()
                };

                Request::SyncGroup(SyncGroupRequest {
                    group_id,
                    member_id,
                    group_instance_id,
                    generation_id,
                    assignments: vec![assignment.clone(), assignment],
                    ..SyncGroupRequest::default()
                })
            }
            2 => {
                let identity = MemberIdentity {
                    member_id,
                    group_instance_id,
                    ..MemberIdentity::default()
                };
                let members = vec![identity.clone(), identity];
                let request = LeaveGroupRequest {
                    group_id,
                    members,
                    ..LeaveGroupRequest::default()
                };
                Request::LeaveGroup { version, request }
            }
            _ => Request::OffsetCommit {
                version,
                request: OffsetCommitRequest {
                    group_id,
                    member_id,
                    group_instance_id,
                    generation_id_or_member_epoch: generation_id,
                    retention_time_ms: i64::from(generation_id),
                    ..super::offsets::commit(Default::default(), 1, "")
                },
            },
        },
    )
}

fn administration() -> impl Strategy<Value = Request> {
    (0..5, 0..10i16, name(), name(), any::<bool>()).prop_map(
        |(kind, version, group_id, name, flag)| match kind {
            0 => Request::DeleteGroup(group_id),
            1 => Request::DescribeGroup { version, group_id },
            2 => Request::ListGroups(Default::default()),
            3 => {
                let group = OffsetFetchRequestGroup {
                    group_id,
                    topics: None,
                    ..OffsetFetchRequestGroup::default()
                };
                Request::OffsetFetch {
                    group,
                    require_stable: flag,
                }
            }
            _ => {
                let topic = OffsetDeleteRequestTopic {
                    name,
                    partitions: vec![Default::default()],
                };
                Request::OffsetDelete(OffsetDeleteRequest {
                    group_id,
                    topics: vec![topic],
                })
            }
        },
    )
}

/// A request, or seconds that pass.
fn step() -> impl Strategy<Value = Result<Request, u64>> {
    let request = prop_oneof![3 => join(), 3 => request_of_member(), 1 => administration()];
    prop_oneof![5 => request.prop_map(Ok), 1 => prop_oneof![0..10u64, 500..700u64].prop_map(Err)]
}

proptest! {
    #[test]
    fn any_input_is_survived(
        log in prop::collection::vec(record(), 0..20),
        steps in prop::collection::vec(step(), 0..60),
    ) {
        let mut world = World::with_log(SETTINGS, log);
        let mut answered = BTreeSet::new();
        for step in steps {
            match step {
                Ok(request) => {
                    let may_wait = matches!(request, Request::JoinGroup { .. } | Request::SyncGroup(_));
                    let token = world.send(request);
                    prop_assert!(may_wait || world.replies.iter().any(|(other, _)| *other == token));
                }
                Err(seconds) => world.pass(Duration::from_secs(seconds)),
            }
            for (token, reply) in world.replies.drain(..) {
                prop_assert!(token < world.next_token && answered.insert(token), "{token} again: {reply:?}");
            }
        }
        world.fail_over();
    }
}
