//! Reads partitions for consumers: committed records only, sent from their files or from the
//! object store.

use std::sync::Arc;

use milena_config::ServerConfig;
use milena_log::txn_index::AbortedTxn;
use milena_log::{FileSlice, LogView, ReadError};
use milena_metadata::{Image, Sidelined};
use milena_probe::{buggify, reachable, sometimes};
use milena_replica::{EpochEnd, divergence};
use milena_types::{ErrorCode, Isolation, NodeId, Offset};
use milena_wire::messages::fetch_response::{AbortedTransaction, PartitionData};
use milena_wire::{Records, Str};

use super::hidden::{EMPTY_BATCHES_SENT_SINCE, Hidden, Visible};
use super::remote::{RemoteFetch, RemoteRecords};
use super::results::{FetchResults, PartitionRead, ReadLimit, blank, diverging_epoch};
use crate::fetch::session_partitions::PartitionFetch;
use crate::partition::Partition;
use crate::partition::read::Readable;
use crate::tier::reads::RemoteRead;

/// The first version with the rack of a consumer, which can then read from followers (KIP-392).
const RACKS_SINCE: i16 = 11;

/// After so many reads in a row have found only empty batches, the consumer gets the next ones. That
/// bounds the work for one fetch.
const SKIPPING_READS_MAX: usize = 256;

/// A consumer that fetches.
pub(super) struct Consumer {
    pub isolation: Isolation,
    pub rack: Str,
    /// The version of its request.
    pub version: i16,
    /// Whether it must not get the records that reset producers.
    pub hides_resets: bool,
    /// What the controller finds sick.
    pub sidelined: Vec<Sidelined>,
}

/// What a consumer's fetch uses of its broker.
pub(super) struct Sources<'a> {
    pub server: &'a ServerConfig,
    pub image: &'a Image,
    pub remote: &'a mut RemoteFetch,
}

/// The records for a consumer.
#[derive(Default)]
struct ReadRecords {
    records: Records,
    /// The aborted transactions in the records, for consumers that read committed records only;
    /// otherwise `None`, as in Kafka.
    aborted: Option<Vec<AbortedTransaction>>,
    /// Set if the read has found nothing for this consumer, and must go on at that offset.
    continues_at: Option<Offset>,
}

impl ReadRecords {
    fn of(
        visible: Visible,
        aborted: Option<Vec<AbortedTransaction>>,
        results: &mut FetchResults,
    ) -> ReadRecords {
        let (records, continues_at) = match visible {
            Visible::Records(pieces) => (results.add_pieces(pieces), None),
            Visible::NoneBefore(offset) => (Records::default(), Some(offset)),
        };
        ReadRecords {
            records,
            aborted,
            continues_at,
        }
    }
}

impl Consumer {
    /// Whether it must not read from the followers on `broker`.
    fn avoids(&self, broker: NodeId) -> bool {
        self.sidelined
            .iter()
            .any(|sick| sick.broker == broker.get())
    }

    /// Reads `partition` on this broker.
    pub(super) async fn read(
        &self,
        sources: Sources<'_>,
        partition: &Arc<Partition>,
        params: &PartitionFetch,
        limit: ReadLimit,
        results: &mut FetchResults,
    ) -> Result<PartitionRead, ErrorCode> {
        let nearest = self
            .nearest(sources.server, sources.image, partition, params)
            .await;

        // A consumer would stay with a sick follower for minutes, unless that sends it back.
        let readable = if self.version >= RACKS_SINCE && !self.avoids(sources.server.node_id) {
            partition
                .readable_at_any_replica(params.leader_epoch)
                .await?
        } else {
            partition.check_restored()?;
            partition.readable(params.leader_epoch).await?
        };

        let view = &readable.view;
        let remote_offsets = view.log_start_offset.offset()..view.local_start();
        let diverging = find_divergence(view, params)?;
        let is_sent_away = nearest.is_some() && params.from >= remote_offsets.start;
        let mut from = params.from;
        let mut hidden = Hidden {
            resets: self.hides_resets,
            empty_below: readable.limit(self.isolation),
        };
        let mut reads = 0;
        let read = loop {
            reads += 1;
            if self.version >= EMPTY_BATCHES_SENT_SINCE || reads > SKIPPING_READS_MAX {
                hidden.empty_below = Offset::ZERO;
            }

            let read = if is_sent_away || diverging.is_some() {
                ReadRecords::default()
            } else if remote_offsets.contains(&from) {
                let read = RemoteRead {
                    from,
                    below: readable.limit(self.isolation),
                    max_bytes: bytes_to_read(params, limit),
                    isolation: self.isolation,
                };
                match sources.remote.read(partition, view, read, limit).await {
                    Ok(Some(remote)) if remote.continues_at == Some(remote_offsets.end) => {
                        ReadRecords {
                            continues_at: remote.continues_at,
                            ..ReadRecords::default()
                        }
                    }
                    remote => self.add_remote(remote, hidden, results)?,
                }
            } else {
                let params = PartitionFetch { from, ..*params };
                self.read_local(partition, &readable, &params, limit, hidden, results)
                    .await?
            };

            match read.continues_at {
                Some(offset) if offset > from => from = offset,
                _ => break read,
            }
        };

        results.has_more |= nearest.is_some() || diverging.is_some();

        let data = PartitionData {
            preferred_read_replica: nearest.unwrap_or(NodeId::NONE).get(),
            high_watermark: readable.high_watermark.offset().get(),
            last_stable_offset: readable.last_stable_offset().offset().get(),
            log_start_offset: readable.view.log_start_offset.offset().get(),
            aborted_transactions: read.aborted,
            diverging_epoch: diverging_epoch(diverging),
            records: Some(read.records),
            ..blank(params)
        };
        let is_idle = from >= readable.limit(self.isolation);
        Ok(PartitionRead { data, is_idle })
    }

