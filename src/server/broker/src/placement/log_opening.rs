//! Opens or creates the log of a partition. A log that cannot be opened takes only its own
//! partition out of service. No new log is created in a working directory if the current one may be
//! in a directory that is offline.

use std::sync::Arc;

use milena_config::TopicConfig;
use milena_log::journal::is_marker;
use milena_log::{Log, LogConfig, LogError, LogFiles, copied};
use milena_probe::{audit, sometimes};
use milena_runtime::{Runtime, io};
use milena_types::{DirectoryId, Offset, TopicId, TopicIdPartition, TopicPartition};

use crate::bad_news::BadNews;
use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::partition::admission::may_use_reserve;
use crate::partition::audit::PartitionStep;
use crate::partition::settings::BrokerSettings;
use crate::partition::{Partition, PartitionServices};
use crate::placement::log_placement::{PlacementError, ReplicaMetadata, place};
use crate::placement::log_removal::LogRemoval;
use crate::placement::second_copies::supersedes_all;
use crate::recorder::Recorder;
use crate::snapshot::Hosted;

/// Why a log is not created again.
const DISAPPEARED: &str = "its directory has disappeared since the start: put it back if you have \
                           it, and start the node again";

/// A partition that needs a log on this node.
pub(crate) struct WantedLog {
    /// Its name.
    pub name: TopicPartition,
    /// Its topic id and index.
    pub id: TopicIdPartition,
    /// The settings of its topic.
    pub settings: Arc<TopicConfig>,
    /// What the metadata says about the replica here.
    pub replica: ReplicaMetadata,
    /// Whether the start has seen the log, and so has not reported it as lost.
    pub must_exist: bool,
    /// The only directory that can have the log, if that is known. The other disks are then not
    /// asked, because one of them may hang. A new log is already counted in this directory.
    pub only_in: Option<LogDirectory>,
    /// Its files, if the caller has just read them.
    pub listed: Option<ListedLog>,
}

/// The files of a log in one log directory.
pub(crate) struct ListedLog {
    pub directory: DirectoryId,
    pub files: LogFiles,
}

impl WantedLog {
    /// Its files in `directory`, if they are known already.
    fn files_in(&self, directory: &LogDirectory) -> Option<&LogFiles> {
        let listed = self.listed.as_ref()?;
        (listed.directory == directory.id()).then_some(&listed.files)
    }

    /// Whether its topic has asked for its remote records to be deleted. The log then opens without them.
    fn drops_remote_part(&self) -> bool {
        let tiering = &self.settings.tiering;
        !tiering.is_enabled && tiering.deletes_on_disable && !self.settings.deletes_nothing
    }
}

/// Opens logs.
pub(crate) struct LogOpening {
    pub(crate) runtime: Runtime,
    pub(crate) directories: LogDirectories,
    pub(crate) removal: LogRemoval,
    pub(crate) services: PartitionServices,
    pub(crate) recorder: Recorder,
    pub(crate) settings: BrokerSettings,
}

struct Opened {
    directory: LogDirectory,
    log: Log,
    /// As [`Partition::is_recreated`].
    is_recreated: bool,
    /// Whether there was a log that is gone, or whose end went with the journal. A log whose
    /// creation was interrupted by a crash held nothing.
    is_gone: bool,
}

/// Why a partition is out of service.
struct OutOfService {
    reason: String,
    can_retry: bool,
    no_space: bool,
}

impl OutOfService {
    fn permanent(reason: String) -> OutOfService {
        OutOfService {
            reason,
            can_retry: false,
            no_space: false,
        }
    }
}

impl From<LogError> for OutOfService {
    fn from(error: LogError) -> OutOfService {
        let no_space =
            matches!(&error, LogError::Io { error, .. } if milena_log::is_no_space(error));
        OutOfService {
            can_retry: matches!(error, LogError::Io { .. }),
            no_space,
            reason: error.to_string(),
        }
    }
}

