//! The log directories of this node: which are online, which one gets a new partition, and when the
//! node must stop. A failed directory does not affect the others, unless it holds the metadata log:
//! then the node stops.

pub(crate) mod log_directory;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_log::{Log, LogConfig, LogError, LogFiles, RecoveryReport};
use milena_metadata::directory;
use milena_probe::{always, sometimes};
use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared, Signal};
use milena_types::{DirectoryId, Timestamp, TopicPartition};

use crate::log_directories::log_directory::LogDirectory;

/// The most future replicas whose directory is remembered.
const PREFERRED_MAX: usize = 100_000;

/// All log directories. Clones share them.
#[derive(Clone)]
pub struct LogDirectories {
    /// The directories that worked at the start, in the order of `log.dirs`. The metadata log can
    /// have a directory of its own.
    all: Arc<[LogDirectory]>,
    /// The paths of the others.
    offline_at_start: Arc<[String]>,
    /// Raised when one fails.
    failed: Arc<Signal>,
    /// The number of logs in each directory of `all`.
    logs: Shared<Vec<usize>>,
    /// The directories that get no new partitions.
    cordoned: Shared<BTreeSet<DirectoryId>>,
    /// Wakes the task that reports them.
    cordons_changed: Arc<Notify>,
    /// The directories that the controller finds sick.
    pub(crate) sidelined: Shared<BTreeSet<DirectoryId>>,
    /// The directories that operators have asked for, for replicas that this node does not have yet.
    preferred: Shared<BTreeMap<TopicPartition, DirectoryId>>,
    /// Why the node must stop, if the reason is not a log directory.
    end: Shared<Option<String>>,
}

impl LogDirectories {
    /// `all` are the working directories; exactly one holds the metadata log, and at least one can
    /// hold partitions. `offline` are the paths of the others.
    pub fn new(
        runtime: &Runtime,
        mut all: Vec<LogDirectory>,
        offline: Vec<String>,
    ) -> LogDirectories {
        let metadata = all
            .iter()
            .filter(|directory| directory.role().metadata)
            .count();
        always!(metadata == 1, "one directory holds the metadata log");
        always!(
            all.iter().any(|directory| directory.role().partitions),
            "some directory holds partitions"
        );

        let failed = Arc::new(Signal::new());
        for directory in &mut all {
            directory.notify(failed.clone());
        }

        LogDirectories {
            logs: runtime.shared(vec![0; all.len()]),
            all: all.into(),
            offline_at_start: offline.into(),
            failed,
            cordoned: runtime.shared(BTreeSet::new()),
            cordons_changed: Arc::new(Notify::new()),
            sidelined: runtime.shared(BTreeSet::new()),
            preferred: runtime.shared(BTreeMap::new()),
            end: runtime.shared(None),
        }
    }

    /// Every directory that worked at the start, including that of the metadata log.
    pub fn all(&self) -> &[LogDirectory] {
        &self.all
    }

    /// The directory with this `id`, which is one of [`LogDirectories::all`].
    pub(crate) fn by_id(&self, id: DirectoryId) -> &LogDirectory {
        let found = self.all.iter().find(|directory| directory.id() == id);
        found.expect("a log directory is one of this node's")
    }

    /// The directory that holds the metadata log.
    pub(crate) fn of_metadata(&self) -> &LogDirectory {
        let found = self.all.iter().find(|directory| directory.role().metadata);
        found.expect("one directory holds the metadata log")
    }

    /// The paths of the directories that did not work at the start.
    pub fn offline_at_start(&self) -> &[String] {
        &self.offline_at_start
    }

    /// The working directories for partitions.
    pub fn online(&self) -> impl Iterator<Item = &LogDirectory> {
        self.all
            .iter()
            .filter(|directory| directory.role().partitions && !directory.has_failed())
    }

    /// The ids of the working directories for partitions (KIP-858).
    pub fn online_ids(&self) -> Vec<DirectoryId> {
        self.online().map(LogDirectory::id).collect()
    }

    /// The ids of the directories for partitions that failed since the start.
    pub fn failed_ids(&self) -> Vec<DirectoryId> {
        self.all
            .iter()
            .filter(|directory| directory.role().partitions && directory.has_failed())
            .map(LogDirectory::id)
            .collect()
    }

