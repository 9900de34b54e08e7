//! The share consumer (KIP-932). This file has its public API. `ledger` knows which records it
//! holds and what is to be acknowledged. Three kinds of tasks work in the background: `membership`
//! sends heartbeats, `routes` finds the leaders, and a `session` for each leader fetches and
//! acknowledges.

mod acquired;
mod config;
mod ledger;
mod membership;
mod record;
mod requests;
mod routes;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_runtime::{Shared, Signal};
use milena_types::{ErrorCode, Instant, NodeId, TopicIdPartition, TopicName, TopicPartition};

use crate::connection::backoff::backoff;
use crate::consumer::topic_names;
use crate::{Client, ClientError, ConsumerError, HostPort};
pub use config::{AcquireMode, ShareConsumerConfig};
use ledger::Ledger;
pub use record::{AcknowledgeError, Acknowledgement, ShareRecord};

/// A member of a share group, which uses topics as queues: each record goes to one member at a
/// time, and is acknowledged on its own. Needs Milena, or Apache Kafka 4.2 or newer.
///
/// ```no_run
/// # use milena_client::{Client, ShareConsumer, ShareConsumerConfig};
/// # async fn example(client: &Client) -> Result<(), Box<dyn std::error::Error>> {
/// let mut consumer = ShareConsumer::new(client, ShareConsumerConfig::new("mailers"), ["mails"])?;
/// loop {
///     let job = consumer.next().await?;
///     println!("attempt {} at {:?}", job.delivery_count(), job.value);
///     job.accept();
/// }
/// # }
/// ```
///
/// A record is delivered again if it is released or dropped, if its lock expires, or if the
/// consumer or the broker fails before the acknowledgement is stored. All functions can be
/// cancelled without losing a record.
///
/// Dropping the consumer closes it in the background.
pub struct ShareConsumer {
    inner: Arc<Inner>,
}

impl ShareConsumer {
    /// Joins the group and reads `topics`. Topics that do not exist are read once they are created.
    pub fn new(
        client: &Client,
        config: ShareConsumerConfig,
        topics: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<ShareConsumer, ConsumerError> {
        config.check()?;

        let inner = Arc::new(Inner {
            client: client.clone(),
            config,
            topics: Vec::from_iter(topic_names(topics)?),
            member_id: client.runtime.entropy.uuid().to_string(),
            state: client.runtime.shared(State::default()),
            available: Signal::new(),
            work: Signal::new(),
            changed: Signal::new(),
        });
        inner.spawn("share-member", membership::run(inner.clone()));
        inner.spawn("share-routes", routes::run(inner.clone()));
        Ok(ShareConsumer { inner })
    }

    /// Its id in the group.
    pub fn member_id(&self) -> &str {
        &self.inner.member_id
    }

    /// The next record. Waits until there is one.
    ///
    /// The consumer can be used further after an error; see [`ConsumerError::is_retriable`].
    pub async fn next(&mut self) -> Result<ShareRecord, ConsumerError> {
        let mut records = self.take(1, self.inner.config.max_records).await?;
        Ok(records.remove(0))
    }

    /// The next records: at least one, and at most `max`. Unlike [`next`](ShareConsumer::next), it
    /// asks each broker for no more than that.
    pub async fn next_batch(&mut self, max: usize) -> Result<Vec<ShareRecord>, ConsumerError> {
        let max = max.max(1);
        self.take(max, max.min(self.inner.config.max_records)).await
    }

    /// Sends the remaining acknowledgements, releases all other records, and leaves the group.
    /// Records that the application still has cannot be acknowledged any more. Fails if one of the
    /// remaining records could not be accepted or rejected.
    pub async fn close(self) -> Result<(), AcknowledgeError> {
        let inner = &self.inner;
        inner
            .state
            .with(|state| state.ledger.last_failure = None)
            .await;
        inner.start_closing();

        let is_closed = || inner.state.with_now(|state| state.is_closed);
        inner.available.until(is_closed).await;

        let failure = inner
            .state
            .with(|state| state.ledger.last_failure.take())
            .await;
        failure.map_or(Ok(()), Err)
    }

    /// Waits for 1 to `max` records. If there are none yet, asks the brokers for `wanted`.
    async fn take(&self, max: usize, wanted: usize) -> Result<Vec<ShareRecord>, ConsumerError> {
        let inner = &self.inner;
        let _waiting = Waiting(inner);

        let mut result = Ok(Vec::new());
        let has_result = || {
            let now = inner.client.runtime.clock.now();
            result = inner.state.with_now(|state| {
                if let Some(error) = state.error.take() {
                    return Err(error.into());
                }
                if state.is_closed {
                    return Err(ConsumerError::Closed);
                }

                let taken = state.ledger.take(max, now);
                state.wanted = taken.is_empty().then_some(wanted);
                Ok(taken)
            });

            let must_wait = result.as_ref().is_ok_and(Vec::is_empty);
            if must_wait {
                inner.work.raise();
            }
            !must_wait
        };
        inner.available.until(has_result).await;

        let records = result?.into_iter();
        Ok(records
            .map(|delivered| ShareRecord::new(inner.clone(), delivered))
            .collect())
    }
}

impl Drop for ShareConsumer {
    fn drop(&mut self) {
        self.inner.start_closing();
    }
}

/// Stops the fetches when the application stops waiting, also if its call is cancelled.
struct Waiting<'a>(&'a Inner);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.state.with_now(|state| state.wanted = None);
    }
}

