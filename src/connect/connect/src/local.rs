//! What only this worker knows: its place in the group, the tasks that run, and what they report.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_connect_api::Measurement;
use milena_metrics::Counter;
use milena_runtime::{Runtime, Shared, Signal, select};
use milena_types::Instant;

use crate::assignment::{Assignment, TaskId};
use crate::store::Entry;
use crate::store::configs::Target;
use crate::store::statuses::{self, Phase, Status, Statuses};

#[derive(Default)]
pub(crate) struct Local {
    /// `None` while the group may have given its tasks to others.
    pub membership: Option<Arc<Membership>>,
    pub running: BTreeMap<TaskId, Running>,
    pub reports: Reports,
    pub has_joined: bool,
    pub is_stopping: bool,
    /// Whether it is joining its group, for the first time or again.
    pub is_rebalancing: bool,
    pub rebalances: u64,
}

/// The result of a rebalance.
pub(crate) struct Membership {
    pub generation: i32,
    pub is_leader: bool,
    pub own: BTreeSet<TaskId>,
    pub assignment: Assignment,
    /// The version of the configurations up to which changes need no further rebalance.
    pub version: i64,
}

/// A task that has not ended.
pub(crate) struct Running {
    pub version: i64,
    pub target: Target,
    pub stop: Arc<Stop>,
    pub counters: Arc<TaskCounters>,
    /// What the monitor of its connector has last measured.
    pub measurements: Vec<Measurement>,
}

/// The records of a task since this worker has started it. One that is repeated counts again.
#[derive(Default)]
pub(crate) struct TaskCounters {
    /// From the source, or for a sink from Kafka.
    pub read: Counter,
    /// Committed to Kafka, or taken by the sink.
    pub written: Counter,
    /// Records that a converter, a transform or the sink has finally refused.
    pub errors: Counter,
    /// The errors that `errors.tolerance` has let pass.
    pub skipped: Counter,
    /// Attempts of a converter that were followed by another one.
    pub retries: Counter,
    pub dead_letters: Counter,
    /// How often the task has opened again after a temporary failure.
    pub restarts: Counter,
}

/// The request to a task to end.
pub(crate) struct Stop {
    is_requested: Shared<bool>,
    signal: Signal,
}

impl Stop {
    pub fn new(runtime: &Runtime) -> Arc<Stop> {
        Arc::new(Stop {
            is_requested: runtime.shared(false),
            signal: Signal::new(),
        })
    }

    pub fn request(&self) {
        self.is_requested.with_now(|flag| *flag = true);
        self.signal.raise();
    }

    pub fn is_requested(&self) -> bool {
        self.is_requested.with_now(|flag| *flag)
    }

    pub async fn requested(&self) {
        self.signal.until(|| self.is_requested()).await;
    }

    /// The result of `future`, or `None` if it was dropped because of the request.
    pub async fn unless<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        select! {
            () = self.requested() => None,
            result = future => Some(result),
        }
    }
}

/// What the tasks of this worker report.
#[derive(Default)]
pub(crate) struct Reports {
    tasks: BTreeMap<TaskId, Status>,
    /// The tasks whose log does not yet continue that of their last owner.
    new: BTreeSet<TaskId>,
    /// The failing tasks that work again, and when they count as recovered even without a commit.
    recovering: BTreeMap<TaskId, Instant>,
    /// The pairs of connector and topic that the status topic does not list yet, each with the
    /// number of a task that uses the topic.
    pub topics: BTreeMap<(String, String), usize>,
    /// Whether the reporter should write at once.
    pub is_urgent: bool,
    /// Whether the reporter should write at its next interval.
    pub has_changed: bool,
}

impl Reports {
    pub fn add(&mut self, id: &TaskId, worker_id: &str) {
        if self.tasks.contains_key(id) {
            return;
        }

        let status = Status {
            worker_id: worker_id.to_owned(),
            ..Status::default()
        };
        self.tasks.insert(id.clone(), status);
        self.new.insert(id.clone());
    }

