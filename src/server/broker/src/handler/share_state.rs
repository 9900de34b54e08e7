//! InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and
//! ReadShareGroupStateSummary: other brokers use the share coordinators of this one.

use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_share::state::{StateApi, StateError};
use milena_wire::ApiKey;
use milena_wire::messages::delete_share_group_state_request::DeleteShareGroupStateRequest;
use milena_wire::messages::initialize_share_group_state_request::InitializeShareGroupStateRequest;
use milena_wire::messages::read_share_group_state_request::ReadShareGroupStateRequest;
use milena_wire::messages::read_share_group_state_summary_request::ReadShareGroupStateSummaryRequest;
use milena_wire::messages::write_share_group_state_request::WriteShareGroupStateRequest;

use super::undecodable;
use crate::broker::Broker;

/// The most partitions in one request.
const PARTITIONS_MAX: usize = 100_000;

/// Answers a request of one of the APIs. The coordinators have its operations when this returns, so
/// the connection's next request need not wait for the commit.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    match request.key {
        ApiKey::InitializeShareGroupState => {
            answer::<InitializeShareGroupStateRequest>(broker, access, request).await
        }
        ApiKey::ReadShareGroupState => {
            answer::<ReadShareGroupStateRequest>(broker, access, request).await
        }
        ApiKey::WriteShareGroupState => {
            answer::<WriteShareGroupStateRequest>(broker, access, request).await
        }
        ApiKey::DeleteShareGroupState => {
            answer::<DeleteShareGroupStateRequest>(broker, access, request).await
        }
        ApiKey::ReadShareGroupStateSummary => {
            answer::<ReadShareGroupStateSummaryRequest>(broker, access, request).await
        }
        other => unreachable!("{other} is no API of share coordinators"),
    }
}

async fn answer<R: StateApi>(broker: &Broker, access: &Access, request: Request) -> ReplyFuture {
    let operations: Vec<_> = match request.decode::<R>() {
        Ok(body) => body.operations().take(PARTITIONS_MAX + 1).collect(),
        Err(error) => return undecodable(&error),
    };
    if operations.len() > PARTITIONS_MAX {
        let reason = format!(
            "a {} request can name at most {PARTITIONS_MAX} partitions",
            R::KEY.name()
        );
        return Reply::Close { reason }.ready();
    }

    let allowed = access.check_cluster(Operation::ClusterAction);
    let snapshot = broker.snapshot().await;
    let coordinators = &broker.coordinators.share_states;
    let mut begun = Vec::new();
    for (key, operation) in operations {
        let sent = match allowed {
            Ok(()) => Ok(coordinators.operate(&snapshot, &key, operation).await),
            Err(code) => Err(code),
        };
        begun.push((key, sent));
    }

    let ticket = request.ticket();
    Box::pin(async move {
        let mut answers = Vec::new();
        for (key, sent) in begun {
            let answer = match sent {
                Ok(answer) => answer.await,
                Err(code) => Err(StateError::new(code, "Cluster authorization failed.")),
            };
            answers.push((key, answer));
        }
        Reply::of(ticket, &R::response(&answers))
    })
}
