//! One log directory of this node: its disk, its checkpoints and its group commit. After a failed
//! sync or append the directory is out of service until the process ends, and must never be written
//! again (KAFKA-10778). `LogDirectories` decides what that means for the node.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use milena_config::JournalSettings;
use milena_log::names::{SIDELINED_EPOCHS, is_aside, is_rescue_dir};
use milena_log::{Committer, Journal, JournalConfig, LogError, OffsetCheckpoint, RecoveryPoints};
use milena_probe::audit;
use milena_runtime::io::ErrorKind;
use milena_runtime::sync::Notify;
use milena_runtime::{Disk, Open, Runtime, Shared, Signal};
use milena_types::{DirectoryId, Offset};

use crate::bad_news::BadNews;

/// The checkpoint of high watermarks.
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";

/// What a log directory holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Role {
    /// It holds the metadata log.
    pub metadata: bool,
    /// It can hold partitions: it is one of `log.dirs`.
    pub partitions: bool,
}

/// A log directory in use. Clones share it.
#[derive(Clone)]
pub struct LogDirectory {
    id: DirectoryId,
    role: Role,
    disk: Arc<dyn Disk>,
    points: RecoveryPoints,
    high_watermarks: OffsetCheckpoint,
    journal: Journal,
    committer: Committer,
    /// The logs that a checkpoint names and that were missing at the start.
    missing: Shared<BTreeSet<String>>,
    /// The names under which the start has found a log that was deleted, or whose topic was.
    deleted: Shared<BTreeSet<String>>,
    /// The directories that may have committed records which a leader lacked.
    rescues: Shared<Vec<String>>,
    /// Notified when a log was created or deleted.
    changed: Arc<Notify>,
    /// Whether an append has found no space since the last probe.
    lacked_space: Shared<bool>,
    /// Why it is out of service. Every read and append asks, so this takes no lock.
    failure: Arc<OnceLock<String>>,
    /// Raised when any directory of the node fails.
    failed: Arc<Signal>,
}

impl LogDirectory {
    /// Opens the directory of `points`, whose `directory.id` is `id`: reads its high watermarks, replays its
    /// journal and starts its group commit. No log may be open yet in the node's `other_disks`.
    pub async fn open(
        runtime: &Runtime,
        id: DirectoryId,
        role: Role,
        points: RecoveryPoints,
        journal: JournalSettings,
        tail_bytes_max: u64,
        other_disks: Vec<Arc<dyn Disk>>,
    ) -> Result<LogDirectory, LogError> {
        let disk = points.disk().clone();
        let otherwise = "partitions start with their log's beginning as high watermark";
        let high_watermarks =
            OffsetCheckpoint::load(runtime, &disk, HIGH_WATERMARKS, otherwise).await?;

        let config = JournalConfig {
            is_enabled: journal.is_enabled && role.partitions,
            bytes: journal.bytes,
            commit_bytes_max: journal.commit_bytes_max,
            tail_bytes_max: tail_bytes_max.min(journal.bytes.saturating_mul(2)),
        };
        let journal = Journal::recover(runtime, &disk, &points, config, other_disks).await?;

        Ok(LogDirectory {
            id,
            role,
            committer: Committer::with_journal(runtime, disk.clone(), &journal),
            journal,
            disk,
            points,
            high_watermarks,
            missing: runtime.shared(BTreeSet::new()),
            deleted: runtime.shared(BTreeSet::new()),
            rescues: runtime.shared(Vec::new()),
            changed: Arc::default(),
            lacked_space: runtime.shared(false),
            failure: Arc::default(),
            failed: Arc::new(Signal::new()),
        })
    }

    /// Makes the directory raise `failed` when it fails.
    pub(crate) fn notify(&mut self, failed: Arc<Signal>) {
        self.failed = failed;
    }

    /// Its id, from `meta.properties`.
    pub fn id(&self) -> DirectoryId {
        self.id
    }

    /// What it holds.
    pub fn role(&self) -> Role {
        self.role
    }

    /// Whether no broker used it before this process. Then everything that the metadata locates
    /// here was on another disk.
    pub(crate) fn is_new(&self) -> bool {
        self.high_watermarks.is_new()
    }

    /// Notes that the log in `dir` was created. It is in the next checkpoint, so that a later start
    /// notices if it is missing.
    pub(crate) fn note_log(&self, dir: &str) {
        self.high_watermarks.set(dir, Offset::ZERO);
        self.changed.notify_one();
    }

    /// Notes that the log in `dir` is about to be deleted. The next checkpoint does not name it, so
    /// that it is not reported as missing.
    pub(crate) fn forget_log(&self, dir: &str) {
        self.high_watermarks.forget(dir);
        self.changed.notify_one();
    }

    /// Waits until a log is created or deleted.
    pub(crate) async fn until_changed(&self) {
        self.changed.notified().await;
    }

    /// Notes that the logs `dirs` are missing.
    pub(crate) fn note_missing(&self, dirs: impl IntoIterator<Item = String>) {
        self.missing.with_now(|missing| missing.extend(dirs));
    }

    /// Whether there was a log in `dir` that is missing now.
    pub(crate) fn is_missing(&self, dir: &str) -> bool {
        self.missing.with_now(|missing| missing.contains(dir))
            || self.points.get(dir) > Offset::ZERO
    }

