//! The journal's background work: it prepares the file when the first log gets busy, frees groups by
//! syncing their segments, and makes the file longer if it fills up quickly.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_probe::{always, buggify, reachable, sometimes};
use milena_runtime::{File, io};

use super::file::StoredHeader;
use super::format::{BLOCK, Cursor, FIRST_GROUP, Header};
use super::handle::{Journal, Journaled, Need, Phase, State, Storage};
use super::ring::Ring;
use super::units;
use crate::{RESERVE_BYTES, is_no_space};

/// The longest time that a group stays in use if the journal does not fill up.
const FREE_AFTER: Duration = Duration::from_secs(2);
/// The wait after the disk had no space for the journal.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// A new file gets this part of its largest length. Then it doubles.
const FIRST_LENGTH_DIVISOR: u64 = 16;
/// The least room for groups.
const ROOM_MIN: u64 = 4 * BLOCK;
/// The bytes of zeroes that are written with one sync. A commit may have to wait for one step.
const GROWTH_STEP: u64 = 512 << 10;
/// The bytes of zeroes in one write. If the file cannot bypass the cache, Linux keeps it in units as
/// large as its first writes, and each later write and sync of a block goes through its whole unit.
const ZEROES_A_WRITE: u64 = 64 << 10;
/// Segments are synced in steps of about this many bytes, or of [`STEP_LOGS_MAX`] logs. A commit
/// may have to wait for one step: for its turn, or because the disk does one thing at a time.
const STEP_BYTES: u64 = 2 << 20;
const STEP_LOGS_MAX: usize = 256;

impl Journal {
    /// Does the background work until the journal is closed. After an error the directory is fenced.
    pub async fn keep_up(&self) -> io::Result<()> {
        let Some(storage) = &self.0.storage else {
            return Ok(());
        };

        loop {
            self.until_there_is_work().await;

            let mut stored = storage.header.lock().await;
            let need = self.need();
            let done = match need {
                Need::End => return Ok(()),
                Need::Nothing => Ok(()),
                Need::Begin => self.begin(storage, &mut stored).await,
                Need::FreeLater => self.free(storage, &mut stored).await,
                Need::FreeNow => self.free_and_grow(storage, &mut stored).await,
            };
            drop(stored);

            match done {
                Ok(()) => {}
                // A write found no space, and no sync has failed. Commits go to their segments.
                Err(error) if is_no_space(&error) && self.0.points.fenced().is_none() => {
                    reachable!("journal: the disk had no space for it");
                    self.0.runtime.sleep(RETRY_AFTER).await;
                }
                Err(error) => {
                    reachable!("journal: its upkeep failed");
                    self.0.points.fence(&error.to_string());
                    return Err(error);
                }
            }
        }
    }

    /// Leaves the journal empty, so that the next start need not read it. No commit may be pending.
    pub async fn close(&self) -> io::Result<()> {
        let Some(storage) = &self.0.storage else {
            return Ok(());
        };

        let mut stored = storage.header.lock().await;
        self.change(|state| state.phase = Phase::Closed);
        if stored.header.run.is_none() {
            return Ok(());
        }

        self.sync_journaled_segments().await?;
        let empty = Header {
            run: None,
            oldest: Cursor::START,
            ..stored.header
        };
        storage.file.write_header(&mut stored, empty).await
    }

    fn need(&self) -> Need {
        self.0.state.with_now(|state| state.need())
    }

    async fn until_there_is_work(&self) {
        let changed = &self.0.need_changed;
        changed.until(|| self.need() != Need::Nothing).await;

        if !buggify!("journal: groups are freed at once") {
            let urgent = changed.until(|| self.need() != Need::FreeLater);
            let _ = self.0.runtime.timeout(FREE_AFTER, urgent).await;
        }
    }

    /// Starts this process's run. The file is durable before any log gets a marker: from then on,
    /// a start that does not find it reports a loss.
    async fn begin(&self, storage: &Storage, stored: &mut StoredHeader) -> io::Result<()> {
        // Headers and zeroes go past the cache too. Linux may cache a header in one piece with groups,
        // and reports an error if that piece is dirty during a direct write.
        storage.file.file.bypass_cache();

        let length_max = self.0.config.length_max();
        let first_length = (length_max / FIRST_LENGTH_DIVISOR)
            .next_multiple_of(BLOCK)
            .max(FIRST_GROUP + ROOM_MIN);

        let length = stored.header.length.max(first_length);
        self.write_zeroes(storage, stored.header.length, length)
            .await?;
        self.0.disk.sync_dir("").await.inspect_err(|error| {
            self.0.points.fence(&error.to_string());
        })?;

        let begun = Header {
            run: Some(self.0.run),
            length,
            oldest: Cursor::START,
            ..stored.header
        };
        storage.file.write_header(stored, begun).await?;

        always!(
            stored.header.run == Some(self.0.run),
            "the header names the run before any log gets a marker"
        );
        self.change(|state| {
            always!(
                state.phase == Phase::Wanted,
                "a run begins once, and closing waits for the lock of the header"
            );
            state.ring = Ring::new(length);
            state.phase = Phase::InUse;
        });
        Ok(())
    }

