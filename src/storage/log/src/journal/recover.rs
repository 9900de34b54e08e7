//! What a start does with the journal that it finds: replays it, notes if it is lost, and leaves it
//! empty. A crash at any step leads to the same steps again.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::reachable;
use milena_runtime::sync::Mutex;
use milena_runtime::{Disk, Open, io};

use super::file::{JOURNAL, JournalFile, Storage};
use super::format::{BLOCK, Cursor, FIRST_GROUP, Header};
use super::lost;
use super::replay::{Groups, replay};
use crate::{RecoveryPoints, is_no_space};

/// Recovers the directory of `points`, in which no partition's log is open, and adds to the `lost` logs.
/// Returns the empty journal, of at most `length_max` bytes; `None` if the disk has no space for one.
pub(super) async fn recover(
    points: &RecoveryPoints,
    length_max: u64,
    other_disks: &[Arc<dyn Disk>],
    lost: &mut BTreeSet<String>,
) -> io::Result<Option<Storage>> {
    let disk = points.disk();
    let file = match disk.reopen(JOURNAL, Open::Write).await {
        Ok(file) => JournalFile::new(file, points),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return start_anew(points, lost, "missing").await;
        }
        Err(error) => return Err(error),
    };
    let Some(mut stored) = file.read_header().await? else {
        return start_anew(points, lost, "damaged").await;
    };

    let found_length = file.file.len().await?;
    let length = stored.header.length.min(found_length).min(length_max);
    let empty = Header {
        run: None,
        // damage may have cut the file anywhere, but it is written in whole blocks
        length: (length - length % BLOCK).max(FIRST_GROUP),
        oldest: Cursor::START,
        ..stored.header
    };

    // If the copies differ, an earlier start ended while it emptied the journal, and the disk may
    // still name the run.
    if stored.header == empty && stored.had_equal_copies && found_length == empty.length {
        let header = Mutex::new(stored);
        return Ok(Some(Storage { file, header }));
    }

    // The process may have been killed while it changed the header. The copy that counts must be on
    // the disk before the other one is overwritten.
    file.sync().await?;

    if let Some(run) = stored.header.run {
        let mut groups = Groups {
            file: &file.file,
            length: found_length,
            run,
            next: stored.header.oldest,
        };
        let cut_short = replay(disk, points, other_disks, &mut groups).await?;
        if !cut_short.is_empty() {
            lost.extend(cut_short);
            lost::write(disk, lost).await?;
        }

        if found_length < stored.header.length || groups.is_next_damaged().await? {
            reachable!("journal: a synced group was damaged");
            lost::note_marked_logs(disk, lost, "damaged").await?;
        }
    }

    // The header comes first, because a file that is shorter than it says counts as damaged.
    file.write_header(&mut stored, empty, || file.sync())
        .await?;
    file.file.set_len(empty.length).await?;

    let header = Mutex::new(stored);
    Ok(Some(Storage { file, header }))
}

/// Replaces a journal that is `what`. If no log has a marker, nothing was lost: the directory is
/// new, or comes from Apache Kafka or an earlier release. Looking for markers lists every log, so
/// the file is created even if the journal is switched off.
async fn start_anew(
    points: &RecoveryPoints,
    lost: &mut BTreeSet<String>,
    what: &str,
) -> io::Result<Option<Storage>> {
    lost::note_marked_logs(points.disk(), lost, what).await?;

    match create(points).await {
        Err(error) if is_no_space(&error) => {
            tracing::warn!(
                directory = points.disk().path(),
                "no space for a journal: until the next start, each commit syncs its segments"
            );
            Ok(None)
        }
        created => created.map(Some),
    }
}

async fn create(points: &RecoveryPoints) -> io::Result<Storage> {
    let disk = points.disk();
    let file = JournalFile::new(disk.open(JOURNAL, Open::Write).await?, points);
    let header = Mutex::new(file.reset().await?);

    // otherwise each start after a power loss would search all logs for markers again
    disk.sync(&file.file).await?;
    Ok(Storage { file, header })
}
