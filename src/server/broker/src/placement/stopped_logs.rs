//! Finds out how far the logs of a stopped broker reach. It opens and closes each log as a start and
//! a stop would, because only that shows what is left of a torn end, and makes the rest durable.

use std::ops::Range;

use milena_config::{RunningConfig, ServerConfig, TopicConfig};
use milena_log::deletion::{RootEntry, survey};
use milena_log::epochs::LeaderEpochs;
use milena_log::{Log, LogConfig, LogError};
use milena_metadata::{Image, dynamic};
use milena_metalog::names::DIR as METADATA_LOG;
use milena_runtime::Runtime;
use milena_types::{DirectoryId, Offset, PartitionIndex, TopicId};

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::partition::settings::BrokerSettings;
use crate::placement::clean_shutdown;
use crate::tier::own_topics::keep_own_records;

/// The logs of a stopped broker.
#[derive(Default)]
pub struct StoppedLogs {
    /// Those that can be opened.
    pub logs: Vec<StoppedLog>,
    /// A sentence for each log that is damaged or left out.
    pub problems: Vec<String>,
}

/// The log of one partition.
pub struct StoppedLog {
    /// Its name, such as `orders-0`.
    pub name: String,
    /// Its topic.
    pub topic_id: TopicId,
    /// Its log directory.
    pub directory: DirectoryId,
    /// Its start and its end.
    pub offsets: Range<Offset>,
    /// The epochs of its records.
    pub epochs: LeaderEpochs,
}

impl StoppedLogs {
    /// Looks at all logs in `directories`. `image` is the broker's own metadata. Fails if a disk does.
    pub async fn read(
        runtime: &Runtime,
        server: &ServerConfig,
        image: &Image,
        directories: &LogDirectories,
    ) -> Result<StoppedLogs, String> {
        let clean_epoch = clean_shutdown::take_all(directories).await;

        let mut found = StoppedLogs::default();
        for directory in directories.all() {
            let path = directory.disk().path();
            if directory.has_failed() {
                return Err(format!("{path}: {}", directory.failed().await));
            }

            let added = found
                .add_directory(runtime, server, image, directories, directory)
                .await;
            added.map_err(|error| format!("{path}: {error}"))?;
            let flushed = directory.points().flush().await;
            flushed.map_err(|error| format!("{path}: {error}"))?;
        }

        if let Some(epoch) = clean_epoch {
            clean_shutdown::write_all(directories, epoch).await?;
        }
        Ok(found)
    }

    async fn add_directory(
        &mut self,
        runtime: &Runtime,
        server: &ServerConfig,
        image: &Image,
        all: &LogDirectories,
        directory: &LogDirectory,
    ) -> Result<(), LogError> {
        let disk = directory.disk();
        for (name, entry) in survey(disk).await? {
            match entry {
                _ if name == METADATA_LOG
                    || name.starts_with(&format!("{METADATA_LOG}."))
                    || !directory.role().partitions => {}
                RootEntry::Log(topic_id) => {
                    let config = log_config(runtime, server, image, topic_id);
                    let now = runtime.clock.wall();
                    let opened = all.open_log(directory, &name, None, config, now).await;
                    if all.has_lost(&name) {
                        self.problems
                            .push(format!("{name} may have lost its end with the journal"));
                    }

                    match opened {
                        Ok((log, _)) => self.add_log(directory, log).await?,
                        Err(error @ LogError::Io { .. }) => return Err(error),
                        Err(error) => self.problems.push(format!("{name} is left out: {error}")),
                    }
                }
                RootEntry::UnknownTopic | RootEntry::Unreadable => {
                    self.problems
                        .push(format!("{name} is left out: its topic id cannot be read"));
                }
                RootEntry::Stray => self
                    .problems
                    .push(format!("{name} is left out: it was set aside")),
                _ => {}
            }
        }
        Ok(())
    }

    async fn add_log(&mut self, directory: &LogDirectory, log: Log) -> Result<(), LogError> {
        let name = log.dir().to_owned();
        let offsets = log.log_start_offset().offset()..log.log_end_offset().offset();
        let mut epochs = log.epochs().clone();
        epochs.truncate_from_start(offsets.start);
        epochs.truncate_from_end(offsets.end);

        self.logs.push(StoppedLog {
            name,
            topic_id: log.topic_id(),
            directory: directory.id(),
            offsets,
            epochs,
        });
        log.close().await.map(drop)
    }
}

fn log_config(runtime: &Runtime, server: &ServerConfig, image: &Image, id: TopicId) -> LogConfig {
    let Some(topic) = image.topic_by_id(id) else {
        // With these settings, no missing offsets count as damage.
        return LogConfig {
            compacted: true,
            is_tiered: server.tiering.is_some(),
            ..LogConfig::DEFAULT
        };
    };

    let name = topic.name.as_str();
    let defaults = dynamic(image, server.node_id);
    let running = RunningConfig::new(server.settings.under(defaults));
    let mut stored = TopicConfig::stored(&running.settings, defaults, image.topic_overrides(name));
    keep_own_records(name, &mut stored);

    // The index matters only for throttles.
    let broker = BrokerSettings::new(runtime, server, &running);
    broker.with(&stored.config, PartitionIndex(0)).log
}
