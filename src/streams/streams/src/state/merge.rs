//! Merges runs, so that lookups read few of them and replaced values leave the disk.

use std::sync::Arc;

use super::directory::Directory;
use super::run::{Cursor, DiskError, Run};
use super::run_writer::RunWriter;
use super::table::is_expired;

/// A run is merged with all newer ones when those are this many times as large.
const GROWTH: u64 = 3;
/// The same while a store is restored, which reads nothing.
const GROWTH_IN_RESTORE: u64 = 40;
/// A merge reads at most this many runs.
const WIDTH_MAX: usize = 48;
/// A store with this many runs gets no further one before a merge.
pub(super) const RUNS_MAX: usize = 2 * WIDTH_MAX;
/// A merge yields to other tasks, and checks for cancellation, after this many entries.
const ENTRIES_PER_YIELD: u64 = 4096;

/// How many of the newest runs to merge, if any. `sizes` starts with the newest. Pure.
pub(super) fn due(sizes: &[u64], is_restoring: bool) -> Option<usize> {
    if sizes.len() >= WIDTH_MAX {
        return Some(WIDTH_MAX);
    }

    let growth = if is_restoring {
        GROWTH_IN_RESTORE
    } else {
        GROWTH
    };

    let mut newer_bytes = 0;
    let mut count = None;
    for (index, size) in sizes.iter().enumerate() {
        if index > 0 && newer_bytes >= size * growth {
            count = Some(index + 1);
        }
        newer_bytes += size;
    }

    count
}

/// The input of a merge.
pub(super) struct Merge {
    /// Newest first.
    pub(super) runs: Vec<Arc<Run>>,
    /// Whether no older run exists, so that deleted keys need no entry.
    pub(super) is_complete: bool,
    /// Segments below this one are dropped.
    pub(super) expired: u64,
}

/// The result of a merge.
pub(super) enum Merged {
    Run(Option<Run>),
    /// The next start removes what was written.
    Cancelled,
}

/// A run that is being merged.
struct Source {
    /// The newest run has age 0.
    age: usize,
    cursor: Cursor,
}

impl Source {
    /// Entries are merged by key, and the newest version of a key comes first.
    fn rank(&self) -> (&[u8], usize) {
        (self.cursor.entries.key(), self.age)
    }
}

impl Merge {
    pub(super) async fn run(
        &self,
        directory: &Directory,
        is_cancelled: impl Fn() -> bool,
    ) -> Result<Merged, DiskError> {
        // The sources are sorted so that the lowest key, in its newest version, is last.
        let mut sources = Vec::new();
        for (age, run) in self.runs.iter().enumerate() {
            let cursor = Cursor::new(run.clone());
            advance(Box::new(Source { age, cursor }), &mut sources).await?;
        }

        let mut writer = RunWriter::new(directory);
        // The last deleted key that got no entry. Its older versions must be dropped too.
        let mut deleted = None::<Vec<u8>>;
        let mut steps = 0_u64;
        while let Some(source) = sources.pop() {
            let key = source.cursor.entries.key();
            let value = source.cursor.entries.value();

            let is_replaced = writer.has_just_written(key) || deleted.as_deref() == Some(key);
            if !is_replaced && !is_expired(key, self.expired) {
                if value.is_none() && self.is_complete {
                    key.clone_into(deleted.get_or_insert_default())
                } else {
                    writer.push(key, value).await?
                }
            }

            advance(source, &mut sources).await?;

            steps += 1;
            if steps.is_multiple_of(ENTRIES_PER_YIELD) {
                directory.runtime.tasks.yield_now().await;
                if is_cancelled() {
                    return Ok(Merged::Cancelled);
                }
            }
        }

        writer.finish().await.map(Merged::Run)
    }
}

/// Moves `source` to its next entry, and puts it back into `sorted` unless it has ended.
#[expect(clippy::vec_box, reason = "each entry moves a cursor within the list")]
async fn advance(mut source: Box<Source>, sorted: &mut Vec<Box<Source>>) -> Result<(), DiskError> {
    if source.cursor.advance().await? {
        let rank = source.rank();
        let index = sorted.partition_point(|other| other.rank() > rank);
        sorted.insert(index, source);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_runs_stay_and_each_byte_is_written_a_few_times() {
        let mut sizes = Vec::new();
        let mut written = 0;
        for _ in 0..4000 {
            sizes.insert(0, 1);
            while let Some(count) = due(&sizes, false) {
                let merged: u64 = sizes.drain(..count).sum();
                written += merged;
                sizes.insert(0, merged);
            }
            assert!(sizes.len() <= 18, "{sizes:?}");
        }

        assert!(written <= 5 * 4000, "{written}");
        assert_eq!(due(&[1; 40], true), None);
    }
}
