//! The auditor of all coordinators. It remembers every record that they write, so that a loaded
//! state can be compared with the whole history, and it reports these comparisons to the judge.

use std::collections::BTreeMap;

use milena_broker::{CoordinatorEntry, CoordinatorStep, Leadership};
use milena_types::{LeaderEpoch, Offset};
use milena_world::Node;

use super::Cluster;
use crate::observation::{Observation, OfCoordinator};

/// Follows the steps of all coordinators of a cluster.
pub struct CoordinatorAudit {
    cluster: Cluster,
    /// The log that each coordinator has loaded and written, without compaction: an entry for each
    /// offset from 0 on.
    logs: BTreeMap<Leadership, Vec<CoordinatorEntry>>,
}

impl CoordinatorAudit {
    /// For a cluster that has not started yet.
    pub fn new(cluster: &Cluster) -> CoordinatorAudit {
        CoordinatorAudit {
            cluster: cluster.clone(),
            logs: BTreeMap::new(),
        }
    }

    /// Takes a step of a coordinator on `node`.
    pub fn follow(&mut self, node: &Node, leadership: &Leadership, step: &CoordinatorStep) {
        let is_host = |member: &Cluster| member.node.index() == node.index();
        let Some(host) = self.cluster.members().find(is_host) else {
            return;
        };
        let report = |what| {
            let partition = leadership.partition.clone();
            host.observe(&Observation::Coordinator { partition, what });
        };

        match step {
            CoordinatorStep::Loaded {
                end,
                last_epoch,
                compare,
            } => {
                report(OfCoordinator::Loaded { end: *end });
                let Some(history) = self.history(leadership, *end, *last_epoch) else {
                    self.logs.remove(leadership);
                    return;
                };

                match compare(&history) {
                    Ok(()) => host.did("compared a loaded coordinator with its history"),
                    Err(difference) => report(OfCoordinator::Differs {
                        is_loaded: true,
                        difference,
                    }),
                }
                self.logs.insert(leadership.clone(), history);
            }
            CoordinatorStep::Writes(entries) => {
                if let Some(log) = self.logs.get_mut(leadership) {
                    log.extend_from_slice(entries);
                }
            }
            CoordinatorStep::Appended(_) => {}
            CoordinatorStep::Displaced => _ = self.logs.remove(leadership),
            CoordinatorStep::Differs(difference) => report(OfCoordinator::Differs {
                is_loaded: false,
                difference: difference.clone(),
            }),
        }
    }

    /// The entries below `end` of a log whose last record has `last_epoch`, if they are known.
    fn history(
        &self,
        leadership: &Leadership,
        end: Offset,
        last_epoch: Option<LeaderEpoch>,
    ) -> Option<Vec<CoordinatorEntry>> {
        if end == Offset::ZERO {
            return Some(Vec::new());
        }

        // Two logs that have a record of one leader epoch at one offset are equal up to there.
        let writer = Leadership {
            epoch: last_epoch?,
            ..leadership.clone()
        };
        Some(self.logs.get(&writer)?.get(..end.get() as usize)?.to_vec())
    }
}
