//! The reads of one fetch from the object store.
//!
//! A fetch answers as soon as any partition has records, and drops the reads that still wait. Their
//! downloads go on, so the next fetch finds the records in the cache.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use futures_util::FutureExt;
use milena_log::LogView;
use milena_log::txn_index::AbortedTxn;
use milena_types::{ErrorCode, Offset, TopicIdPartition};

use super::results::ReadLimit;
use crate::partition::Partition;
use crate::tier::reads::{Download, Downloaded, RemoteRead, RemoteReads};

/// The most partitions for which one fetch waits for the store. The others get their turn later,
/// because partitions with records move to the end of a fetch.
const WAITING_MAX: usize = 16;

type Place = (TopicIdPartition, Offset);

/// The remote reads of a fetch. They last while it waits and reads again.
pub(super) struct RemoteFetch {
    reads: RemoteReads,
    waiting: BTreeMap<Place, Download>,
    ended: BTreeMap<Place, Result<Downloaded, ErrorCode>>,
    /// The bytes from the store in the results that are being collected.
    bytes: usize,
}

/// Batches from the store.
#[derive(Default)]
pub(super) struct RemoteRecords {
    pub pieces: Vec<Bytes>,
    pub aborted: Vec<AbortedTxn>,
    /// Set if the store has no further batch.
    pub continues_at: Option<Offset>,
}

impl RemoteFetch {
    pub(super) fn new(reads: RemoteReads) -> RemoteFetch {
        RemoteFetch {
            reads,
            waiting: BTreeMap::new(),
            ended: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// Notes that the fetch collects its results anew.
    pub(super) fn start_results(&mut self) {
        self.bytes = 0;
    }

    /// Whether a read waits for the store.
    pub(super) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The records for `read`; `None` if they have not arrived yet, or do not fit `limit`.
    pub(super) async fn read(
        &mut self,
        partition: &Arc<Partition>,
        view: &Arc<LogView>,
        mut read: RemoteRead,
        limit: ReadLimit,
    ) -> Result<Option<RemoteRecords>, ErrorCode> {
        let bytes_max = self.reads.response_bytes_max();
        read.max_bytes = read.max_bytes.min(bytes_max.saturating_sub(self.bytes));
        if read.max_bytes == 0 && !limit.at_least_one_batch {
            return Ok(None);
        }

        let place = (partition.id, read.from);
        let is_started = self.ended.contains_key(&place) || self.waiting.contains_key(&place);
        if !is_started && self.waiting.len() < WAITING_MAX {
            let mut download = self.reads.download(partition, view, read).await;
            match (&mut download).now_or_never() {
                Some(outcome) => self.end(place, outcome),
                None => {
                    self.waiting.insert(place, download);
                }
            }
        }

        let Some(ended) = self.ended.get(&place) else {
            return Ok(None);
        };
        let downloaded = ended.as_ref().map_err(|code| *code)?;
        let bytes = downloaded.batches.bytes();
        if bytes > read.max_bytes && !limit.at_least_one_batch {
            return Ok(None);
        }

        let aborted = downloaded.serve(bytes).await?;
        self.bytes += bytes;
        Ok(Some(RemoteRecords {
            pieces: downloaded.batches.pieces.clone(),
            aborted,
            continues_at: downloaded.batches.continues_at,
        }))
    }

    /// Waits until a read has ended; for ever if none waits.
    pub(super) async fn until_progress(&mut self) {
        let outcomes = poll_fn(|cx| {
            let mut outcomes = Vec::new();
            for (place, download) in &mut self.waiting {
                if let Poll::Ready(outcome) = download.poll_unpin(cx) {
                    outcomes.push((*place, outcome));
                }
            }

            if outcomes.is_empty() {
                return Poll::Pending;
            }
            Poll::Ready(outcomes)
        });

        for (place, outcome) in outcomes.await {
            self.waiting.remove(&place);
            self.end(place, outcome);
        }
    }

    fn end(&mut self, place: Place, outcome: Option<Result<Downloaded, ErrorCode>>) {
        if let Some(result) = outcome {
            self.ended.insert(place, result);
        }
    }
}
