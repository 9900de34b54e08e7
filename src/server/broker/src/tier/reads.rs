//! Reads logs across both tiers, for fetches, share fetches and ListOffsets.
//!
//! A wait for the store must never delay the other partitions of a request. So only one future
//! waits for it, the [`Download`]. That is ready at once if the cache has the records, and may be
//! dropped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use milena_batch::{BatchError, Limits, StoredBatch, find_record};
use milena_config::ServerConfig;
use milena_log::LogView;
use milena_log::txn_index::AbortedTxn;
use milena_metrics::{Metric, Report};
use milena_probe::{reachable, sometimes};
use milena_runtime::{BoxFuture, Lane, OffLane, Runtime, Shared};
use milena_tier::{
    FoundRecord, LogSegment, Reader, RemoteAborted, RemoteBatches, RemoteLog, Segments, TierError,
};
use milena_tiering::{Catalogue, History, METADATA_TOPIC};
use milena_types::{ErrorCode, Instant, Isolation, Offset, Timestamp, TopicIdPartition};

use super::failures::StoreCall;
use super::metrics::TierCount;
use super::service::{Tier, key_of};
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::tiering::history_of;
use crate::replication_throttles::Throttle;

/// Failed reads are logged at most this often, because clients repeat them without end.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);
/// The longest wait for the quota before it is checked again. It may have been raised.
const THROTTLED_MAX: Duration = Duration::from_secs(1);

const DOWNLOADED_BYTES: Metric = Metric::counter(
    "milena_remote_downloaded_bytes_total",
    "Bytes of batches that were downloaded into the cache.",
);
const DAMAGED: Metric = Metric::counter(
    "milena_remote_damaged_downloads_total",
    "Downloads that were damaged, or in a format that is not supported.",
);
const CACHED_BYTES: Metric = Metric::gauge(
    "milena_remote_cache_bytes",
    "Bytes in the cache of remote reads, with those of running downloads.",
);

/// The remote reads of a broker. Clones share them. Without a store they all fail: a log keeps its
/// remote part when the store is removed from the broker's settings.
#[derive(Clone)]
pub(crate) struct RemoteReads(Option<Arc<Reads>>);

struct Reads {
    runtime: Runtime,
    tier: Tier,
    metadata: MetadataView,
    off_lane: OffLane,
    reader: Reader,
    /// `remote.log.manager.fetch.max.bytes.per.second`.
    quota: Throttle,
    /// The downloads after which waiting requests are woken.
    watched: Shared<BTreeSet<(TopicIdPartition, Offset)>>,
    next_warning_at: Shared<Instant>,
}

/// A log in both tiers, as it was when it was opened.
pub(crate) struct TieredLog {
    reads: Arc<Reads>,
    partition: Arc<Partition>,
    view: Arc<LogView>,
    catalogue: Arc<Catalogue>,
    history: History,
}

/// What to read from the store.
#[derive(Clone, Copy)]
pub(crate) struct RemoteRead {
    pub from: Offset,
    /// All batches end below it.
    pub below: Offset,
    /// The first batch may be larger.
    pub max_bytes: usize,
    pub isolation: Isolation,
}

/// A running read. It ends with `None` if it only waited for the quota or the catalogue; the caller
/// then starts another one.
pub(crate) type Download = BoxFuture<'static, Option<Result<Downloaded, ErrorCode>>>;

/// What the store has for a read.
pub(crate) struct Downloaded {
    pub batches: RemoteBatches,
    /// `None` if the reader needs no aborted transactions.
    aborted: Option<RemoteAborted>,
    log: TieredLog,
}

impl RemoteReads {
    pub(crate) fn new(
        runtime: &Runtime,
        server: &ServerConfig,
        tier: Option<&Tier>,
        metadata: &MetadataView,
        off_lane: &OffLane,
    ) -> RemoteReads {
        let Some((tier, config)) = tier.zip(server.tiering.as_ref()) else {
            return RemoteReads(None);
        };

        RemoteReads(Some(Arc::new(Reads {
            runtime: runtime.clone(),
            tier: tier.clone(),
            metadata: metadata.clone(),
            off_lane: off_lane.clone(),
            reader: Reader::new(runtime, tier.store().clone(), config.cache_bytes),
            quota: Throttle::new(runtime),
            watched: runtime.shared(BTreeSet::new()),
            next_warning_at: runtime.shared(Instant(0)),
        })))
    }

    /// The log of `partition`, whose local part is `view`. This may wait for the catalogue.
    pub(crate) async fn open(
        &self,
        partition: &Arc<Partition>,
        view: &Arc<LogView>,
    ) -> Result<TieredLog, ErrorCode> {
        let reads = self.0.as_ref().ok_or(ErrorCode::KafkaStorageError)?;
        let catalogue = reads.tier.catalogue(partition.id).await?;
        Ok(TieredLog::new(reads, partition, view, catalogue))
    }

