//! Keeps batches that leave a log in files with other names, which no reader sees.

use std::sync::Arc;

use milena_probe::{always, reachable};
use milena_runtime::{Disk, Open, io};
use milena_types::Offset;

use super::Segment;
use super::remove::remove_segment;
use super::scan::CHUNK;
use crate::names::{ASIDE_SUFFIX, SegmentFile, join, segment_file};

/// The maximum number of set-aside segments with the same base offset. A directory with more needs
/// an operator.
pub(crate) const ASIDE_MAX: usize = 100;

/// Removes the segment at `base` from the log, but keeps its batches in a file with another name,
/// which is returned. A segment without bytes is deleted. Durable with the directory's next sync.
pub(crate) async fn set_aside(
    disk: &Arc<dyn Disk>,
    dir: &str,
    base: Offset,
) -> io::Result<Option<String>> {
    let file = segment_file(base, SegmentFile::Log);
    let path = join(dir, &file);
    let len = disk.open(&path, Open::Read).await?.len().await?;
    if len == 0 {
        remove_segment(disk, dir, base).await?;
        return Ok(None);
    }

    let name = free_name(disk, dir, &file).await?;
    disk.rename(&path, &join(dir, &name)).await?;
    reachable!("log: a segment was kept aside");
    remove_segment(disk, dir, base).await?;
    Ok(Some(name))
}

/// Copies the bytes after the batches of `segment` to a new file, and returns its name. `None` if
/// they are all zeroes. The name is durable with the directory's next sync.
pub(crate) async fn copy_aside(
    disk: &Arc<dyn Disk>,
    dir: &str,
    segment: &Segment,
) -> io::Result<Option<String>> {
    let original = segment_file(segment.end, SegmentFile::Log);
    // Each attempt uses the same file, so that failed ones do not fill the disk.
    let temporary = join(dir, &format!("{original}.tmp"));

    match copy_end(disk, segment, &temporary).await {
        Ok(true) => {}
        Ok(false) => return Ok(None),
        Err(error) => {
            // A partial copy must not keep the disk full. The first error says more than a second.
            _ = disk.remove(&temporary).await;
            return Err(error);
        }
    }

    let name = free_name(disk, dir, &original).await?;
    disk.rename(&temporary, &join(dir, &name)).await?;
    Ok(Some(name))
}

/// Writes the bytes after the batches of `segment` to `path`, durably. Returns false, and creates
/// no file, if they are all zeroes.
async fn copy_end(disk: &Arc<dyn Disk>, segment: &Segment, path: &str) -> io::Result<bool> {
    let from = u64::from(segment.size);
    let to = segment.file.len().await?;

    let mut copy = None;
    for position in (from..to).step_by(CHUNK) {
        let mut chunk = vec![0; (to - position).min(CHUNK as u64) as usize];
        let len = segment.file.read_up_to_at(position, &mut chunk).await?;
        chunk.truncate(len);
        if chunk.iter().all(|byte| *byte == 0) {
            continue;
        }

        let file = match copy {
            Some(file) => file,
            None => disk.open(path, Open::Write).await?,
        };
        file.write_at(position - from, &[chunk.into()]).await?;
        copy = Some(file);
    }
    let Some(copy) = copy else {
        return Ok(false);
    };

    // The last batch may end with zeroes.
    copy.set_len(to - from).await?;
    disk.sync(&copy).await?;
    Ok(true)
}

/// An unused name under which the segment `file` can be set aside.
async fn free_name(disk: &Arc<dyn Disk>, dir: &str, file: &str) -> io::Result<String> {
    let entries = disk.list(dir).await?;
    let free = (1..=ASIDE_MAX)
        .map(|number| aside_name(file, number))
        .find(|name| !entries.iter().any(|entry| entry.name == *name));
    free.ok_or_else(|| {
        io::Error::other(format!(
            "{ASIDE_MAX} set-aside copies of segment `{file}` exist: remove some"
        ))
    })
}

pub(crate) fn aside_name(file: &str, number: usize) -> String {
    always!(number > 0);
    match number {
        1 => format!("{file}{ASIDE_SUFFIX}"),
        more => format!("{file}.{more}{ASIDE_SUFFIX}"),
    }
}
