//! What the writers and readers of a run share, and how they react to errors.

use std::sync::Arc;
use std::time::Duration;

use milena_client::{Acks, Client, ClientError};
use milena_rpc::{RpcClient, RpcConfig};
use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};
use milena_types::{ErrorCode, Instant, NodeId, TopicName};

use crate::Problem;
use crate::batches::Template;
use crate::ledger::Ledger;
use crate::measurements::Measurements;
use crate::options::Options;
use crate::schedule::{Pace, Schedule};
use crate::topic::{self, Layout, Ready, Topic};

/// The pause after an error, and between two requests for metadata.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// A frozen broker never answers a request for metadata. After this time another one is asked.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Load {
    pub runtime: Runtime,
    pub client: Client,
    pub rpc: RpcConfig,
    pub topic: TopicName,
    pub partitions: usize,
    pub acks: Acks,
    pub template: Template,
    pub schedule: Schedule,
    /// `None`: as fast as possible.
    pub pace: Option<Pace>,
    /// Wakes each writer when its turn is due, and at the end.
    pub alarms: Vec<Notify>,
    pub ledger: Shared<Ledger>,
    pub measurements: Shared<Measurements>,
    layout: Shared<Arc<Layout>>,
    layout_is_stale: Notify,
    connections: Shared<u32>,
    is_stopped: Shared<bool>,
    /// The first error that ends the run.
    failure: Shared<Option<Problem>>,
}

impl Load {
    /// The warm-up begins now.
    pub fn new(
        client: &Client,
        rpc: RpcConfig,
        topic: &Topic,
        ready: Ready,
        template: Template,
        options: &Options,
    ) -> Arc<Load> {
        let runtime = client.runtime();
        let partitions = ready.offsets.len();

        let schedule = Schedule::new(
            &ready.layout.leaders,
            options.connections.into(),
            options.request_batches.into(),
        );
        let writers = schedule.shares.len();

        let checked_max = match options.check_last {
            Some(bytes) => (bytes as usize / template.batch_bytes() / partitions).max(1),
            None => usize::MAX,
        };
        let ledger = Ledger::new(&ready.offsets, options.existing, checked_max);

        let start = runtime.clock.now();
        let measurements = Measurements::new(start.after(options.warm_up), options.duration);
        let turn_records = template.records() * schedule.batches as u64;
        let pace = options.rate.map(|rate| Pace {
            start,
            seconds_per_beat: turn_records as f64 / f64::from(rate),
            writers,
        });

        Arc::new(Load {
            runtime: runtime.clone(),
            client: client.clone(),
            rpc,
            topic: topic.name.clone(),
            partitions,
            acks: options.acks,
            template,
            schedule,
            pace,
            alarms: (0..writers).map(|_| Notify::new()).collect(),
            ledger: runtime.shared(ledger),
            measurements: runtime.shared(measurements),
            layout: runtime.shared(Arc::new(ready.layout)),
            layout_is_stale: Notify::new(),
            connections: runtime.shared(0),
            is_stopped: runtime.shared(false),
            failure: runtime.shared(None),
        })
    }

    pub fn now(&self) -> Instant {
        self.runtime.clock.now()
    }

    pub fn layout(&self) -> Arc<Layout> {
        self.layout.with_now(|layout| layout.clone())
    }

    /// Opens a connection of its own for a writer or reader.
    pub async fn connect(&self, broker: NodeId) -> Result<RpcClient, ClientError> {
        let layout = self.layout();
        let Some(address) = layout.brokers.get(&broker) else {
            let code = ErrorCode::LeaderNotAvailable.code();
            return Err(refusal("finding a leader".to_owned(), code, None));
        };
        self.client.connect(address, self.rpc.clone()).await
    }

    /// A number that no other connection of the run has.
    pub fn next_connection_id(&self) -> u32 {
        self.connections.with_now(|count| {
            *count += 1;
            *count
        })
    }

    /// Tells the writers to send nothing more.
    pub fn stop(&self) {
        self.is_stopped.with_now(|is_stopped| *is_stopped = true);
        self.alarms.iter().for_each(Notify::notify_one);
    }

    pub fn is_stopped(&self) -> bool {
        self.is_stopped.with_now(|is_stopped| *is_stopped)
    }

    /// Fails if a writer or reader has met an error that no retry cures.
    pub fn check(&self) -> Result<(), Problem> {
        let failure = self.failure.with_now(|failure| failure.clone());
        failure.map_or(Ok(()), Err)
    }

    /// Asks for the leaders again, or ends the run if `error` is permanent. Then it pauses.
    pub async fn recover_from(&self, error: ClientError) {
        let text = error.to_string();
        if error.is_retriable() {
            self.measurements
                .with(|measured| measured.last_error = Some(text))
                .await;
            self.layout_is_stale.notify_one();
        } else {
            self.failure
                .with(|failure| {
                    failure.get_or_insert(text);
                })
                .await;
            self.stop();
        }

        self.runtime.sleep(RETRY_BACKOFF).await;
    }

    /// Renews the layout after errors, until its task is aborted.
    pub async fn follow_leaders(self: Arc<Load>) {
        loop {
            self.layout_is_stale.notified().await;

            let asked = topic::layout(&self.client, &self.topic);
            if let Ok(Ok(mut layout)) = self.runtime.timeout(METADATA_TIMEOUT, asked).await {
                // Partitions that were added meanwhile are not part of the run.
                layout.leaders.resize(self.partitions, NodeId::NONE);
                self.layout.with(|known| *known = Arc::new(layout)).await;
            }

            // A partition without a leader has no reader, so no error would ask again.
            if self.layout().leaders.contains(&NodeId::NONE) {
                self.layout_is_stale.notify_one();
            }

            self.runtime.sleep(RETRY_BACKOFF).await;
        }
    }
}

/// An error code in a broker's response.
pub fn refusal(what: String, code: i16, message: Option<&str>) -> ClientError {
    ClientError::Api {
        what,
        code: ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError),
        message: message.map(str::to_owned),
    }
}
