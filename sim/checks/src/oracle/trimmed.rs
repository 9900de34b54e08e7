//! Which records may have been deleted: those below a log start that a client has requested, or that
//! retention has reached. Nothing else may be missing.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::Observation;
use crate::plan::{Plan, PlanPartition};

/// Which records may have been deleted.
pub(super) struct Trimmed {
    /// The largest offset below which deletion was requested, acknowledged or not.
    requested_below: BTreeMap<PlanPartition, Offset>,
    excuses: Arc<Excuses>,
}

impl Trimmed {
    pub(super) fn new(plan: &Plan) -> Trimmed {
        Trimmed {
            requested_below: BTreeMap::new(),
            excuses: Arc::new(Excuses::none(plan)),
        }
    }

    /// Takes what retention has deleted so far.
    pub(super) fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.excuses = excuses.clone();
    }

    /// Takes requests for deletion into account.
    pub(super) fn observe(&mut self, seen: &Observation) {
        if let Observation::DeleteAsked { tp, to } = seen {
            let most = self.requested_below.entry(*tp).or_insert(*to);
            *most = (*most).max(*to);
        }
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
        self.requested_below(tp).max(self.excuses.expired_below(tp))
    }

    /// Whether the record at `offset` may be gone.
    pub(super) fn may_be_gone(&self, tp: PlanPartition, offset: Offset) -> bool {
        offset < self.deletable_below(tp)
    }

    /// Records below this offset may have been deleted from a log that starts at `start`.
    pub(super) fn below(&self, tp: PlanPartition, start: Offset) -> Offset {
        start.min(self.deletable_below(tp))
    }
}