    /// Call this once the controller knows which logs are gone. Forgets what lost journals have
    /// taken, and creates the checkpoint of high watermarks in new directories. Nothing is reported
    /// about the logs that are `unopened`.
    pub(crate) async fn mark_used(&self, unopened: &BTreeSet<String>) {
        for directory in self.online() {
            if let Err(error) = directory.journal().losses_are_reported(unopened).await {
                directory.fail(&format!("removing the list of lost logs: {error}"));
            }
        }

        for directory in self.online().filter(|directory| directory.is_new()) {
            // without it, the next start reports the missing logs once more
            if let Err(error) = directory.high_watermarks().begin().await {
                tracing::warn!(
                    directory = directory.disk().path(),
                    %error,
                    "writing the first high watermarks"
                );
            }
        }
    }

    /// Cordons the directories at `paths`, with `*` for all, and no others: they get no new
    /// partitions (KIP-1066).
    pub(crate) fn cordon(&self, paths: &[String]) {
        let paths: BTreeSet<&str> = paths
            .iter()
            .map(|path| path.trim_end_matches('/'))
            .collect();

        let mut ids = BTreeSet::new();
        for directory in self.all.iter() {
            let path = directory.disk().path().trim_end_matches('/');
            if directory.role().partitions && (paths.contains("*") || paths.contains(path)) {
                ids.insert(directory.id());
            }
        }

        let before = self
            .cordoned
            .with_now(|cordoned| std::mem::replace(cordoned, ids.clone()));
        if before != ids {
            self.cordons_changed.notify_one();
        }
    }

    /// Waits until the cordons have changed since the last such wait. Only one task may call this.
    pub(crate) async fn until_cordons_change(&self) {
        self.cordons_changed.notified().await;
    }

    /// The ids of the working directories that are cordoned.
    pub fn cordoned_ids(&self) -> Vec<DirectoryId> {
        let cordoned = self.cordoned.with_now(|cordoned| cordoned.clone());
        self.online_ids()
            .into_iter()
            .filter(|id| cordoned.contains(id))
            .collect()
    }

    /// Whether any directory for partitions does not work, so that a missing log may be there.
    pub fn is_any_offline(&self) -> bool {
        !self.offline_at_start.is_empty() || !self.failed_ids().is_empty()
    }

    /// Whether any journal knows that the log `dir` may lack records. The log may have been moved by hand,
    /// away from the journal that it used.
    pub(crate) fn has_lost(&self, dir: &str) -> bool {
        let mut journals = self.all().iter().map(LogDirectory::journal);
        journals.any(|journal| journal.has_lost(dir))
    }

    /// Opens the log `dir` in `home`, after it has got the records that were kept for it. With `files`, an
    /// idle log is opened without a sync.
    pub(crate) async fn open_log(
        &self,
        home: &LogDirectory,
        dir: &str,
        files: Option<LogFiles>,
        config: LogConfig,
        now: Timestamp,
    ) -> Result<(Log, RecoveryReport), LogError> {
        let disk = home.disk();
        let journals = || self.all().iter().map(LogDirectory::journal);
        let mut own_files = Vec::new();
        for journal in journals() {
            own_files.extend(journal.hand_over_records(disk, dir).await?);
        }

        let (log, report) = match files.filter(|_| own_files.is_empty()) {
            Some(files) => Log::open_lazily(disk, home.points(), dir, files, config, now).await?,
            None => Log::open_with(disk, home.points(), dir, config, now).await?,
        };

        let start = log.log_start_offset().offset();
        for journal in journals() {
            journal
                .forget_returned_records(disk, dir, start, &own_files)
                .await;
        }
        Ok((log, report))
    }

    /// The directory that an id in the metadata refers to. A replica whose log does not open is
    /// reported with the [`directory::withheld`] form of its directory's id; this returns the real
    /// id for it. Any other id is returned unchanged.
    pub fn resolve(&self, reported: DirectoryId) -> DirectoryId {
        // `withheld` is its own inverse.
        let holder = directory::withheld(reported);
        self.all
            .iter()
            .find(|directory| directory.id() == holder)
            .map_or(reported, LogDirectory::id)
    }

