//! Reads a run: a part of a changelog, compacted and sorted by key, in a log of its own that never
//! changes.
//!
//! The log is a row of sections. A section has about 128 blocks of entries, and then a batch with
//! its filter and the first key of each block. The last batch of the log lists the sections. Only
//! that list stays in memory.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use milena_log::{LogConfig, LogView};
use milena_runtime::{File, Shared};
use milena_types::Offset;

use super::block::{Blocks, Damaged, KeyHash};
use super::cache::Cache;
use super::table::{Entry, SmallBytes, Span};

/// Lookups use the sections, so the log's own index is sparse.
pub(super) const LOG_CONFIG: LogConfig = LogConfig {
    index_interval_bytes: 1 << 20,
    ..LogConfig::DEFAULT
};
/// A cursor reads the blocks that fit into this many bytes at once, and at least one.
const READ_AHEAD_BYTES: u64 = 48 << 10;

/// Why the local state cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DiskError {
    #[error("a file is damaged")]
    Damaged,
    #[error(transparent)]
    Io(#[from] milena_runtime::io::Error),
    #[error("{0}")]
    Log(String),
}

impl From<Damaged> for DiskError {
    fn from(_: Damaged) -> DiskError {
        DiskError::Damaged
    }
}

impl From<milena_log::LogError> for DiskError {
    fn from(error: milena_log::LogError) -> DiskError {
        match error {
            // The log's own message is about a broker.
            milena_log::LogError::Io { error, .. } => DiskError::Io(error),
            other => DiskError::Log(other.to_string()),
        }
    }
}

/// The place of a section in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    /// The base offset of its segment.
    pub(super) segment: Offset,
    pub(super) position: u64,
    pub(super) blocks_len: u64,
    pub(super) index_len: u64,
}

impl Place {
    pub(super) fn encode(self) -> Vec<u8> {
        let numbers = [
            self.segment.get().cast_unsigned(),
            self.position,
            self.blocks_len,
            self.index_len,
        ];
        numbers.map(u64::to_be_bytes).concat()
    }

    fn decode(mut bytes: &[u8]) -> Result<Place, Damaged> {
        let mut next = || bytes.try_get_u64().map_err(|_| Damaged);
        let segment = Offset(next()?.cast_signed());
        Ok(Place {
            segment,
            position: next()?,
            blocks_len: next()?,
            index_len: next()?,
        })
    }
}

/// The index of a section.
pub(super) struct Index {
    filter: Vec<u8>,
    /// For each block, a key that is above those of the earlier blocks and not above its own.
    firsts: Vec<SmallBytes>,
    /// Where each block starts in the section, and where the last one ends.
    starts: Vec<u64>,
}

impl Index {
    fn decode(bytes: Bytes) -> Result<Index, Damaged> {
        let mut entries = Blocks::new(bytes);
        entries.advance()?;
        let filter = entries.value().ok_or(Damaged)?.to_vec();
        let mut index = Index {
            filter,
            firsts: Vec::new(),
            starts: vec![0],
        };

        while entries.advance()? {
            let mut value = entries.value().ok_or(Damaged)?;
            let block_end = value.try_get_u64().map_err(|_| Damaged)?;
            index.firsts.push(SmallBytes::new(entries.key()));
            index.starts.push(block_end);
        }

        if !index.starts.is_sorted() {
            return Err(Damaged);
        }
        Ok(index)
    }

    fn bytes(&self) -> usize {
        let keys = self.firsts.iter().map(SmallBytes::allocated).sum::<usize>();
        self.filter.len()
            + keys
            + self.starts.capacity() * (size_of::<SmallBytes>() + size_of::<u64>())
    }
}

/// The indexes of the sections that were read last, by run and section.
pub(super) type IndexCache = Shared<Cache<(u64, usize), Arc<Index>>>;

/// An open run.
pub(super) struct Run {
    pub(super) id: u64,
    /// Its size on the disk.
    pub(super) bytes: u64,
    /// Its highest key.
    pub(super) last: SmallBytes,
    /// For each section, a key as in [`Index::firsts`].
    firsts: Vec<SmallBytes>,
    places: Vec<Place>,
    segments: BTreeMap<Offset, Arc<dyn File>>,
    cache: IndexCache,
}

impl Run {
    /// Reads the list of sections at the end of a complete log.
    pub(super) async fn read(cache: &IndexCache, id: u64, log: &LogView) -> Result<Run, DiskError> {
        let end = log.log_end_offset.offset();
        // With a limit of one byte, a read returns just the batch at `offset`.
        let batch_at = |offset| async move {
            log.read(offset, 1, end, true)
                .await
                .map_err(|error| DiskError::Log(error.to_string()))
        };
        let last_batch = batch_at(Offset(end.get() - 1)).await?;
        let mut list = Blocks::new(last_batch.bytes().await?);

        // The first entry has the highest key, and the id shows that this batch is the list.
        if !list.advance()? || list.value() != Some(&id.to_be_bytes()) {
            return Err(DiskError::Damaged);
        }

        let mut run = Run {
            id,
            bytes: log.bytes(),
            last: SmallBytes::new(list.key()),
            firsts: Vec::new(),
            places: Vec::new(),
            segments: BTreeMap::new(),
            cache: cache.clone(),
        };

        while list.advance()? {
            let place = Place::decode(list.value().ok_or(Damaged)?)?;
            // The first section of each segment opens the file of that segment.
            if place.position == 0 {
                let file = batch_at(place.segment).await?.file;
                run.segments.insert(place.segment, file);
            }

            run.firsts.push(SmallBytes::new(list.key()));
            run.places.push(place);
        }

        Ok(run)
    }

