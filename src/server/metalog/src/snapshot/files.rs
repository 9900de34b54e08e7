//! Snapshot files. A snapshot is written under a temporary name, synced and renamed, and then the
//! directory is synced, so a file with a snapshot's name is complete and durable. Still, a snapshot
//! must never be used before all of it was read and checked.

use std::sync::Arc;

use bytes::Bytes;
use milena_quorum::SnapshotId;
use milena_runtime::{Disk, EntryKind, Open, io};

use super::policy::StoredSnapshot;
use crate::names;
use crate::snapshot::contents::{Contents, decode, decode_time, encode};

/// The maximum size of a snapshot, because its contents are held in memory.
const SNAPSHOT_BYTES_MAX: u64 = 2 << 30;
/// Enough for the first batch of a snapshot, with dozens of voters.
const HEADER_BYTES: usize = 8 << 10;

/// The snapshots in the metadata log's directory, oldest first, without the bootstrap checkpoint;
/// and the paths of unfinished ones.
pub(crate) async fn list(disk: &Arc<dyn Disk>) -> io::Result<(Vec<SnapshotId>, Vec<String>)> {
    let mut ids = Vec::new();
    let mut unfinished = Vec::new();
    for entry in disk.list(names::DIR).await? {
        if entry.kind != EntryKind::File {
            continue;
        }

        match names::checkpoint_of(&entry.name) {
            Some(id) if id.end.get() > 0 => ids.push(id),
            None if entry.name.ends_with(names::PARTIAL_SUFFIX) => {
                unfinished.push(format!("{}/{}", names::DIR, entry.name));
            }
            _ => {}
        }
    }

    ids.sort_unstable();
    Ok((ids, unfinished))
}

/// Reads the snapshot `id` from `path`. The inner error says what is wrong with its contents.
pub(crate) async fn read(
    disk: &Arc<dyn Disk>,
    path: &str,
    id: SnapshotId,
) -> io::Result<Result<(StoredSnapshot, Contents), String>> {
    let file = disk.open(path, Open::Read).await?;
    let len = file.len().await?;
    if len > SNAPSHOT_BYTES_MAX {
        return Ok(Err(format!("it has {len} bytes, more than a snapshot may")));
    }

    let mut bytes = vec![0; len as usize];
    file.read_exact_at(0, &mut bytes).await?;

    let contents = match decode(id, bytes.into()) {
        Ok(contents) => contents,
        Err(reason) => return Ok(Err(reason)),
    };
    let snapshot = StoredSnapshot {
        id,
        bytes: len,
        newest: contents.newest,
    };
    Ok(Ok((snapshot, contents)))
}

/// Describes the snapshot `id` by its header, without checking the rest. `None` if that fails.
pub(crate) async fn describe(
    disk: &Arc<dyn Disk>,
    id: SnapshotId,
) -> io::Result<Option<StoredSnapshot>> {
    let Some((header, bytes)) = read_chunk(disk, id, 0, HEADER_BYTES).await? else {
        return Ok(None);
    };
    Ok(decode_time(header).map(|newest| StoredSnapshot { id, bytes, newest }))
}

/// Writes `contents` durably as the snapshot `id`. The inner error says why they cannot be encoded.
pub(crate) async fn write(
    disk: &Arc<dyn Disk>,
    id: SnapshotId,
    contents: &Contents,
) -> io::Result<Result<StoredSnapshot, String>> {
    let partial = names::partial(id, "taken");
    let file = disk.open(&partial, Open::Write).await?;
    file.set_len(0).await?;

    let mut bytes = 0;
    for batch in encode(id, contents) {
        let batch: Bytes = match batch {
            Ok(batch) => batch,
            Err(reason) => return Ok(Err(reason)),
        };
        let len = batch.len() as u64;
        file.write_at(bytes, &[batch]).await?;
        bytes += len;
    }

    disk.sync(&file).await?;
    publish(disk, &partial, id).await?;
    Ok(Ok(StoredSnapshot {
        id,
        bytes,
        newest: contents.newest,
    }))
}

/// Durably renames the complete and synced file at `partial` to the name of the snapshot `id`.
pub(crate) async fn publish(disk: &Arc<dyn Disk>, partial: &str, id: SnapshotId) -> io::Result<()> {
    disk.rename(partial, &names::checkpoint(id.end, id.epoch))
        .await?;
    disk.sync_dir(names::DIR).await
}

/// Removes the files at `paths`. Missing files are no error.
pub(crate) async fn remove(disk: &Arc<dyn Disk>, paths: &[String]) -> io::Result<()> {
    for path in paths {
        match disk.remove(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }

    if paths.is_empty() {
        Ok(())
    } else {
        disk.sync_dir(names::DIR).await
    }
}

/// Reads up to `max_bytes` of the snapshot `id` from `position`, and returns them with the size of
/// the snapshot. `None` if it does not exist.
pub(crate) async fn read_chunk(
    disk: &Arc<dyn Disk>,
    id: SnapshotId,
    position: u64,
    max_bytes: usize,
) -> io::Result<Option<(Bytes, u64)>> {
    let path = names::checkpoint(id.end, id.epoch);
    let file = match disk.open(&path, Open::Read).await {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };

    let len = file.len().await?;
    let remaining = usize::try_from(len.saturating_sub(position)).unwrap_or(usize::MAX);
    let mut bytes = vec![0; remaining.min(max_bytes)];
    file.read_exact_at(position, &mut bytes).await?;
    Ok(Some((bytes.into(), len)))
}