    /// The first offset of a log that the store lacks.
    pub(crate) async fn copied_to(
        &self,
        partition: &Partition,
        view: &LogView,
    ) -> Result<Offset, ErrorCode> {
        let local_start = view.local_start();
        let Some(reads) = &self.0 else {
            return Ok(local_start);
        };

        // The first upload of the cluster creates this topic.
        let snapshot = reads.metadata.snapshot().await;
        if snapshot.image.topic(METADATA_TOPIC).is_none() {
            return Ok(local_start);
        }

        let catalogue = reads.tier.catalogue(partition.id).await?;
        Ok(catalogue.copied_to(&history_of(view), local_start))
    }

    /// Starts a read below the local start of `view`.
    pub(crate) async fn download(
        &self,
        partition: &Arc<Partition>,
        view: &Arc<LogView>,
        read: RemoteRead,
    ) -> Download {
        let Some(reads) = &self.0 else {
            return Box::pin(async { Some(Err(ErrorCode::KafkaStorageError)) });
        };

        let delay = reads.quota_delay().await;
        if delay > Duration::ZERO {
            let throttled = reads.runtime.sleep(delay.min(THROTTLED_MAX));
            return Box::pin(throttled.map(|()| None));
        }

        let id = partition.id;
        let Some(catalogue) = reads.tier.known_catalogue(id) else {
            let tier = reads.tier.clone();
            return Box::pin(async move { tier.catch_up(id).await.err().map(Err) });
        };

        let log = TieredLog::new(reads, partition, view, catalogue);
        Box::pin(log.download(read).map(Some))
    }

    /// As [`RemoteReads::download`], for a caller that cannot keep a future. If the records are not
    /// cached, it returns `None`, and wakes the requests that wait for the partition once they are.
    pub(crate) async fn download_or_wake(
        &self,
        partition: &Arc<Partition>,
        view: &Arc<LogView>,
        read: RemoteRead,
    ) -> Option<Result<Downloaded, ErrorCode>> {
        let mut download = self.download(partition, view, read).await;
        if let Some(outcome) = (&mut download).now_or_never() {
            if outcome.is_none() {
                partition.waiters.wake_all();
            }
            return outcome;
        }

        let reads = self.0.as_ref()?;
        let id = partition.id;
        let watched = reads.watched.clone();
        if watched
            .with(|watched| watched.insert((id, read.from)))
            .await
        {
            let waiters = partition.waiters.clone();
            reads.runtime.spawn(Lane::Data, "tier-wake", async move {
                download.await;
                watched
                    .with(|watched| watched.remove(&(id, read.from)))
                    .await;
                waiters.wake_all();
            });
        }
        None
    }

    /// The most bytes that one response should take from the store.
    pub(crate) fn response_bytes_max(&self) -> usize {
        let reads = self.0.as_ref();
        reads.map_or(usize::MAX, |reads| reads.reader.response_bytes_max())
    }

    /// Adds the metrics of the cache to a scrape.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        if let Some(reads) = &self.0 {
            let stats = reads.reader.stats();
            report.add(&DOWNLOADED_BYTES, &[], stats.downloaded_bytes);
            report.add(&DAMAGED, &[], stats.damaged);
            report.add(&CACHED_BYTES, &[], stats.cached_bytes);
        }
    }
}

impl Reads {
    /// How long a read must wait for the quota.
    async fn quota_delay(&self) -> Duration {
        let limits = &self.metadata.snapshot().await.config.tiering;
        let rate = limits.fetch_bytes_per_second;
        self.quota
            .set(rate.map_or(f64::INFINITY, |rate| rate as f64))
            .await;
        self.quota.delay().await
    }
}

impl Downloaded {
    /// The local part of the log, as it was when the read began.
    pub(crate) fn local_log(&self) -> &LogView {
        &self.log.view
    }

    /// Counts `bytes` of the batches as served, and returns the aborted transactions in them. Their
    /// markers may be on the local disk (KAFKA-17801).
    pub(crate) async fn serve(&self, bytes: usize) -> Result<Vec<AbortedTxn>, ErrorCode> {
        let log = &self.log;
        sometimes!("tier: records were read from the store", bytes > 0);
        log.count(TierCount::FetchRequests, 1);
        log.count(TierCount::FetchBytes, bytes as u64);
        log.reads.quota.spend(bytes).await;

        let (Some(remote), Some(upto)) = (&self.aborted, self.batches.next_offset) else {
            return Ok(Vec::new());
        };

        let mut aborted = remote.found.clone();
        if !remote.is_complete {
            let local = log.view.aborted_transactions(log.view.local_start(), upto);
            let local = local.await.map_err(|error| error.code())?;
            sometimes!(
                "tier: a local marker aborted remote records",
                !local.is_empty()
            );
            aborted.extend(local);
        }
        Ok(aborted)
    }
}

impl TieredLog {
    fn new(
        reads: &Arc<Reads>,
        partition: &Arc<Partition>,
        view: &Arc<LogView>,
        catalogue: Arc<Catalogue>,
    ) -> TieredLog {
        TieredLog {
            reads: reads.clone(),
            partition: partition.clone(),
            view: view.clone(),
            catalogue,
            history: history_of(view),
        }
    }

