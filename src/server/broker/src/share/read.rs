//! The part of a share fetch for one partition: read the log where the core says, let the core lock
//! records, and find the batches that contain them.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_batch::{BatchError, Compression, StoredBatch};
use milena_log::ReadError;
use milena_machine::React;
use milena_probe::{buggify, expensive, sometimes};
use milena_share::partition::{
    AcquireMode, Acquired, Event, Fetch, LogBatch, MAX_WINDOW, RecordKey,
};
use milena_types::{ErrorCode, Isolation, Offset};

use super::Session;
use super::audit::ShareStep;
use super::delivery::{Delivery, ShareError, as_leader_error};
use super::log_batches::{self, BatchPlace, ReadBatch, Wanted};
use crate::partition::read::Readable;

/// The most bytes that one read brings into memory, unless a single batch is larger.
const READ_BYTES_MAX: usize = 4 << 20;
/// The largest uncompressed batch whose keys are read on the lane.
const KEYS_ON_LANE_MAX: usize = 64 << 10;
/// How often a fetch reads one partition without finding records, before it turns to the others.
const READS_MAX: usize = 16;
/// Tells the core that keys were not read because it did not seem to need them. No client sees it.
const KEYS_NOT_READ: ErrorCode = ErrorCode::OffsetNotAvailable;

/// What a member wants of a partition.
pub(crate) struct Demand<'a> {
    pub(crate) session: &'a Session,
    pub(crate) max_records: u32,
    pub(crate) max_bytes: usize,
    /// Whether to read a batch that is larger than `max_bytes` (KIP-74).
    pub(crate) at_least_one_batch: bool,
    pub(crate) mode: AcquireMode,
    pub(crate) batch_size: u32,
    pub(crate) isolation: Isolation,
}

/// What a member gets of a partition.
#[derive(Default)]
pub(crate) struct Delivered {
    /// The records that are locked for it.
    pub(crate) acquired: Vec<Acquired>,
    /// The batches that contain them.
    pub(crate) batches: Vec<BatchPlace>,
    /// Whether the fetch should read again without waiting, although it got nothing.
    pub(crate) has_more: bool,
}

/// The keys of batches, by their index in a read.
#[derive(Default)]
struct Keys {
    /// The first offset whose key the core did not know before the read.
    from: Option<Offset>,
    by_batch: BTreeMap<usize, Vec<RecordKey>>,
}

impl Delivery {
    /// Locks records for a member, if there are any.
    pub(crate) async fn fetch(
        self: &Arc<Self>,
        demand: &Demand<'_>,
    ) -> Result<Delivered, ShareError> {
        // Most fetches that are woken find nothing, and they need not queue for that.
        if self.next_read(demand.isolation).await?.is_none() {
            return Ok(Delivered::default());
        }

        let _reader = self.reader.lock().await;
        let mut previous = None;
        for _ in 0..READS_MAX {
            let Some((readable, from)) = self.next_read(demand.isolation).await? else {
                return Ok(Delivered::default());
            };
            if previous.replace(from) == Some(from) {
                return Ok(Delivered::default());
            }

            let delivered = self.read_and_acquire(&readable, from, demand).await?;
            if !delivered.acquired.is_empty() || delivered.has_more {
                return Ok(delivered);
            }
        }

        sometimes!("a share fetch read many batches without finding a record");
        Ok(Delivered {
            has_more: true,
            ..Default::default()
        })
    }

    /// How many bytes a fetch would find in the log, counted up to about `enough`.
    pub(crate) async fn available_bytes(
        self: &Arc<Self>,
        isolation: Isolation,
        enough: usize,
    ) -> Result<usize, ShareError> {
        let Some((readable, from)) = self.next_read(isolation).await? else {
            return Ok(0);
        };

        if from < readable.view.local_start() {
            // A group that is so far behind need not wait for more records.
            return Ok(enough);
        }

        let limit = readable.limit(isolation);
        let read = readable.view.read(from, enough, limit, true).await;
        let slice = read.map_err(|error| self.read_failed(from, &error))?;
        Ok(if slice.more { enough } else { slice.len })
    }

