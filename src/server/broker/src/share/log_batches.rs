//! Reads batches of the log for a share group. Unlike a consumer's fetch, the broker must look into
//! them: it hands out ranges of offsets, and skips aborted records itself.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_batch::{BatchError, Limits, Record, StoredBatch};
use milena_log::txn_index::AbortedTxn;
use milena_log::{FileSlice, LogView, ReadError};
use milena_probe::reachable;
use milena_rpc::FileRange;
use milena_share::partition::LogBatch;
use milena_types::{ErrorCode, Isolation, Offset};

use crate::tier::reads::{Downloaded, RemoteRead};

/// A batch in memory, and its place in the log.
pub(super) struct ReadBatch {
    pub(super) offsets: LogBatch,
    pub(super) content: StoredBatch,
    pub(super) place: BatchPlace,
}

/// From where batches are sent.
pub(crate) enum BatchPlace {
    /// A segment on the local disk.
    File(FileRange),
    /// The cache of the object store.
    Memory(Bytes),
}

impl BatchPlace {
    /// The size of the batches.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            BatchPlace::File(range) => range.len,
            BatchPlace::Memory(bytes) => bytes.len(),
        }
    }
}

/// What to read.
pub(super) struct Wanted {
    pub(super) from: Offset,
    /// The read ends with the batch that reaches this offset.
    pub(super) up_to: Offset,
    /// The end of what may be read.
    pub(super) limit: Offset,
    pub(super) max_bytes: usize,
    /// Whether to read a first batch that is larger than `max_bytes` (KIP-74).
    pub(super) at_least_one_batch: bool,
    pub(super) isolation: Isolation,
}

impl Wanted {
    /// The read for a start below the local log.
    pub(super) fn remote(&self) -> RemoteRead {
        RemoteRead {
            from: self.from,
            below: self.limit,
            max_bytes: self.max_bytes,
            isolation: self.isolation,
        }
    }
}

/// All batches from the one that contains `wanted.from`, up to one of the limits.
pub(super) async fn read(view: &LogView, wanted: &Wanted) -> Result<Vec<ReadBatch>, ReadError> {
    let up_to = wanted.up_to.min(wanted.limit);
    let mut batches = Vec::new();
    let mut position = wanted.from;
    let mut bytes_left = wanted.max_bytes;

    while position < up_to {
        let at_least_one = wanted.at_least_one_batch && batches.is_empty();
        let slice = match next_slice(view, position, up_to, wanted.limit, bytes_left).await {
            Ok(slice) => slice,
            // The records before damage can be delivered.
            Err(_) if !batches.is_empty() => break,
            Err(error) => return Err(error),
        };
        if slice.is_empty() || (slice.len > bytes_left && !at_least_one) {
            break;
        }

        bytes_left = bytes_left.saturating_sub(slice.len);
        let parsed = parse(&slice, position).await?;
        let Some(last) = parsed.last() else {
            break;
        };
        position = last.offsets.last_offset.next();
        batches.extend(parsed);
    }

    if wanted.isolation == Isolation::ReadCommitted && !batches.is_empty() {
        let aborted = view.aborted_transactions(wanted.from, position).await?;
        mark_aborted(&aborted, &mut batches);
    }
    Ok(batches)
}

/// As [`read`], for batches that were downloaded from the object store.
pub(super) async fn of_download(
    downloaded: &Downloaded,
    wanted: &Wanted,
) -> Result<Vec<ReadBatch>, ErrorCode> {
    if downloaded.batches.bytes() > wanted.max_bytes && !wanted.at_least_one_batch {
        return Ok(Vec::new());
    }

    if let Some(from) = downloaded.batches.continues_at {
        let wanted = Wanted {
            from,
            up_to: wanted.up_to.max(from.next()),
            ..*wanted
        };
        let local = read(downloaded.local_log(), &wanted).await;
        return local.map_err(|error| error.code());
    }

    let mut batches = Vec::new();
    let mut position = wanted.from;
    for piece in &downloaded.batches.pieces {
        let mut rest = piece.clone();
        while position < wanted.up_to && !rest.is_empty() {
            let start = piece.len() - rest.len();
            let Ok(Some(content)) = StoredBatch::split_first(&mut rest) else {
                return Err(ErrorCode::CorruptMessage);
            };

            let offsets = offsets_of(&content, position);
            position = offsets.last_offset.next();
            batches.push(ReadBatch {
                offsets,
                content,
                place: BatchPlace::Memory(piece.slice(start..piece.len() - rest.len())),
            });
        }
    }

    let bytes = batches.iter().map(|batch| batch.place.bytes()).sum();
    let aborted = downloaded.serve(bytes).await?;
    mark_aborted(&aborted, &mut batches);
    Ok(batches)
}

