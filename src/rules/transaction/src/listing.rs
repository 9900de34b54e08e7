//! DescribeTransactions and ListTransactions.

use milena_text::pattern::{Re2, Re2Error};
use milena_types::{ErrorCode, Timestamp};
use milena_wire::Str;
use milena_wire::messages::describe_transactions_response as described;
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;
use milena_wire::messages::list_transactions_response::{
    ListTransactionsResponse, TransactionState,
};

use crate::partitions::Partitions;
use crate::status::Status;
use crate::transaction::Transaction;

/// The most memory of a compiled pattern, in bytes.
const PATTERN_BYTES_MAX: usize = 1024 * 1024;

/// Describes a transactional id. `marked` are the partitions that have the marker already.
pub(crate) fn describe(
    id: Str,
    state: Option<(&Transaction, &Partitions)>,
) -> described::TransactionState {
    let error = |error: ErrorCode, id| described::TransactionState {
        error_code: error.code(),
        transactional_id: id,
        ..Default::default()
    };
    if id.is_empty() {
        return error(ErrorCode::InvalidRequest, id);
    }
    let Some((state, marked)) = state else {
        return error(ErrorCode::TransactionalIdNotFound, id);
    };

    let mut topics = Vec::new();
    for (topic, partitions) in state.partitions.topics_without(marked) {
        topics.push(described::TopicData {
            topic,
            partitions,
            ..Default::default()
        });
    }

    described::TransactionState {
        transactional_id: id,
        transaction_state: Str::from_static(state.status.name()),
        transaction_timeout_ms: state.timeout_ms,
        transaction_start_time_ms: state.started.0,
        producer_id: state.producer_id.0,
        producer_epoch: state.producer_epoch.0,
        topics,
        ..Default::default()
    }
}

/// Lists the transactional ids that all filters select. An empty filter selects all.
pub(crate) fn list<'a>(
    states: impl Iterator<Item = (&'a Str, &'a Transaction)>,
    request: &ListTransactionsRequest,
    now: Timestamp,
) -> ListTransactionsResponse {
    let source = request
        .transactional_id_pattern
        .as_deref()
        .unwrap_or_default();
    let Ok(pattern) = pattern(source) else {
        return ListTransactionsResponse {
            error_code: ErrorCode::InvalidRegularExpression.code(),
            ..Default::default()
        };
    };

    let producer_ids = &request.producer_id_filters;
    let names = &request.state_filters;
    let mut listed = Vec::new();
    for (id, state) in states {
        let age_ms = now.0.saturating_sub(state.started.0);
        let has_producer = producer_ids.is_empty() || producer_ids.contains(&state.producer_id.0);
        let has_status =
            names.is_empty() || names.iter().any(|name| **name == *state.status.name());
        let is_old_enough = request.duration_filter < 0 || age_ms > request.duration_filter;
        if !has_producer || !has_status || !is_old_enough {
            continue;
        }

        if pattern.as_ref().is_none_or(|pattern| pattern.matches(id)) {
            listed.push(TransactionState {
                transactional_id: id.clone(),
                producer_id: state.producer_id.0,
                transaction_state: Str::from_static(state.status.name()),
                ..Default::default()
            });
        }
    }

    let unknown = names.iter().filter(|name| !Status::is_name(name)).cloned();
    ListTransactionsResponse {
        transaction_states: listed,
        unknown_state_filters: unknown.collect(),
        ..Default::default()
    }
}

/// Compiles a pattern for whole transactional ids. `None` for an empty one.
fn pattern(pattern: &str) -> Result<Option<Re2>, Re2Error> {
    if pattern.is_empty() {
        return Ok(None);
    }
    Re2::new(pattern, PATTERN_BYTES_MAX).map(Some)
}

#[cfg(test)]
mod tests {
    use super::pattern;

    #[test]
    fn quoted_text_in_a_pattern_is_plain() {
        let quoted = pattern(r"\Qa.b(?x)\E-\d").unwrap().unwrap();
        assert!(quoted.matches("a.b(?x)-1"));
        assert!(!quoted.matches("axb(?x)-1"));
    }
}