    /// `None` if the run knows nothing about `key`, and `Some(None)` if the key was deleted.
    pub(super) async fn get(
        &self,
        key: &SmallBytes,
        hash: KeyHash,
    ) -> Result<Option<Option<Bytes>>, DiskError> {
        if *key > self.last {
            return Ok(None);
        }
        let Some(section) = part_with(&self.firsts, key) else {
            return Ok(None);
        };

        let index = self.cached_index(section).await?;
        if !hash.may_be_in(&index.filter) {
            return Ok(None);
        }
        let Some(block) = part_with(&index.firsts, key) else {
            return Ok(None);
        };

        let mut entries = self.blocks(section, &index, block, block + 1).await?;
        while entries.advance()? {
            match entries.key().cmp(key) {
                Ordering::Less => {}
                Ordering::Equal => return Ok(Some(entries.value().map(Bytes::copy_from_slice))),
                Ordering::Greater => break,
            }
        }

        Ok(None)
    }

    /// The first `size` entries of `span`.
    pub(super) async fn page(&self, span: &Span, size: usize) -> Result<Vec<Entry>, DiskError> {
        let mut page = Vec::new();
        if *self.last < *span.from {
            return Ok(page);
        }

        for section in span.parts(&self.firsts) {
            let index = self.cached_index(section).await?;
            for block in span.parts(&index.firsts) {
                let mut entries = self.blocks(section, &index, block, block + 1).await?;
                let mut found = Vec::new();
                while entries.advance()? {
                    if span.contains(entries.key()) {
                        found.push((
                            SmallBytes::new(entries.key()),
                            entries.value().map(SmallBytes::new),
                        ));
                    }
                }

                page.extend(span.ordered(found.into_iter()).take(size - page.len()));
                if page.len() == size {
                    return Ok(page);
                }
            }
        }

        Ok(page)
    }

    async fn cached_index(&self, section: usize) -> Result<Arc<Index>, DiskError> {
        if let Some(index) = self
            .cache
            .with(|cache| cache.get(&(self.id, section)))
            .await
        {
            return Ok(index);
        }

        let index = Arc::new(self.index(section).await?);
        self.cache
            .with(|cache| cache.insert((self.id, section), index.clone(), index.bytes()))
            .await;
        Ok(index)
    }

    async fn index(&self, section: usize) -> Result<Index, DiskError> {
        let place = self.places[section];
        let bytes = self
            .bytes_of(place, place.blocks_len, place.index_len)
            .await?;
        Ok(Index::decode(bytes)?)
    }

    async fn blocks(
        &self,
        section: usize,
        index: &Index,
        from: usize,
        to: usize,
    ) -> Result<Blocks, DiskError> {
        let start = index.starts[from];
        let end = index.starts[to];
        let bytes = self
            .bytes_of(self.places[section], start, end - start)
            .await?;
        Ok(Blocks::new(bytes))
    }

    async fn bytes_of(&self, place: Place, start: u64, len: u64) -> Result<Bytes, DiskError> {
        // A damaged length must not cause a huge allocation.
        if len > self.bytes {
            return Err(DiskError::Damaged);
        }

        let file = self.segments.get(&place.segment).ok_or(Damaged)?;
        let mut bytes = BytesMut::zeroed(len as usize);
        file.read_exact_at(place.position.saturating_add(start), &mut bytes)
            .await?;
        Ok(bytes.freeze())
    }
}

/// The section or block that may hold `key`, given the first key of each.
fn part_with(firsts: &[SmallBytes], key: &SmallBytes) -> Option<usize> {
    firsts.partition_point(|first| first <= key).checked_sub(1)
}

/// Reads all entries of a run in order, past the cache.
pub(super) struct Cursor {
    run: Arc<Run>,
    section: usize,
    index: Option<Index>,
    next_block: usize,
    /// Stands at the current entry.
    pub(super) entries: Blocks,
}

impl Cursor {
    /// A cursor that stands before the first entry.
    pub(super) fn new(run: Arc<Run>) -> Cursor {
        Cursor {
            run,
            section: 0,
            index: None,
            next_block: 0,
            entries: Blocks::default(),
        }
    }

    /// Goes to the next entry, if there is one.
    pub(super) async fn advance(&mut self) -> Result<bool, DiskError> {
        while !self.entries.advance()? {
            match &self.index {
                // The section has more blocks.
                Some(index) if self.next_block < index.firsts.len() => {
                    let limit = index.starts[self.next_block].saturating_add(READ_AHEAD_BYTES);
                    let fitting = index.starts.partition_point(|start| *start <= limit) - 1;
                    let to = fitting.max(self.next_block + 1);
                    self.entries = self
                        .run
                        .blocks(self.section, index, self.next_block, to)
                        .await?;
                    self.next_block = to;
                }
                // The section is read to its end.
                Some(_) => {
                    self.section += 1;
                    self.index = None;
                    self.next_block = 0;
                }
                None if self.section == self.run.places.len() => return Ok(false),
                None => self.index = Some(self.run.index(self.section).await?),
            }
        }

        Ok(true)
    }
}
