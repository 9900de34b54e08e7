//! What the parts of a broker need of tiered storage: the store, and what lies in it.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use milena_config::TieringConfig;
use milena_metadata::Topic;
use milena_metrics::Report;
use milena_runtime::{ObjectStore, Runtime, Shared, StoreLocation};
use milena_tier::SegmentKey;
use milena_tiering::{Catalogue, METADATA_TOPIC, RemoteSegment};
use milena_types::{ErrorCode, Instant, PartitionIndex, TopicIdPartition, TopicName};

use super::catalogues::{Catalogues, index_in};
use super::failures::StoreCall;
use super::metrics::{TierCount, TierMetrics};
use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;

/// How long a caller waits for a catalogue.
const CATCH_UP_WAIT: Duration = Duration::from_secs(5);
/// Failures of the store are logged at most this often.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The object store of this broker, and its catalogues. Clones share them.
#[derive(Clone)]
pub(crate) struct Tier {
    runtime: Runtime,
    metadata: MetadataView,
    store: Arc<dyn ObjectStore>,
    pub(super) catalogues: Arc<Catalogues>,
    pub(super) metrics: Shared<TierMetrics>,
    logged_at: Shared<Option<Instant>>,
}

/// Opens the store that `config` names. This sends no request.
pub(crate) fn open_store(
    runtime: &Runtime,
    config: &TieringConfig,
) -> Result<Arc<dyn ObjectStore>, String> {
    let location = StoreLocation {
        url: config.url.clone(),
        options: config.exposed_options(),
    };
    let opened = runtime.objects.open(&location);
    opened.map_err(|error| format!("the object store for tiered storage cannot be used: {error}"))
}

/// The name of the objects of `segment`.
pub(crate) fn key_of(segment: &RemoteSegment) -> SegmentKey {
    let stored = segment.stored_as();
    SegmentKey {
        topic: stored.topic,
        topic_id: stored.topic_id,
        partition: stored.partition,
        start: segment.start,
        id: stored.id,
    }
}

impl Tier {
    pub(crate) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        config: &Arc<BrokerConfig>,
        store: Arc<dyn ObjectStore>,
    ) -> Tier {
        let metrics = runtime.shared(TierMetrics::default());
        Tier {
            runtime: runtime.clone(),
            metadata: metadata.clone(),
            store,
            catalogues: Arc::new(Catalogues::new(runtime, metadata, config, &metrics)),
            metrics,
            logged_at: runtime.shared(None),
        }
    }

    /// The object store.
    pub(crate) fn store(&self) -> &Arc<dyn ObjectStore> {
        &self.store
    }

    /// The catalogue of `partition`, which may lack the records of the last task interval. The
    /// error is retriable.
    pub(crate) async fn catalogue(
        &self,
        partition: TopicIdPartition,
    ) -> Result<Arc<Catalogue>, ErrorCode> {
        match self.catalogues.known(partition) {
            Some(catalogue) => Ok(catalogue),
            None => self.catch_up(partition).await,
        }
    }

    /// As [`Tier::catalogue`], for a caller that must not wait. `None` before the first replay.
    pub(crate) fn known_catalogue(&self, partition: TopicIdPartition) -> Option<Arc<Catalogue>> {
        self.catalogues.known(partition)
    }

    /// The catalogue of `partition`, with all that was committed before this call. The error is
    /// retriable.
    pub(crate) async fn catch_up(
        &self,
        partition: TopicIdPartition,
    ) -> Result<Arc<Catalogue>, ErrorCode> {
        let catalogue = self.current_catalogue(partition).await;
        catalogue.map_err(|_| ErrorCode::KafkaStorageError)
    }

    /// As [`Tier::catch_up`]. Fails with a sentence for the operator.
    pub(super) async fn current_catalogue(
        &self,
        partition: TopicIdPartition,
    ) -> Result<Arc<Catalogue>, String> {
        let missing = || format!("the topic {METADATA_TOPIC} does not exist yet");
        let snapshot = self.metadata.snapshot().await;
        let topic = snapshot.image.topic(METADATA_TOPIC).ok_or_else(missing)?;

        self.replay(topic, index_in(topic, partition)).await?;
        self.catalogues.known(partition).ok_or_else(missing)
    }

    /// Replays partition `index` of the metadata `topic` to its end.
    pub(super) async fn replay(&self, topic: &Topic, index: PartitionIndex) -> Result<(), String> {
        let read = self.catalogues.catch_up(topic, index);
        match self.runtime.timeout(CATCH_UP_WAIT, read).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(format!("{METADATA_TOPIC}-{index} cannot be read: {error}")),
            Err(_) => Err(format!("{METADATA_TOPIC}-{index} was not read in time")),
        }
    }

    /// Adds `amount` to a counter of `topic`.
    pub(crate) fn count(&self, topic: &TopicName, count: TierCount, amount: u64) {
        self.metrics
            .with_now(|metrics| metrics.count(topic, count, amount));
    }

    /// Counts and logs a failure of the store, and returns its words.
    pub(crate) fn store_failed(&self, call: StoreCall, error: &dyn Display) -> String {
        let words = error.to_string();
        let now = self.runtime.clock.now();
        self.metrics
            .with_now(|metrics| metrics.store_failed(call, &words, now));

        let is_due = self.logged_at.with_now(|logged_at| {
            let is_due = logged_at.is_none_or(|at| now.since(at) >= LOG_INTERVAL);
            if is_due {
                *logged_at = Some(now);
            }
            is_due
        });
        if is_due {
            tracing::warn!("the object store failed: {words}");
        }
        words
    }

    /// Notes that `call` has worked, or is no longer needed.
    pub(super) fn end_failure(&self, call: StoreCall) {
        self.metrics.with_now(|metrics| metrics.failures.end(call));
    }

    /// Whether the last attempt at `call` has failed.
    pub(super) fn is_failing(&self, call: StoreCall) -> bool {
        self.metrics.with_now(|metrics| metrics.failures.has(call))
    }

    /// Forgets what only the leader of `partition` reports.
    pub(super) fn stop_leading(&self, partition: TopicIdPartition) {
        self.metrics.with_now(|metrics| {
            metrics.sizes.remove(&partition);
            metrics.failures.end(StoreCall::Copy(partition));
            metrics.failures.end(StoreCall::Delete(partition));
        });
    }

    /// Adds the metrics of tiered storage to a scrape.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let now = self.runtime.clock.now();
        self.metrics.with_now(|metrics| metrics.report(report, now));
    }
}
