//! The journal's background work: it prepares the file when the first log gets busy, frees groups by
//! syncing their segments, and makes the file longer if it fills up quickly.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_probe::{always, buggify, reachable, sometimes};
use milena_runtime::io;

use super::file::{Storage, StoredHeader};
use super::format::{BLOCK, Cursor, FIRST_GROUP, Header};
use super::handle::{Journal, Need, Phase, State};
use super::ring::Ring;
use crate::directory::submission::Registration;
use crate::{RESERVE_BYTES, is_no_space};

/// The longest time that a group stays in use if the journal does not fill up.
const FREE_AFTER: Duration = Duration::from_secs(2);
/// The wait after the disk had no space for the journal.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// A new file gets this part of its largest length. Then it grows, at most to double each time.
const FIRST_LENGTH_DIVISOR: u64 = 16;
/// The least room for groups.
const ROOM_MIN: u64 = 4 * BLOCK;
/// The bytes and the logs for one sync. They are few, because a commit may find the disk busy with them.
const STEP_BYTES: u64 = 1 << 20;
const STEP_LOGS: u64 = 32;
/// A step is this many times as large if the journal would otherwise fill up.
const URGENT_STEP_FACTOR: u64 = 16;
/// The bounds for the time that the upkeep expects of a commit. A longer one has met a pause of the disk.
const COMMIT_TIME_MIN: Duration = Duration::from_millis(1);
const COMMIT_TIME_MAX: Duration = Duration::from_millis(100);
/// If no commit comes in the time of this many, the upkeep syncs the journal itself.
const PATIENCE_IN_COMMITS: u32 = 4;
/// The bytes of zeroes in one piece of a write.
const ZEROES_A_PIECE: u64 = 64 << 10;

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
        self.write_header(storage, &mut stored, empty).await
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
        storage.file.file.bypass_cache();

        let length_max = self.0.config.length_max();
        let first_length = (length_max / FIRST_LENGTH_DIVISOR)
            .next_multiple_of(BLOCK)
            .max(FIRST_GROUP + ROOM_MIN);

        let wanted = stored.header.length.max(first_length);
        let length = self
            .write_zeroes(storage, stored.header.length, wanted)
            .await?;
        self.or_fence(self.0.disk.sync_dir("").await)?;

        let begun = Header {
            run: Some(self.0.run),
            length,
            oldest: Cursor::START,
            ..stored.header
        };
        self.write_header(storage, stored, begun).await?;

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
        self.write_header(storage, stored, freed).await?;

        reachable!("journal: groups were freed");
        always!(
            stored.header.oldest == oldest,
            "a place is used again only after the header has moved past it"
        );
        self.change(|state| state.ring.oldest = oldest);
        let progress = self.0.points.deletion_queue().journal();
        progress.note_freed(oldest.sequence);
        Ok(())
    }

    async fn free_and_grow(&self, storage: &Storage, stored: &mut StoredHeader) -> io::Result<()> {
        self.free(storage, stored).await?;

        let before = stored.header.length;
        let wanted = (2 * before).min(self.0.config.length_max());
        if wanted <= before {
            return Ok(());
        }

        let length = match self.write_zeroes(storage, before, wanted).await {
            Ok(length) => length,
            // the journal works at its present length
            Err(error) if is_no_space(&error) && self.0.points.fenced().is_none() => return Ok(()),
            Err(error) => return Err(error),
        };

        let grown = Header {
            length,
            ..stored.header
        };
        self.write_header(storage, stored, grown).await?;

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
        let end = self.change(|state| {
            state.due = std::mem::take(&mut state.unsynced);
            state.ring.synced
        });

        loop {
            // While the turns are held, no log of the step can leave the journal and be truncated.
            // A log that has left it during the wait is no longer due.
            let writers = self.0.state.with(next_step).await;
            let mut turns = Vec::new();
            let mut step = Vec::new();
            for writer in &writers {
                turns.push(writer.turn.lock().await);
                step.extend(self.change(|state| state.due.remove(&writer.id)));
            }

            // The last step is empty: it fails if another sync of these segments has failed.
            let segments = Vec::from_iter(step.iter().map(|log| log.segment.clone()));
            let synced = self.sync_logs(&segments).await;
            sometimes!(
                "journal: a background sync of segments failed",
                synced.is_err() && !step.is_empty()
            );
            synced?;
            if writers.is_empty() {
                return Ok(end);
            }

            for log in step {
                log.writer.raise(log.end);
            }
            drop(turns);

            let may_pause = |state: &mut State| !state.due.is_empty() && !state.is_urgent();
            if self.0.state.with(may_pause).await {
                self.0.runtime.sleep(self.commit_time()).await;
            }
        }
    }

    fn commit_time(&self) -> Duration {
        let last = self.0.state.with_now(|state| state.group_time);
        last.clamp(COMMIT_TIME_MIN, COMMIT_TIME_MAX)
    }

    async fn write_header(
        &self,
        storage: &Storage,
        stored: &mut StoredHeader,
        new: Header,
    ) -> io::Result<()> {
        let sync = || self.share_sync(storage);
        storage.file.write_header(stored, new, sync).await
    }

    /// Makes the upkeep's writes to the journal durable. A sync of its own would hold up the commits
    /// (rule 5), so it leaves that to the next commit, if one comes soon.
    async fn share_sync(&self, storage: &Storage) -> io::Result<()> {
        let state = &self.0.state;
        let (phase, written) = state
            .with(|state| (state.phase, state.ring.next.sequence))
            .await;

        if phase == Phase::InUse {
            // The sync of a group that is written already may have begun too early. That of any
            // later group begins after this moment.
            let is_covered = || state.with_now(|state| state.ring.synced.sequence > written);
            let covered = self.0.group_synced.until(is_covered);
            let patience = PATIENCE_IN_COMMITS * self.commit_time();
            if self.0.runtime.timeout(patience, covered).await.is_ok() {
                reachable!("journal: a commit synced the writes of the upkeep");
                return Ok(());
            }
        }

        storage.file.sync().await
    }

    /// Extends the file with real data, durably. Blocks that are only allocated would still change
    /// the file system's records at their first write.
    ///
    /// Returns the new length. Nothing is freed meanwhile, so it stops early if the journal fills up.
    async fn write_zeroes(&self, storage: &Storage, from: u64, to: u64) -> io::Result<u64> {
        if from >= to {
            return Ok(from);
        }

        // speed is not worth the last space of a disk
        if self.0.disk.space().await?.free < 4 * (to - from) + RESERVE_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }

        let zeroes = Bytes::from(vec![0; ZEROES_A_PIECE.min(to - from) as usize]);
        for step in (from..to).step_by(STEP_BYTES as usize) {
            let step_end = to.min(step + STEP_BYTES);
            let mut pieces = Vec::new();
            for position in (step..step_end).step_by(ZEROES_A_PIECE as usize) {
                pieces.push(zeroes.slice(..ZEROES_A_PIECE.min(step_end - position) as usize));
            }
            storage.file.file.write_at(step, &pieces).await?;
            self.share_sync(storage).await?;

            if self.0.state.with(|state| state.is_urgent()).await {
                return Ok(step_end);
            }
        }
        Ok(to)
    }
}

/// The writers of some logs that are due, in the order of their ids.
fn next_step(state: &mut State) -> Vec<Arc<Registration>> {
    let factor = if state.is_urgent() {
        URGENT_STEP_FACTOR
    } else {
        1
    };

    let mut step = Vec::new();
    let mut bytes = 0;
    for log in state.due.values() {
        bytes += log.bytes;
        step.push(log.writer.clone());
        if bytes >= factor * STEP_BYTES || step.len() as u64 >= factor * STEP_LOGS {
            break;
        }
    }
    step
}
