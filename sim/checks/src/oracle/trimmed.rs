//! Which records may have been deleted: below a log start that was requested, or any of a topic
//! with retention. Nothing else may be missing.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;

use crate::observation::Observation;
use crate::plan::{Plan, PlanPartition};

/// Which records may have been deleted.
pub(super) struct Trimmed {
    /// The largest offset below which deletion was requested, acknowledged or not.
    requested_below: BTreeMap<PlanPartition, Offset>,
    /// The topics with retention.
    retained: BTreeSet<u16>,
}

impl Trimmed {
    pub(super) fn new(plan: &Plan) -> Trimmed {
        let topics = (0..)
            .zip(&plan.topics)
            .filter(|(_, topic)| topic.has_retention());
        Trimmed {
            requested_below: BTreeMap::new(),
            retained: topics.map(|(index, _)| index).collect(),
        }
    }

    /// Takes requests for deletion into account.
    pub(super) fn observe(&mut self, seen: &Observation) {
        if let Observation::DeleteAsked { tp, to } = seen {
            let most = self.requested_below.entry(*tp).or_insert(*to);
            *most = (*most).max(*to);
        }
    }

    /// Whether retention deletes from `tp`.
    pub(super) fn is_retained(&self, tp: PlanPartition) -> bool {
        self.retained.contains(&tp.topic)
    }

    /// The largest offset below which deletion was requested.
    pub(super) fn requested_below(&self, tp: PlanPartition) -> Offset {
        self.requested_below
            .get(&tp)
            .copied()
            .unwrap_or(Offset::ZERO)
    }

    /// Records below this offset may have been deleted, whatever the log start is.
    pub(super) fn deletable_below(&self, tp: PlanPartition) -> Offset {
        if self.is_retained(tp) {
            Offset(i64::MAX)
        } else {
            self.requested_below(tp)
        }
    }

    /// Whether the record at `offset` may be gone.
    pub(super) fn may_be_gone(&self, tp: PlanPartition, offset: Offset) -> bool {
        offset < self.deletable_below(tp)
    }

    /// Records below this offset may have been deleted from a log that starts at `start`.
    pub(super) fn below(&self, tp: PlanPartition, start: Offset) -> Offset {
        if self.is_retained(tp) {
            start
        } else {
            start.min(self.requested_below(tp))
        }
    }
}
