//! What the tasks have learned, for clients and metrics. It outlasts the tasks, but not the process.

use std::collections::BTreeMap;

use milena_broker::{MirrorStatus, Snapshot};
use milena_metrics::{Metric, Report};
use milena_mirror_requests::groups::Written;
use milena_mirror_rules::{
    BrokerReport, CopyError, Mirror, MirrorReport, PartitionReport, Phase, Problem, Progress,
    TopicReport,
};
use milena_runtime::{Runtime, Shared};
use milena_types::{LeaderEpoch, NodeId, TopicIdPartition};

use crate::leader::{LeaderPartition, led_by};

/// The name that users give in `RUST_LOG`.
const LOGGER: &str = "milena_copier::status";

const LAG: Metric = Metric::gauge(
    "milena_mirror_lag_offsets",
    "Offsets that the source had at its last answer and the copy lacks, in partitions led here",
);
const LAG_TIME: Metric = Metric::gauge(
    "milena_mirror_lag_seconds",
    "The longest time since a partition led here was known to have all records of its source",
);
const PAUSED: Metric = Metric::gauge(
    "milena_mirror_paused",
    "Whether the mirror is in a phase in which nothing follows",
);
const STOPPED: Metric = Metric::gauge(
    "milena_mirror_stopped_partitions",
    "Partitions led here that do not follow their source until a user acts",
);
const WAITING: Metric = Metric::gauge(
    "milena_mirror_waiting_partitions",
    "Partitions led here that cannot read their source or write their copy",
);
const PROBLEMS: Metric = Metric::gauge(
    "milena_mirror_problems",
    "Reasons why topics, settings, groups or ACLs do not follow",
);

/// Clones share their content.
#[derive(Clone)]
pub(crate) struct StatusTable {
    pub node: NodeId,
    runtime: Runtime,
    partitions: Shared<BTreeMap<TopicIdPartition, Entry>>,
    problems: Shared<BTreeMap<String, Vec<Problem>>>,
    written: Shared<BTreeMap<String, Written>>,
}

#[derive(Default)]
pub(crate) struct Entry {
    epoch: LeaderEpoch,
    pub progress: Progress,
    /// The copy has all tombstones from before this time that concern its keys.
    pub has_tombstones_at_ms: i64,
    /// The shortest `delete.retention.ms` that was seen since the copy was last complete.
    pub tombstone_ms: Option<i64>,
}

impl StatusTable {
    pub fn new(runtime: &Runtime, node: NodeId) -> StatusTable {
        StatusTable {
            node,
            partitions: runtime.shared(BTreeMap::new()),
            problems: runtime.shared(BTreeMap::new()),
            written: runtime.shared(BTreeMap::new()),
            runtime: runtime.clone(),
        }
    }

    pub fn entry<R>(&self, leader: &LeaderPartition, enter: impl FnOnce(&mut Entry) -> R) -> R {
        self.partitions.with_now(|all| {
            let entry = all.entry(leader.partition.id).or_default();
            if entry.epoch != leader.epoch {
                entry.epoch = leader.epoch;
                entry.progress.is_checked = false;
                entry.progress.error = None;
            }
            enter(entry)
        })
    }

    /// Notes why `leader` does not follow, and logs a stop once.
    pub fn set_error(&self, leader: &LeaderPartition, error: &CopyError) {
        let before = self.entry(leader, |entry| {
            entry.progress.is_checked = false;
            entry.progress.error.replace(error.clone())
        });

        let partition = &leader.partition.name;
        if error.is_stop() && before.as_ref() != Some(error) {
            tracing::error!(target: LOGGER, mirror = leader.origin.mirror, %partition, "the copy is kept, and stops: {error}");
        } else {
            tracing::debug!(target: LOGGER, %partition, "the copy waits: {error}");
        }
    }

    /// Replaces the problems of a mirror, and logs the new ones.
    pub fn set_problems(&self, mirror: &str, problems: Vec<Problem>) {
        let before = self
            .problems
            .with_now(|all| all.insert(mirror.to_owned(), problems.clone()));
        let before = before.unwrap_or_default();
        for problem in problems.iter().filter(|problem| !before.contains(problem)) {
            tracing::warn!(target: LOGGER, mirror, "{}", problem.text);
        }
    }

    /// The offsets that this broker has given to groups.
    pub fn written(&self, mirror: &str) -> Written {
        self.written
            .with_now(|all| all.get(mirror).cloned())
            .unwrap_or_default()
    }

    pub fn set_written(&self, mirror: &str, written: Written) {
        self.written
            .with_now(|all| all.insert(mirror.to_owned(), written));
    }