/// The records of a batch of any format, after a check of its CRC. A transaction marker has none,
/// so it has no key to order by, and no content for a dead letter.
pub(super) fn records(
    batch: &StoredBatch,
) -> Result<Box<dyn Iterator<Item = Result<Record, BatchError>>>, BatchError> {
    batch.check_crc()?;
    let limits = Limits::default();
    Ok(match batch {
        StoredBatch::V2(batch) if batch.header.attributes.is_control() => {
            Box::new(std::iter::empty())
        }
        StoredBatch::V2(batch) => Box::new(batch.records(&limits)?),
        StoredBatch::Legacy(message) => Box::new(message.records(&limits)?),
    })
}

/// The batches at `from` that end before `up_to`. If there are none, the batch that reaches it.
async fn next_slice(
    view: &LogView,
    from: Offset,
    up_to: Offset,
    limit: Offset,
    max_bytes: usize,
) -> Result<FileSlice, ReadError> {
    let slice = view.read(from, max_bytes, up_to, true).await?;
    if slice.is_empty() && up_to < limit {
        return view.read(from, 0, limit, true).await;
    }
    Ok(slice)
}

async fn parse(slice: &FileSlice, from: Offset) -> Result<Vec<ReadBatch>, ReadError> {
    let mut rest = slice.bytes().await.map_err(ReadError::Io)?;
    let mut batches = Vec::new();
    let mut position = from;

    loop {
        let start = slice.len - rest.len();
        let content = match StoredBatch::split_first(&mut rest) {
            Ok(Some(content)) => content,
            Ok(None) => return Ok(batches),
            Err(_) if !batches.is_empty() => return Ok(batches),
            Err(error) => {
                let reason = error.to_string();
                return Err(ReadError::Corrupt {
                    offset: from,
                    reason,
                });
            }
        };

        let offsets = offsets_of(&content, position);
        position = offsets.last_offset.next();
        let file_range = FileRange {
            file: slice.file.clone(),
            offset: slice.position + start as u64,
            len: slice.len - rest.len() - start,
        };
        batches.push(ReadBatch {
            offsets,
            content,
            place: BatchPlace::File(file_range),
        });
    }
}

/// The offsets of `batch`, which is the first one that ends at or after `position`.
fn offsets_of(batch: &StoredBatch, position: Offset) -> LogBatch {
    let last_offset = batch.last_offset();
    match batch {
        StoredBatch::V2(batch) => LogBatch {
            first_offset: batch.header.base_offset,
            last_offset,
            is_deliverable: batch.header.records_count > 0,
        },
        // An old wrapper tells only its last offset. Clients report offsets without records as gaps.
        StoredBatch::Legacy(_) => LogBatch {
            first_offset: position.min(last_offset),
            last_offset,
            is_deliverable: true,
        },
    }
}

fn mark_aborted(aborted: &[AbortedTxn], batches: &mut [ReadBatch]) {
    let mut starts_by_marker = BTreeMap::new();
    for aborted in aborted {
        let marker = (aborted.producer_id, aborted.last_offset);
        starts_by_marker.insert(marker, aborted.first_offset);
    }

    for batch in batches {
        let StoredBatch::V2(content) = &batch.content else {
            continue;
        };
        let header = &content.header;

        // Only the next abort marker of its producer can end the transaction of a batch.
        let next_abort = starts_by_marker
            .range((header.producer_id, header.base_offset)..)
            .next();
        if let Some(((producer_id, _), start)) = next_abort
            && header.attributes.is_transactional()
            && !header.attributes.is_control()
            && *producer_id == header.producer_id
            && *start <= header.base_offset
        {
            reachable!("a share group skipped an aborted batch");
            batch.offsets.is_deliverable = false;
        }
    }
}
