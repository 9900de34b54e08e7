//! What an instance reports about itself.

use std::collections::BTreeMap;

use milena_client::TaskId;
use milena_streams_core::Counters;

/// What an instance is doing.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum Status {
    /// It joins its group, or some of its tasks are being restored. Its other tasks run.
    #[default]
    Rebalancing,
    /// All its tasks run.
    Running,
    /// It keeps its tasks, but processes nothing.
    Paused,
    /// It was closed or has failed.
    Stopped,
}

/// What a task or a store is used for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// It processes records, so its stores have every committed change.
    Active,
    /// It reads its changelogs before it becomes active. Its stores may be far behind.
    Restoring,
    /// It follows the changelogs of an active task elsewhere.
    Standby,
    /// The store of a global table, which follows its topic.
    Global,
}

/// The state of an instance at one moment. Counts are since its start, and include work that was
/// aborted.
#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct Metrics {
    /// What it is doing.
    pub status: Status,
    /// Its tasks.
    pub tasks: BTreeMap<TaskId, TaskMetrics>,
    /// Its stores, as `0_3.counts` or `global.prices`.
    pub stores: BTreeMap<String, StoreMetrics>,
    /// The records that were processed, skipped or failed, also by tasks that are gone.
    pub records: Counters,
    /// Successful commits.
    pub commits: u64,
    /// How often a thread dropped its uncommitted work and started its tasks again.
    pub aborts: u64,
    /// Records that were read from changelogs and the topics of global tables.
    pub restored: u64,
    /// The bytes of memory for committed state and its indexes.
    pub state_memory_bytes: usize,
}

/// The state of a task.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TaskMetrics {
    /// The number of its thread, from 1.
    pub thread: usize,
    /// What it does.
    pub role: Role,
    /// Its records, since it last started.
    pub records: Counters,
    /// The offsets that an active task has yet to read, as of its last fetches.
    pub lag: Option<u64>,
}

/// The state of one partition of a store.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StoreMetrics {
    /// What it is used for.
    pub role: Role,
    /// The committed changes that are not on the disk yet.
    pub memory_bytes: usize,
    /// The size of its files.
    pub disk_bytes: u64,
    /// The offsets of its changelog that it has yet to read, as of the last fetch.
    pub lag: u64,
}

/// What one thread has last reported.
#[derive(Clone, Default)]
pub(crate) struct ThreadReport {
    /// It knows its tasks, and all of them run.
    pub(crate) is_running: bool,
    pub(crate) tasks: BTreeMap<TaskId, TaskMetrics>,
    /// The records of tasks that are gone.
    pub(crate) retired: Counters,
    pub(crate) commits: u64,
    pub(crate) aborts: u64,
}

/// What the parts of an instance have reported.
#[derive(Default)]
pub(crate) struct Reports {
    pub(crate) threads: Vec<ThreadReport>,
    pub(crate) restored: u64,
    /// Records of global tables that were skipped.
    pub(crate) unparsed: u64,
    pub(crate) loaded_globals: usize,
}

impl Reports {
    pub(crate) fn is_running(&self) -> bool {
        self.threads.iter().all(|thread| thread.is_running)
    }

    /// The sums of all threads.
    pub(crate) fn totals(&self) -> Metrics {
        let mut metrics = Metrics {
            restored: self.restored,
            ..Metrics::default()
        };
        metrics.records.deserialization_errors = self.unparsed;

        for thread in &self.threads {
            metrics.tasks.extend(thread.tasks.clone());
            metrics.records += thread.retired;
            for task in thread.tasks.values() {
                metrics.records += task.records;
            }
            metrics.commits += thread.commits;
            metrics.aborts += thread.aborts;
        }

        metrics
    }
}
