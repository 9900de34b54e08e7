//! Moves replicas between the log directories of this node while they are in use (KIP-113). Steps
//! of a move:
//! 1. copy the log in batches, under a name that is not served, and with a marker file;
//! 2. with the writer locked, copy the rest and close the copy;
//! 3. rename the copy to the log's name and use it; leaders, followers and waiting requests do not
//!    notice;
//! 4. delete the original, then the marker.
//!
//! At any moment a start finds a complete log of that name, and if it finds two, the one with the
//! marker is used (`log_opening.rs`). So nothing is appended to the original once the copy may have
//! the name.
//!
//! After a restart, a move goes on with step 1 (`interrupted_moves.rs`). The copy of a compacted or
//! tiered log begins anew, because the original may have changed below its end.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use milena_log::{
    AppendError, Log, LogConfig, LogError, LogView, ReadError, SyncFailed, copied, deletion, names,
};
use milena_machine::exponential_backoff;
use milena_probe::sometimes;
use milena_runtime::sync::{Mutex, Notify};
use milena_runtime::{Lane, Runtime, Shared, io};
use milena_types::{DirectoryId, Instant, LeaderEpoch, LogEndOffset, Offset, TopicIdPartition};

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::batch_chunks::chunks;
use crate::partition::moving::Original;
use crate::placement::log_removal::LogRemoval;
use crate::placement::moves_file::MovesFile;
use crate::registration::Registration;
use crate::snapshot::Hosted;

/// The number of bytes that are read at once.
const READ_BYTES: usize = 1 << 20;
/// The first wait after a failure. It doubles with each failure.
const RETRY: Duration = Duration::from_millis(500);
/// The longest wait after a failure.
const RETRY_MAX: Duration = Duration::from_secs(60);
/// A move is cancelled after so many failures in a row.
const FAILURES_MAX: u32 = 8;

/// The replicas that are moving to another log directory.
pub(crate) struct ReplicaMoves {
    under_way: Shared<BTreeMap<TopicIdPartition, Move>>,
    /// The directories and names of the partial copies that an earlier process has left.
    interrupted: Shared<BTreeMap<TopicIdPartition, (DirectoryId, String)>>,
    added: Notify,
    file: Mutex<MovesFile>,
}

/// The move of a replica.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Move {
    /// The new directory.
    pub to: DirectoryId,
    /// The end of the copy.
    pub log_end: Offset,
    /// The size of the copy.
    pub bytes: u64,
    failures: u32,
    retry_at: Instant,
}

impl ReplicaMoves {
    /// No moves.
    pub(crate) fn new(runtime: &Runtime, directories: &LogDirectories) -> ReplicaMoves {
        ReplicaMoves {
            under_way: runtime.shared(BTreeMap::new()),
            interrupted: runtime.shared(BTreeMap::new()),
            added: Notify::new(),
            file: Mutex::new(MovesFile::new(directories.of_metadata().disk())),
        }
    }

    /// Adds the moves that an earlier process has stored.
    pub(crate) async fn load(&self) {
        let stored = self.file.lock().await.read().await;
        for (partition, to) in stored {
            self.add(partition, to).await;
        }
    }

    /// Stores the moves for the next start.
    pub(crate) async fn store(&self) {
        // The file is locked first, so that older moves never replace newer ones.
        let mut file = self.file.lock().await;
        let under_way = self.under_way().await;
        let destinations = under_way
            .iter()
            .map(|(id, known)| (*id, known.to))
            .collect();
        file.write(destinations).await;
    }

    /// Starts to move `partition` to the directory `to`, and cancels any other move of it.
    pub(crate) async fn add(&self, partition: TopicIdPartition, to: DirectoryId) {
        let new = Move {
            to,
            log_end: Offset::ZERO,
            bytes: 0,
            failures: 0,
            retry_at: Instant(0),
        };

        self.under_way
            .with(|under_way| {
                if under_way.get(&partition).is_none_or(|known| known.to != to) {
                    under_way.insert(partition, new);
                }
            })
            .await;

        self.added.notify_one();
    }

