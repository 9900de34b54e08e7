//! Asks the coordinators of many groups: one request for each coordinator and batch of groups, all
//! at the same time. Groups whose answer suggests a retry are asked about again, while the others
//! keep their answers.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use milena_rpc::RpcClient;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;

use crate::client::Retry;
use crate::connection::known_coordinators::Coordinator;
use crate::{Client, ClientError, HostPort};

/// The maximum number of groups in a request. A group may have thousands of committed offsets, so
/// this keeps replies at a few megabytes, and the coordinator answers other clients in between.
const GROUPS_PER_REQUEST: usize = 200;

/// A result for each group, by group id.
pub type PerGroup<T> = BTreeMap<String, Result<T, ClientError>>;

/// Groups with the same coordinator, and a connection to it.
pub(crate) struct GroupBatch {
    pub(crate) coordinator: NodeId,
    pub(crate) connection: RpcClient,
    pub(crate) groups: Vec<String>,
}

impl GroupBatch {
    /// The group ids for a request.
    pub(crate) fn ids(&self) -> Vec<Str> {
        self.groups
            .iter()
            .map(|group| Str::copy_from(group))
            .collect()
    }
}

/// The answers about some groups.
pub(crate) struct Answers<T> {
    pub(crate) by_group: PerGroup<T>,
    /// The groups for which an earlier attempt may have taken effect although it failed.
    pub(crate) repeated: BTreeSet<String>,
}

/// The answer to the request about a batch of groups.
pub(crate) type PendingAnswers<T> = BoxFuture<'static, Result<PerGroup<T>, ClientError>>;

impl Client {
    /// Calls `ask` with every batch of `groups`, and again for those whose answer is a retriable
    /// error. Each group gets an answer. The outer error concerns all of them, for example if no
    /// broker can be reached.
    pub(crate) async fn ask_coordinators<T: Send>(
        &self,
        mut retry: Retry<'_>,
        groups: &[String],
        ask: impl Fn(GroupBatch) -> PendingAnswers<T> + Send + Sync,
    ) -> Result<Answers<T>, ClientError> {
        let mut remaining: BTreeSet<String> = groups.iter().cloned().collect();
        let mut answers = Answers {
            by_group: BTreeMap::new(),
            repeated: BTreeSet::new(),
        };

        while !remaining.is_empty() {
            let groups: Vec<String> = remaining.iter().cloned().collect();
            let last_error = match self.find_coordinators(&groups).await {
                Err(error) => Some(error),
                Ok(found) => {
                    let (coordinators, unknown) = by_coordinator(found);
                    let answered = self.ask_batches(&coordinators, &ask).await;
                    for (group, answer) in &answered {
                        if may_have_taken_effect(answer) {
                            answers.repeated.insert(group.clone());
                        }
                    }

                    let mut last_error = None;
                    for (group, answer) in answered.into_iter().chain(unknown) {
                        match answer {
                            Err(error) if is_retriable(&error) => {
                                self.coordinator_failed(&group, &error).await;
                                last_error = Some(error);
                            }
                            answer => {
                                remaining.remove(&group);
                                answers.by_group.insert(group, answer);
                            }
                        }
                    }
                    last_error
                }
            };
            let Some(last_error) = last_error else { break };

            if let Err(error) = retry.after(last_error, None).await {
                // The retries have ended. The groups that have an answer keep it.
                if answers.by_group.is_empty() {
                    return Err(error);
                }

                for group in remaining {
                    answers.by_group.insert(group, Err(error.clone()));
                }
                break;
            }
        }

        Ok(answers)
    }

