//! A backup begins or ends a [`Hold`] of the commits that this broker coordinates.

use std::time::Duration;

use milena_mirror::backup::{HOLD_RESOURCE, Hold};
use milena_security::acl::{Access, Operation};
use milena_transaction::{Reply, Request};
use milena_types::ErrorCode;
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResponse, DescribeConfigsResult,
};
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;

use super::refusal;
use crate::broker::Broker;
use crate::commit_gate::HOLD_MAX;

const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Carries it out, and answers.
pub async fn handle(broker: &Broker, access: &Access, hold: Hold) -> DescribeConfigsResponse {
    let outcome = carry_out(broker, access, hold).await;
    let result = DescribeConfigsResult {
        resource_type: HOLD_RESOURCE,
        error_code: outcome.err().unwrap_or(ErrorCode::None).code(),
        error_message: None,
        ..Default::default()
    };
    DescribeConfigsResponse {
        results: vec![result],
        ..Default::default()
    }
}

async fn carry_out(broker: &Broker, access: &Access, hold: Hold) -> Result<(), ErrorCode> {
    // Whoever may set quotas can delay every client already. Only a denial is audited, since a
    // backup holds every few seconds.
    if !access.allows_cluster(Operation::AlterConfigs) {
        return access.check_cluster(Operation::AlterConfigs);
    }

    match hold {
        Hold::Begin(id) => {
            broker.commit_gate.hold(id);
            let completed = broker.runtime.timeout(HOLD_MAX, until_completed(broker));
            completed.await.unwrap_or(Err(ErrorCode::RequestTimedOut))
        }
        Hold::End(id) if broker.commit_gate.release(id) => Ok(()),
        Hold::End(_) => Err(ErrorCode::RequestTimedOut),
    }
}

async fn until_completed(broker: &Broker) -> Result<(), ErrorCode> {
    // A coordinator that has not started would hide its commits here, or its groups from the backup.
    let snapshot = broker.snapshot().await;
    let coordinators = &broker.coordinators;
    if !coordinators.transactions.follows(&snapshot) || !coordinators.groups.follows(&snapshot) {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }

    while broker.commit_gate.has_undecided() || lacks_markers(broker).await? {
        broker.runtime.sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Whether a commit is decided, and not complete.
async fn lacks_markers(broker: &Broker) -> Result<bool, ErrorCode> {
    let request = ListTransactionsRequest {
        state_filters: vec!["PrepareCommit".into()],
        ..Default::default()
    };
    let mut answers = Vec::new();
    for coordinator in broker.coordinators.transactions.all().await {
        answers.push(coordinator.call(Request::ListTransactions(request.clone())));
    }

    let mut is_lacking = false;
    for answer in answers {
        match answer.await {
            Ok(Reply::ListTransactions(listed)) if listed.error_code == 0 => {
                is_lacking |= !listed.transaction_states.is_empty();
            }
            other => return Err(refusal(other)),
        }
    }
    Ok(is_lacking)
}