    /// The log and the offset at which to read it; `None` if a fetch would get nothing.
    async fn next_read(
        self: &Arc<Self>,
        isolation: Isolation,
    ) -> Result<Option<(Readable, Offset)>, ShareError> {
        let readable = self.partition.readable(self.leader_epoch).await;
        let readable = readable.map_err(as_leader_error)?;
        let log_start = readable.view.log_start_offset.offset();

        let from = self.with_active(|active, now, actions| {
            if active.is_stale {
                return None;
            }

            if active.core.fetch_offset()? < log_start {
                sometimes!("records were deleted before a share group had finished them");
                let event = Event::LogStartMoved(log_start);
                active.core.on_event(event, now, actions);
                self.show(active, now, || ShareStep::Informed);
            }
            active.core.fetch_offset()
        })?;

        let readable_offsets = log_start..readable.limit(isolation);
        let from = from
            .flatten()
            .filter(|from| readable_offsets.contains(from));
        Ok(from.map(|from| (readable, from)))
    }

    async fn read_and_acquire(
        self: &Arc<Self>,
        readable: &Readable,
        from: Offset,
        demand: &Demand<'_>,
    ) -> Result<Delivered, ShareError> {
        let max_records = if buggify!("share fetch: one batch at a time") {
            1
        } else {
            demand.max_records
        };
        let read_end = self.with_active(|active, _, _| active.core.read_end(from, max_records))?;
        let Some(up_to) = read_end else {
            return Ok(Delivered::default());
        };

        let wanted = Wanted {
            from,
            up_to,
            limit: readable.limit(demand.isolation),
            max_bytes: demand.max_bytes.min(READ_BYTES_MAX),
            at_least_one_batch: demand.at_least_one_batch,
            isolation: demand.isolation,
        };
        let Some(mut batches) = self.read_batches(readable, &wanted).await? else {
            return Ok(Delivered::default());
        };
        let mut keys = self.read_keys(&mut batches).await?;

        let offsets: Vec<LogBatch> = batches.iter().map(|batch| batch.offsets).collect();
        expensive!(
            offsets
                .iter()
                .all(|batch| batch.first_offset < wanted.limit),
            "a read ends at the high watermark or at the last stable offset"
        );

        let fetch = Fetch {
            member: demand.session.key.member_id.as_str().into(),
            read_from: from,
            max_records: demand.max_records,
            mode: demand.mode,
            batch_size: demand.batch_size,
        };

        let acquired = self.with_active(|active, now, actions| {
            // A session is closed before its records are released. So either the member gets
            // nothing here, or the release comes later and finds these records.
            if active.is_stale || !self.shares.is_open(demand.session) {
                return Ok(Vec::new());
            }

            // The core takes offsets without a key for holes, so it must not get too few.
            if active.core.unread_keys_from() != keys.from {
                keys.by_batch.clear();
            }
            let keys_of = |index| keys.by_batch.remove(&index).ok_or(KEYS_NOT_READ);
            let acquired = active.core.acquire(&fetch, &offsets, keys_of, now, actions);
            self.show(active, now, || {
                let records = acquired.clone().unwrap_or_default();
                ShareStep::Acquired(fetch.member.to_string(), demand.isolation, records)
            });
            acquired
        })?;

        match acquired.unwrap_or(Ok(Vec::new())) {
            Ok(acquired) => Ok(Delivered {
                batches: containing(batches, &acquired),
                acquired,
                has_more: false,
            }),
            Err(KEYS_NOT_READ) => Ok(Delivered {
                has_more: true,
                ..Default::default()
            }),
            Err(code) => Err(code.into()),
        }
    }

    /// `None` if the batches must come from the object store first. The fetch is woken then.
    async fn read_batches(
        &self,
        readable: &Readable,
        wanted: &Wanted,
    ) -> Result<Option<Vec<ReadBatch>>, ErrorCode> {
        let view = &readable.view;
        if wanted.from >= view.local_start() {
            let read = log_batches::read(view, wanted).await;
            let batches = read.map_err(|error| self.read_failed(wanted.from, &error))?;
            return Ok(Some(batches));
        }

        let remote = &self.shares.remote_reads;
        let download = remote.download_or_wake(&self.partition, view, wanted.remote());
        let Some(downloaded) = download.await.transpose()? else {
            return Ok(None);
        };
        Ok(Some(log_batches::of_download(&downloaded, wanted).await?))
    }

