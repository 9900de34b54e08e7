//! AddPartitionsToTxn and AddOffsetsToTxn: partitions join a transaction, or are found in it.

use milena_types::{ErrorCode, PartitionIndex, Timestamp};

use super::{Decision, Producer, state_of};
use crate::partitions::Partitions;
use crate::status::Status;
use crate::transaction::Transaction;

/// The most bytes of the partitions of a transaction. Kafka refuses records above
/// `max.message.bytes`, which is 1,048,588 by default; the rest is for the transactional id and the
/// other fields.
const PARTITIONS_BYTES_MAX: usize = 1_000_000;

/// Adds partitions to the producer's transaction, and begins one if none is open.
pub(crate) fn add_partitions(
    existing: Option<&Transaction>,
    producer: Producer,
    added: &Partitions,
    client_version: i16,
    now: Timestamp,
) -> Decision<()> {
    // first, because the producer may have the id that it gets when the transaction is complete
    if existing.is_some_and(|state| state.status.prepared().is_some()) {
        return Decision::refuse(ErrorCode::ConcurrentTransactions);
    }

    let state = match state_of(existing, producer) {
        Ok(state) => state,
        Err(error) => return Decision::refuse(error),
    };
    if state.status == Status::Ongoing && state.partitions.contains_all(added) {
        return Decision::keep(());
    }

    let next = state.with_partitions(added, client_version, now);
    if next.partitions.bytes() > PARTITIONS_BYTES_MAX {
        return Decision::refuse(ErrorCode::UnknownServerError);
    }
    Decision::change(next, ())
}

/// For each partition, whether it is in the producer's transaction.
pub(crate) fn verify_partitions(
    existing: Option<&Transaction>,
    producer: Producer,
) -> Result<impl Fn(&str, i32) -> ErrorCode, ErrorCode> {
    let state = state_of(existing, producer)?;
    if state.status.prepared().is_some() {
        return Err(ErrorCode::ConcurrentTransactions);
    }

    Ok(move |topic: &str, partition: i32| {
        if state.partitions.contains(topic, PartitionIndex(partition)) {
            ErrorCode::None
        } else {
            ErrorCode::TransactionAbortable
        }
    })
}
