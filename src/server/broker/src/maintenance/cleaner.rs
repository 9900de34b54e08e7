//! Compacts the partitions of compacted topics, the dirtiest first (Kafka's LogCleaner). An append
//! waits only while a segment is replaced. The cleaner must never clean at or above the high
//! watermark, and tries a damaged partition only once in a process.
//!
//! Each log directory has a cleaner with its share of `log.cleaner.threads`, so that a disk that
//! hangs does not stop the others. The cleaner chooses partitions, and starts a task for each
//! cleaning. All cleanings share the rate and divide the memory for keys, as in Kafka.

use std::sync::Arc;

use milena_config::{CleanerConfig, TopicConfig};
use milena_log::clean::{CleanError, CleanRules, KeyMemory, KeySecret, TaskContext, Throttle};
use milena_probe::{always, audit, sometimes};
use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_types::DirectoryId;

use crate::bad_news::BadNews;
use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::maintenance::cleaning_schedule::{AfterFailure, CleaningSchedule, after_failure};
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::cleaning::Candidate;
use crate::registration::Registration;

/// The cleaner of a log directory. Each cleaning has a clone, with the settings of its beginning.
#[derive(Clone)]
struct Cleaner {
    runtime: Runtime,
    directories: LogDirectories,
    /// The directory whose partitions this cleaner compacts.
    directory: DirectoryId,
    /// The number of cleaners on this node.
    cleaners: usize,
    metadata: MetadataView,
    registration: Registration,
    config: CleanerConfig,
    throttle: Throttle,
    secret: KeySecret,
    schedule: Shared<CleaningSchedule>,
    /// Wakes the cleaner when one of its cleanings has ended.
    cleaning_ended: Arc<Notify>,
}

/// Cleans every partition that is dirty enough, and checks again after `log.cleaner.backoff.ms`.
pub(crate) fn start(
    runtime: &Runtime,
    directories: &LogDirectories,
    metadata: &MetadataView,
    registration: &Registration,
) {
    let config = metadata.snapshot_now().config.cleaner;
    if !config.enabled {
        return;
    }

    let secret = KeySecret(runtime.entropy.random());
    let throttle = Throttle::new(runtime, config.bytes_per_second);
    for directory in directories.online() {
        let mut cleaner = Cleaner {
            runtime: runtime.clone(),
            directories: directories.clone(),
            directory: directory.id(),
            cleaners: directories.online().count(),
            metadata: metadata.clone(),
            registration: registration.clone(),
            config,
            throttle: throttle.clone(),
            secret,
            schedule: runtime.shared(CleaningSchedule::default()),
            cleaning_ended: Arc::new(Notify::new()),
        };

        runtime.spawn(Lane::Data, "log-cleaner", async move {
            while cleaner.is_running() {
                cleaner.pause().await;
                while cleaner.is_running() && cleaner.start_dirtiest().await {}
            }
        });
    }
}

impl Cleaner {
    fn is_running(&self) -> bool {
        !self.directories.has_failed() && !self.registration.is_stopping()
    }

    /// Waits for the backoff, for the end of a cleaning, or for new settings.
    async fn pause(&self) {
        let changed = self
            .metadata
            .until(|snapshot| snapshot.config.cleaner != self.config);
        select! {
            () = self.runtime.sleep(self.config.backoff) => {}
            () = self.cleaning_ended.notified() => {}
            () = changed => {}
        }
    }

    /// Takes over the newest settings.
    fn configure(&mut self) {
        let config = self.metadata.snapshot_now().config.cleaner;
        if config != self.config {
            sometimes!("the settings of the cleaner were changed");
            self.throttle
                .set_rate(&self.runtime, config.bytes_per_second);
            self.config = config;
        }
    }

    /// The most cleanings that run at the same time in the directory.
    fn cleanings_max(&self) -> usize {
        self.config.threads.div_ceil(self.cleaners)
    }

    /// Whether a cleaning must begin again. At an old rate it could take days, and with an old
    /// number of threads it has more than its share of the memory or of the disk.
    fn has_old_limits(&self) -> bool {
        let newest = self.metadata.snapshot_now().config.cleaner;
        newest.bytes_per_second != self.config.bytes_per_second
            || newest.threads != self.config.threads
    }

