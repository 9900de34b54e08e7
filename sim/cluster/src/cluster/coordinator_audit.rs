//! The auditor of all coordinators. It remembers every record that they write, so that a loaded
//! state can be compared with the whole history, and it reports comparisons and removed offsets to
//! the judge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use milena_broker::{Audited, Auditor, CoordinatorEntry, Leadership};
use milena_runtime::Runtime;
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_types::{LeaderEpoch, Offset};

use super::Cluster;
use super::removed_offsets::{records_in, removed_by, use_of};
use super::share_traffic::released;
use crate::observation::{Observation, OfCoordinator, RemovedOffset};
use crate::plan::queues::{self, Queue};

/// The log that each coordinator has loaded and written, without compaction: an entry for each
/// offset from 0 on. Clones share the logs.
#[derive(Clone, Default)]
pub(super) struct WrittenLogs(Arc<Mutex<Logs>>);

type Logs = BTreeMap<Leadership, Vec<CoordinatorEntry>>;

impl WrittenLogs {
    /// The auditor of the process of `node` that runs on `runtime`.
    pub(super) fn auditor(&self, node: Cluster, runtime: Runtime) -> Arc<dyn Auditor> {
        Arc::new(NodeAuditor {
            logs: self.clone(),
            queues: node.plan.queues(),
            node,
            runtime,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Logs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct NodeAuditor {
    logs: WrittenLogs,
    /// The queues whose stored releases are reported too.
    queues: Vec<Queue>,
    node: Cluster,
    runtime: Runtime,
}

impl NodeAuditor {
    fn report(&self, leadership: &Leadership, what: OfCoordinator) {
        let partition = leadership.partition.clone();
        self.node
            .observe(&Observation::Coordinator { partition, what });
    }

    /// Reports the offsets that a group coordinator removes with `entries`.
    fn report_removals(&self, leadership: &Leadership, entries: &[CoordinatorEntry]) {
        let keys = removed_by(entries);
        if keys.is_empty() {
            return;
        }
        let Some(records) = self.logs.lock().get(leadership).map(|log| records_in(log)) else {
            return;
        };

        for key in keys {
            let Some(used) = use_of(&key, &records) else {
                continue;
            };
            let removed = RemovedOffset {
                group: key.group,
                topic: key.topic,
                partition: key.partition,
                at: self.node.world.now(),
                wall: self.runtime.now().wall,
                used,
            };
            self.report(leadership, OfCoordinator::Removes(removed));
            self.node.did("checked the removal of an offset");
        }
    }
}

impl fmt::Debug for NodeAuditor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the simulator's auditor")
    }
}

impl Auditor for NodeAuditor {
    fn loaded(
        &self,
        leadership: &Leadership,
        end: Offset,
        last_epoch: Option<LeaderEpoch>,
    ) -> Option<Vec<CoordinatorEntry>> {
        self.report(leadership, OfCoordinator::Loaded { end });

        // Two logs that have a record of one leader epoch at one offset are equal up to there.
        let mut logs = self.logs.lock();
        let history = match last_epoch {
            _ if end == Offset::ZERO => Some(Vec::new()),
            Some(epoch) => {
                let writer = Leadership {
                    epoch,
                    ..leadership.clone()
                };
                let written = logs.get(&writer);
                written.and_then(|log| Some(log.get(..end.get() as usize)?.to_vec()))
            }
            None => None,
        };

        match &history {
            Some(history) => logs.insert(leadership.clone(), history.clone()),
            None => logs.remove(leadership),
        };
        history
    }

    fn writes(&self, leadership: &Leadership, entries: &[CoordinatorEntry]) {
        if leadership.partition.starts_with(CONSUMER_OFFSETS) {
            self.report_removals(leadership, entries);
        }
        if let Some(log) = self.logs.lock().get_mut(leadership) {
            log.extend_from_slice(entries);
        }

        if leadership.partition.starts_with(queues::STATE_TOPIC) {
            for what in entries.iter().filter_map(|one| released(&self.queues, one)) {
                self.node.observe(&Observation::Queue(what));
            }
        }
    }

    fn displaced(&self, leadership: &Leadership) {
        self.logs.lock().remove(leadership);
    }

    fn compared(&self, leadership: &Leadership, state: Audited, result: Result<(), String>) {
        match (state, result) {
            (state, Err(difference)) => {
                let is_loaded = state == Audited::Loaded;
                let what = OfCoordinator::Differs {
                    is_loaded,
                    difference,
                };
                self.report(leadership, what);
            }
            (Audited::Loaded, Ok(())) => self
                .node
                .did("compared a loaded coordinator with its history"),
            // There is one for almost every request, which would fill the trace.
            (Audited::Live, Ok(())) => {}
        }
    }
}