    /// Offers the partial copy `name` in `directory` to the move of `id`. Returns whether the move
    /// takes it over.
    pub(crate) fn keep_copy(
        &self,
        id: TopicIdPartition,
        directory: DirectoryId,
        name: &str,
    ) -> bool {
        if !self.is_moving(id, directory) {
            return false;
        }

        self.interrupted.with_now(|copies| {
            let (_, kept) = copies.entry(id).or_insert((directory, name.to_owned()));
            kept == name
        })
    }

    fn is_moving(&self, id: TopicIdPartition, to: DirectoryId) -> bool {
        self.under_way
            .with_now(|under_way| under_way.get(&id).is_some_and(|known| known.to == to))
    }

    /// Cancels the move of `partition`.
    pub(crate) async fn cancel(&self, partition: TopicIdPartition) {
        self.under_way
            .with(|under_way| under_way.remove(&partition))
            .await;
    }

    /// All moves.
    pub(crate) async fn under_way(&self) -> BTreeMap<TopicIdPartition, Move> {
        self.under_way.with(|under_way| under_way.clone()).await
    }

    /// Whether there are no moves.
    pub(crate) fn is_idle(&self) -> bool {
        self.under_way.with_now(|under_way| under_way.is_empty())
    }

    /// The move that is due first.
    async fn next(&self) -> Option<(TopicIdPartition, Move)> {
        self.under_way
            .with(|under_way| {
                let (id, first) = under_way
                    .iter()
                    .min_by_key(|(id, known)| (known.retry_at, **id))?;
                Some((*id, *first))
            })
            .await
    }

    /// Updates the move of `id` to `to`. Returns false if it was cancelled.
    async fn update(
        &self,
        id: TopicIdPartition,
        to: DirectoryId,
        update: impl FnOnce(&mut Move) + Send,
    ) -> bool {
        self.under_way
            .with(|under_way| match under_way.get_mut(&id) {
                Some(known) if known.to == to => {
                    update(known);
                    true
                }
                _ => false,
            })
            .await
    }

    /// Removes the move of `id` to `to`: it is complete, or was given up.
    async fn remove(&self, id: TopicIdPartition, to: DirectoryId) {
        self.under_way
            .with(|under_way| {
                if under_way.get(&id).is_some_and(|known| known.to == to) {
                    under_way.remove(&id);
                }
            })
            .await;
        self.store().await;
    }
}