    /// Notes the `directory` for a replica of `partition` that this node may get later (KIP-113).
    pub(crate) fn prefer(&self, partition: TopicPartition, directory: DirectoryId) {
        let forgotten = self.preferred.with_now(|preferred| {
            preferred.remove(&partition);
            let forgotten = if preferred.len() < PREFERRED_MAX {
                None
            } else {
                preferred.pop_first()
            };
            preferred.insert(partition, directory);
            forgotten
        });

        if let Some((partition, _)) = forgotten {
            tracing::warn!(
                %partition,
                "the log directory that was requested for a future replica is forgotten: there \
                 are more than {PREFERRED_MAX} such requests"
            );
        }
    }

    /// Forgets the preferred directory of `partition`. Returns it, unless it was cordoned since.
    pub(crate) fn take_preferred(&self, partition: &TopicPartition) -> Option<DirectoryId> {
        let preferred = self
            .preferred
            .with_now(|preferred| preferred.remove(partition));
        preferred.filter(|id| !self.cordoned_ids().contains(id))
    }

    /// Chooses the directory of a new log, and counts the log: the one that it is `assigned` to,
    /// otherwise the first of those with the fewest logs, as in Kafka. Cordoned and sick directories
    /// are used only if no other works. `None` if none works.
    pub fn place(&self, assigned: Option<DirectoryId>) -> Option<LogDirectory> {
        let cordoned = self.cordoned.with_now(|cordoned| cordoned.clone());
        let sidelined = self.sidelined.with_now(|sidelined| sidelined.clone());
        self.logs.with_now(|logs| {
            let working =
                self.all.iter().enumerate().filter(|(_, directory)| {
                    directory.role().partitions && !directory.has_failed()
                });
            let (index, chosen) = working.min_by_key(|(index, directory)| {
                let is_unassigned = assigned != Some(directory.id());
                let is_cordoned = cordoned.contains(&directory.id());
                let is_sick = sidelined.contains(&directory.id());
                // `false` sorts first, so this is the order of preference.
                (is_unassigned, is_cordoned, is_sick, logs[*index], *index)
            })?;

            logs[index] += 1;
            sometimes!(
                "a partition was placed in a directory after the first",
                index > 0
            );
            Some(chosen.clone())
        })
    }

    /// Sets the number of logs in `directory`.
    pub fn set_log_count(&self, directory: &LogDirectory, count: usize) {
        self.logs
            .with_now(|logs| logs[self.index_of(directory)] = count);
    }

    /// Notes that `directory` has one more log.
    pub fn count_log(&self, directory: &LogDirectory) {
        self.logs
            .with_now(|logs| logs[self.index_of(directory)] += 1);
    }

    /// Notes that `directory` has one log less.
    pub fn uncount_log(&self, directory: &LogDirectory) {
        self.logs.with_now(|logs| {
            let count = &mut logs[self.index_of(directory)];
            *count = count.saturating_sub(1);
        });
    }

    fn index_of(&self, directory: &LogDirectory) -> usize {
        let index = self
            .all
            .iter()
            .position(|known| known.id() == directory.id());
        index.expect("a log directory is one of this node's")
    }

    /// Stops the node for a reason that is not a failed directory.
    pub fn end(&self, reason: &str) {
        self.end.with_now(|end| {
            end.get_or_insert_with(|| reason.to_owned());
        });
        for directory in self.all.iter() {
            directory.fail(reason);
        }
    }

    /// Whether the node must stop: the directory of the metadata log failed, or all directories for
    /// partitions did.
    pub fn has_failed(&self) -> bool {
        let metadata = self
            .all
            .iter()
            .any(|directory| directory.role().metadata && directory.has_failed());
        metadata || self.online().next().is_none()
    }

    /// Waits until the node must stop, and returns the reason: a sentence that names the directory.
    pub async fn failed(&self) -> String {
        self.failed.until(|| self.has_failed()).await;
        if let Some(reason) = self.end.with(|end| end.clone()).await {
            return reason;
        }

        let failed = || self.all.iter().filter(|directory| directory.has_failed());
        let metadata = failed().find(|directory| directory.role().metadata);
        let directory = metadata
            .or_else(|| failed().next())
            .expect("one has failed");
        let path = directory.disk().path();
        let reason = directory.failed().await;

        match metadata {
            Some(_) => {
                format!(
                    "the log directory {path}, which holds the metadata log too, failed: {reason}"
                )
            }
            None => format!("no log directory works any more; of {path} this is why: {reason}"),
        }
    }
}