struct Inner {
    client: Client,
    config: ShareConsumerConfig,
    topics: Vec<TopicName>,
    member_id: String,
    state: Shared<State>,
    /// Wakes the application: there are records or an error, or the consumer is closed.
    available: Signal,
    /// Wakes the sessions: there is something to fetch or to acknowledge.
    work: Signal,
    /// Raised when the routes become stale, the consumer begins to close, or a session ends.
    changed: Signal,
}

/// The assigned partitions that one broker leads.
#[derive(Clone)]
struct Route {
    address: HostPort,
    names: BTreeMap<TopicIdPartition, TopicPartition>,
}

type Routes = BTreeMap<NodeId, Arc<Route>>;

/// What the application and the tasks tell each other.
#[derive(Default)]
struct State {
    ledger: Ledger,
    /// How many records to ask a broker for, while the application waits.
    wanted: Option<usize>,
    /// The next error for the application.
    error: Option<ClientError>,
    assignment: BTreeSet<TopicIdPartition>,
    routes: Routes,
    are_routes_stale: bool,
    /// The brokers that have a session task.
    sessions: BTreeSet<NodeId>,
    is_closing: bool,
    is_closed: bool,
}

impl Inner {
    /// Starts a task. If the runtime drops it, the consumer is closed instead of waiting for it
    /// forever.
    fn spawn(
        self: &Arc<Self>,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let guard = TaskGuard(Some(self.clone()));
        let guarded = async move {
            task.await;
            guard.disarm();
        };
        self.client
            .runtime
            .spawn(self.client.config.lane, name, guarded);
    }

    fn start_closing(&self) {
        self.state.with_now(|state| state.is_closing = true);
        self.work.raise();
        self.changed.raise();
    }

    async fn until_closing(&self) {
        let is_closing = || self.state.with_now(|state| state.is_closing);
        self.changed.until(is_closing).await;
    }

    fn end(&self) {
        self.state.with_now(|state| {
            state.is_closed = true;
            state.ledger.lose_all();
        });
        self.available.raise();
    }
}

struct TaskGuard(Option<Arc<Inner>>);

impl TaskGuard {
    fn disarm(mut self) {
        self.0 = None;
    }
}

impl Drop for TaskGuard {
    fn drop(&mut self) {
        if let Some(inner) = &self.0 {
            inner.end();
        }
    }
}

/// The failures of a task since its last success.
#[derive(Default)]
struct Failures {
    count: u32,
    /// When the first one occurred that the application was not told about.
    since: Option<Instant>,
}

impl Failures {
    /// Returns the time of the next attempt. The application learns of an error at once if a retry
    /// cannot help, and otherwise after `default.api.timeout.ms`.
    fn add(&mut self, inner: &Inner, error: ClientError) -> Instant {
        let runtime = &inner.client.runtime;
        let config = &inner.client.config;
        let now = runtime.clock.now();
        tracing::debug!(group = inner.config.group, %error, "a share consumer tries again");

        let since = *self.since.get_or_insert(now);
        let is_temporary = error.is_retriable() || may_be_outdated_state(&error);
        if !is_temporary || now.since(since) >= config.api_timeout {
            self.since = None;
            inner.state.with_now(|state| state.error = Some(error));
            inner.available.raise();
        }

        let random = runtime.entropy.next_u64();
        let wait = backoff(
            config.retry_backoff,
            config.retry_backoff_max,
            self.count,
            random,
        );
        self.count = self.count.saturating_add(1);
        now.after(wait)
    }
}

/// Whether the broker may have had an outdated state of the partition, which it then loads again.
/// It reports a server error if it has asked a replaced coordinator that lacks the state.
fn may_be_outdated_state(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(ErrorCode::FencedStateEpoch | ErrorCode::UnknownServerError)
    )
}