    /// The follower from which the consumer should read; `None` for this broker.
    async fn nearest(
        &self,
        server: &ServerConfig,
        image: &Image,
        partition: &Partition,
        params: &PartitionFetch,
    ) -> Option<NodeId> {
        if self.version < RACKS_SINCE || !server.rack_aware_reads || self.rack.is_empty() {
            return None;
        }

        let nearest = partition
            .nearest(params.from, &self.rack, image, server.node_id)
            .await
            .filter(|follower| !self.avoids(*follower));
        sometimes!(
            "a consumer was sent to a follower in its rack",
            nearest.is_some()
        );
        nearest
    }

    fn add_remote(
        &self,
        read: Result<Option<RemoteRecords>, ErrorCode>,
        hidden: Hidden,
        results: &mut FetchResults,
    ) -> Result<ReadRecords, ErrorCode> {
        if read.is_err() {
            results.remote_errors += 1;
        }

        let remote = read?.unwrap_or_default();
        let visible = hidden.remove_from(remote.pieces);
        results.has_more |= matches!(&visible, Visible::Records(pieces) if !pieces.is_empty());

        let aborted = remote.aborted.iter().map(aborted_transaction);
        let aborted = (self.isolation == Isolation::ReadCommitted).then(|| aborted.collect());
        Ok(ReadRecords::of(visible, aborted, results))
    }

    async fn read_local(
        &self,
        partition: &Partition,
        readable: &Readable,
        params: &PartitionFetch,
        limit: ReadLimit,
        hidden: Hidden,
        results: &mut FetchResults,
    ) -> Result<ReadRecords, ErrorCode> {
        let view = &readable.view;
        let from = params.from;
        let below = readable.limit(self.isolation);
        if from < view.log_start_offset.offset() || from > view.log_end_offset.offset() {
            sometimes!("a fetch was out of range");
            return Err(ErrorCode::OffsetOutOfRange);
        }

        let bytes = bytes_to_read(params, limit);
        let failed = |error: ReadError| {
            if let ReadError::Io(error) = &error {
                // consumers may not report it, but the operator must know
                tracing::warn!(
                    partition = %partition.name,
                    offset = %from,
                    %error,
                    "a fetch could not be read"
                );
                partition.note_read_error(error);
            }
            error.code()
        };

        // Kafka lists aborted transactions also if there is no room for records.
        let needs_read = bytes > 0
            || limit.at_least_one_batch
            || (self.isolation == Isolation::ReadCommitted && view.may_have_aborted(from));
        let slice = if from < below && needs_read {
            let read = view.read(from, bytes, below, limit.at_least_one_batch);
            Some(read.await.map_err(failed)?)
        } else {
            None
        };

        let aborted = match (self.isolation, &slice) {
            (Isolation::ReadUncommitted, _) => None,
            (Isolation::ReadCommitted, None) => Some(Vec::new()),
            (Isolation::ReadCommitted, Some(slice)) if slice.is_empty() && bytes > 0 => {
                Some(Vec::new())
            }
            (Isolation::ReadCommitted, Some(slice)) => {
                Some(aborted_transactions(partition, readable, from, slice).await?)
            }
        };

        results.has_more |= slice.as_ref().is_some_and(|slice| slice.more);
        if let Some(slice) = &slice
            && (hidden.resets || (slice.has_empty_batches && from < hidden.empty_below))
        {
            let stored = Box::pin(slice.bytes())
                .await
                .map_err(|error| failed(ReadError::Io(error)))?;
            return Ok(ReadRecords::of(
                hidden.remove_from(vec![stored]),
                aborted,
                results,
            ));
        }

        Ok(ReadRecords {
            records: results.add_file(slice),
            aborted,
            continues_at: None,
        })
    }
}

/// Where the records of a consumer that names the epoch of its last one differ from the log. As in
/// Kafka, an offset below the log start is out of range instead.
fn find_divergence(view: &LogView, params: &PartitionFetch) -> Result<Option<EpochEnd>, ErrorCode> {
    if params.from < view.log_start_offset.offset() {
        return Ok(None);
    }

    let known = view
        .end_offset_for_epoch(params.last_fetched)
        .map(|(epoch, end)| EpochEnd { epoch, end });
    divergence(params.last_fetched, params.from, known)
}

fn bytes_to_read(params: &PartitionFetch, limit: ReadLimit) -> usize {
    let bytes = usize::try_from(params.max_bytes)
        .unwrap_or(0)
        .min(limit.bytes);

    // one batch at a time: consumers read everything, however small each response is
    if buggify!("fetch: a short answer") {
        return bytes.min(1);
    }
    bytes
}

async fn aborted_transactions(
    partition: &Partition,
    readable: &Readable,
    from: Offset,
    slice: &FileSlice,
) -> Result<Vec<AbortedTransaction>, ErrorCode> {
    let aborted = readable
        .view
        .aborted_around(from, slice)
        .await
        .map_err(|error| {
            // consumers notice a damaged batch themselves, but not a damaged index
            tracing::warn!(
                partition = %partition.name,
                offset = %from,
                %error,
                "the index of aborted transactions could not be read"
            );
            error.code()
        })?;
    Ok(aborted.iter().map(aborted_transaction).collect())
}

fn aborted_transaction(aborted: &AbortedTxn) -> AbortedTransaction {
    reachable!("a reader of committed records was told of an aborted transaction");
    AbortedTransaction {
        producer_id: aborted.producer_id.get(),
        first_offset: aborted.first_offset.get(),
        ..AbortedTransaction::default()
    }
}
