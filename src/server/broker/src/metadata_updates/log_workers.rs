//! Runs the tasks of the log queue, which wait for disks, and sends their results to
//! `log_changes.rs`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_config::TopicConfig;
use milena_log::{LogFiles, Removal, copied};
use milena_metadata::Partition as RegisteredPartition;
use milena_probe::{always, audit, buggify};
use milena_runtime::sync::mpsc;
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_types::{Instant, TopicIdPartition, TopicPartition};

use crate::log_directories::log_directory::LogDirectory;
use crate::log_queue::{LogQueue, LogTask, TaskKind};
use crate::metadata_view::{MetadataView, TaskInput};
use crate::partition::Partition;
use crate::partition::audit::LogDelay;
use crate::partition::condition::Completeness;
use crate::placement::log_opening::{ListedLog, LogOpening, WantedLog};
use crate::placement::log_placement::ReplicaMetadata;
use crate::placement::stray_logs::StrayLogs;
use crate::snapshot::Hosted;

/// How long the deferred logs give way to the unfencing of the broker.
const UNFENCING_WAIT: Duration = Duration::from_secs(1);

/// The longest delay of a task where the simulator asks for one, in milliseconds.
const SIMULATED_DELAY_MS: u64 = 3_000;

/// Opens, creates and deletes logs.
pub(super) struct LogWorkers {
    pub runtime: Runtime,
    pub metadata: MetadataView,
    pub opening: Arc<LogOpening>,
    pub stray_logs: StrayLogs,
    /// The names that a log directory may hold although no replica has them. A new log with such a
    /// name must search all directories, or the next start would find two.
    pub leftovers: Shared<BTreeSet<String>>,
    /// When the first deferred log was taken from the queue.
    pub deferred_since: Shared<Option<Instant>>,
    pub results: mpsc::UnboundedSender<TaskResult>,
}

/// The result of a task.
pub(super) struct TaskResult {
    pub name: TopicPartition,
    pub id: TopicIdPartition,
    pub kind: TaskKind,
    /// `None` after a deletion.
    pub opened: Option<Opened>,
}

/// A partition whose log was opened, or could not be.
pub(super) struct Opened {
    pub hosted: Hosted,
    /// Whether the metadata allowed to replace a damaged log when the opening began.
    pub was_replaceable: bool,
}

impl LogWorkers {
    /// Starts the tasks that the queue has room for.
    pub(super) fn start_ready(self: &Arc<Self>) {
        for task in self.metadata.log_queue().with_now(LogQueue::start_ready) {
            let name = match task.kind {
                TaskKind::Delete => "delete-log",
                _ => "open-log",
            };
            self.runtime.spawn(Lane::Data, name, self.clone().run(task));
        }
    }

    async fn run(self: Arc<Self>, task: LogTask<TaskInput>) {
        let is_slow = if task.kind == TaskKind::OpenDeferred {
            self.give_way_to_unfencing().await;
            buggify!("start: a log takes long to open")
        } else {
            buggify!("metadata: a log takes long to create or delete")
        };
        if is_slow {
            let delay = Duration::from_millis(self.runtime.random_below(SIMULATED_DELAY_MS));
            audit!(&task.name, LogDelay(delay));
            self.runtime.sleep(delay).await;
        }

        let opened = match &task.input {
            TaskInput::Open {
                registered,
                settings,
            } => {
                // Boxed, so that the many deletions that run at once stay small.
                let wanted = self.wanted_log(&task, registered, settings);
                Some(Box::pin(self.open(task.kind, wanted)).await)
            }
            TaskInput::Delete { hosted, has_moved } => {
                match hosted {
                    Hosted::Online(partition) => delete(partition, *has_moved).await,
                    Hosted::Offline { .. } => self.delete_unopened(&task).await,
                }
                None
            }
        };

        let queue = self.metadata.log_queue();
        queue.with(|queue| queue.ended(task.id)).await;

        let result = TaskResult {
            name: task.name,
            id: task.id,
            kind: task.kind,
            opened,
        };
        let is_stopping = self.results.send(result).is_err();
        if !is_stopping {
            self.start_ready();
        }
    }

