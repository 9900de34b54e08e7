//! InitProducerId with a transactional id: a producer starts, or goes on after an error (KIP-360).

use milena_probe::{always, buggify, sometimes};
use milena_types::{ErrorCode, ProducerEpoch};

use super::{Context, Decision, Producer, abort};
use crate::status::Status;
use crate::transaction::{Transaction, epoch_after, is_exhausted};

/// Gives the producer an epoch. `expected` is the id and epoch of a producer that goes on. An open
/// transaction is aborted first; the request must be sent again.
pub(crate) fn init_producer_id(
    existing: Option<&Transaction>,
    expected: Option<Producer>,
    timeout_ms: i32,
    context: &mut Context,
) -> Decision<Producer> {
    let decision = match existing {
        None => first_use(timeout_ms, context),
        Some(state) => match state.status {
            Status::PrepareCommit | Status::PrepareAbort => Err(ErrorCode::ConcurrentTransactions),
            Status::Ongoing => take_over(state, expected, context),
            Status::Empty | Status::CompleteCommit | Status::CompleteAbort => {
                next_epoch(state, expected, timeout_ms, context)
            }
        },
    };
    Decision::or_refuse(decision)
}

fn first_use(timeout_ms: i32, context: &mut Context) -> Result<Decision<Producer>, ErrorCode> {
    let producer_id = context.producer_ids.take()?;
    let epoch = if buggify!("limit: a transactional id has few epochs left") {
        ProducerEpoch(i16::MAX - 1 - (producer_id.get() % 6) as i16)
    } else {
        ProducerEpoch(0)
    };

    let producer = (producer_id, epoch);
    let state = Transaction::new(producer_id, context.now);
    let state = state.initialized(producer, ProducerEpoch::NONE, timeout_ms, context.now);
    Ok(Decision::change(state, producer))
}

/// Checks that the producer has the current id. It may have the previous one if its epochs were
/// exhausted, because it did not get the reply with the new id.
fn check_id(state: &Transaction, expected: Option<Producer>) -> Result<(), ErrorCode> {
    let Some((id, epoch)) = expected else {
        return Ok(());
    };

    let missed_new_id = id == state.previous_producer_id && is_exhausted(epoch);
    if id == state.producer_id || missed_new_id {
        Ok(())
    } else {
        Err(ErrorCode::ProducerFenced)
    }
}

/// Aborts the open transaction.
fn take_over(
    state: &Transaction,
    expected: Option<Producer>,
    context: &mut Context,
) -> Result<Decision<Producer>, ErrorCode> {
    // Kafka compares only the id here, so that a fenced producer could abort the transaction of its
    // successor
    if expected.is_some_and(|expected| expected != (state.producer_id, state.producer_epoch)) {
        sometimes!("a fenced producer could not take over a transaction");
        return Err(ErrorCode::ProducerFenced);
    }

    let aborted = abort(state, context)?;
    sometimes!("a new producer aborted the transaction of the last one");
    Ok(Decision {
        next: Some(aborted),
        answer: Err(ErrorCode::ConcurrentTransactions),
    })
}

/// Gives out the next epoch, or a new id with epoch 0 if the epochs are exhausted.
fn next_epoch(
    state: &Transaction,
    expected: Option<Producer>,
    timeout_ms: i32,
    context: &mut Context,
) -> Result<Decision<Producer>, ErrorCode> {
    check_id(state, expected)?;
    let current = (state.producer_id, state.producer_epoch);
    let last_epoch = match expected {
        None => ProducerEpoch::NONE,
        Some(expected) if expected == current => state.producer_epoch,
        // the producer did not get the reply to an earlier request
        Some((_, epoch)) if epoch == state.last_producer_epoch => {
            return Ok(keep_epoch(state, timeout_ms, context));
        }
        Some(_) => return Err(ErrorCode::ProducerFenced),
    };

    let producer = if state.is_exhausted() {
        (context.producer_ids.take()?, ProducerEpoch(0))
    } else {
        (state.producer_id, epoch_after(state.producer_epoch))
    };
    let next = state.initialized(producer, last_epoch, timeout_ms, context.now);
    always!(
        !next.is_fenced_for_good(),
        "no producer gets the highest epoch"
    );
    Ok(Decision::change(next, producer))
}

fn keep_epoch(state: &Transaction, timeout_ms: i32, context: &Context) -> Decision<Producer> {
    let producer = (state.producer_id, state.producer_epoch);
    if state.timeout_ms == timeout_ms {
        return Decision::keep(producer);
    }

    // the status stays, so that EndTxn can still be sent again
    let next = Transaction {
        timeout_ms,
        updated: context.now,
        ..state.clone()
    };
    Decision::change(next, producer)
}