/// Why an attempt to move a replica has failed. It is tried again.
#[derive(Debug, thiserror::Error)]
enum MoveError {
    #[error("`{path}` has no room for its {size} bytes")]
    NoRoom { path: String, size: u64 },
    #[error("its set-aside files cannot be kept: {0}")]
    AsideFiles(io::Error),
    #[error("the log was truncated meanwhile")]
    Truncated,
    #[error("the log has no producer snapshot at {0}")]
    NoSnapshot(Offset),
    #[error("the copy ends at {copy}, and not at {original}")]
    OtherEnd {
        copy: LogEndOffset,
        original: LogEndOffset,
    },
    #[error(transparent)]
    Sync(#[from] SyncFailed),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The result of an attempt to switch to the copy.
enum Switch {
    /// The move has ended.
    Done,
    /// Too many records were appended meanwhile, and must be copied first.
    Behind,
}

/// Carries out the moves, one at a time.
pub(crate) struct ReplicaMover {
    pub(crate) runtime: Runtime,
    pub(crate) moves: Arc<ReplicaMoves>,
    pub(crate) directories: LogDirectories,
    pub(crate) metadata: MetadataView,
    pub(crate) registration: Registration,
    pub(crate) removal: LogRemoval,
}

impl ReplicaMover {
    /// Starts the task.
    pub(crate) fn start(self) {
        let runtime = self.runtime.clone();
        runtime.spawn(Lane::Data, "move-replicas", async move { self.run().await });
    }

    async fn run(&self) {
        while !self.registration.is_stopping() {
            self.delete_unwanted_copies().await;

            let Some((id, next)) = self.moves.next().await else {
                self.moves.added.notified().await;
                continue;
            };

            let wait = next.retry_at.since(self.runtime.clock.now());
            if wait > Duration::ZERO {
                // a new move can come before it
                self.runtime.sleep(wait.min(RETRY)).await;
                continue;
            }

            if self.metadata.snapshot().await.opening.contains_key(&id) {
                let retry_at = self.runtime.clock.now().after(RETRY);
                self.moves
                    .update(id, next.to, |known| known.retry_at = retry_at)
                    .await;
                continue;
            }

            match self.copy(id, next.to).await {
                // The stop may have ended the copy. The move stays stored for the next start.
                _ if self.registration.is_stopping() => return,
                Ok(()) => self.moves.remove(id, next.to).await,
                Err(reason) => self.retry_later(id, next, &reason).await,
            }
        }
    }

    /// Deletes the copies of interrupted moves that have been cancelled or redirected.
    async fn delete_unwanted_copies(&self) {
        let interrupted = &self.moves.interrupted;
        for (id, (directory, name)) in interrupted.with(|copies| copies.clone()).await {
            if !self.moves.is_moving(id, directory) {
                interrupted.with(|copies| copies.remove(&id)).await;
                delete_copy(&self.removal, self.directories.by_id(directory), &name).await;
            }
        }
    }

    /// The copy that an earlier process has begun in `to`. One that cannot go on is deleted.
    async fn resume_copy(
        &self,
        partition: &Partition,
        to: DirectoryId,
        config: LogConfig,
    ) -> Option<LogCopy> {
        let (directory, name) = self
            .moves
            .interrupted
            .with(|copies| copies.remove(&partition.id))
            .await?;
        let destination = self.directories.by_id(directory);
        let disk = destination.disk();
        let points = destination.points();

        // The process may have ended in the middle of an append, or before it marked the copy.
        points.distrust(&name);
        if directory == to
            && !config.compacted
            && !config.is_tiered
            && let Ok((log, _)) =
                Log::open_with(disk, points, &name, config, self.runtime.clock.wall()).await
            && log.topic_id() == partition.id.topic_id
            && !log.view().is_damaged()
            && check_space(partition, destination, log.view().bytes())
                .await
                .is_ok()
            && copied::mark(disk, &name).await.is_ok()
        {
            return Some(LogCopy {
                log: Some(log),
                destination: destination.clone(),
                name,
                is_temporary: true,
            });
        }

        delete_copy(&self.removal, destination, &name).await;
        None
    }

    async fn retry_later(&self, id: TopicIdPartition, failed: Move, reason: &MoveError) {
        sometimes!("a replica could not be copied to another directory");
        if failed.failures + 1 >= FAILURES_MAX {
            tracing::error!(
                ?id,
                %reason,
                "a replica stays in its log directory: copying it to another one failed again and \
                 again"
            );
            return self.moves.remove(id, failed.to).await;
        }

        tracing::warn!(
            ?id,
            %reason,
            "a replica is not in the other log directory yet; trying again"
        );

        let backoff = exponential_backoff(RETRY, RETRY_MAX, failed.failures);
        let retry_at = self.runtime.clock.now().after(backoff);
        self.moves
            .update(id, failed.to, |known| {
                known.failures = failed.failures + 1;
                known.retry_at = retry_at;
            })
            .await;
    }

    /// Moves the replica `id` to the directory `to`. It also succeeds if there is nothing to move
    /// any more.
    async fn copy(&self, id: TopicIdPartition, to: DirectoryId) -> Result<(), MoveError> {
        let hosted = self.metadata.snapshot().await.hosted.get(&id).cloned();
        let partition = match hosted {
            Some(Hosted::Online(partition)) => partition,
            Some(Hosted::Offline { .. }) => {
                tracing::warn!(
                    ?id,
                    "a move to another log directory is cancelled: the replica is out of service"
                );
                return Ok(());
            }
            None => return Ok(()),
        };

        let original = match partition.begin_move().await {
            Ok(original) => original,
            Err(reason) => {
                warn_of_cancelling(&partition, reason);
                return Ok(());
            }
        };
        let from = partition.directory();
        let destination = self
            .directories
            .online()
            .find(|directory| directory.id() == to)
            .cloned();
        let Some(destination) = destination else {
            warn_of_cancelling(&partition, "that directory is not online");
            return Ok(());
        };
        if from.id() == to || from.has_failed() {
            return Ok(());
        }

        let config = original.config;
        let mut copy = match self.resume_copy(&partition, to, config).await {
            Some(resumed) => resumed,
            None => {
                check_space(&partition, &destination, 0).await?;
                LogCopy::create(&self.removal, &partition, from, destination, config).await?
            }
        };

        let ended = self.copy_and_switch(&mut copy, &original).await;
        let goes_on_later =
            ended.is_ok() && self.registration.is_stopping() && self.moves.is_moving(id, to);
        if copy.is_temporary && !goes_on_later {
            drop(copy.log);
            delete_copy(&self.removal, &copy.destination, &copy.name).await;
        }

        ended
    }

    async fn copy_and_switch(
        &self,
        copy: &mut LogCopy,
        original: &Original<'_>,
    ) -> Result<(), MoveError> {
        while self.catch_up(copy, original).await? {
            match self.switch(copy, original).await? {
                Switch::Done => break,
                Switch::Behind => {
                    sometimes!("much was written while a log was copied to another directory")
                }
            }
        }

        Ok(())
    }

    /// Copies until little is left. Returns false if the move was cancelled.
    async fn catch_up(
        &self,
        copy: &mut LogCopy,
        original: &Original<'_>,
    ) -> Result<bool, MoveError> {
        let partition = original.partition;
        let throttle = &partition.services.throttles.directories;
        loop {
            if partition.directory().has_failed() {
                return Ok(false);
            }

            let view = partition.view().await;
            let step = copy.append(&view, original).await?;
            throttle.spend(step.bytes).await;

            // A move that is throttled still notices that it is cancelled.
            loop {
                let is_wanted = self.note_progress(copy, partition).await;
                if !is_wanted {
                    return Ok(false);
                }

                let delay = throttle.delay().await;
                if delay == Duration::ZERO {
                    break;
                }

                sometimes!("a copy to another log directory was throttled");

                // the rate may change meanwhile
                self.runtime.sleep(delay.min(RETRY)).await;
            }

            if !step.has_more {
                return Ok(true);
            }
        }
    }

    /// Notes how far `copy` has come, for DescribeLogDirs. Returns whether the move must go on.
    async fn note_progress(&self, copy: &LogCopy, partition: &Partition) -> bool {
        let log = copy.log.as_ref().expect("the copy is open");
        let log_end = log.log_end_offset().offset();
        let bytes = log.size();
        let progress = |known: &mut Move| {
            known.log_end = log_end;
            known.bytes = bytes;
        };
        let is_under_way = self
            .moves
            .update(partition.id, copy.destination.id(), progress)
            .await;

        let is_hosted = self
            .metadata
            .snapshot()
            .await
            .hosted
            .contains_key(&partition.id);
        sometimes!("a log was deleted while it was moved", !is_hosted);
        !self.registration.is_stopping() && is_under_way && is_hosted
    }

    /// Replaces the log of `partition` with `copy`.
    async fn switch(
        &self,
        copy: &mut LogCopy,
        original: &Original<'_>,
    ) -> Result<Switch, MoveError> {
        let partition = original.partition;
        let mut log = match original.pause().await {
            Ok(log) => log,
            Err(reason) => {
                warn_of_cancelling(partition, reason);
                return Ok(Switch::Done);
            }
        };
        let from = partition.directory();

        let view = log.view();
        let step = copy.append(&view, original).await?;
        if step.has_more {
            return Ok(Switch::Behind);
        }

        if let Err(error) = log.leave_journal().await {
            from.fail(&error.to_string());
            return Ok(Switch::Done);
        }

        let dir = partition.name.to_string();
        match self.removal.keep_aside_files(from, &dir).await {
            Ok(()) => {}
            Err(error) if milena_log::is_no_space(&error) => {
                return Err(MoveError::AsideFiles(error));
            }
            Err(error) => {
                from.fail(&format!("{dir}: {error}"));
                return Ok(Switch::Done);
            }
        }

        let start = view.log_start_offset;
        let end = view.log_end_offset;
        let mut new = copy.log.take().expect("it is open");

        // Records that were deleted meanwhile must not be served again.
        new.raise_start(start.offset(), end.offset()).await?;
        if (new.log_start_offset(), new.log_end_offset()) != (start, end) {
            return Err(MoveError::OtherEnd {
                copy: new.log_end_offset(),
                original: end,
            });
        }
        new.close().await?;

        let disk = copy.destination.disk();
        let points = copy.destination.points();
        let cleaned = from.points().cleaned().get(&dir);
        let synced = deletion::prepare_rename(points, &copy.name, &dir, cleaned).await?;

        // from here on a start can use the copy, so nothing may be appended to the original any
        // more
        copy.is_temporary = false;
        let renamed = deletion::rename_log(disk, points, (&copy.name, &dir), synced).await;
        let now = partition.runtime.clock.wall();
        let opened = match renamed {
            Ok(()) => Log::open_with(disk, points, &dir, log.config(), now).await,
            Err(error) => Err(error),
        };

        self.directories.count_log(&copy.destination);
        log.switch(&copy.destination, opened.map(|(new, _)| new))
            .await;
        if copy.destination.has_failed() {
            // the next start finds both, or only the original
            return Ok(Switch::Done);
        }

        self.removal.delete_now(from, &dir).await;
        if !from.has_failed()
            && let Err(error) = copied::unmark(disk, &dir).await
        {
            copy.destination.fail(&error.to_string());
        }

        sometimes!("a replica went to another log directory");
        tracing::info!(
            partition = %partition.name,
            from = from.disk().path(),
            to = disk.path(),
            "moved to another log directory"
        );
        Ok(Switch::Done)
    }
}

fn warn_of_cancelling(partition: &Partition, reason: impl Display) {
    tracing::warn!(
        partition = %partition.name,
        "a move to another log directory is cancelled: {reason}"
    );
}

/// Fails if the destination does not have more free space than the log needs.
async fn check_space(
    partition: &Partition,
    destination: &LogDirectory,
    copied_bytes: u64,
) -> Result<(), MoveError> {
    let size = partition.view().await.bytes();
    let free = destination.disk().space().await?.free;

    if free <= size.saturating_sub(copied_bytes) || destination.points().reserve().is_released() {
        let path = destination.disk().path().to_owned();
        return Err(MoveError::NoRoom { path, size });
    }
    Ok(())
}

/// What one call of [`LogCopy::append`] has copied.
struct Copied {
    bytes: usize,
    /// Whether the original has further records.
    has_more: bool,
}

/// A copy of a log in another log directory.
struct LogCopy {
    /// `None` once it is closed.
    log: Option<Log>,
    destination: LogDirectory,
    /// Its name until it replaces the original.
    name: String,
    /// Whether it must be deleted if the move fails.
    is_temporary: bool,
}

impl LogCopy {
    /// Creates an empty copy.
    async fn create(
        removal: &LogRemoval,
        partition: &Partition,
        from: &LogDirectory,
        destination: LogDirectory,
        config: LogConfig,
    ) -> Result<LogCopy, LogError> {
        let dir = partition.name.to_string();
        copied::unmark(from.disk(), &dir).await?;

        let name = names::last_name_of(&dir, removal.unique(), names::FUTURE_DIR_SUFFIX);
        let disk = destination.disk();
        let points = destination.points();
        let log = Log::create_with(disk, points, &name, partition.id.topic_id, config).await?;
        copied::mark(disk, &name).await?;

        Ok(LogCopy {
            log: Some(log),
            destination,
            name,
            is_temporary: true,
        })
    }

    /// Copies some records from `view`.
    async fn append(
        &mut self,
        view: &LogView,
        original: &Original<'_>,
    ) -> Result<Copied, MoveError> {
        let log = self.log.as_mut().expect("the copy is open");
        if !is_prefix(log, view) {
            sometimes!("a log was cut while it was copied");
            return Err(MoveError::Truncated);
        }

        let start = view.log_start_offset.offset();
        if view.local_start() > start.max(log.log_end_offset().offset()) {
            restart_after_remote_part(log, view, original).await?;
        } else if start > log.log_end_offset().offset() {
            log.restart_at(start).await?;
        }

        let from = log.log_end_offset().offset();
        let end = view.log_end_offset.offset();
        if from >= end {
            return Ok(Copied {
                bytes: 0,
                has_more: false,
            });
        }

        let slice = view.read(from, READ_BYTES, end, true).await?;
        let bytes = slice.bytes().await?;
        let len = bytes.len();

        let now = original.partition.runtime.clock.wall();
        let segment_bytes = log.config().segment_bytes as usize;
        let any_epoch = LeaderEpoch(i32::MAX);
        let chunks = chunks(bytes, segment_bytes, any_epoch)?;
        for chunk in chunks {
            log.append_as_follower(chunk, now).await?;

            if let Some(unsynced) = log.take_unsynced() {
                let synced = self.destination.committer().commit(unsynced).await;
                if let Err(error) = synced {
                    self.destination.fail(&format!("{}: {error}", self.name));
                    return Err(error.into());
                }
            }
        }

        Ok(Copied {
            bytes: len,
            has_more: slice.more,
        })
    }
}

/// Deletes the copy `name`, which is not open.
async fn delete_copy(removal: &LogRemoval, directory: &LogDirectory, name: &str) {
    let disk = directory.disk();
    let points = directory.points();
    if !directory.has_failed()
        && let Err(error) = deletion::delete_dir(disk, points, name, removal.unique(), 0).await
    {
        directory.fail(&error.to_string());
    }
}

/// Starts `copy` at the local start offset of the tiered log in `view`.
async fn restart_after_remote_part(
    copy: &mut Log,
    view: &LogView,
    original: &Original<'_>,
) -> Result<(), MoveError> {
    let at = view.local_start();
    let stored = original.folder.stored_snapshot(at).await?;
    let snapshot = stored.ok_or(MoveError::NoSnapshot(at))?;

    let start = view.log_start_offset.offset();
    let now = original.partition.runtime.clock.wall();
    let restarted = copy.restart_from_tier(at, start, view.epochs().clone(), snapshot, now);
    Ok(restarted.await?)
}

/// Whether `copy` is a prefix of the log in `view`: the newest epoch of the copy reaches as far
/// there (KIP-101).
fn is_prefix(copy: &Log, view: &LogView) -> bool {
    let end = copy.log_end_offset().offset();
    if end > view.log_end_offset.offset() {
        return false;
    }
    let Some(epoch) = copy.latest_epoch() else {
        return true;
    };

    view.end_offset_for_epoch(epoch)
        .is_some_and(|(known, known_end)| known == epoch && known_end >= end)
}
