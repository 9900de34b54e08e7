//! The index files of a rolled segment. A lookup searches them with a few reads; only the file
//! handles are kept in memory. Entries of the offset index are hints that readers check against the
//! batches, so a truncated or corrupted file never causes a wrong answer (see `witness`). The time
//! index is trusted for lookups, as in Kafka, but not for retention (`write::confirm_age`).

use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{always, reachable};
use milena_runtime::{Disk, File, Open, io};
use milena_types::{Offset, Timestamp};

use super::{
    IndexBuilder, OFFSET_ENTRY_LEN, OffsetEntry, TIME_ENTRY_LEN, TimeEntry, encode_offsets,
    encode_times,
};
use crate::names::{SegmentFile, join, segment_file};

/// The number of entries that one read of a search loads.
pub(crate) const BLOCK: u32 = 512;

/// Both index files of a segment.
#[derive(Clone, Debug)]
pub struct IndexFiles {
    offsets: Entries<OffsetEntry>,
    times: Entries<TimeEntry>,
    /// The largest timestamp of the segment's first batch; none in an empty segment.
    first_timestamp: Option<Timestamp>,
    /// The largest timestamp of the segment, and the last offset of the first batch that has it.
    max: Option<(Timestamp, Offset)>,
    /// Whether `max` comes from the batches, and not only from the file.
    is_max_confirmed: bool,
}

/// An entry of an index file.
pub trait Entry: Copy {
    /// The size of an entry in bytes.
    const LEN: usize;
    /// Decodes the first `LEN` bytes.
    fn decode(bytes: &[u8]) -> Self;
}

impl Entry for OffsetEntry {
    const LEN: usize = OFFSET_ENTRY_LEN;

    fn decode(bytes: &[u8]) -> OffsetEntry {
        OffsetEntry {
            relative_offset: u32_at(bytes, 0),
            position: u32_at(bytes, 4),
        }
    }
}

impl Entry for TimeEntry {
    const LEN: usize = TIME_ENTRY_LEN;

    fn decode(bytes: &[u8]) -> TimeEntry {
        let timestamp = i64::from(u32_at(bytes, 0)) << 32 | i64::from(u32_at(bytes, 4));
        TimeEntry {
            timestamp: Timestamp(timestamp),
            relative_offset: u32_at(bytes, 8),
        }
    }
}

fn u32_at(bytes: &[u8], start: usize) -> u32 {
    u32::from_be_bytes(bytes[start..start + 4].try_into().expect("four bytes"))
}

/// The entries of one index file.
#[derive(Clone, Debug)]
pub struct Entries<T> {
    /// The index file.
    pub file: Arc<dyn File>,
    /// The number of entries.
    pub len: u32,
    kind: std::marker::PhantomData<T>,
}

impl<T: Entry> Entries<T> {
    /// The first `len` entries of `file`.
    pub fn new(file: Arc<dyn File>, len: u32) -> Entries<T> {
        Entries {
            file,
            len,
            kind: std::marker::PhantomData,
        }
    }

    /// The entry at `index`, which must be below `len`. `UnexpectedEof` if the file has become
    /// shorter.
    pub async fn get(&self, index: u32) -> io::Result<T> {
        always!(index < self.len);
        let mut bytes = [0; 16];
        self.file
            .read_exact_at(u64::from(index) * T::LEN as u64, &mut bytes[..T::LEN])
            .await?;
        Ok(T::decode(&bytes))
    }

    /// The last entry.
    pub async fn last(&self) -> io::Result<Option<T>> {
        match self.len.checked_sub(1) {
            Some(last) => self.get(last).await.map(Some),
            None => Ok(None),
        }
    }

    /// All entries.
    pub async fn all(&self) -> io::Result<Vec<T>> {
        self.read(0, self.len).await
    }

    async fn read(&self, first: u32, count: u32) -> io::Result<Vec<T>> {
        let mut bytes = vec![0; count as usize * T::LEN];
        self.file
            .read_exact_at(u64::from(first) * T::LEN as u64, &mut bytes)
            .await?;
        Ok(bytes.chunks_exact(T::LEN).map(T::decode).collect())
    }

    /// The last entry for which `holds` is true. It must be true for a prefix of the entries only.
    pub async fn last_where(&self, holds: impl Fn(T) -> bool) -> io::Result<Option<T>> {
        let (_, last) = self.search(holds).await?;
        Ok(last)
    }

    /// Up to a block of the entries that follow [`Entries::last_where`].
    pub(crate) async fn block_after(&self, holds: impl Fn(T) -> bool) -> io::Result<Vec<T>> {
        let (first, _) = self.search(holds).await?;
        self.read(first, BLOCK.min(self.len - first)).await
    }