    /// Until the broker is unfenced, no open log is of use, and the elections need the processors.
    async fn give_way_to_unfencing(&self) {
        let now = self.runtime.clock.now();
        let since = self
            .deferred_since
            .with(|since| *since.get_or_insert(now))
            .await;

        let node = self.stray_logs.node_id;
        select! {
            () = self.metadata.until(|snapshot| snapshot.image.is_active(node)) => {}
            () = self.runtime.sleep_until(since.after(UNFENCING_WAIT)) => {}
        }
    }

    /// Whether a log may be replaced depends on the ISR of this moment. So the metadata with which
    /// `task` was queued counts only if the newest snapshot does not have the replica.
    fn wanted_log(
        &self,
        task: &LogTask<TaskInput>,
        queued_registration: &RegisteredPartition,
        queued_settings: &Arc<TopicConfig>,
    ) -> WantedLog {
        let id = task.id;
        let snapshot = self.metadata.snapshot_now();
        let registered = match snapshot.image.partition(id.topic_id, id.partition) {
            Some(newest) if snapshot.opening.contains_key(&id) => newest,
            _ => queued_registration,
        };
        let settings = snapshot
            .settings
            .get(&id.topic_id)
            .unwrap_or(queued_settings);

        let directories = &self.opening.directories;
        let is_new = task.kind == TaskKind::Create;
        let resolve = |reported| directories.resolve(reported);
        WantedLog {
            name: task.name.clone(),
            id,
            settings: settings.clone(),
            replica: ReplicaMetadata::of(registered, self.stray_logs.node_id, is_new, resolve),
            must_exist: false,
            only_in: task.directory.map(|id| directories.by_id(id).clone()),
            listed: None,
        }
    }

    async fn open(&self, kind: TaskKind, mut wanted: WantedLog) -> Opened {
        let dir = wanted.name.to_string();
        let is_leftover = self.leftovers.with(|names| names.remove(&dir)).await;
        match (kind, wanted.only_in.clone()) {
            (TaskKind::OpenDeferred, Some(directory)) => {
                self.examine_deferred(&mut wanted, &directory).await;
            }
            (TaskKind::Create, Some(directory)) if is_leftover => {
                self.opening.directories.uncount_log(&directory);
                wanted.only_in = None;
            }
            _ => {}
        }

        let was_replaceable = wanted.replica.can_be_deleted;
        let hosted = self.opening.open(wanted).await;
        if kind == TaskKind::OpenDeferred
            && let Hosted::Online(partition) = &hosted
        {
            let completeness = partition.condition().completeness;
            always!(
                completeness != Completeness::LogLost,
                "{dir}: a lost log is known before the broker is unfenced"
            );
        }

        Opened {
            hosted,
            was_replaceable,
        }
    }

    /// Checks that the log which the start has listed in `directory` is the `wanted` one.
    async fn examine_deferred(&self, wanted: &mut WantedLog, directory: &LogDirectory) {
        // Nearly every log is what its name says, and its files are read only this once.
        let dir = wanted.name.to_string();
        let topic_id = wanted.id.topic_id;
        match LogFiles::read(directory.disk(), &dir).await {
            Ok(files) if files.topic_id == Some(topic_id) && !copied::is_marked(&files.entries) => {
                wanted.must_exist = true;
                wanted.listed = Some(ListedLog {
                    directory: directory.id(),
                    files,
                });
            }
            // The check meets the same error, and reports it.
            Ok(_) | Err(_) => {
                let snapshot = self.metadata.snapshot().await;
                let stray_logs = &self.stray_logs;
                wanted.must_exist = stray_logs
                    .check_deferred(&snapshot.image, directory, dir)
                    .await;
            }
        }
    }

    async fn delete_unopened(&self, task: &LogTask<TaskInput>) {
        let dir = task.name.to_string();
        let removal = &self.opening.removal;
        removal.delete_unopened(&dir, task.id.topic_id).await;

        // A log whose topic cannot be read is still there.
        self.leftovers.with(|names| names.insert(dir)).await;
    }
}

async fn delete(partition: &Arc<Partition>, has_moved: bool) {
    let removal = if has_moved {
        // Boxed, so that the many deletions that run at once stay small.
        Box::pin(partition.rescue_before_move()).await
    } else {
        Removal::Delete
    };

    if let Err(error) = partition.remove(removal).await {
        partition.directory().fail(&error.to_string());
    }
}
