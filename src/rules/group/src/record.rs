//! The records of `__consumer_offsets`, with the transactions that they belong to.

use milena_types::{ProducerEpoch, ProducerId};
use milena_wire::group_record::GroupRecord;

/// A transaction that committed offsets belong to until it ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Transaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub producer_epoch: ProducerEpoch,
}

/// An entry of the partition's log.
#[derive(Clone, PartialEq, Debug)]
pub enum Record {
    /// Takes effect at once.
    Plain(GroupRecord),
    /// Takes effect when the transaction commits.
    Transactional(Transaction, GroupRecord),
    /// Ends a transaction.
    End {
        /// The transaction.
        transaction: Transaction,
        /// Whether its offsets take effect.
        is_committed: bool,
        /// The epoch of the transaction coordinator that ends it.
        coordinator_epoch: i32,
    },
}

impl Record {
    /// The version in which Kafka 4.4 writes the record's value, so that all brokers of a cluster
    /// can read it.
    pub fn value_version(&self) -> i16 {
        match self {
            Record::Plain(record) | Record::Transactional(_, record) => value_version(record),
            Record::End { .. } => 0,
        }
    }
}

fn value_version(record: &GroupRecord) -> i16 {
    match record {
        GroupRecord::GroupMetadata(..) => 3,
        // Later versions have no time of expiry.
        GroupRecord::OffsetCommit(_, Some(value)) if value.expire_timestamp != -1 => 1,
        GroupRecord::OffsetCommit(..) => 4,
        other => other.version_newest(),
    }
}