impl LogOpening {
    /// Opens or creates the log.
    pub(crate) async fn open(&self, wanted: WantedLog) -> Hosted {
        let settings = self.settings.with(&wanted.settings, wanted.id.partition);
        let opened = match self.find_and_open(&wanted, settings.log).await {
            Ok(opened) => opened,
            Err(OutOfService {
                reason, can_retry, ..
            }) => {
                sometimes!(
                    "a partition whose log could not be opened was taken out of service alone"
                );
                tracing::error!(partition = %wanted.name, reason, "partition out of service");
                self.recorder.record_failed_log(&wanted.name, &reason);
                audit!(&BadNews::UnopenedLog(wanted.name.clone()), reason);
                return Hosted::Offline { can_retry };
            }
        };

        let mut partition = Partition::new(
            &self.runtime,
            &self.services,
            wanted.name,
            opened.log,
            settings,
            &opened.directory,
        );
        partition.is_recreated = opened.is_recreated;

        let is_lost = opened.is_gone && wanted.replica.could_lead_others();
        sometimes!("a log that the metadata lists was missing", is_lost);
        if is_lost {
            partition.note_log_lost();
        }

        Hosted::Online(Arc::new(partition))
    }

    async fn find_and_open(
        &self,
        wanted: &WantedLog,
        config: LogConfig,
    ) -> Result<Opened, OutOfService> {
        let (directory, exists) = match self.find(wanted).await? {
            Some(directory) => (directory, true),
            // The replica may lead by now, and must not do so with an empty log.
            None if wanted.must_exist && !wanted.replica.is_out_of_sync => {
                return Err(OutOfService::permanent(DISAPPEARED.to_owned()));
            }
            None => (self.place_new(wanted)?, false),
        };
        let was_missing = directory.is_missing(&wanted.name.to_string());
        let lacks_journal = exists && self.has_left_its_journal(&directory, wanted).await;
        let files = wanted.files_in(&directory).cloned();
        let mut opened = self
            .open_or_create(&directory, wanted, exists, files, config)
            .await;

        // recovery writes little, and a start must serve existing logs on a full disk; a new log
        // can wait
        let is_urgent = exists || may_use_reserve(&wanted.name.topic);
        if is_urgent && opened.as_ref().is_err_and(|error| error.no_space) {
            directory.points().reserve().release().await;
            opened = self
                .open_or_create(&directory, wanted, exists, None, config)
                .await;
            sometimes!(
                "the reserve let a log be opened on a full disk",
                opened.is_ok()
            );
        }

        let (mut log, is_created) = opened?;
        if wanted.drops_remote_part() {
            audit!(&wanted.id, PartitionStep::DropsRemote(log.local_start()));
            match log.forget_remote_part().await.map_err(OutOfService::from) {
                // Only an open log can free a full disk.
                Err(error) if error.no_space => {
                    tracing::warn!(partition = %wanted.name, "no space to record the log start offset");
                }
                forgotten => forgotten?,
            }
        }

        let should_exist = is_created && !wanted.replica.is_new;
        let was_cut_short = !is_created && self.directories.has_lost(log.dir());
        let was_replaced =
            directory.is_new_for(log.dir()) || self.was_on_replaced_disk(wanted.replica);

        // A log that an operator has put back since has records.
        let mut directories = self.directories.all().iter();
        let is_still_missing = !wanted.replica.is_new
            && log.log_end_offset().offset() == Offset::ZERO
            && directories.any(|any| any.was_missing_before(log.dir()));
        let is_gone = was_cut_short
            || lacks_journal
            || is_still_missing
            || (should_exist && (was_missing || was_replaced));

        // a replica that can lead and has no trace of a log never had one: its disk failed
        // before the log was created
        let can_lead = wanted.replica.is_eligible || wanted.replica.is_last_resort;
        let is_recreated = is_gone || (should_exist && !can_lead);
        Ok(Opened {
            directory,
            log,
            is_recreated,
            is_gone,
        })
    }