    /// The number of entries for which `holds` is true, and the last of them.
    async fn search(&self, holds: impl Fn(T) -> bool) -> io::Result<(u32, Option<T>)> {
        let mut low = 0;
        let mut high = self.len;
        let mut found = None;

        // The entries that were read last, and the index of the first of them.
        let mut block = Vec::new();
        let mut block_start = 0;
        while low < high {
            let middle = low + (high - low) / 2;
            let loaded = (block.len() / T::LEN) as u32;
            if !(block_start..block_start + loaded).contains(&middle) {
                block_start = middle / BLOCK * BLOCK;
                block.resize((self.len - block_start).min(BLOCK) as usize * T::LEN, 0);
                let position = u64::from(block_start) * T::LEN as u64;
                self.file.read_exact_at(position, &mut block).await?;
            }

            let entry = T::decode(&block[(middle - block_start) as usize * T::LEN..]);
            if holds(entry) {
                found = Some(entry);
                low = middle + 1;
            } else {
                high = middle;
            }
        }

        Ok((low, found))
    }
}

impl IndexFiles {
    /// Writes both index files of a complete segment and replaces their old content. The caller
    /// syncs the files.
    pub async fn write(
        disk: &Arc<dyn Disk>,
        dir: &str,
        index: &IndexBuilder,
    ) -> io::Result<IndexFiles> {
        IndexFiles::write_as(disk, dir, index, "").await
    }

    /// Like `write`, with `suffix` added to the file names.
    pub async fn write_as(
        disk: &Arc<dyn Disk>,
        dir: &str,
        index: &IndexBuilder,
        suffix: &str,
    ) -> io::Result<IndexFiles> {
        let write = async |kind, content: Vec<u8>| {
            let path = format!("{}{suffix}", join(dir, &segment_file(index.base(), kind)));
            let file = disk.open(&path, Open::Write).await?;
            file.set_len(0).await?;
            file.write_at(0, &[Bytes::from(content)]).await?;
            Ok::<_, io::Error>(file)
        };

        let offsets = write(SegmentFile::Index, encode_offsets(index.offsets())).await?;
        let times = write(SegmentFile::TimeIndex, encode_times(index.times())).await?;
        Ok(IndexFiles {
            offsets: Entries::new(offsets, index.offsets().len() as u32),
            times: Entries::new(times, index.times().len() as u32),
            first_timestamp: index.first_timestamp(),
            max: index.max(),
            is_max_confirmed: index.is_max_confirmed(),
        })
    }

    /// Uses the existing index files of the segment at `base`. `max` comes from the last time
    /// entry.
    pub async fn adopt(
        base: Offset,
        offsets: Entries<OffsetEntry>,
        times: Entries<TimeEntry>,
        first_timestamp: Option<Timestamp>,
    ) -> io::Result<IndexFiles> {
        let last = times.last().await?;
        let max = last.map(|last| (last.timestamp, base.plus(i64::from(last.relative_offset))));
        Ok(IndexFiles {
            offsets,
            times,
            first_timestamp,
            max,
            is_max_confirmed: false,
        })
    }

    /// Offset → position.
    pub fn offsets(&self) -> &Entries<OffsetEntry> {
        &self.offsets
    }

    /// Timestamp → offset.
    pub fn times(&self) -> &Entries<TimeEntry> {
        &self.times
    }

    /// The largest timestamp of the segment's first batch; none in an empty segment.
    pub fn first_timestamp(&self) -> Option<Timestamp> {
        self.first_timestamp
    }

    /// The largest timestamp of the segment, and the last offset of the first batch that has it.
    pub fn max(&self) -> Option<(Timestamp, Offset)> {
        self.max
    }

    /// Whether [`IndexFiles::max`] comes from the batches, and not only from the file.
    pub(crate) fn is_max_confirmed(&self) -> bool {
        self.is_max_confirmed
    }

    /// Replaces [`IndexFiles::max`] by what the batches say.
    pub(crate) fn confirm_max(&mut self, max: (Timestamp, Offset)) {
        self.max = Some(max);
        self.is_max_confirmed = true;
    }

    /// Both files, to be synced.
    pub fn handles(&self) -> [Arc<dyn File>; 2] {
        [self.offsets.file.clone(), self.times.file.clone()]
    }
}

/// Treats an index file that has become shorter as an index without an answer, not as a disk error.
pub fn hint<T>(found: io::Result<Option<T>>) -> io::Result<Option<T>> {
    match found {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            reachable!("log: an index file had become shorter");
            Ok(None)
        }
        found => found,
    }
}