    /// Reads the keys that the core will need for `batches`, without locking it meanwhile.
    async fn read_keys(self: &Arc<Self>, batches: &mut Vec<ReadBatch>) -> Result<Keys, ShareError> {
        let unread = self.with_active(|active, _, _| active.core.unread_keys_from())?;
        let Some(from) = unread.flatten() else {
            return Ok(Keys::default());
        };

        let mut by_batch = BTreeMap::new();
        for (index, batch) in batches.iter_mut().enumerate() {
            if !batch.offsets.is_deliverable || batch.offsets.last_offset < from {
                continue;
            }

            let keys = self.keys_of(batch, from).await;

            // The keys of a huge batch are read in parts, and the core sees it end with this part.
            let end_of_part = keys.get(MAX_WINDOW as usize - 1).map(|last| last.offset);
            by_batch.insert(index, keys);
            if let Some(last_offset) = end_of_part {
                batch.offsets.last_offset = last_offset;
                batches.truncate(index + 1);
                break;
            }
        }

        Ok(Keys {
            from: Some(from),
            by_batch,
        })
    }

    async fn keys_of(&self, batch: &ReadBatch, from: Offset) -> Vec<RecordKey> {
        let is_quick = match &batch.content {
            StoredBatch::V2(content) => {
                content.header.attributes.compression() == Ok(Compression::None)
                    && batch.place.bytes() <= KEYS_ON_LANE_MAX
            }
            StoredBatch::Legacy(_) => false,
        };

        let keys = if is_quick {
            parse_keys(&batch.content, from)
        } else {
            let content = batch.content.clone();
            let job = move || parse_keys(&content, from);
            self.shares.off_lane.run(job).await
        };

        keys.unwrap_or_else(|error| {
            tracing::warn!(
                group = %self.group_id,
                partition = %self.partition.name,
                offset = %batch.offsets.first_offset,
                %error,
                "the keys of a batch could not be read, so a group that orders by key gets its \
                 records one at a time"
            );

            let first = batch.offsets.first_offset.max(from);
            let offsets = (first.get()..=batch.offsets.last_offset.get()).map(Offset);
            offsets
                .take(MAX_WINDOW as usize)
                .map(RecordKey::unreadable)
                .collect()
        })
    }

    fn read_failed(&self, offset: Offset, error: &ReadError) -> ErrorCode {
        tracing::warn!(
            group = %self.group_id,
            partition = %self.partition.name,
            %offset,
            %error,
            "a share fetch could not be read"
        );
        if let ReadError::Io(error) = error {
            self.partition.note_read_error(error);
        }
        error.code()
    }
}

/// The keys of the records of `batch` from offset `from` on, at most [`MAX_WINDOW`].
fn parse_keys(batch: &StoredBatch, from: Offset) -> Result<Vec<RecordKey>, BatchError> {
    let mut keys = Vec::new();
    for record in log_batches::records(batch)? {
        let record = record?;
        if record.offset >= from {
            keys.push(RecordKey::new(record.offset, record.key.as_deref()));
        }
        if keys.len() == MAX_WINDOW as usize {
            break;
        }
    }
    Ok(keys)
}

/// The places of the batches that contain acquired records. Adjacent ones are joined.
fn containing(batches: Vec<ReadBatch>, acquired: &[Acquired]) -> Vec<BatchPlace> {
    expensive!(
        acquired.is_sorted_by(|first, next| first.last_offset < next.first_offset),
        "the core locks records in the order of the log, which the search below needs"
    );

    let mut places = Vec::new();
    for batch in batches {
        let LogBatch {
            first_offset,
            last_offset,
            ..
        } = batch.offsets;
        let next = acquired.partition_point(|records| records.last_offset < first_offset);
        let next = acquired.get(next);
        if next.is_none_or(|records| records.first_offset > last_offset) {
            continue;
        }

        match (places.last_mut(), batch.place) {
            (Some(BatchPlace::File(last)), BatchPlace::File(range))
                if Arc::ptr_eq(&last.file, &range.file)
                    && last.offset + last.len as u64 == range.offset =>
            {
                last.len += range.len;
            }
            (_, place) => places.push(place),
        }
    }
    places
}