    /// The directory that has the log, if there is one. Further copies of the log are set aside.
    async fn find(&self, wanted: &WantedLog) -> Result<Option<LogDirectory>, OutOfService> {
        let dir = wanted.name.to_string();
        let mut found = Vec::new();
        // The directories in which the log has the marker of a move.
        let mut copies = Vec::new();
        for directory in self.directories.online() {
            if wanted
                .only_in
                .as_ref()
                .is_some_and(|only| only.id() != directory.id())
            {
                continue;
            }

            let listed = match wanted.files_in(directory) {
                Some(files) => Ok(files.entries.clone()),
                None => directory.disk().list(&dir).await,
            };

            match listed {
                Ok(entries) => {
                    found.push(directory.id());
                    if copied::is_marked(&entries) {
                        copies.push(directory.id());
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    return Err(OutOfService {
                        reason: error.to_string(),
                        can_retry: true,
                        no_space: false,
                    });
                }
            }
        }

        let by_id = |id| self.directories.by_id(id);

        // a crash interrupted a move after the copy was complete, and nothing was appended to the
        // original since
        if let [copy] = copies[..] {
            sometimes!(
                "a start finished a move to another log directory",
                found.len() > 1
            );

            for other in found.into_iter().filter(|id| *id != copy) {
                // The original is kept, because the copy was not opened yet.
                self.removal.set_copy_aside(by_id(other), &dir).await;
            }

            // The marker stays if the original may be in a directory that is offline, and the
            // metadata does not name the directory of the copy yet.
            if !self.directories.is_any_offline() || wanted.replica.assigned == Some(copy) {
                copied::unmark(by_id(copy).disk(), &dir).await?;
            }

            return Ok(Some(by_id(copy).clone()));
        }

        let online = self.directories.online_ids();
        let is_any_offline = self.directories.is_any_offline();
        let mut placed = place(&found, wanted.replica, &online, is_any_offline);
        if let Err(PlacementError::TwoCopies(..)) = placed
            && let Some(named) = wanted.replica.assigned.filter(|id| found.contains(id))
        {
            let others: Vec<&LogDirectory> = found
                .iter()
                .filter(|id| **id != named)
                .map(|id| by_id(*id))
                .collect();
            if supersedes_all(by_id(named), &others, &dir).await? {
                placed = Ok(Some(named));
            }
        }

        let placed = placed.map_err(|error| {
            OutOfService::permanent(explain(error, |id| by_id(id).disk().path()))
        })?;
        for other in found.into_iter().filter(|id| Some(*id) != placed) {
            self.removal.set_copy_aside(by_id(other), &dir).await;
        }

        Ok(placed.map(|id| by_id(id).clone()))
    }

    /// Whether the log in `directory` was moved there by hand while it used the journal of a directory
    /// that this node no longer has. Reports that.
    async fn has_left_its_journal(&self, directory: &LogDirectory, wanted: &WantedLog) -> bool {
        let named = wanted.replica.assigned.filter(|id| !id.is_reserved());
        let is_retired = |id| self.directories.all().iter().all(|known| known.id() != id);
        if !named.is_some_and(is_retired) || self.directories.is_any_offline() {
            return false;
        }

        // An error shows again when the log is opened.
        let files = directory.disk().list(&wanted.name.to_string()).await;
        let has_marker = files.is_ok_and(|files| files.iter().any(|file| is_marker(&file.name)));
        if has_marker {
            tracing::error!(
                partition = %wanted.name,
                directory = directory.disk().path(),
                "the log may have lost its last records: it was moved here after a kill, and they are \
                 in the journal of its old directory. Start the node once with that directory in \
                 log.dirs, and `milena cluster aside` finds them"
            );
        }
        has_marker
    }

    /// Whether a new disk has taken the place of the directory that the metadata names. The empty
    /// log need not be created on that disk: it goes where the fewest logs are.
    fn was_on_replaced_disk(&self, replica: ReplicaMetadata) -> bool {
        let all = self.directories.all();
        let has_new_disk = all
            .iter()
            .any(|directory| directory.role().partitions && directory.is_new());
        let named = replica.assigned.filter(|id| !id.is_reserved());
        has_new_disk && named.is_some_and(|id| all.iter().all(|directory| directory.id() != id))
    }

    /// The directory for a new log.
    fn place_new(&self, wanted: &WantedLog) -> Result<LogDirectory, OutOfService> {
        if let Some(placed) = &wanted.only_in
            && wanted.replica.is_new
            && !placed.has_failed()
        {
            return Ok(placed.clone());
        }

        if !wanted.replica.is_new && !wanted.replica.is_out_of_sync {
            tracing::warn!(
                partition = %wanted.name,
                "no log directory has the log, so an empty one is created: if there were records \
                 on this node, the disk was replaced, or the directory was deleted or removed from \
                 log.dirs"
            );
        }

        let placed = self.directories.place(wanted.replica.assigned);
        placed.ok_or_else(|| OutOfService::permanent("no log directory is online".to_owned()))
    }

    /// The log, and whether it was created now. With `files`, an idle log is opened without a sync.
    async fn open_or_create(
        &self,
        directory: &LogDirectory,
        wanted: &WantedLog,
        exists: bool,
        files: Option<LogFiles>,
        config: LogConfig,
    ) -> Result<(Log, bool), OutOfService> {
        let dir: String = wanted.name.to_string();
        let topic_id: TopicId = wanted.id.topic_id;
        if !exists {
            return Ok((create(directory, &dir, topic_id, config).await?, true));
        }

        let now = self.runtime.clock.wall();
        let opened = self
            .directories
            .open_log(directory, &dir, files, config, now)
            .await;
        let (log, report) = match opened {
            Ok(opened) => opened,
            // A crash interrupted its creation.
            Err(LogError::Incomplete { .. }) => {
                return Ok((create(directory, &dir, topic_id, config).await?, true));
            }
            Err(error @ LogError::Damaged { .. }) if wanted.replica.can_be_deleted => {
                sometimes!(
                    "a log that was too damaged to be opened was rebuilt from the other replicas"
                );
                tracing::warn!(
                    partition = %wanted.name,
                    %error,
                    "the log is damaged, and is created again from the other replicas"
                );
                audit!(&BadNews::DamagedLog(wanted.name.clone()), error.to_string());
                self.removal.delete_now(directory, &dir).await;
                self.directories.count_log(directory);
                return Ok((create(directory, &dir, topic_id, config).await?, true));
            }
            Err(error) => return Err(error.into()),
        };

        if log.topic_id() != topic_id {
            // a log of a deleted topic with the same name must never be served (L18)
            let owner = log.topic_id();
            return Err(OutOfService::permanent(format!(
                "its directory belongs to topic id {owner}, not {topic_id}"
            )));
        }

        sometimes!("a log was cut at its recovery", report.bytes_cut > 0);
        sometimes!(
            "a log was opened with records in it",
            report.log_end_offset.offset() > Offset::ZERO
        );
        Ok((log, false))
    }
}

/// What an operator must do.
fn explain<'a>(error: PlacementError, path: impl Fn(DirectoryId) -> &'a str) -> String {
    match error {
        PlacementError::TwoCopies(first, second) => {
            let first = path(first);
            let second = path(second);
            format!(
                "it is in `{first}` and in `{second}`: move the wrong one away, and start the node \
                 again"
            )
        }
        PlacementError::MaybeOutdated(copy) => {
            let copy = path(copy);
            format!(
                "it is in a log directory that is offline, and the copy in `{copy}` may be \
                 outdated: repair that directory, or remove it from log.dirs if the copy is the \
                 right one, and start the node again. If the log was moved after a kill, its last \
                 records are only in the journal of that directory"
            )
        }
        PlacementError::MaybeOffline => {
            "no log directory has it, but one is offline and may have it: repair that one, \
             and start the node again"
                .to_owned()
        }
    }
}

/// Creates a log in `dir`.
async fn create(
    directory: &LogDirectory,
    dir: &str,
    topic_id: TopicId,
    config: LogConfig,
) -> Result<Log, LogError> {
    directory.forget_high_watermark(dir).await?;
    let log = Log::create_with(directory.disk(), directory.points(), dir, topic_id, config).await?;
    directory.note_log(dir);
    Ok(log)
}