    pub fn retain(&mut self, keep: impl Fn(&TaskId) -> bool) {
        self.tasks.retain(|id, _| keep(id));
        self.recovering.retain(|id, _| keep(id));
        self.new.retain(keep);
    }

    pub fn status(&self, id: &TaskId) -> Option<&Status> {
        self.tasks.get(id)
    }

    pub fn set(&mut self, id: &TaskId, state: Phase, trace: Option<String>) {
        if let Some(status) = self.tasks.get_mut(id) {
            self.is_urgent |= status.state != state || status.trace != trace;
            status.state = state;
            status.trace = trace;
            status.progress = None;
        }
        if matches!(state, Phase::Paused | Phase::Failed) {
            self.end_failures(id);
        }
    }

    pub fn set_progress(&mut self, id: &TaskId, progress: String) {
        if let Some(status) = self.tasks.get_mut(id) {
            status.progress = Some(progress);
            self.has_changed = true;
        }
    }

    /// Returns the warnings that the task had before.
    pub fn set_warnings(&mut self, id: &TaskId, warnings: Vec<String>) -> Vec<String> {
        let Some(status) = self.tasks.get_mut(id) else {
            return Vec::new();
        };
        self.is_urgent |= status.warnings != warnings;
        std::mem::replace(&mut status.warnings, warnings)
    }

    /// The task has failed at `time`, and will try again.
    pub fn note_failure(&mut self, id: &TaskId, time: i64) {
        self.recovering.remove(id);
        if let Some(status) = self.tasks.get_mut(id) {
            status.failing_since.get_or_insert(time);
            self.has_changed = true;
        }
    }

    pub fn end_failures(&mut self, id: &TaskId) {
        if let Some(status) = self.tasks.get_mut(id) {
            self.has_changed |= status.failing_since.take().is_some();
        }
    }

    /// Unless it fails again, the task has recovered at `deadline`. An idle task commits nothing.
    pub fn begin_recovery(&mut self, id: &TaskId, deadline: Instant) {
        self.recovering.insert(id.clone(), deadline);
    }

    /// The task has work, so only a commit shows that it has recovered.
    pub fn cancel_recovery(&mut self, id: &TaskId) {
        self.recovering.remove(id);
    }

    pub fn finish_recoveries(&mut self, now: Instant) {
        let recovered = self
            .recovering
            .extract_if(.., |_, deadline| *deadline <= now);
        for (id, _) in Vec::from_iter(recovered) {
            self.end_failures(&id);
        }
    }

    pub fn log(&mut self, id: &TaskId, time: i64, message: String) {
        if let Some(status) = self.tasks.get_mut(id) {
            status.append(time, message);
            self.has_changed = true;
        }
    }

    /// The records that make `stored` agree with the reports of the tasks that `membership`
    /// assigns.
    pub fn differences(
        &mut self,
        stored: &Statuses,
        membership: &Membership,
        now: i64,
    ) -> Vec<Entry> {
        let mut entries = Vec::new();
        for (id, status) in &mut self.tasks {
            if !membership.own.contains(id) {
                continue;
            }

            // The first report of a task continues the log of its last owner.
            let stored = stored.tasks.get(id);
            let is_new = self.new.remove(id);
            if is_new && let Some(stored) = stored {
                if status.state == Phase::Unassigned || status.failing_since.is_some() {
                    status.failing_since = stored.failing_since.or(status.failing_since);
                }

                let own_lines = std::mem::replace(&mut status.log, stored.log.clone());
                for line in own_lines {
                    status.append(line.time, line.message);
                }
            }

            if stored != Some(status) {
                entries.push(statuses::task(id, Some(status), membership.generation));
            }
        }

        for (pair, task) in std::mem::take(&mut self.topics) {
            if !stored.topics.contains(&pair) {
                let (connector, topic) = &pair;
                entries.push(statuses::topic(connector, topic, Some((task, now))));
            }
        }

        entries
    }
}
