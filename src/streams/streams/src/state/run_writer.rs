//! Writes a run from entries in the order of their keys. `run` describes the format.

use std::mem::take;

use milena_batch::Batch;
use milena_log::{AppendError, Log};
use milena_types::{LeaderEpoch, Offset, Uuid};

use super::block::{BlockBuilder, KeyHash, filter};
use super::directory::Directory;
use super::run::{DiskError, LOG_CONFIG, Place, Run};

/// A block ends when it has this size. Each lookup reads and searches one.
const BLOCK_BYTES: usize = if cfg!(test) { 128 } else { 3500 };
/// A section ends when it has this size.
const SECTION_BYTES: u64 = if cfg!(test) { 512 } else { 512 << 10 };
/// How much of its lowest key a run remembers.
const FIRST_KEY_MAX: usize = 64;

/// A run that is being written.
pub(super) struct RunWriter<'d> {
    directory: &'d Directory,
    id: u64,
    /// Created with the first section.
    log: Option<Log>,
    last_key: Option<Vec<u8>>,
    block: BlockBuilder,
    section: Section,
    sections: Vec<(Vec<u8>, Place)>,
}

#[derive(Default)]
struct Section {
    blocks: Vec<Batch>,
    firsts: Vec<Vec<u8>>,
    hashes: Vec<KeyHash>,
    bytes: u64,
}

impl RunWriter<'_> {
    pub(super) fn new(directory: &Directory) -> RunWriter<'_> {
        RunWriter {
            directory,
            id: directory.runtime.entropy.next_u64(),
            log: None,
            last_key: None,
            block: BlockBuilder::default(),
            section: Section::default(),
            sections: Vec::new(),
        }
    }

    /// Whether the last entry had this key.
    pub(super) fn has_just_written(&self, key: &[u8]) -> bool {
        self.last_key.as_deref() == Some(key)
    }

    /// Adds an entry whose key is above all earlier ones.
    pub(super) async fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), DiskError> {
        if self.block.is_empty() {
            // The index needs only the shortest prefix that is above the previous key.
            let len = match &self.last_key {
                Some(last) => common_prefix_len(last, key) + 1,
                None => FIRST_KEY_MAX,
            };
            self.section.firsts.push(key[..len.min(key.len())].to_vec());
        }

        key.clone_into(self.last_key.get_or_insert_default());
        self.section.hashes.push(KeyHash::of(key));
        self.block.push(key, value);
        if self.block.bytes() >= BLOCK_BYTES {
            self.end_block();
        }

        if self.section.bytes >= SECTION_BYTES {
            self.end_section().await?;
            self.directory.runtime.tasks.yield_now().await;
        }

        Ok(())
    }

    /// Makes the run durable. `None` if it has no entries.
    pub(super) async fn finish(mut self) -> Result<Option<Run>, DiskError> {
        let Some(last_key) = self.last_key.take() else {
            return Ok(None);
        };

        if !self.block.is_empty() {
            self.end_block();
        }

        if !self.section.blocks.is_empty() {
            self.end_section().await?;
        }

        let mut list = BlockBuilder::default();
        list.push(&last_key, Some(&self.id.to_be_bytes()));
        for (first, place) in &self.sections {
            list.push(first, Some(&place.encode()));
        }

        self.append(vec![list.build()]).await?;
        let log = self.log.expect("the append has created it");
        let view = log.view();
        log.close().await?;
        self.directory.points.flush().await?;

        let run = Run::read(&self.directory.cache, self.id, &view).await?;
        Ok(Some(run))
    }

    fn end_block(&mut self) {
        let block = take(&mut self.block).build();
        self.section.bytes += block.bytes.len() as u64;
        self.section.blocks.push(block);
    }

    async fn end_section(&mut self) -> Result<(), DiskError> {
        let Section {
            mut blocks,
            mut firsts,
            hashes,
            bytes,
        } = take(&mut self.section);

        let mut index = BlockBuilder::default();
        index.push(&[], Some(&filter(&hashes)));
        let mut end = 0;
        for (first, block) in firsts.iter().zip(&blocks) {
            end += block.bytes.len() as u64;
            index.push(first, Some(&end.to_be_bytes()));
        }

        let index_len = index.bytes() as u64;
        blocks.push(index.build());
        let segment = self.append(blocks).await?;

        // A section follows the previous one, unless it starts a new segment.
        let position = match self.sections.last() {
            Some((_, previous)) if previous.segment == segment => {
                previous.position + previous.blocks_len + previous.index_len
            }
            _ => 0,
        };
        let place = Place {
            segment,
            position,
            blocks_len: bytes,
            index_len,
        };
        self.sections.push((firsts.swap_remove(0), place));

        Ok(())
    }

    /// Returns the base offset of the segment that has all of `batches`.
    async fn append(&mut self, batches: Vec<Batch>) -> Result<Offset, DiskError> {
        let Directory {
            runtime,
            disk,
            points,
            ..
        } = self.directory;

        let log = match &mut self.log {
            Some(log) => log,
            None => {
                let name = Directory::run_name(self.id);
                let id = Uuid::from_entropy(self.id, self.id);
                self.log
                    .insert(Log::create_with(disk, points, &name, id, LOG_CONFIG).await?)
            }
        };

        log.append(batches, LeaderEpoch(0), runtime.clock.wall())
            .await
            .map_err(|error| match error {
                AppendError::NoSpace { .. } => DiskError::Log("the disk is full".to_owned()),
                AppendError::Storage { cause, .. } => DiskError::Log(cause),
                other => DiskError::Log(other.to_string()),
            })?;

        let active_segment = log.segment_bases().pop();
        Ok(active_segment.expect("a log has an active segment"))
    }
}

fn common_prefix_len(left: &[u8], right: &[u8]) -> usize {
    left.iter().zip(right).take_while(|(a, b)| a == b).count()
}