    /// Calls `ask` with a connection to the coordinator of `group` until it succeeds or fails
    /// permanently. For requests that change the group.
    pub(crate) async fn ask_coordinator<T: Send + 'static>(
        &self,
        group: &str,
        what: &str,
        ask: impl Fn(RpcClient) -> BoxFuture<'static, Result<T, ClientError>> + Send + Sync,
    ) -> Result<T, ClientError> {
        let groups = [group.to_owned()];
        let answers = self.ask_coordinators(self.retry_change(what), &groups, |batch| {
            let answer = ask(batch.connection);
            Box::pin(async move {
                let answer = answer.await;
                Ok(answer_for_only_group(batch.groups, answer))
            })
        });

        let answer = answers.await?.by_group.remove(group);
        answer.unwrap_or_else(|| Err(ClientError::Incomplete(what.to_owned())))
    }

    /// Asks all coordinators about their groups at the same time. Each group gets an answer.
    async fn ask_batches<T: Send>(
        &self,
        coordinators: &Coordinators,
        ask: &(dyn Fn(GroupBatch) -> PendingAnswers<T> + Send + Sync),
    ) -> PerGroup<T> {
        let mut batches: Vec<BoxFuture<'_, PerGroup<T>>> = Vec::new();
        for (coordinator, groups) in coordinators.values() {
            for groups in groups.chunks(GROUPS_PER_REQUEST) {
                batches.push(Box::pin(self.ask_batch(coordinator, groups, ask)));
            }
        }
        join_all(batches).await.into_iter().flatten().collect()
    }

    async fn ask_batch<T: Send>(
        &self,
        coordinator: &Coordinator,
        groups: &[String],
        ask: &(dyn Fn(GroupBatch) -> PendingAnswers<T> + Send + Sync),
    ) -> PerGroup<T> {
        let attempt = async {
            let connection = self.coordinator_connection(coordinator).await?;
            let batch = GroupBatch {
                coordinator: coordinator.node,
                connection,
                groups: groups.to_vec(),
            };
            ask(batch).await
        };

        let mut answers = match attempt.await {
            Ok(answers) => answers,
            Err(error) => groups
                .iter()
                .map(|group| (group.clone(), Err(error.clone())))
                .collect(),
        };

        for group in groups {
            answers
                .entry(group.clone())
                .or_insert_with(|| Err(no_answer(group)));
        }

        answers
    }
}

/// Lets a generic method hand its work to one that is compiled only once.
pub(crate) fn owned_ids(groups: &[impl AsRef<str>]) -> Vec<String> {
    groups
        .iter()
        .map(|group| group.as_ref().to_owned())
        .collect()
}

/// The error for a group that a response leaves out.
pub(crate) fn no_answer(group: &str) -> ClientError {
    ClientError::Incomplete(format!("a request about group {group:?}"))
}

/// The answers for a batch that has a single group.
pub(crate) fn answer_for_only_group<T>(
    groups: Vec<String>,
    answer: Result<T, ClientError>,
) -> PerGroup<T> {
    groups.into_iter().zip([answer]).collect()
}

/// The groups of each coordinator, by its address.
type Coordinators = BTreeMap<HostPort, (Coordinator, Vec<String>)>;

/// Sorts the groups by coordinator. Returns those without one, with the error, separately.
fn by_coordinator<T>(
    found: BTreeMap<String, Result<Coordinator, ClientError>>,
) -> (Coordinators, PerGroup<T>) {
    let mut coordinators = Coordinators::new();
    let mut unknown = PerGroup::new();
    for (group, found) in found {
        match found {
            Ok(coordinator) => {
                let entry = coordinators.entry(coordinator.address.clone());
                let (_, groups) = entry.or_insert((coordinator, Vec::new()));
                groups.push(group);
            }
            Err(error) => {
                unknown.insert(group, Err(error));
            }
        }
    }

    (coordinators, unknown)
}

/// Whether the same request about a group may succeed later. An administrator's commit is refused
/// while members wait for their assignment.
pub(crate) fn is_retriable(error: &ClientError) -> bool {
    error.is_retriable() || error.code() == Some(ErrorCode::RebalanceInProgress)
}

/// Whether the coordinator may have done what was asked although it answered with an error. It
/// answers `COORDINATOR_NOT_AVAILABLE` if its records were not replicated in time.
fn may_have_taken_effect<T>(answer: &Result<T, ClientError>) -> bool {
    match answer {
        Err(ClientError::Rpc(error)) => !error.is_unsent(),
        Err(error) => {
            matches!(
                error.code(),
                Some(ErrorCode::RequestTimedOut | ErrorCode::CoordinatorNotAvailable)
            )
        }
        Ok(_) => false,
    }
}
