//! Observations about transactions. Values only. Transactions and records have numbers that are
//! unique in the run and rise with time.

use std::fmt;

use milena_types::Offset;

use crate::plan::PlanPartition;

/// The answer to a fetch with `read_committed`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommittedRead {
    /// The partition.
    pub tp: PlanPartition,
    /// The requested offset.
    pub from: Offset,
    /// The offset of the next fetch.
    pub next: Offset,
    /// The last stable offset.
    pub stable: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The numbers of the records that the application gets.
    pub records: Vec<(Offset, u64)>,
}

/// An event of transactions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfTransaction {
    /// A producer begins this transaction; with its transactional id.
    Begun(u64, String),
    /// This transaction shares its epoch with others while requests arrive late, which may commit
    /// or abort any part of it. Version 1 has no protection from that (KIP-890).
    Unprotected(u64),
    /// A record is sent.
    Sent {
        /// Its transaction.
        transaction: u64,
        /// Its number.
        record: u64,
        /// Its partition.
        tp: PlanPartition,
        /// Its key, if the topic is compacted. One task writes all records of a key.
        key: Option<u64>,
        /// The record from which it was computed.
        source: Option<u64>,
    },
    /// This record was acknowledged with this offset.
    Appended(u64, Offset),
    /// This record has the right sequence number, and was refused because of it.
    OutOfSequence(u64),
    /// The producer asks to commit this transaction.
    Committing(u64),
    /// The commit was acknowledged.
    Committed(u64),
    /// The producer knows that this transaction is not committed, and why.
    Failed(u64, String),
    /// A fetch was answered.
    Read(CommittedRead),
    /// ListOffsets reported the last stable offset.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    Stable {
        /// The partition.
        tp: PlanPartition,
        /// When it was requested.
        asked: u64,
        /// The offset.
        offset: Offset,
    },
    /// All partitions were read, after all transactions had ended and all input was processed.
    End {
        /// When the first read began.
        asked: u64,
        /// The reads.
        reads: Vec<CommittedRead>,
    },
}

impl OfTransaction {
    /// The records that were read.
    pub fn records(&self) -> impl Iterator<Item = (PlanPartition, Offset, u64)> {
        let reads: &[CommittedRead] = match self {
            OfTransaction::Read(read) => std::slice::from_ref(read),
            OfTransaction::End { reads, .. } => reads,
            _ => &[],
        };
        reads.iter().flat_map(|read| {
            read.records
                .iter()
                .map(|(offset, record)| (read.tp, *offset, *record))
        })
    }
}

impl fmt::Display for OfTransaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Begun(transaction, id) => write!(f, "begin transaction {transaction} of {id}"),
            Self::Unprotected(transaction) => {
                write!(f, "late requests may change transaction {transaction}")
            }
            Self::Sent {
                transaction,
                record,
                tp,
                source,
                ..
            } => {
                write!(f, "send #{record} to {tp} in transaction {transaction}")?;
                if let Some(source) = source {
                    write!(f, ", the result of #{source}")?;
                }
                Ok(())
            }
            Self::Appended(record, offset) => {
                write!(f, "acknowledged #{record} at offset {offset}")
            }
            Self::OutOfSequence(record) => write!(f, "failed #{record}: out of sequence"),
            Self::Committing(transaction) => write!(f, "commit transaction {transaction}"),
            Self::Committed(transaction) => write!(f, "committed transaction {transaction}"),
            Self::Failed(transaction, why) => write!(f, "failed transaction {transaction}: {why}"),
            Self::Read(CommittedRead {
                tp,
                from,
                next,
                stable,
                high_watermark,
                records,
            }) => {
                write!(
                    f,
                    "fetched {tp}@{from}: to {next}, stable {stable}, hw {high_watermark}:"
                )?;
                for (offset, record) in records {
                    write!(f, " #{record}@{offset}")?;
                }
                Ok(())
            }
            Self::Stable { tp, offset, .. } => write!(f, "stable offset of {tp} is {offset}"),
            Self::End { .. } => {
                write!(
                    f,
                    "read {} committed records of transactions",
                    self.records().count()
                )
            }
        }
    }
}
