//! Removes the zeroes behind the last batch once a log is no longer written fast. They do no harm
//! here, but a tool such as `kafka-dump-log` takes them for damage.

use std::sync::{Arc, Weak};
use std::time::Duration;

use milena_log::Log;
use milena_probe::reachable;
use milena_runtime::{Lane, Runtime};

use crate::partition::Partition;

/// Padding that appends have not used up in this time is removed.
const CALM_AFTER: Duration = Duration::from_secs(1);

impl Partition {
    /// Makes sure that a task watches the padding of `log`, if it has any.
    pub(crate) fn watch_padding(self: &Arc<Partition>, log: &Log) {
        let Some(len) = log.padded_len() else {
            return;
        };

        if !self.set_padding_watched(true) {
            let task = remove_when_calm(self.runtime.clone(), Arc::downgrade(self), len);
            self.runtime.spawn(Lane::Data, "padding", task);
        }
    }

    /// Returns the value before. The writer must be locked.
    fn set_padding_watched(&self, is_watched: bool) -> bool {
        self.state
            .with_now(|state| std::mem::replace(&mut state.is_padding_watched, is_watched))
    }
}

async fn remove_when_calm(runtime: Runtime, partition: Weak<Partition>, len_before: u64) {
    runtime.sleep(CALM_AFTER).await;
    let Some(partition) = partition.upgrade() else {
        return;
    };

    let mut writer = partition.writer.lock().await;
    partition.set_padding_watched(false);
    let directory = partition.directory();
    let Some(log) = writer.as_mut().filter(|_| !directory.has_failed()) else {
        return;
    };

    if log.padded_len() != Some(len_before) {
        partition.watch_padding(log);
        return;
    }

    reachable!("a partition calmed down with padding");
    if let Err(error) = log.remove_padding().await {
        directory.fail(&format!("{}: {error}", partition.name));
    }
}