    /// Starts to clean the dirtiest partition that may be cleaned now. Returns false if there is
    /// none, or if no further cleaning may run.
    async fn start_dirtiest(&mut self) -> bool {
        self.configure();
        let running = self.schedule.with(|schedule| schedule.running()).await;
        if running >= self.cleanings_max() {
            return false;
        }

        // Partitions that are being cleaned are not measured, and only this task starts cleanings.
        // So no cleaning changes a log between its measurement and the choice.
        let mut candidates = self.candidates().await;
        let measured = candidates.iter().enumerate().map(|(index, candidate)| {
            (
                index,
                candidate.partition.id,
                &candidate.dirt,
                &candidate.rules,
            )
        });
        let now = self.runtime.clock.now();
        let Some(index) = self
            .schedule
            .with(|schedule| schedule.next(measured, now))
            .await
        else {
            return false;
        };

        let candidate = candidates.swap_remove(index);
        let id = candidate.partition.id;
        self.schedule.with(|schedule| schedule.begin(id)).await;
        sometimes!(
            "logs of one directory were cleaned side by side",
            running > 0
        );

        let cleaner = self.clone();
        self.runtime.spawn(Lane::Data, "log-cleaning", async move {
            cleaner.clean_or_postpone(&candidate).await;
            cleaner.schedule.with(|schedule| schedule.end(id)).await;
            cleaner.cleaning_ended.notify_one();
        });
        true
    }

    async fn clean_or_postpone(&self, candidate: &Candidate) {
        let id = candidate.partition.id;
        let result = self.clean(candidate).await;

        let has_failed = matches!(result, Err(CleanError::NoSpace | CleanError::Read(_)));
        candidate.partition.note_cleaning(has_failed).await;

        match result {
            Ok(()) => self.schedule.with(|schedule| schedule.cleaned(id)).await,
            // a log can be deleted while it is cleaned, and then its files cannot be written
            Err(CleanError::Write(_)) if candidate.is_gone().await => {
                self.postpone(&candidate.partition, &CleanError::LogGone);
            }
            // A truncation shortens a file under the cleaning that reads it.
            Err(CleanError::Damaged { .. }) if candidate.is_gone().await => {
                let stopped = CleanError::Stopped("the log was truncated");
                self.postpone(&candidate.partition, &stopped);
            }
            Err(error) => self.postpone(&candidate.partition, &error),
        }
    }

    /// Handles a partition that could not be cleaned.
    fn postpone(&self, partition: &Partition, error: &CleanError) {
        let id = partition.id;
        let name = &partition.name;

        match after_failure(error) {
            AfterFailure::RetryLater => {
                let now = self.runtime.clock.now();
                let is_new_error = self.schedule.with_now(|schedule| {
                    schedule.retry_later(id, now, self.config.backoff, error.to_string())
                });
                let is_stopped = matches!(error, CleanError::Stopped(_) | CleanError::LogGone);
                if is_stopped || !is_new_error {
                    tracing::debug!(partition = %name, %error, "cleaning given up");
                } else {
                    tracing::warn!(partition = %name, %error, "not cleaned; trying again later");
                }

                sometimes!("a cleaning was given up");
                sometimes!(
                    "a log was deleted while it was cleaned",
                    matches!(error, CleanError::LogGone)
                );
                sometimes!(
                    "there was no space to clean a log",
                    matches!(error, CleanError::NoSpace)
                );
                sometimes!(
                    "a log could not be read to be cleaned",
                    matches!(error, CleanError::Read(_))
                );
            }
            AfterFailure::Exclude => {
                sometimes!("a partition cannot be cleaned");
                tracing::error!(
                    partition = %name,
                    %error,
                    "not cleaned; not trying again until the next start"
                );
                audit!(
                    &BadNews::DamagedLog(partition.name.clone()),
                    error.to_string()
                );
                self.schedule.with_now(|schedule| schedule.exclude(id));
                partition.note_uncleanable();
            }
            AfterFailure::FailDirectory => partition.directory().fail(&format!("{name}: {error}")),
        }
    }

    /// The partitions of compacted topics in the directory.
    async fn candidates(&self) -> Vec<Candidate> {
        let snapshot = self.metadata.snapshot().await;
        self.schedule
            .with(|schedule| schedule.retain(|id| snapshot.hosted.contains_key(id)))
            .await;
        let now = self.runtime.clock.now();

        let mut candidates = Vec::new();
        for partition in snapshot.online_in(self.directory) {
            let id = &partition.id;
            let Some(settings) = snapshot.settings.get(&id.topic_id) else {
                continue;
            };

            let is_able = may_be_written(partition.directory())
                && self
                    .schedule
                    .with(|schedule| schedule.may_be_cleaned(id, now))
                    .await;
            if is_compacted(settings) && is_able {
                let cleaned_to = partition
                    .directory()
                    .points()
                    .cleaned()
                    .get(&partition.name.to_string());
                candidates.extend(partition.measure(cleaned_to, rules(settings)).await);
            }
        }

        candidates
    }

