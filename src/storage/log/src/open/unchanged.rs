//! Recognises a log that has not changed since its recovery point was written, and so needs no
//! repair. Such a log is opened without a sync. A power loss can then undo what the previous
//! process did last without syncing it, so that must be nothing that changes the log's records.

use milena_probe::reachable;
use milena_runtime::{Entry, io};
use milena_types::Offset;

use super::rebuild::Findings;
use super::recovery::Plan;
use crate::journal::marker::is_marker_file;
use crate::log::FileState;
use crate::names::{LEADER_EPOCH_CHECKPOINT, SegmentFile, TRUNCATING, base_of};
use crate::open::Opener;
use crate::write::snapshots;

impl Opener<'_> {
    /// Whether only the active segment was read, it ends at the recovery point, and no derived file
    /// must be rebuilt. `entries` are those of the log's directory.
    pub fn is_unchanged(&self, found: &Findings, plan: &Plan, entries: &[Entry]) -> bool {
        let [active] = &found.scanned[..] else {
            return false;
        };
        if plan.cut.is_some() || plan.end != self.recovery_point || !found.copies.is_empty() {
            return false;
        }

        // An interrupted truncation ends at the recovery point too, and its records can come back.
        let is_truncating = entries.iter().any(|entry| entry.name == TRUNCATING);

        // The marker for the journal is removed at the opening, which needs synced segments.
        let was_in_journal = entries.iter().any(|entry| is_marker_file(&entry.name));

        // The name of a new segment is synced only with its first records.
        let is_just_rolled = active.len == 0 && active.base > Offset::ZERO;

        let has_txn_index = entries
            .iter()
            .any(|entry| base_of(&entry.name, SegmentFile::TxnIndex) == Some(active.base));
        let has_aborted = found.aborted.iter().any(|aborted| !aborted.is_empty());

        let in_doubt = &found.snapshots_in_doubt;
        let has_snapshots_to_repair = in_doubt.iter().any(|offset| *offset != plan.end)
            || !found.states.is_empty()
            || !found.batches_alone.is_empty();

        !(is_truncating
            || was_in_journal
            || is_just_rolled
            || has_txn_index
            || has_aborted
            || has_snapshots_to_repair)
    }

    /// Takes over the files of an unchanged log, and removes only the snapshots that it does not
    /// need any more.
    pub async fn keep_files(
        &self,
        found: &mut Findings,
        entries: &[Entry],
        is_clean: bool,
    ) -> io::Result<FileState> {
        reachable!("log: an unchanged log was opened without a sync");
        let bases: Vec<Offset> = found.segments.iter().map(|segment| segment.base).collect();
        for offset in snapshots::strays(&found.snapshots, &bases) {
            snapshots::remove_at(self.disk, self.dir, offset).await?;
            found.snapshots.remove(&offset);
        }

        // A log that never had records needs no derived files. One with leader epochs is adopted
        // after a clean stop, unless something is wrong with them.
        let has_epochs = entries
            .iter()
            .any(|entry| entry.name == LEADER_EPOCH_CHECKPOINT);
        if is_clean && self.recovery_point == Offset::ZERO && !has_epochs {
            return Ok(FileState::Complete);
        }

        Ok(FileState::Unconfirmed {
            has_snapshot: !found.snapshots_in_doubt.is_empty(),
        })
    }
}
