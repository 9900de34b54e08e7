//! The format of a `.resume` file: all that reading a segment up to some offset would find out.
//! Pure. `write::resume_points` has the rules.
//!
//! The file has a version, fixed fields, sections with a length each, and a CRC-32C of all that.
//! Most sections have the format of the log's file with the same content.

use bytes::{Buf, BufMut, Bytes};
use milena_batch::{BatchHeader, crc32c};
use milena_types::{LeaderEpoch, Offset, Timestamp};

use crate::epochs::LeaderEpochs;
use crate::producers::Producers;
use crate::segment::index::{Entry, IndexBuilder, encode_offsets, encode_times};
use crate::segment::txn_index::AbortedTxn;

/// The only version.
const VERSION: i16 = 0;

/// The state of a log at an offset of its active segment, except for the producers.
pub(crate) struct ResumePoint {
    /// The offset after the last record.
    pub end: Offset,
    /// The size of the segment up to there.
    pub size: u32,
    /// The log start offset. The leader epochs below it are not known.
    pub log_start: Offset,
    pub has_holes: bool,
    pub last_batch: Fingerprint,
    pub index: IndexBuilder,
    pub aborted: Vec<AbortedTxn>,
    /// The leader epochs of the segment.
    pub epochs: LeaderEpochs,
}

/// Tells a batch from others that a log may have had in its place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Fingerprint {
    pub base_offset: Offset,
    pub leader_epoch: LeaderEpoch,
    crc: u32,
}

impl Fingerprint {
    /// Stands for the last batch of an empty segment.
    pub const NONE: Fingerprint = Fingerprint {
        base_offset: Offset(-1),
        leader_epoch: LeaderEpoch(-1),
        crc: 0,
    };

    pub fn of(header: &BatchHeader) -> Fingerprint {
        Fingerprint {
            base_offset: header.base_offset,
            leader_epoch: header.partition_leader_epoch,
            crc: header.crc,
        }
    }
}

impl ResumePoint {
    /// The content of the file.
    pub fn encode(&self, producers: &Producers) -> Bytes {
        let mut index = self.index.clone();
        index.finish();

        let mut bytes = Vec::new();
        bytes.put_i16(VERSION);
        bytes.put_i64(index.base().get());
        bytes.put_i64(self.end.get());
        bytes.put_u32(self.size);
        bytes.put_i64(self.log_start.get());
        bytes.put_u8(self.has_holes.into());
        bytes.put_i64(self.last_batch.base_offset.get());
        bytes.put_i32(self.last_batch.leader_epoch.get());
        bytes.put_u32(self.last_batch.crc);
        bytes.put_i64(index.first_timestamp().unwrap_or(Timestamp::NONE).get());
        bytes.put_u8(index.is_max_confirmed().into());

        let aborted: Vec<u8> = self.aborted.iter().flat_map(AbortedTxn::encode).collect();
        put_section(&mut bytes, &encode_offsets(index.offsets()));
        put_section(&mut bytes, &encode_times(index.times()));
        put_section(&mut bytes, &aborted);
        put_section(&mut bytes, self.epochs.encode().as_bytes());
        put_producers(&mut bytes, producers);

        bytes.put_u32(crc32c(&bytes));
        bytes.into()
    }

    /// Decodes a file; `None` if it is incomplete, corrupted or of another version. The age of the
    /// producers counts from `now`.
    pub fn decode(
        file: &Bytes,
        index_interval_bytes: u32,
        now: Timestamp,
    ) -> Option<(ResumePoint, Producers)> {
        let (content, crc) = file.split_last_chunk()?;
        let mut rest = file.slice_ref(content);
        if crc32c(content) != u32::from_be_bytes(*crc) || rest.try_get_i16().ok()? != VERSION {
            return None;
        }

        let base = get_offset(&mut rest)?;
        let end = get_offset(&mut rest)?;
        let size = rest.try_get_u32().ok()?;
        let log_start = get_offset(&mut rest)?;
        let has_holes = rest.try_get_u8().ok()? != 0;
        let last_batch = Fingerprint {
            base_offset: get_offset(&mut rest)?,
            leader_epoch: LeaderEpoch(rest.try_get_i32().ok()?),
            crc: rest.try_get_u32().ok()?,
        };
        let first_timestamp = Timestamp(rest.try_get_i64().ok()?);
        let is_max_confirmed = rest.try_get_u8().ok()? != 0;

        let offsets = get_entries(&mut rest)?;
        let times = get_entries(&mut rest)?;
        let first = (size > 0).then_some(first_timestamp);
        let mut index =
            IndexBuilder::resume(base, index_interval_bytes, (&offsets, &times), size, first);
        if is_max_confirmed && let Some(max) = index.max() {
            index.confirm_max(max);
        }

        let mut aborted = Vec::new();
        for entry in get_section(&mut rest)?.as_chunks().0 {
            aborted.push(AbortedTxn::decode(entry)?);
        }
        let epochs = LeaderEpochs::decode(str::from_utf8(&get_section(&mut rest)?).ok()?).ok()?;
        let producers = get_producers(&mut rest, end, now)?;

        let point = ResumePoint {
            end,
            size,
            log_start,
            has_holes,
            last_batch,
            index,
            aborted,
            epochs,
        };
        Some((point, producers))
    }
}

fn put_producers(bytes: &mut Vec<u8>, producers: &Producers) {
    let snapshot = producers.encode_snapshot();
    let retained = producers.encode_retained(&snapshot).unwrap_or_default();
    let mut unreplicated = Vec::new();
    for (first, marker) in producers.transactions().unreplicated() {
        unreplicated.put_i64(first.get());
        unreplicated.put_i64(marker.get());
    }

    put_section(bytes, &snapshot);
    put_section(bytes, &retained);
    put_section(bytes, &unreplicated);
}

fn get_producers(rest: &mut Bytes, end: Offset, now: Timestamp) -> Option<Producers> {
    let snapshot = get_section(rest)?;
    let retained = get_section(rest)?;
    let mut unreplicated = get_section(rest)?;

    let mut producers = Producers::decode_snapshot(&snapshot, end, now).ok()?;
    if !retained.is_empty() {
        producers.decode_retained(&snapshot, &retained).ok()?;
    }
    while !unreplicated.is_empty() {
        let first = get_offset(&mut unreplicated)?;
        let marker = get_offset(&mut unreplicated)?;
        producers.restore_unreplicated(first, marker);
    }
    Some(producers)
}

fn put_section(bytes: &mut Vec<u8>, section: &[u8]) {
    bytes.put_u64(section.len() as u64);
    bytes.put_slice(section);
}

fn get_section(rest: &mut Bytes) -> Option<Bytes> {
    let len = usize::try_from(rest.try_get_u64().ok()?).ok()?;
    (len <= rest.len()).then(|| rest.split_to(len))
}

fn get_entries<T: Entry>(rest: &mut Bytes) -> Option<Vec<T>> {
    let section = get_section(rest)?;
    Some(section.chunks_exact(T::LEN).map(T::decode).collect())
}

fn get_offset(rest: &mut Bytes) -> Option<Offset> {
    rest.try_get_i64().ok().map(Offset)
}
