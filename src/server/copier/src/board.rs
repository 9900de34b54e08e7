//! What the tasks have learned, for clients and metrics. It outlasts the tasks, but not the process.

use std::collections::BTreeMap;

use milena_broker::{MirrorStatus, Snapshot};
use milena_metrics::{Metric, Report};
use milena_mirror::{
    BrokerReport, Mirror, MirrorReport, PartitionReport, Phase, Progress, TopicReport, Trouble,
};
use milena_runtime::{Runtime, Shared};
use milena_types::{LeaderEpoch, NodeId, TopicIdPartition};

use crate::led::{Led, led_by};

const LAG: Metric = Metric::gauge(
    "milena_mirror_lag_offsets",
    "Offsets that the source had at its last answer and the copy lacks, in partitions led here",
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
pub(crate) struct Board {
    pub node: NodeId,
    partitions: Shared<BTreeMap<TopicIdPartition, Entry>>,
    problems: Shared<BTreeMap<String, Vec<String>>>,
}

#[derive(Default)]
pub(crate) struct Entry {
    epoch: LeaderEpoch,
    pub progress: Progress,
    /// The copy has all that the source had at this time.
    pub complete_at_ms: i64,
}

impl Board {
    pub fn new(runtime: &Runtime, node: NodeId) -> Board {
        Board {
            node,
            partitions: runtime.shared(BTreeMap::new()),
            problems: runtime.shared(BTreeMap::new()),
        }
    }

    pub fn entry<R>(&self, led: &Led, enter: impl FnOnce(&mut Entry) -> R) -> R {
        self.partitions.with_now(|all| {
            let entry = all.entry(led.partition.id).or_default();
            if entry.epoch != led.epoch {
                entry.epoch = led.epoch;
                entry.progress.is_checked = false;
                entry.progress.trouble = None;
            }
            enter(entry)
        })
    }

    /// Notes why `led` does not follow, and logs a stop once.
    pub fn trouble(&self, led: &Led, trouble: &Trouble) {
        let before = self.entry(led, |entry| {
            entry.progress.is_checked = false;
            entry.progress.trouble.replace(trouble.clone())
        });

        let partition = &led.partition.name;
        if trouble.is_stop() && before.as_ref() != Some(trouble) {
            tracing::error!(mirror = led.origin.mirror, %partition, "the copy is kept, and stops: {trouble}");
        } else {
            tracing::debug!(%partition, "the copy waits: {trouble}");
        }
    }

    /// Replaces the problems of a mirror, and logs the new ones.
    pub fn set_problems(&self, mirror: &str, problems: Vec<String>) {
        let before = self
            .problems
            .with_now(|all| all.insert(mirror.to_owned(), problems.clone()));
        let before = before.unwrap_or_default();
        for problem in problems.iter().filter(|problem| !before.contains(problem)) {
            tracing::warn!(mirror, "{problem}");
        }
    }

    /// Forgets what no longer holds when the tasks of a mirror end, and what was deleted.
    pub fn forget(&self, snapshot: &Snapshot, mirror: &str) {
        self.problems.with_now(|all| all.remove(mirror));
        for led in led_by(self.node, snapshot, mirror).values() {
            self.entry(led, |entry| entry.progress.is_checked = false);
        }
        self.partitions
            .with_now(|all| all.retain(|id, _| snapshot.image.origin(id.topic_id).is_some()));
    }

    fn of_mirror(&self, snapshot: &Snapshot, name: &str, mirror: Mirror) -> MirrorReport {
        let led = led_by(self.node, snapshot, name);

        let mut topics = BTreeMap::new();
        for (topic, origin) in snapshot.image.copies(name) {
            let partitions = topic.partitions.keys().map(|index| {
                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: *index,
                };
                self.of_partition(led.get(&id)?)
            });
            let report = TopicReport {
                id: topic.id.to_string(),
                origin,
                partitions: partitions.collect(),
            };
            topics.insert(topic.name.to_string(), report);
        }

        let problems = self.problems.with_now(|all| all.get(name).cloned());
        MirrorReport {
            mirror,
            problems: problems.unwrap_or_default(),
            acls: snapshot.image.mirror_acls(name).into_iter().collect(),
            topics,
        }
    }

    fn of_partition(&self, led: &Led) -> Option<PartitionReport> {
        let position = led.position().ok()?;
        let mut progress = self.entry(led, |entry| entry.progress.clone());
        if let Some(offset) = led.state.differs_at {
            progress.trouble = Some(Trouble::Differs(offset));
        }

        Some(PartitionReport {
            leader_epoch: led.epoch.get(),
            start: position.start.get(),
            committed: position.committed.get(),
            end: position.end.get(),
            state: led.state.clone(),
            progress,
        })
    }
}

impl MirrorStatus for Board {
    fn report(&self, snapshot: &Snapshot) -> BrokerReport {
        let mut mirrors = BTreeMap::new();
        for (name, mirror) in snapshot.image.mirrors() {
            mirrors.insert(name.to_owned(), self.of_mirror(snapshot, name, mirror));
        }
        BrokerReport {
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
            let mut troubles = Vec::new();
            for (topic, copy) in &report.topics {
                let led = || copy.partitions.iter().flatten();
                let lag = led()
                    .filter_map(PartitionReport::lag)
                    .fold(0, i64::saturating_add);
                metrics.add(&LAG, &[mirror, ("topic", topic.as_str())], lag);
                troubles.extend(led().filter_map(|led| led.progress.trouble.as_ref()));
            }

            let stopped = troubles.iter().filter(|trouble| trouble.is_stop()).count();
            metrics.add(&STOPPED, &[mirror], stopped);
            metrics.add(&WAITING, &[mirror], troubles.len() - stopped);
            metrics.add(&PROBLEMS, &[mirror], report.problems.len());
        }
    }
}
