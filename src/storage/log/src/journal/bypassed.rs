//! The entries of a log whose marker someone else has removed, usually Apache Kafka. Other records
//! may have their offsets by now, and then they cannot be replayed. The batches that the log lacks are
//! reported, and kept in a file beside the segments.

use std::ops::Range;
use std::sync::Arc;

use milena_batch::StoredBatch;
use milena_runtime::{Disk, File, io};
use milena_types::Offset;

use super::absent::make_shelter;
use super::format::Entry;
use crate::files::checkpoint::replace;
use crate::names::{ASIDE_SUFFIX, join};

/// Why a log cannot get its batches back.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    Changed,
    Away,
}

/// The batches that the journal has and their log lacks.
#[derive(Default)]
pub(super) struct MissingBatches {
    bytes: Vec<u8>,
    offsets: Vec<Range<Offset>>,
}

impl MissingBatches {
    /// Adds the batches of `entry` that are not at their position in `segment`.
    pub async fn compare(
        &mut self,
        entry: &Entry,
        segment: Option<&Arc<dyn File>>,
    ) -> io::Result<()> {
        let mut stored = vec![0; entry.bytes.len()];
        let stored_len = match segment {
            Some(file) => {
                file.read_up_to_at(u64::from(entry.place.position), &mut stored)
                    .await?
            }
            None => 0,
        };
        stored.truncate(stored_len);

        let mut rest = entry.bytes.clone();
        let mut from = 0;
        while let Some(batch) = StoredBatch::split_first(&mut rest).map_err(io::Error::other)? {
            let to = entry.bytes.len() - rest.len();
            let journaled = &entry.bytes[from..to];
            if stored.get(from..to) != Some(journaled) {
                let first = batch
                    .first_offset(&Default::default())
                    .map_err(io::Error::other)?;
                self.add(first..batch.last_offset().next(), journaled);
            }
            from = to;
        }
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    fn add(&mut self, offsets: Range<Offset>, batch: &[u8]) {
        self.bytes.extend_from_slice(batch);
        match self.offsets.last_mut() {
            Some(last) if last.end == offsets.start => last.end = offsets.end,
            _ => self.offsets.push(offsets),
        }
    }

    /// Writes the batches of the log `dir` to a file, durably, and reports them. Returns the file's path, if
    /// there are any. Its name has the number `unique`, so that only a repeated replay replaces it.
    pub async fn keep(
        self,
        disk: &Arc<dyn Disk>,
        dir: &str,
        unique: u64,
        cause: Cause,
    ) -> io::Result<Option<String>> {
        let Some(first) = self.offsets.first() else {
            return Ok(None);
        };

        let (folder, why) = match cause {
            Cause::Changed => (
                dir.to_owned(),
                "an operator or another program, such as Apache Kafka, changed the log before the journal was replayed",
            ),
            Cause::Away => (
                make_shelter(disk, dir, unique).await?,
                "its folder was in no log directory that could take them when the journal was replayed. They return if the folder comes back unchanged",
            ),
        };
        let base = first.start.get();
        let path = join(
            &folder,
            &format!("{base:020}.journal-{unique}{ASIDE_SUFFIX}"),
        );
        replace(disk, &path, self.bytes).await?;

        let mut ranges = Vec::new();
        for range in &self.offsets {
            ranges.push(format!("{} to {}", range.start, range.end.plus(-1)));
        }
        let offsets = ranges.join(", ");
        tracing::error!(
            directory = disk.path(),
            "`{dir}` has lost the records that were written at offsets {offsets}: {why}. They are \
             kept in `{path}`, which has the format of a segment"
        );
        Ok(Some(path))
    }
}
