//! Finds the coordinators of groups and remembers them. A coordinator moves when its broker fails,
//! so an answer is forgotten after an error that suggests that.
//!
//! A call to a coordinator that may be repeated looks like this:
//!
//! ```text
//! let mut retry = client.retry(what);
//! loop {
//!     match attempt(client.coordinator(group).await?).await {
//!         Ok(reply) => return Ok(reply),
//!         Err(error) => {
//!             client.coordinator_failed(group, &error).await;
//!             retry.after(error, None).await?;
//!         }
//!     }
//! }
//! ```

use std::collections::BTreeMap;

use milena_rpc::RpcClient;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::find_coordinator_response::FindCoordinatorResponse;

use crate::client::Question;
use crate::connection::known_coordinators::{Coordinator, FoundCoordinators};
use crate::connection::pool::Purpose;
use crate::{Client, ClientError, HostPort};

/// The key type of groups in FindCoordinator.
const GROUP: i8 = 0;
/// The key type of transactional ids.
const TRANSACTION: i8 = 1;
/// The first version of FindCoordinator with several keys in a request.
const SEVERAL_KEYS_SINCE: i16 = 4;

impl Client {
    /// A connection to the coordinator of `group`. It is only for requests to coordinators that are
    /// answered soon, so not for JoinGroup and SyncGroup. Asks at most once: the caller repeats the
    /// call.
    pub(crate) async fn coordinator(&self, group: &str) -> Result<RpcClient, ClientError> {
        let coordinator = self.find_coordinator(group).await?;
        self.coordinator_connection(&coordinator).await
    }

    /// A connection for requests that `coordinator` answers soon.
    pub(crate) async fn coordinator_connection(
        &self,
        coordinator: &Coordinator,
    ) -> Result<RpcClient, ClientError> {
        self.connection_to(&coordinator.address, Purpose::Coordinator)
            .await
    }

    /// The coordinator of `group`, if necessary from a broker. Asks at most once.
    pub(crate) async fn find_coordinator(&self, group: &str) -> Result<Coordinator, ClientError> {
        let mut found = self.find_coordinators(&[group.to_owned()]).await?;
        found
            .remove(group)
            .unwrap_or_else(|| Err(ClientError::Incomplete(what(group))))
    }

    /// The coordinators of `groups`, with one request for all unknown ones if the broker supports
    /// that. Each group gets an answer; the outer error concerns the whole request. Asks at most
    /// once.
    pub(crate) fn find_coordinators<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<FoundCoordinators, ClientError>> {
        Box::pin(async move {
            let (mut found, unknown) = self.coordinators.with(|known| known.look_up(groups)).await;
            if unknown.is_empty() {
                return Ok(found);
            }

            let connection = self.connection_to_ask(Question::GroupCoordinator).await?;
            let version = connection.versions().pick::<FindCoordinatorRequest>()?;
            let answers = if version >= SEVERAL_KEYS_SINCE {
                ask_together(&connection, version, &unknown).await?
            } else {
                ask_separately(&connection, version, &unknown).await?
            };
            self.coordinators.with(|known| known.learn(&answers)).await;
            found.extend(answers);

            for group in unknown {
                let missing = || Err(ClientError::Incomplete(what(&group)));
                found.entry(group.clone()).or_insert_with(missing);
            }

            Ok(found)
        })
    }

    /// Asks a broker once for the coordinator of a transactional id. The caller remembers the
    /// answer.
    pub(crate) async fn find_transaction_coordinator(
        &self,
        id: &str,
    ) -> Result<Coordinator, ClientError> {
        let connection = self
            .connection_to_ask(Question::TransactionCoordinator)
            .await?;
        let version = connection
            .versions()
            .pick_up_to::<FindCoordinatorRequest>(SEVERAL_KEYS_SINCE - 1)?;
        let request = FindCoordinatorRequest {
            key: Str::copy_from(id),
            key_type: TRANSACTION,
            ..Default::default()
        };

        let reply = connection.call_at(version, &request).await?;
        let what = format!("finding the coordinator of transactional id {id:?}");
        read_single(what, &reply)
    }

    /// Forgets the coordinator of `group` if `error` suggests that it has moved or failed.
    pub(crate) async fn coordinator_failed(&self, group: &str, error: &ClientError) {
        if has_moved(error) {
            self.coordinators.with(|known| known.forget(group)).await;
        }
    }
}

/// Whether the coordinator must be looked up again after `error`.
pub(crate) fn has_moved(error: &ClientError) -> bool {
    match error {
        ClientError::Rpc(_) | ClientError::NoBroker { .. } => true,
        error => {
            matches!(
                error.code(),
                Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)
            )
        }
    }
}

async fn ask_together(
    connection: &RpcClient,
    version: i16,
    groups: &[String],
) -> Result<FoundCoordinators, ClientError> {
    let request = FindCoordinatorRequest {
        key_type: GROUP,
        coordinator_keys: groups.iter().map(|group| Str::copy_from(group)).collect(),
        ..FindCoordinatorRequest::default()
    };

    let reply = connection.call_at(version, &request).await?;
    let mut found = FoundCoordinators::new();
    for result in &reply.coordinators {
        let what = what(&result.key);
        let answer = match result.error_code {
            0 => coordinator(what, result.node_id, &result.host, result.port),
            code => Err(refusal(what, code, result.error_message.as_ref())),
        };
        found.insert(result.key.to_string(), answer);
    }

    Ok(found)
}

async fn ask_separately(
    connection: &RpcClient,
    version: i16,
    groups: &[String],
) -> Result<FoundCoordinators, ClientError> {
    let mut pending = Vec::with_capacity(groups.len());
    for group in groups {
        let request = FindCoordinatorRequest {
            key: Str::copy_from(group),
            key_type: GROUP,
            ..FindCoordinatorRequest::default()
        };
        pending.push((group, connection.start(version, &request).await?));
    }

    let mut found = BTreeMap::new();
    for (group, reply) in pending {
        let reply = reply.await?;
        found.insert(group.clone(), read_single(what(group), &reply));
    }

    Ok(found)
}

/// Reads the answer to a request with one key.
fn read_single(what: String, reply: &FindCoordinatorResponse) -> Result<Coordinator, ClientError> {
    match reply.error_code {
        0 => coordinator(what, reply.node_id, &reply.host, reply.port),
        code => Err(refusal(what, code, reply.error_message.as_ref())),
    }
}

fn refusal(what: String, code: i16, message: Option<&Str>) -> ClientError {
    ClientError::Api {
        what,
        code: ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError),
        message: message.filter(|text| !text.is_empty()).map(Str::to_string),
    }
}

fn coordinator(what: String, node: i32, host: &str, port: i32) -> Result<Coordinator, ClientError> {
    let port = u16::try_from(port).map_err(|_| ClientError::Incomplete(what))?;
    Ok(Coordinator {
        node: NodeId(node),
        address: HostPort {
            host: host.to_owned(),
            port,
        },
    })
}

fn what(group: &str) -> String {
    format!("finding the coordinator of group {group:?}")
}
