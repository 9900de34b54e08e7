//! Ends the tail of a log that is no longer written fast, or whose disk is full. That frees its reserved space, and lets tools
//! such as `kafka-dump-log` find all its batches in the file, and no zeroes behind them.

use std::sync::{Arc, Weak};

use milena_log::{CALM_AFTER, Log, TailSpace};
use milena_probe::reachable;
use milena_runtime::{Lane, Runtime, select};
use milena_types::LogEndOffset;

use crate::partition::settings::PartitionSettings;
use crate::partition::{Partition, State};

/// What a partition knows about the tail of its log.
#[derive(Default)]
pub(super) struct TailWatch {
    /// Whether a task will look at it.
    is_watched: bool,
    /// The settings that this task will apply.
    pub(super) next_settings: Option<Box<PartitionSettings>>,
}

impl Partition {
    /// Tells `log` whether it may have a tail. Returns whether a task must begin to watch one.
    pub(super) fn review_tail(state: &mut State, log: &mut Log) -> bool {
        log.allow_tail(state.flush.syncs_each_append() && state.tail.next_settings.is_none());
        log.has_tail() && !std::mem::replace(&mut state.tail.is_watched, true)
    }

    /// Starts that task.
    pub(super) fn watch_tail(self: &Arc<Partition>, log_end: LogEndOffset) {
        let space = self.directory().points().reserve().tails().clone();
        let task = end_when_calm(self.runtime.clone(), Arc::downgrade(self), space, log_end);
        self.runtime.spawn(Lane::Data, "tail", task);
    }
}

async fn end_when_calm(
    runtime: Runtime,
    partition: Weak<Partition>,
    space: Arc<TailSpace>,
    end_before: LogEndOffset,
) {
    select! {
        () = runtime.sleep(CALM_AFTER) => {}
        () = space.until_short() => {}
    }
    let Some(partition) = partition.upgrade() else {
        return;
    };

    let Ok(log) = &mut partition.for_syncs().await else {
        return;
    };

    if log.has_tail() {
        if log.log_end_offset() != end_before && !space.is_short() {
            partition.watch_tail(log.log_end_offset());
            return;
        }

        reachable!("a partition calmed down with a tail");
        if let Err(error) = log.remove_tail().await {
            partition
                .directory()
                .fail(&format!("{}: {error}", partition.name));
            return;
        }
    }

    let stop_watching = |state: &mut State| {
        state.tail.is_watched = false;
        state.tail.next_settings.take()
    };
    if let Some(settings) = partition.state.with(stop_watching).await {
        partition.apply_settings(log, *settings).await;
    }
}
