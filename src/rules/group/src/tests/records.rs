//! Records of other brokers: old versions, odd contents, and the memory that they need.

use bytes::Bytes;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::group_metadata_key::GroupMetadataKey;
use milena_wire::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};
use milena_wire::messages::legacy_offset_commit_key::LegacyOffsetCommitKey;
use milena_wire::messages::legacy_offset_commit_value::LegacyOffsetCommitValue;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

use super::{SETTINGS, World};
use crate::{Record, Reply, Request};

pub(super) fn group(value: GroupMetadataValue) -> Record {
    let key = GroupMetadataKey {
        group: Str::from("g"),
    };
    Record::Plain(GroupRecord::GroupMetadata(key, Some(value)))
}

pub(super) fn deleted_group() -> Record {
    let key = GroupMetadataKey {
        group: Str::from("g"),
    };
    Record::Plain(GroupRecord::GroupMetadata(key, None))
}

fn member(member_id: &'static str) -> MemberMetadata {
    MemberMetadata {
        member_id: Str::from(member_id),
        session_timeout: 10_000,
        assignment: Bytes::from_static(b"P0"),
        ..MemberMetadata::default()
    }
}

#[test]
fn records_have_the_versions_of_kafka() {
    assert_eq!(group(GroupMetadataValue::default()).value_version(), 3);
}

#[test]
fn odd_members_do_no_harm() {
    let value = GroupMetadataValue {
        generation: i32::MAX,
        protocol: None,
        leader: Some(Str::from("nobody")),
        members: vec![member("b"), member("a"), member("b")],
        ..GroupMetadataValue::default()
    };
    let mut world = World::with_log(SETTINGS, vec![group(value)]);
    let classic = &world.groups.groups.values().next().unwrap().classic;
    assert_eq!((classic.state(), classic.members().len()), ("Stable", 2));
    assert_eq!(classic.leader, Some(Str::from("a")));

    // the timeout of version 0 counts for both
    assert_eq!(
        classic
            .members()
            .get(&Str::from("a"))
            .unwrap()
            .rebalance_timeout,
        10_000
    );

    world.pass(std::time::Duration::from_secs(20));
    world.groups.check().unwrap();
}

#[test]
fn offsets_of_kafka_0_8_are_served() {
    let key = LegacyOffsetCommitKey {
        group: Str::from("g"),
        topic: Str::from("orders"),
        partition: 3,
    };
    let value = LegacyOffsetCommitValue {
        offset: 5,
        ..LegacyOffsetCommitValue::default()
    };
    let record = Record::Plain(GroupRecord::LegacyOffsetCommit(key, Some(value)));
    let mut world = World::with_log(SETTINGS, vec![record]);
    let group = OffsetFetchRequestGroup {
        group_id: Str::from("g"),
        topics: None,
        ..OffsetFetchRequestGroup::default()
    };
    let Reply::OffsetFetch(response) = world.ask(Request::OffsetFetch {
        group,
        require_stable: true,
    }) else {
        panic!("another reply");
    };

    let partition = &response.topics[0].partitions[0];
    assert_eq!(
        (partition.partition_index, partition.committed_offset),
        (3, 5)
    );
    assert_eq!(partition.committed_leader_epoch, -1);
}
