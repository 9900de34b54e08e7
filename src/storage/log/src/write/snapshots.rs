//! The producer snapshots of a log: `.snapshot` files, some with a `.batches` file. They are
//! written at the start of each segment, and at the log end offset when the log is closed. They are
//! synced before the recovery point passes them. Opening or truncating a log uses the newest usable
//! one. Broken snapshots are removed; those of an unknown version are kept.
//!
//! If a snapshot has `.batches`, a power loss must not leave the snapshot without them. So both are
//! synced before the recovery point passes them, and `.batches` are removed only when a later
//! opening finds them without a snapshot, after the removal of the snapshot is durable. `.batches`
//! without a snapshot are harmless, because they contain the checksum of their snapshot.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{always, reachable};
use milena_runtime::{Disk, File, Open, io};
use milena_types::{Offset, Timestamp};

use crate::Log;
use crate::files::checkpoint::read_bytes_up_to;
use crate::files::remove_if_present;
use crate::names::{SegmentFile, join, segment_file};
use crate::producers::{BadSnapshot, Producers};

/// The maximum size of a snapshot, as in Kafka, which reads it into one buffer. It is enough for
/// millions of producers.
pub(crate) const SNAPSHOT_MAX: u64 = i32::MAX as u64;

/// Writes a snapshot of `producers` at `offset`. The caller syncs the returned files. If a file
/// already has the same content, a power loss during the write does not damage it. That matters
/// because a snapshot may be the only source for producers whose records were deleted.
pub(crate) async fn write(
    disk: &Arc<dyn Disk>,
    dir: &str,
    offset: Offset,
    producers: &Producers,
) -> io::Result<Vec<Arc<dyn File>>> {
    let snapshot = producers.encode_snapshot();
    let retained = producers.encode_retained(&snapshot);

    let mut files = Vec::new();
    for (kind, content) in [
        (SegmentFile::Batches, retained),
        (SegmentFile::Snapshot, Some(snapshot)),
    ] {
        let path = join(dir, &segment_file(offset, kind));
        let Some(content) = content else {
            remove_if_present(disk, &path).await?;
            continue;
        };

        let file = disk.open(&path, Open::Write).await?;
        let len = content.len() as u64;
        file.write_at(0, &[content]).await?;
        file.set_len(len).await?;
        files.push(file);
    }

    Ok(files)
}

/// The newest usable snapshot at or below `upto`, and its offset. If there is none, returns `start`
/// and no producers. Broken snapshots are removed from the directory and from `snapshots`.
pub(crate) async fn newest(
    disk: &Arc<dyn Disk>,
    dir: &str,
    snapshots: &mut BTreeSet<Offset>,
    (start, upto): (Offset, Offset),
    now: Timestamp,
) -> io::Result<(Offset, Producers)> {
    always!(start <= upto);
    while let Some(offset) = snapshots.range(start..=upto).next_back().copied() {
        let path = join(dir, &segment_file(offset, SegmentFile::Snapshot));
        let bytes = match read_bytes_up_to(disk, &path, SNAPSHOT_MAX).await {
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            bytes => bytes.ok().flatten().unwrap_or_default(),
        };

        match Producers::decode_snapshot(&bytes, offset, now) {
            Ok(mut producers) => {
                let retained = join(dir, &segment_file(offset, SegmentFile::Batches));
                add_retained(disk, &retained, &bytes, &mut producers).await?;
                return Ok((offset, producers));
            }
            Err(reason) => {
                reachable!("log: a producer snapshot was not usable");
                tracing::warn!(
                    path,
                    %reason,
                    "a producer snapshot cannot be used, so more of the log is read"
                );
                snapshots.remove(&offset);
                if matches!(reason, BadSnapshot::Short(_) | BadSnapshot::Crc { .. }) {
                    remove_at(disk, dir, offset).await?;
                }
            }
        }
    }

    Ok((start, Producers::default()))
}

/// Adds the older batches from the `.batches` file at `path` to the producers of `snapshot`.
async fn add_retained(
    disk: &Arc<dyn Disk>,
    path: &str,
    snapshot: &Bytes,
    producers: &mut Producers,
) -> io::Result<()> {
    let bytes = match read_bytes_up_to(disk, path, SNAPSHOT_MAX).await {
        Ok(Some(bytes)) => bytes,
        Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
        Ok(None) | Err(_) => return Ok(()),
    };

    if let Err(reason) = producers.decode_retained(snapshot, &bytes) {
        tracing::warn!(
            path,
            reason,
            "the file cannot be used: only retries of each producer's last batch are recognised"
        );
    }

    Ok(())
}

/// The producers in the snapshot at `offset`; `None` if it cannot be used. A broken snapshot is
/// removed.
pub(crate) async fn at(
    disk: &Arc<dyn Disk>,
    dir: &str,
    offset: Offset,
    now: Timestamp,
) -> io::Result<Option<Producers>> {
    let mut known = BTreeSet::from([offset]);
    let (_, producers) = newest(disk, dir, &mut known, (offset, offset), now).await?;
    Ok((!known.is_empty()).then_some(producers))
}

