//! Offsets in transactions take effect when the transaction commits.

use milena_types::{ProducerEpoch, ProducerId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

use super::{SETTINGS, World};
use crate::{Record, Reply, Request, Transaction};

pub(super) fn transaction(producer: i64) -> Transaction {
    Transaction {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(0),
    }
}

/// A record with the offset of `orders-0`, or the one that deletes it.
pub(super) fn offset(offset: Option<i64>) -> GroupRecord {
    let key = OffsetCommitKey {
        group: Str::from("g"),
        topic: Str::from("orders"),
        partition: 0,
    };
    let value = offset.map(|offset| OffsetCommitValue {
        offset,
        ..OffsetCommitValue::default()
    });
    GroupRecord::OffsetCommit(key, value)
}

fn end(producer: i64, is_committed: bool) -> Record {
    Record::End {
        transaction: transaction(producer),
        is_committed,
        coordinator_epoch: 0,
    }
}

/// The offsets of the group: `Err` if a transaction may change them.
fn fetched(world: &mut World, require_stable: bool) -> Vec<Result<i64, i16>> {
    let group = OffsetFetchRequestGroup {
        group_id: Str::from("g"),
        topics: None,
        ..OffsetFetchRequestGroup::default()
    };

    match world.ask(Request::OffsetFetch {
        group,
        require_stable,
    }) {
        Reply::OffsetFetch(response) => {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let result = |code, offset| if code == 0 { Ok(offset) } else { Err(code) };
            partitions
                .map(|partition| result(partition.error_code, partition.committed_offset))
                .collect()
        }
        other => panic!("{other:?}"),
    }
}

const UNSTABLE: i16 = 88;

#[test]
fn offsets_take_effect_when_their_transaction_commits() {
    let mut world = World::new(SETTINGS);
    world.append(Record::Plain(offset(Some(1))));
    world.append(Record::Transactional(transaction(9), offset(Some(2))));
    assert_eq!(fetched(&mut world, false), [Ok(1)]);
    assert_eq!(fetched(&mut world, true), [Err(UNSTABLE)]);
    world.fail_over();
    assert_eq!(fetched(&mut world, true), [Err(UNSTABLE)]);
    world.append(end(9, true));
    assert_eq!(fetched(&mut world, true), [Ok(2)]);
    world.groups.check().unwrap();
}

#[test]
fn offsets_of_an_aborted_transaction_vanish() {
    let mut world = World::new(SETTINGS);
    world.append(Record::Transactional(transaction(9), offset(Some(2))));
    world.append(end(8, true));
    assert_eq!(fetched(&mut world, false), []);
    world.append(end(9, false));
    world.append(end(9, true));
    assert_eq!(fetched(&mut world, true), []);
    assert!(world.groups.transactions.is_empty());
}

/// Compaction may remove records, so the order of the commits counts, not that of the end markers.
#[test]
fn a_later_commit_outside_of_the_transaction_wins() {
    let mut world = World::new(SETTINGS);
    world.append(Record::Transactional(transaction(9), offset(Some(2))));
    world.append(Record::Plain(offset(Some(3))));
    world.append(end(9, true));
    assert_eq!(fetched(&mut world, true), [Ok(3)]);
}

#[test]
fn a_deleted_offset_is_deleted_from_transactions_too() {
    let mut world = World::new(SETTINGS);
    world.append(Record::Transactional(transaction(8), offset(Some(1))));
    world.append(Record::Transactional(transaction(9), offset(Some(2))));
    world.ask(Request::DeleteGroup(Str::from("g")));
    assert_eq!(world.log[2], Record::Plain(offset(None)));
    world.append(end(9, true));
    assert_eq!(fetched(&mut world, true), []);
    assert!(world.groups.groups.is_empty() && world.groups.transactions.is_empty());
}
