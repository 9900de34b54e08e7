//! A partition's side of a move to another log directory. `placement/replica_moves.rs` has the steps.

use std::sync::Arc;

use milena_log::{Log, LogConfig, LogError, LogFolder, LogView};
use milena_probe::sometimes;
use milena_runtime::sync::MutexGuard;

use crate::log_directories::log_directory::LogDirectory;
use crate::partition::Partition;
use crate::partition::writer::{Change, Unavailable, Writer};

/// A log that is being copied. No cleaning changes its files meanwhile, or removes the transaction
/// markers of records that are copied already.
pub(crate) struct Original<'a> {
    pub(crate) partition: &'a Partition,
    pub(crate) config: LogConfig,
    pub(crate) folder: LogFolder,
    _turn: MutexGuard<'a, ()>,
}

/// An original that takes no appends, and has no sync under way.
pub(crate) struct Paused<'a> {
    partition: &'a Partition,
    log: Writer,
}

impl Partition {
    /// Waits until no cleaning runs, and keeps the next one away.
    pub(crate) async fn begin_move(&self) -> Result<Original<'_>, Unavailable> {
        sometimes!(
            "a move waited for a cleaning",
            self.try_turn_at_files().is_none()
        );
        let turn = self.maintenance.lock().await;
        let log = self.for_upkeep().await?;
        Ok(Original {
            partition: self,
            config: *log.config(),
            folder: log.folder(),
            _turn: turn,
        })
    }

    /// The turn of a cleaning. `None` during a move.
    pub(crate) fn try_turn_at_files(&self) -> Option<MutexGuard<'_, ()>> {
        self.maintenance.try_lock().ok()
    }
}

impl Original<'_> {
    /// Holds up all appends, for the last step of the move.
    pub(crate) async fn pause(&self) -> Result<Paused<'_>, Unavailable> {
        let partition = self.partition;
        let log = partition.for_upkeep().await?;
        partition.until_synced().await;
        partition.check_disk(&log)?;
        Ok(Paused { partition, log })
    }
}

impl Paused<'_> {
    pub(crate) fn view(&self) -> Arc<LogView> {
        self.log.view()
    }

    /// The settings for the log that takes its place.
    pub(crate) fn config(&self) -> LogConfig {
        // The log can have a remote part before the topic's new settings have reached it.
        let mut config = *self.log.config();
        config.is_tiered |= self.log.log_start_offset().offset() < self.log.local_start();
        config
    }

    /// Keeps the journal from writing to the original after it is deleted.
    pub(crate) async fn leave_journal(&mut self) -> Result<(), LogError> {
        self.log.leave_journal().await
    }

    /// Gives the partition to `destination`, with the log that was `opened` there. If that is not the
    /// same log, the destination fails, so that nothing more is appended to the original either.
    pub(crate) async fn switch(
        &mut self,
        destination: &LogDirectory,
        opened: Result<Log, LogError>,
    ) {
        let partition = self.partition;
        partition.place.move_to(destination);
        partition.services.directory_reports.add(partition.id, ());

        let dir = partition.name.to_string();
        let end = self.log.log_end_offset();
        let mut new = match opened {
            Ok(new) if new.log_end_offset() == end => new,
            Ok(new) => {
                let new_end = new.log_end_offset();
                return destination.fail(&format!("{dir}: it ends at {new_end} and not at {end}"));
            }
            Err(error) => return destination.fail(&error.to_string()),
        };

        new.become_successor_of(&self.log).await;
        new.use_journal(destination.journal());
        let high_watermark = partition
            .state
            .with(|state| {
                state.condition.read_errors = Default::default();
                partition.publish_in(state, &new, Change::Rearranged);
                state.replica.high_watermark().offset()
            })
            .await;
        destination.high_watermarks().set(&dir, high_watermark);
        self.log.put(new);
    }
}
