//! EndTxn: the producer commits or aborts its transaction.

use milena_probe::reachable;
use milena_types::{ErrorCode, ProducerEpoch, ProducerId};

use super::{Context, Decision, Producer, state_of};
use crate::status::Status;
use crate::transaction::{CLIENT_WITH_EPOCH_BUMP, Transaction};

/// Ends the producer's transaction. Under version 2, the answer is the id and epoch of its next
/// transaction.
pub(crate) fn end(
    existing: Option<&Transaction>,
    producer: Producer,
    is_committed: bool,
    client_version: i16,
    context: &mut Context,
) -> Decision<Option<Producer>> {
    let Some(state) = existing else {
        return Decision::refuse(ErrorCode::InvalidProducerIdMapping);
    };

    let decision = if client_version >= CLIENT_WITH_EPOCH_BUMP {
        end_raising_epoch(state, producer, is_committed, context)
    } else {
        end_keeping_epoch(state, producer, is_committed, context)
    };
    Decision::or_refuse(decision)
}

type Ended = Result<Decision<Option<Producer>>, ErrorCode>;

/// Version 1. A request that is sent again cannot be told from the end of the next transaction, so
/// it gets the same answer as long as the outcome is the same.
fn end_keeping_epoch(
    state: &Transaction,
    producer: Producer,
    is_committed: bool,
    context: &Context,
) -> Ended {
    state_of(Some(state), producer)?;

    match (state.status, is_committed) {
        (Status::Ongoing, _) => {
            let ended = state.ended(is_committed, 0, ProducerId::NONE, context.now);
            Ok(Decision::change(ended, None))
        }
        (Status::PrepareCommit | Status::PrepareAbort, _) => Err(ErrorCode::ConcurrentTransactions),
        (Status::CompleteCommit, true) | (Status::CompleteAbort, false) => Ok(Decision::keep(None)),
        (Status::Empty | Status::CompleteCommit | Status::CompleteAbort, _) => {
            Err(ErrorCode::InvalidTxnState)
        }
    }
}

/// Version 2 (KIP-890). Each end raises the epoch, so a late request cannot end a later
/// transaction.
fn end_raising_epoch(
    state: &Transaction,
    producer: Producer,
    is_committed: bool,
    context: &mut Context,
) -> Ended {
    if state.status.prepared().is_some() {
        let (id, _) = producer;
        if id != state.producer_id && id != state.next_producer_id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        return Err(ErrorCode::ConcurrentTransactions);
    }

    if is_retry(state, producer) {
        reachable!("an EndTxn had the epoch of a transaction that has ended");
        let current = (state.producer_id, state.producer_epoch);
        return match (state.status, is_committed) {
            (Status::CompleteCommit, true) | (Status::CompleteAbort, false) => {
                Ok(Decision::keep(Some(current)))
            }
            // the coordinator aborted the transaction before the commit arrived (KAFKA-20785)
            (_, true) => Err(ErrorCode::ProducerFenced),
            (_, false) => Err(ErrorCode::InvalidTxnState),
        };
    }

    state_of(Some(state), producer)?;
    if state.status != Status::Ongoing && is_committed {
        return Err(ErrorCode::InvalidTxnState);
    }

    // a transaction without partitions can be aborted, which gives the producer a new epoch
    let next_id = if state.is_exhausted() {
        context.producer_ids.take()?
    } else {
        ProducerId::NONE
    };
    let ended = state.ended(is_committed, CLIENT_WITH_EPOCH_BUMP, next_id, context.now);
    let producer = ended.producer_after_completion();
    Ok(Decision::change(ended, Some(producer)))
}

/// Whether the request has the epoch of the last transaction, which has ended: the producer did not
/// get the reply.
fn is_retry(state: &Transaction, (id, epoch): Producer) -> bool {
    let is_last_epoch =
        id == state.producer_id && epoch.0.checked_add(1) == Some(state.producer_epoch.0);
    // The last transaction exhausted the epochs of that id, and the producer got a new one.
    let is_last_id = id == state.previous_producer_id
        && epoch.0 == i16::MAX - 1
        && state.producer_epoch == ProducerEpoch(0);
    state.has_ended_with_epoch_bump() && (is_last_epoch || is_last_id)
}
