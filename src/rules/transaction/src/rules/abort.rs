//! The coordinator aborts an open transaction: it timed out, or a new producer takes over.

use milena_probe::always;
use milena_types::{ErrorCode, ProducerId};

use super::Context;
use crate::status::Status;
use crate::transaction::{CLIENT_WITH_EPOCH_BUMP, Transaction};

/// Aborts the open transaction and fences its producer. Fails if a new producer id is needed and
/// there is none.
pub(crate) fn abort(state: &Transaction, context: &mut Context) -> Result<Transaction, ErrorCode> {
    always!(
        state.status == Status::Ongoing,
        "the coordinator aborts only open transactions"
    );

    if context.transaction_version < CLIENT_WITH_EPOCH_BUMP {
        return Ok(state.fenced(context.now));
    }

    // else the producer would go on with an epoch that cannot be fenced (KAFKA-20090)
    let next_id = if state.is_exhausted() {
        context.producer_ids.take()?
    } else {
        ProducerId::NONE
    };
    Ok(state.ended(false, CLIENT_WITH_EPOCH_BUMP, next_id, context.now))
}
