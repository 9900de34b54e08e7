//! Ends the tail of a log that is no longer written fast. That frees its reserved space, and lets tools
//! such as `kafka-dump-log` find all its batches in the file, and no zeroes behind them.

use std::sync::{Arc, Weak};

use milena_log::{CALM_AFTER, Log};
use milena_probe::reachable;
use milena_runtime::{Lane, Runtime};
use milena_types::LogEndOffset;

use crate::partition::{Partition, State};

impl Partition {
    /// Tells `log` whether it may have a tail. Returns whether a task must begin to watch one.
    pub(super) fn review_tail(state: &mut State, log: &mut Log) -> bool {
        log.allow_tail(state.flush.syncs_each_append() && state.settings_after_tail.is_none());
        log.has_tail() && !std::mem::replace(&mut state.is_tail_watched, true)
    }

    /// Starts that task.
    pub(super) fn watch_tail(self: &Arc<Partition>, log_end: LogEndOffset) {
        let task = end_when_calm(self.runtime.clone(), Arc::downgrade(self), log_end);
        self.runtime.spawn(Lane::Data, "tail", task);
    }
}

async fn end_when_calm(runtime: Runtime, partition: Weak<Partition>, end_before: LogEndOffset) {
    runtime.sleep(CALM_AFTER).await;
    let Some(partition) = partition.upgrade() else {
        return;
    };

    let mut writer = partition.writer.lock().await;
    let directory = partition.directory();
    let Some(log) = writer.as_mut().filter(|_| !directory.has_failed()) else {
        return;
    };

    if log.has_tail() {
        if log.log_end_offset() != end_before {
            partition.watch_tail(log.log_end_offset());
            return;
        }

        reachable!("a partition calmed down with a tail");
        if let Err(error) = log.remove_tail().await {
            directory.fail(&format!("{}: {error}", partition.name));
            return;
        }
    }

    let stop_watching = |state: &mut State| {
        state.is_tail_watched = false;
        state.settings_after_tail.take()
    };
    if let Some(settings) = partition.state.with(stop_watching).await {
        partition.apply_settings(log, *settings).await;
    }
}