    /// Whether all replicas are in the ISR, and so have everything that is committed.
    fn is_in_sync_everywhere(&self, partition: &Partition) -> bool {
        let snapshot = self.metadata.snapshot_now();
        let topic = snapshot.image.topic_by_id(partition.id.topic_id);
        let registered = topic.and_then(|topic| topic.partition(partition.id.partition));
        registered.is_some_and(|registered| registered.isr.len() == registered.replicas.len())
    }

    /// Whether the topic must now keep records that the cleaning of `candidate` may remove. A
    /// cleaning can take hours, and an operator who takes back a wrong setting must not lose more.
    fn must_keep_more(&self, candidate: &Candidate) -> bool {
        let snapshot = self.metadata.snapshot_now();
        let Some(settings) = snapshot.settings.get(&candidate.partition.id.topic_id) else {
            return false;
        };

        !is_compacted(settings)
            || settings.min_compaction_lag_ms > candidate.rules.min_lag_ms
            || settings.delete_retention_ms > candidate.rules.delete_retention_ms
    }

    async fn clean(&self, candidate: &Candidate) -> Result<(), CleanError> {
        let partition = &candidate.partition;
        let is_stopped = || {
            !self.is_running()
                || self.has_old_limits()
                || self.must_keep_more(candidate)
                || !may_be_written(partition.directory())
        };
        let context = TaskContext {
            runtime: &self.runtime,
            throttle: &self.throttle,
            is_stopped: &is_stopped,
        };
        let Some(_turn) = partition.try_turn_at_files() else {
            return Err(CleanError::Stopped("it is moving to another log directory"));
        };
        if partition.directory_id() != self.directory {
            return Err(CleanError::Stopped("it has moved to another log directory"));
        }

        let is_in_sync = self.is_in_sync_everywhere(partition);
        let mut cleaning = partition.begin_cleaning(candidate, is_in_sync).await?;
        let memory = KeyMemory {
            bytes: self.config.dedupe_buffer_bytes / (self.cleaners * self.cleanings_max()),
            load_factor: self.config.load_factor,
            secret: self.secret,
        };
        let end = cleaning.prepare(&context, memory).await?;
        while let Some(new) = cleaning.next_group(&context).await? {
            if self.must_keep_more(candidate) {
                new.discard().await;
                return Err(CleanError::Stopped("the topic's settings have changed"));
            }
            partition.swap_in(new).await?;
        }

        let cleaned = cleaning.cleaned();
        tracing::info!(
            partition = %partition.name,
            from = %candidate.dirt.first_dirty,
            %end,
            records = cleaned.records_read,
            kept = cleaned.records_kept,
            "cleaned"
        );

        let counters = &partition.services.counters;
        let removed = cleaned.records_read.saturating_sub(cleaned.records_kept);
        counters.cleanings.inc();
        counters.removed_records.inc_by(removed);

        sometimes!("a log was cleaned");
        sometimes!(
            "a cleaning took records out",
            cleaned.records_kept < cleaned.records_read
        );

        always!(end >= candidate.dirt.first_dirty && end <= candidate.high_watermark);
        if end == candidate.dirt.first_dirty {
            return Err(CleanError::Stopped("a transaction is not decided yet"));
        }

        partition.note_cleaned(end, candidate.cuts).await
    }
}

/// Whether the cleaner may write to `directory`. On a full disk, the space of the reserve is needed
/// for other files.
fn may_be_written(directory: &LogDirectory) -> bool {
    !directory.has_failed() && !directory.points().reserve().is_released()
}

fn is_compacted(settings: &TopicConfig) -> bool {
    settings.cleanup_policy.compact && !settings.deletes_nothing
}

fn rules(settings: &TopicConfig) -> CleanRules {
    CleanRules {
        min_dirty_ratio: settings.min_cleanable_dirty_ratio,
        min_lag_ms: settings.min_compaction_lag_ms,
        max_lag_ms: settings.max_compaction_lag_ms,
        delete_retention_ms: settings.delete_retention_ms,
    }
}