    /// Whether an earlier start has found the log in `dir` missing, and has not reported that. A deleted
    /// log of that name shows that its topic is another one by now.
    pub(crate) fn was_missing_before(&self, dir: &str) -> bool {
        self.journal.was_missing(dir) && !self.deleted.with_now(|deleted| deleted.contains(dir))
    }

    /// Notes that the start has found a deleted log, or that of a deleted topic, called `dir`.
    pub(crate) fn note_deleted(&self, dir: String) {
        self.deleted.with_now(|deleted| deleted.insert(dir));
    }

    /// Whether this disk may have taken the place of one with a log in `dir`. With a deleted log of
    /// that name it is the same disk, even if its checkpoint is gone.
    pub(crate) fn is_new_for(&self, dir: &str) -> bool {
        self.is_new() && !self.deleted.with_now(|deleted| deleted.contains(dir))
    }

    /// Notes that the directory `dir` may have committed records which a leader lacked.
    pub(crate) fn note_rescue(&self, dir: String) {
        self.rescues.with_now(|rescues| rescues.push(dir));
    }

    fn noted_rescues(&self) -> Vec<String> {
        self.rescues.with_now(|rescues| rescues.clone())
    }

    /// The number of those directories that an operator has not removed or emptied yet.
    /// `None` if this process knows of none.
    pub(crate) async fn count_rescues(&self) -> Option<usize> {
        let noted = self.noted_rescues();
        let mut count = 0;
        for dir in &noted {
            count += usize::from(self.has_rescued_files(dir).await);
        }
        (!noted.is_empty()).then_some(count)
    }

    /// Whether the log in `dir` has files with records that a leader lacked. Of those that an earlier
    /// process has left there, only the ones of a sidelined leader of an earlier release are known.
    pub(crate) async fn has_rescue(&self, dir: &str) -> bool {
        let is_noted = self.noted_rescues().iter().any(|noted| noted == dir);
        let is_expected = is_noted || self.has_sidelined_epochs().await;
        is_expected && self.has_rescued_files(dir).await
    }

    async fn has_sidelined_epochs(&self) -> bool {
        match self.disk.open(SIDELINED_EPOCHS, Open::Read).await {
            Ok(_) => true,
            Err(error) => error.kind() != ErrorKind::NotFound,
        }
    }

    async fn has_rescued_files(&self, dir: &str) -> bool {
        match self.disk.list(dir).await {
            Ok(files) if is_rescue_dir(dir) => !files.is_empty(),
            Ok(files) => files.iter().any(|file| is_aside(&file.name)),
            Err(error) => error.kind() != ErrorKind::NotFound,
        }
    }

    /// Whether any of its checkpoints names a log in `dir`.
    pub(crate) fn is_in_checkpoints(&self, dir: &str) -> bool {
        let points = &self.points;
        let checkpoints = [&self.high_watermarks, points.log_starts(), points.cleaned()];
        points.get(dir) > Offset::ZERO
            || checkpoints
                .iter()
                .any(|checkpoint| checkpoint.get(dir).is_some())
    }

    /// The checkpoint of the high watermarks of its partitions.
    pub fn high_watermarks(&self) -> &OffsetCheckpoint {
        &self.high_watermarks
    }

    /// Removes the high watermark of the log in `dir`, which is deleted or about to be. Otherwise,
    /// after a crash, consumers of the next log of that name would see records that are not
    /// committed.
    pub(crate) async fn forget_high_watermark(&self, dir: &str) -> Result<(), LogError> {
        let forgotten = self.high_watermarks.forget_now(dir).await;
        forgotten.map_err(|error| LogError::Io {
            dir: dir.to_owned(),
            what: "forgetting its high watermark failed",
            error,
        })
    }

    /// Notes that an append has found no space.
    pub(crate) fn note_lack_of_space(&self) {
        self.lacked_space.with_now(|lacked| *lacked = true);
    }

    /// Whether that has happened since the last call.
    pub(crate) fn take_lack_of_space(&self) -> bool {
        self.lacked_space.with_now(std::mem::take)
    }

    /// Its files.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// The recovery points of its logs.
    pub fn points(&self) -> &RecoveryPoints {
        &self.points
    }

    /// Its journal.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Its group commit.
    pub fn committer(&self) -> &Committer {
        &self.committer
    }

    /// Takes the directory out of service. Only the first reason is kept.
    pub fn fail(&self, reason: &str) {
        let is_first = self.failure.set(reason.to_owned()).is_ok();
        if is_first {
            tracing::error!(
                directory = self.disk.path(),
                reason,
                "log directory failed and is not used any more"
            );
            audit!(
                &BadNews::FailedDirectory(self.disk.path().to_owned()),
                reason.to_owned()
            );
            self.failed.raise();
        }
    }

    /// Whether it is out of service.
    pub fn has_failed(&self) -> bool {
        self.failure.get().is_some()
    }

    /// Waits until it fails, and returns the reason.
    pub async fn failed(&self) -> String {
        self.failed.until(|| self.has_failed()).await;
        let reason = self.failure.get().cloned();
        reason.expect("a failed directory has a reason")
    }
}
