//! Uploads one segment: the batches, then the indexes, then the manifest. It holds one part of the
//! file in memory at a time.
//!
//! Every batch is checked on the way. After the upload all replicas delete their copies, so damage
//! on the leader's disk would otherwise replace the intact copies of the followers.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use milena_batch::crc32c;
use milena_log::index::{BatchShape, IndexBuilder, encode_offsets, encode_times};
use milena_runtime::{File, ObjectStore, Runtime, Upload};

use crate::batches::BatchChain;
use crate::error::TierError;
use crate::index::BLOCK_BYTES_MAX;
use crate::keys::ObjectKind;
use crate::manifest::{Indexes, Manifest, Place, SegmentInfo};

/// The size of a part. S3 requires at least 5 MiB.
const PART_BYTES: usize = 8 << 20;
/// Other tasks get their turn after so many bytes were read or checked. A whole part would keep the
/// requests of producers waiting for milliseconds.
const STEP_BYTES: usize = 256 << 10;
/// The most bytes between two entries of the offset index. Readers load whole blocks, so a denser
/// index would only take longer to download.
const INDEX_INTERVAL_MAX: u32 = 32 << 10;
/// A small segment has a shorter interval, which gives it about this many entries.
const INDEX_ENTRIES_MIN: u32 = 16;

/// The content of a closed segment, in Kafka's formats.
#[derive(Clone, Debug)]
pub struct SegmentFiles {
    /// The batches. The offset index and the time index are derived from them.
    pub log: Arc<dyn File>,
    /// The producer snapshot at the segment's end.
    pub producer_snapshot: Bytes,
    /// A leader epoch checkpoint with all epochs up to the segment's end.
    pub leader_epochs: Bytes,
    /// The index of aborted transactions; empty if there are none.
    pub transactions: Bytes,
}

/// Uploads `segment`. After an error some of its objects may exist, or appear later.
pub async fn upload(
    runtime: &Runtime,
    store: &dyn ObjectStore,
    segment: &SegmentInfo,
    files: SegmentFiles,
) -> Result<(), TierError> {
    let key = &segment.key;
    let mut parts = Parts::new(runtime, segment, files.log);
    upload_batches(store, &key.object(ObjectKind::Log), &mut parts).await?;

    parts.index.finish();
    let indexes = Indexes {
        offset: Bytes::from(encode_offsets(parts.index.offsets())),
        timestamp: Bytes::from(encode_times(parts.index.times())),
        producer_snapshot: files.producer_snapshot,
        leader_epoch: files.leader_epochs,
        transaction: Some(files.transactions).filter(|index| !index.is_empty()),
    };

    let mut joined = BytesMut::new();
    let places = indexes.map(|index| {
        let position = joined.len() as u32;
        joined.extend_from_slice(index);
        Place {
            position,
            size: index.len() as u32,
        }
    });
    let manifest = Manifest {
        segment: segment.clone(),
        places,
        checksums: Some(indexes.map(|index| crc32c(index))),
        is_contiguous: parts.chain.is_contiguous,
    };

    // The local copies must not go for a segment that readers would refuse.
    let encoded = manifest.encode();
    Manifest::decode(key, &encoded)?;

    let indexes_key = key.object(ObjectKind::Indexes);
    store.put(&indexes_key, joined.freeze()).await?;
    let manifest_key = key.object(ObjectKind::Manifest);
    store.put(&manifest_key, encoded).await?;
    Ok(())
}

async fn upload_batches(
    store: &dyn ObjectStore,
    key: &str,
    parts: &mut Parts<'_>,
) -> Result<(), TierError> {
    if parts.unread <= PART_BYTES {
        return Ok(store.put(key, parts.next().await?).await?);
    }

    let mut upload = store.upload(key).await?;
    if let Err(error) = write_parts(&mut *upload, parts).await {
        if let Err(error) = upload.abort().await {
            tracing::warn!(key, %error, "the parts of a failed upload stay in the store");
        }
        return Err(error);
    }
    Ok(upload.finish().await?)
}

async fn write_parts(upload: &mut dyn Upload, parts: &mut Parts<'_>) -> Result<(), TierError> {
    while parts.unread > 0 {
        upload.write(parts.next().await?).await?;
    }
    Ok(())
}

/// Reads a segment's file in parts, and checks and indexes its batches.
struct Parts<'a> {
    runtime: &'a Runtime,
    file: Arc<dyn File>,
    unread: usize,
    chain: BatchChain<'a>,
    index: IndexBuilder,
    /// The position of the first batch that is not checked yet.
    checked: u32,
    /// The start of that batch, if it lies in earlier parts.
    unchecked: Bytes,
}

impl<'a> Parts<'a> {
    fn new(runtime: &'a Runtime, segment: &'a SegmentInfo, file: Arc<dyn File>) -> Parts<'a> {
        let start = segment.key.start;
        let interval = INDEX_INTERVAL_MAX.min(segment.size / INDEX_ENTRIES_MIN);
        Parts {
            runtime,
            file,
            unread: segment.size as usize,
            chain: BatchChain::new(segment, Some(start)),
            index: IndexBuilder::new(start, interval),
            checked: 0,
            unchecked: Bytes::new(),
        }
    }

    async fn next(&mut self) -> Result<Bytes, TierError> {
        // The part is read behind the rest of the previous one, so that a batch which spans both
        // is in one piece.
        let carried = self.unchecked.len();
        let part_len = self.unread.min(PART_BYTES);
        let mut buffer = BytesMut::with_capacity(carried + part_len);
        buffer.extend_from_slice(&std::mem::take(&mut self.unchecked));
        self.fill(&mut buffer, carried + part_len).await?;
        self.unread -= part_len;

        let buffer = buffer.freeze();
        let mut rest = buffer.clone();
        let mut step_start = self.checked;
        while let Some(header) = self.chain.next(&mut rest).map_err(TierError::Local)? {
            let len = header.total_len() as u32;
            self.index.batch(BatchShape {
                position: self.checked,
                len,
                last_offset: header.last_offset(),
                max_timestamp: header.max_timestamp,
            });
            self.checked += len;

            if (self.checked - step_start) as usize >= STEP_BYTES {
                step_start = self.checked;
                self.runtime.tasks.yield_now().await;
            }
        }

        let is_cut = self.unread == 0 && !rest.is_empty();
        if is_cut || rest.len() > BLOCK_BYTES_MAX {
            let reason = format!("the batch at position {} does not end", self.checked);
            return Err(TierError::Local(reason));
        }

        self.unchecked = Bytes::copy_from_slice(&rest);
        Ok(buffer.slice(carried..))
    }

    /// Reads until `buffer`, which starts at the first unchecked batch, has `len` bytes.
    async fn fill(&self, buffer: &mut BytesMut, len: usize) -> Result<(), TierError> {
        while buffer.len() < len {
            let filled = buffer.len();
            buffer.resize(len.min(filled + STEP_BYTES), 0);

            let position = u64::from(self.checked) + filled as u64;
            let read = self.file.read_exact_at(position, &mut buffer[filled..]);
            read.await
                .map_err(|error| TierError::Local(error.to_string()))?;
            self.runtime.tasks.yield_now().await;
        }
        Ok(())
    }
}