    /// Frees the groups that are synced at this moment. Their place is used again only after the
    /// header has moved past them: a replay would end at the first one that is overwritten.
    async fn free(&self, storage: &Storage, stored: &mut StoredHeader) -> io::Result<()> {
        let oldest = self.sync_journaled_segments().await?;

        let freed = Header {
            oldest,
            ..stored.header
        };
        storage.file.write_header(stored, freed).await?;

        reachable!("journal: groups were freed");
        always!(
            stored.header.oldest == oldest,
            "a place is used again only after the header has moved past it"
        );
        self.change(|state| state.ring.oldest = oldest);
        Ok(())
    }

    async fn free_and_grow(&self, storage: &Storage, stored: &mut StoredHeader) -> io::Result<()> {
        self.free(storage, stored).await?;

        let before = stored.header.length;
        let length = (2 * before).min(self.0.config.length_max());
        if length <= before {
            return Ok(());
        }

        match self.write_zeroes(storage, before, length).await {
            Ok(()) => {}
            // the journal works at its present length
            Err(error) if is_no_space(&error) && self.0.points.fenced().is_none() => return Ok(()),
            Err(error) => return Err(error),
        }

        let grown = Header {
            length,
            ..stored.header
        };
        storage.file.write_header(stored, grown).await?;

        reachable!("journal: it grew");
        always!(
            stored.header.length == length,
            "groups go only where the header tells a replay to look"
        );
        self.change(|state| state.ring.length = length);
        Ok(())
    }

    /// Syncs the segments of all synced groups, and raises their recovery points. Returns the end of
    /// these groups.
    async fn sync_journaled_segments(&self) -> io::Result<Cursor> {
        let end = self.0.state.with_now(|state| {
            state.padding_units = padding_units(state, self.unit_bytes());
            state.is_mostly_padded = is_mostly_padded(state);
            state.due = std::mem::take(&mut state.unsynced);
            state.ring.synced
        });

        loop {
            // While this is held, no log of the step can leave the journal and be truncated. The
            // last step is empty: it fails if another sync of these segments has failed.
            let turn = self.0.segment_turn.lock().await;
            let step = self.0.state.with_now(take_step);

            let segments: Vec<Arc<dyn File>> =
                step.iter().map(|(_, log)| log.segment.clone()).collect();
            let synced = turn.sync(&segments).await;
            sometimes!(
                "journal: a background sync of segments failed",
                synced.is_err() && !step.is_empty()
            );
            synced?;

            if step.is_empty() {
                always!(
                    self.0.state.with_now(|state| state.due.is_empty()),
                    "groups are freed only when all their segments are synced"
                );
                return Ok(end);
            }
            for (writer, log) in step {
                self.0.points.raise_for_writer(&log.dir, writer, log.end);
            }
        }
    }

    /// Extends the file with real data, durably. Blocks that are only allocated would still change
    /// the file system's records at their first write.
    async fn write_zeroes(&self, storage: &Storage, from: u64, to: u64) -> io::Result<()> {
        if from >= to {
            return Ok(());
        }

        // speed is not worth the last space of a disk
        if self.0.disk.space().await?.free < 4 * (to - from) + RESERVE_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }

        let zeroes = Bytes::from(vec![0; ZEROES_A_WRITE.min(to - from) as usize]);
        let file = &storage.file;
        for step in (from..to).step_by(GROWTH_STEP as usize) {
            let step_end = to.min(step + GROWTH_STEP);
            for position in (step..step_end).step_by(ZEROES_A_WRITE as usize) {
                let len = ZEROES_A_WRITE.min(step_end - position) as usize;
                file.file.write_at(position, &[zeroes.slice(..len)]).await?;
            }
            file.sync().await?;
        }
        Ok(())
    }
}

/// The logs that pad their appends until groups are freed again. None does unless the journal fills
/// up quickly, because otherwise the disk has time to spare.
fn padding_units(state: &State, largest: u64) -> BTreeMap<u64, u64> {
    if state.phase != Phase::InUse || state.full_quarters() == 0 {
        return BTreeMap::new();
    }

    let logs = state.unsynced.iter();
    logs.filter_map(|(writer, log)| Some((*writer, units::for_padding(log.bytes, largest)?)))
        .collect()
}

/// Whether more than seven eighths of the unsynced bytes are from logs that pad.
fn is_mostly_padded(state: &State) -> bool {
    let mut all_bytes = 0;
    let mut unpadded_bytes = 0;
    for (writer, log) in &state.unsynced {
        all_bytes += log.bytes;
        if !state.padding_units.contains_key(writer) {
            unpadded_bytes += log.bytes;
        }
    }
    8 * unpadded_bytes < all_bytes
}

/// Takes the logs for one sync from those that are due.
fn take_step(state: &mut State) -> Vec<(u64, Journaled)> {
    let mut step = Vec::new();
    let mut bytes = 0;
    while bytes < STEP_BYTES
        && step.len() < STEP_LOGS_MAX
        && let Some((writer, log)) = state.due.pop_first()
    {
        bytes += log.bytes;
        step.push((writer, log));
    }
    step
}
