//! Reads and writes the state of share partitions at their coordinators, on whichever broker they
//! are. Kafka calls this the persister.
//!
//! Calls have no order among each other. After an error of the coordinator, a change may or may not
//! be stored.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_log::epochs::LeaderEpochs;
use milena_machine::exponential_backoff;
use milena_probe::sometimes;
use milena_runtime::Runtime;
use milena_share::state::{Answer, EpochStart, Operation, ShareKey, StateError, StateWrite};
use milena_types::internal_topics::SHARE_GROUP_STATE;
use milena_types::{ErrorCode, Instant, NodeId, TopicName};

use crate::controller::auto_topic_creation::AutoTopicCreation;
use crate::coordinators::CoordinatorServices;
use crate::coordinators::state_requests::StateRequests;
use crate::coordinators::state_rules::{StateRules, check_key};
use crate::coordinators::topic_coordinators::{TopicCoordinators, partition_of};
use crate::metadata_view::MetadataView;
use crate::snapshot::Snapshot;

/// How long a call tries to reach its coordinator. A failover takes about as long.
const PATIENCE: Duration = Duration::from_secs(10);
/// The wait before the first retry.
const BACKOFF_FIRST: Duration = Duration::from_millis(10);
/// The longest wait between two attempts.
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// The client of share coordinators. Clones share its connections.
#[derive(Clone)]
pub(crate) struct Persister {
    runtime: Runtime,
    node_id: NodeId,
    metadata: MetadataView,
    topic_creation: AutoTopicCreation,
    local: Arc<TopicCoordinators<StateRules>>,
    remote: StateRequests,
}

impl Persister {
    /// `local` are the share coordinators of this broker.
    pub(crate) fn new(
        services: &CoordinatorServices<'_>,
        local: &Arc<TopicCoordinators<StateRules>>,
    ) -> Persister {
        Persister {
            runtime: services.runtime.clone(),
            node_id: services.config.server.node_id,
            metadata: services.metadata.clone(),
            topic_creation: services.topic_creation.clone(),
            local: local.clone(),
            remote: StateRequests::new(services),
        }
    }

    /// The state, for the leader of `leader_epoch` whose log has `epochs`. Earlier leaders can no
    /// longer write then. Only `state_epoch`, `start_offset` and `batches` are filled in for certain.
    pub(crate) async fn read(
        &self,
        key: ShareKey,
        leader_epoch: i32,
        epochs: &LeaderEpochs,
    ) -> Answer {
        let starts = epochs.entries().iter().map(|entry| EpochStart {
            epoch: entry.epoch.get(),
            offset: entry.start.get(),
        });

        let operation = Operation::Read {
            leader_epoch,
            log_epochs: starts.collect(),
        };
        self.call(key, operation).await
    }

    /// Stores a change.
    pub(crate) async fn write(&self, key: ShareKey, write: StateWrite) -> Result<(), StateError> {
        self.call(key, Operation::Write(write)).await.map(drop)
    }

    /// Creates the state, or replaces one with a lower state epoch.
    pub(crate) async fn initialize(
        &self,
        key: ShareKey,
        state_epoch: i32,
        start_offset: i64,
    ) -> Result<(), StateError> {
        let operation = Operation::Initialize {
            state_epoch,
            start_offset,
            leader_epoch: None,
        };
        self.call(key, operation).await.map(drop)
    }

    /// Deletes the state, if there is one.
    pub(crate) async fn delete(&self, key: ShareKey) -> Result<(), StateError> {
        match self.call(key, Operation::Delete).await {
            // Coordinators delete the state of deleted topics by themselves.
            Err(error) if error.code == ErrorCode::UnknownTopicOrPartition => Ok(()),
            answer => answer.map(drop),
        }
    }

    /// The state without its batches.
    pub(crate) async fn summary(&self, key: ShareKey) -> Answer {
        self.call(key, Operation::Summary).await
    }

    /// Tries until a coordinator answers, and fails with `COORDINATOR_NOT_AVAILABLE` if none does
    /// in time.
    async fn call(&self, key: ShareKey, operation: Operation) -> Answer {
        let deadline = self.runtime.clock.now().after(PATIENCE);
        let mut failures = 0;
        loop {
            let snapshot = self.metadata.snapshot().await;
            check_key(&snapshot, &key)?;

            let error = match self.attempt(&snapshot, &key, &operation, deadline).await {
                Err(error) if is_temporary(error.code) => error,
                answer => return answer,
            };

            let backoff = exponential_backoff(BACKOFF_FIRST, BACKOFF_MAX, failures);
            let retry_at = self.runtime.clock.now().after(backoff);
            if retry_at >= deadline || self.local.is_stopped() {
                sometimes!("share state: no coordinator answered in time");
                let reason = format!("The share coordinator is not available ({error}).");
                return Err(StateError::new(ErrorCode::CoordinatorNotAvailable, &reason));
            }

            sometimes!("share state: an operation was sent again");
            failures += 1;
            self.runtime.sleep_until(retry_at).await;
        }
    }

    async fn attempt(
        &self,
        snapshot: &Snapshot,
        key: &ShareKey,
        operation: &Operation,
        deadline: Instant,
    ) -> Answer {
        let Some(topic) = snapshot.image.topic(SHARE_GROUP_STATE) else {
            return Err(self.create_topic().await);
        };
        let leader = topic
            .partition(partition_of(&key.to_string(), topic))
            .and_then(|partition| partition.leader)
            .ok_or(ErrorCode::CoordinatorNotAvailable)?;

        let remaining = deadline.since(self.runtime.clock.now());
        let answer = if leader == self.node_id {
            let sent = self.local.operate(snapshot, key, operation.clone()).await;
            self.runtime.timeout(remaining, sent).await
        } else {
            let sent = self.remote.send(leader, key, operation);
            self.runtime.timeout(remaining, sent).await
        };
        answer.unwrap_or_else(|_| Err(ErrorCode::RequestTimedOut.into()))
    }

    /// Begins to create `__share_group_state`. Returns the error of the attempt that missed it.
    async fn create_topic(&self) -> StateError {
        let name = TopicName::new(SHARE_GROUP_STATE).expect("it is a valid name");
        let names = BTreeSet::from([name.clone()]);
        self.topic_creation.begin(None, &names).await;

        let refusal = self.topic_creation.refusal(&name).await;
        StateError {
            code: ErrorCode::CoordinatorNotAvailable,
            message: refusal.map(Into::into),
        }
    }
}

fn is_temporary(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::NetworkException
            | ErrorCode::RequestTimedOut
            // This broker knows the partition, so one of the two brokers has old metadata.
            | ErrorCode::UnknownTopicOrPartition
    )
}