    /// Forgets what no longer holds when the tasks of a mirror end, and what was deleted.
    pub fn forget(&self, snapshot: &Snapshot, mirror: &str) {
        self.problems.with_now(|all| all.remove(mirror));
        self.written
            .with_now(|all| all.retain(|name, _| snapshot.image.mirror(name).is_some()));
        for leader in led_by(self.node, snapshot, mirror, None).values() {
            self.entry(leader, |entry| entry.progress.is_checked = false);
        }
        self.partitions
            .with_now(|all| all.retain(|id, _| snapshot.image.origin(id.topic_id).is_some()));
    }

    fn of_mirror(&self, snapshot: &Snapshot, name: &str, mirror: &Mirror) -> MirrorReport {
        let leaders = led_by(self.node, snapshot, name, None);
        let last_known = snapshot.image.last_known(name);

        let mut topics = BTreeMap::new();
        for (topic, origin) in snapshot.image.copies(name) {
            let stored_ms = last_known.complete_at(&topic.id.to_string());
            let partitions = topic.partitions.keys().map(|index| {
                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: *index,
                };
                self.of_partition(leaders.get(&id)?, stored_ms)
            });
            let report = TopicReport {
                id: topic.id.to_string(),
                origin: origin.clone(),
                partitions: partitions.collect(),
            };
            topics.insert(topic.name.to_string(), report);
        }

        let mut problems = match mirror.phase {
            Phase::Following => self
                .problems
                .with_now(|all| all.get(name).cloned())
                .unwrap_or_else(|| last_known.typed_problems()),
            Phase::CutOver => Vec::new(),
            _ => last_known.typed_problems(),
        };
        for topic in snapshot.image.unreadable_copies(name) {
            problems.push(Problem::stuck(format!(
                "the stored state of the copy {} cannot be read, so it stays read-only",
                topic.name
            )));
        }

        let (problems, problem_kinds) = Problem::to_lists(problems);
        MirrorReport {
            mirror: mirror.clone(),
            problems,
            problem_kinds,
            last_known: (*last_known).clone(),
            retired: snapshot.image.retired_copies(name).into_iter().collect(),
            acls: snapshot.image.mirror_acls(name).into_iter().collect(),
            topics,
        }
    }

    fn of_partition(&self, leader: &LeaderPartition, stored_ms: i64) -> Option<PartitionReport> {
        let position = leader.position().ok()?;
        let mut progress = self.entry(leader, |entry| entry.progress.clone());
        if let Some(offset) = leader.state.differs_at {
            progress.error = Some(CopyError::Differs(offset));
        }

        // The stored time may be from before this copy existed.
        if stored_ms >= leader.origin.since_ms {
            progress.complete_at_ms = progress.complete_at_ms.max(stored_ms);
        }
        if leader.state.cut.is_none() {
            let since = progress.complete_at_ms.max(leader.origin.since_ms);
            progress.lag_ms = Some(self.runtime.clock.wall().get().saturating_sub(since).max(0));
        }

        Some(PartitionReport {
            leader_epoch: leader.epoch.get(),
            start: position.start.get(),
            committed: position.committed.get(),
            end: position.end.get(),
            state: leader.state.clone(),
            progress,
        })
    }
}

impl MirrorStatus for StatusTable {
    fn report(&self, snapshot: &Snapshot) -> BrokerReport {
        let mut mirrors = BTreeMap::new();
        for (name, mirror) in snapshot.image.mirrors() {
            mirrors.insert(name.to_owned(), self.of_mirror(snapshot, name, mirror));
        }
        BrokerReport {
            unreadable: snapshot.image.unreadable_mirrors(),
            metadata_offset: snapshot.image.next_offset().get(),
            mirrors,
        }
    }

    fn report_metrics(&self, snapshot: &Snapshot, metrics: &mut Report) {
        for (name, report) in &self.report(snapshot).mirrors {
            if report.mirror.phase == Phase::CutOver {
                continue;
            }

            let mirror = ("mirror", name.as_str());
            let mut errors = Vec::new();
            for (topic, copy) in &report.read_only().topics {
                let reports = || copy.partitions.iter().flatten();
                let lag = reports()
                    .filter_map(PartitionReport::lag)
                    .fold(0, i64::saturating_add);
                metrics.add(&LAG, &[mirror, ("topic", topic.as_str())], lag);
                if let Some(lag_ms) = reports().filter_map(|leader| leader.progress.lag_ms).max() {
                    metrics.add(
                        &LAG_TIME,
                        &[mirror, ("topic", topic.as_str())],
                        lag_ms / 1_000,
                    );
                }
                errors.extend(reports().filter_map(|leader| leader.progress.error.clone()));
            }

            let stopped = errors.iter().filter(|error| error.is_stop()).count();
            metrics.add(&PAUSED, &[mirror], report.mirror.phase != Phase::Following);
            metrics.add(&STOPPED, &[mirror], stopped);
            metrics.add(&WAITING, &[mirror], errors.len() - stopped);
            metrics.add(&PROBLEMS, &[mirror], report.problems.len());
        }
    }
}