/// Writes and syncs the snapshot at `offset` again, whatever happened to earlier syncs. Returns
/// false if it cannot be used.
pub(crate) async fn secure(
    disk: &Arc<dyn Disk>,
    dir: &str,
    offset: Offset,
    now: Timestamp,
) -> io::Result<bool> {
    let Some(producers) = at(disk, dir, offset, now).await? else {
        return Ok(false);
    };

    let files = write(disk, dir, offset, &producers).await?;
    for result in disk.sync_many(&files).await {
        result?;
    }

    disk.sync_dir(dir).await?;
    Ok(true)
}

/// Removes the snapshot at `offset`. A later opening of the log removes its `.batches`
/// ([`remove_batches`]).
pub(crate) async fn remove_at(disk: &Arc<dyn Disk>, dir: &str, offset: Offset) -> io::Result<()> {
    let path = join(dir, &segment_file(offset, SegmentFile::Snapshot));
    remove_if_present(disk, &path).await
}

/// Removes the `.batches` at `offset`, whose snapshot was removed durably before.
pub(crate) async fn remove_batches(
    disk: &Arc<dyn Disk>,
    dir: &str,
    offset: Offset,
) -> io::Result<()> {
    let path = join(dir, &segment_file(offset, SegmentFile::Batches));
    remove_if_present(disk, &path).await
}

/// The snapshots that a log with segments at `bases` does not need, as in Kafka: those without a
/// segment, except the newest one if it is after the start of every segment.
pub(crate) fn strays(snapshots: &BTreeSet<Offset>, bases: &[Offset]) -> Vec<Offset> {
    let mut strays: Vec<Offset> = snapshots
        .iter()
        .copied()
        .filter(|offset| bases.binary_search(offset).is_err())
        .collect();

    if let Some(newest) = strays.last()
        && bases.last().is_none_or(|last| newest > last)
    {
        strays.pop();
    }

    strays
}

impl Log {
    /// Syncs the snapshot of the segment at `offset`, before the records below it are deleted.
    pub(crate) async fn sync_snapshot(&mut self, offset: Offset) -> io::Result<()> {
        if !self.snapshots.contains(&offset) {
            Box::pin(self.rebuild_snapshot(offset)).await?;
        }

        let mut files = Vec::new();
        for kind in [SegmentFile::Snapshot, SegmentFile::Batches] {
            let path = join(&self.dir, &segment_file(offset, kind));
            match self.disk.open(&path, Open::Read).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                file => files.push(file?),
            }
        }

        for result in self.disk.sync_many(&files).await {
            result?;
        }

        self.disk.sync_dir(&self.dir).await
    }

    /// Writes the lost snapshot of the segment at `offset` from the records below it. Once they are
    /// deleted, no other file may have their producers.
    async fn rebuild_snapshot(&mut self, offset: Offset) -> io::Result<()> {
        reachable!("log: a lost snapshot was rebuilt before a deletion");
        let reason = match self.replay(offset).await? {
            Err(damage) => damage.reason,
            Ok(ref replayed) if let Some(violation) = &replayed.producers.violation => {
                self.violation.get_or_insert(violation.clone());
                violation.to_string()
            }
            Ok(replayed) => match write(&self.disk, &self.dir, offset, &replayed.producers).await {
                Ok(_) => {
                    self.snapshots.insert(offset);
                    return Ok(());
                }
                // The deletion is what frees the disk.
                Err(error) if crate::is_no_space(&error) => error.to_string(),
                Err(error) => return Err(error),
            },
        };

        tracing::warn!(
                    log = %self.dir,
                    %offset,
                    reason,
                    "a lost snapshot cannot be rebuilt, so a crash may lose the producers of deleted records"
        );
        Ok(())
    }

    /// Writes a snapshot at the log end offset, unless the log never had records. It is synced with
    /// the next ticket. An existing snapshot is written again, because it may come from an earlier
    /// process and lack its `.batches`. The producers of deleted records are included.
    pub(crate) async fn take_snapshot(&mut self) -> io::Result<()> {
        let end = self.active.end;
        let first = self
            .rolled
            .first()
            .map_or(self.active.base, |first| first.base);
        if end == first {
            return Ok(());
        }

        let files = write(&self.disk, &self.dir, end, &self.producers).await?;
        self.unsynced_others.extend(files);
        self.unsynced_dirs.insert(self.dir.clone());
        self.snapshots.insert(end);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_of_segments_and_the_newest_one_stay() {
        let offsets = |list: &[i64]| list.iter().copied().map(Offset).collect::<BTreeSet<_>>();
        let bases: Vec<Offset> = [0, 10, 20].map(Offset).to_vec();
        assert_eq!(
            strays(&offsets(&[5, 10, 15, 20, 25]), &bases),
            [Offset(5), Offset(15)]
        );
        assert_eq!(
            strays(&offsets(&[10, 15, 20, 23, 25]), &bases),
            [Offset(15), Offset(23)]
        );
        assert_eq!(strays(&offsets(&[5, 15]), &bases), [Offset(5), Offset(15)]);
        assert!(strays(&offsets(&[]), &bases).is_empty());
    }
}