    /// The first record below `below` with at least this timestamp, in either tier.
    pub(crate) async fn offset_for_timestamp(
        &self,
        timestamp: Timestamp,
        below: Offset,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let off_lane = &self.reads.off_lane;
        let remote = self.remote();
        let found = remote.offset_for_timestamp(off_lane, timestamp, below);
        if let Some(found) = found.await.map_err(|error| self.failed(&error))? {
            reachable!("tier: a search by time found a remote record");
            return Ok(Some(found));
        }

        let local = self.view.offset_for_timestamp(off_lane, timestamp, below);
        local.await.map_err(|error| error.code())
    }

    /// The first record below `below` with the largest timestamp, in either tier.
    pub(crate) async fn max_timestamp(
        &self,
        below: Offset,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let off_lane = &self.reads.off_lane;
        let local = self.view.max_timestamp(off_lane, below).await;
        let local = local.map_err(|error| error.code())?;

        let newest = self.remote().max_timestamp(off_lane, below, local).await;
        newest.map_err(|error| self.failed(&error))
    }

    /// The timestamp of the first record from `from` up to `below`, in either tier. Transaction markers
    /// do not count.
    pub(crate) async fn time_of_next_record(
        &self,
        from: Offset,
        below: Offset,
    ) -> Result<Option<Timestamp>, ErrorCode> {
        // Consumers come first.
        if self.reads.quota_delay().await > Duration::ZERO {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }

        let off_lane = &self.reads.off_lane;
        let remote = self.remote();
        let mut position = from;
        loop {
            let one_batch = remote.peek(position, below).await;
            let one_batch = one_batch.map_err(|error| self.failed(&error))?;
            let (Some(piece), Some(next)) = (one_batch.pieces.first(), one_batch.next_offset)
            else {
                break;
            };

            let piece = piece.clone();
            let found = off_lane.run(move || first_time_in(piece, from)).await;
            if let Some(time) = found.map_err(|_| ErrorCode::CorruptMessage)? {
                return Ok(Some(time));
            }
            position = next;
        }

        let local = self.view.time_of_next_record(off_lane, position, below);
        local.await.map_err(|error| error.code())
    }

    async fn download(self, read: RemoteRead) -> Result<Downloaded, ErrorCode> {
        let remote = self.remote();
        let batches = remote.read(read.from, read.below, read.max_bytes).await;
        let batches = batches.map_err(|error| self.failed(&error))?;

        let mut aborted = None;
        if read.isolation == Isolation::ReadCommitted
            && batches.has_transactions
            && let Some(upto) = batches.next_offset
        {
            let found = remote.aborted_transactions(read.from, upto).await;
            aborted = Some(found.map_err(|error| self.failed(&error))?);
        }

        Ok(Downloaded {
            batches,
            aborted,
            log: self,
        })
    }

    fn remote(&self) -> RemoteLog<'_> {
        RemoteLog {
            reader: &self.reads.reader,
            segments: self,
            start: self.view.log_start_offset.offset(),
            end: self.view.local_start(),
        }
    }

    fn count(&self, what: TierCount, amount: u64) {
        let topic = &self.partition.name.topic;
        self.reads.tier.count(topic, what, amount);
    }

    fn failed(&self, error: &TierError) -> ErrorCode {
        let reads = &self.reads;
        self.count(TierCount::FetchErrors, 1);
        if let TierError::Store(error) = error {
            reachable!("tier: a read failed because of the store");
            reads.tier.store_failed(StoreCall::Read, error);
        }

        let now = reads.runtime.clock.now();
        let is_due = reads.next_warning_at.with_now(|next| {
            let is_due = *next <= now;
            if is_due {
                *next = now.after(WARNING_INTERVAL);
            }
            is_due
        });
        if is_due {
            let partition = &self.partition.name;
            tracing::warn!(%partition, %error, "a read from the object store failed");
        }
        error.code()
    }
}

impl Segments for TieredLog {
    fn containing(&self, offset: Offset) -> Option<LogSegment> {
        let part = self.catalogue.find(&self.history, offset)?;
        Some(LogSegment {
            key: key_of(&part.segment),
            end: part.end,
            max_timestamp: part.segment.max_timestamp,
            may_have_aborted: part.segment.has_aborted,
            shown_epoch: part.segment.source.as_ref().and(self.view.epoch_at(offset)),
        })
    }
}

/// Whether some records of the log are only in the store.
pub(crate) fn has_remote_part(view: &LogView) -> bool {
    view.log_start_offset.offset() < view.local_start()
}

/// The timestamp of the first record from `from` on in the first of `batches`, unless that is a marker.
fn first_time_in(mut batches: Bytes, from: Offset) -> Result<Option<Timestamp>, BatchError> {
    let batch = StoredBatch::split_first(&mut batches)?.ok_or(BatchError::NoBatch)?;
    if matches!(&batch, StoredBatch::V2(batch) if batch.header.attributes.is_control()) {
        return Ok(None);
    }

    let found = find_record(&batch, &Limits::default(), |_, offset| offset >= from)?;
    Ok(found.map(|(time, _)| time))
}
