//! Whether a reply may be outdated. A silent leader is replaced and goes on answering clients until
//! it hears of the new one, and brokers learn one after the other what the controller decided.
//! After the cluster has settled, a reply may lack only what changed later.

use crate::excuses::Excuses;
use crate::observation::Observation;
use crate::plan::Plan;

/// Whether replies may be outdated.
pub(super) struct Leaders {
    may_differ: bool,
    /// Since when all nodes know the leaders.
    settled: Option<u64>,
}

impl Leaders {
    /// For replies of partition leaders.
    pub(super) fn of_partitions() -> Leaders {
        Leaders {
            may_differ: false,
            settled: None,
        }
    }

    /// For replies of any broker about metadata.
    pub(super) fn of_metadata(plan: &Plan) -> Leaders {
        Leaders {
            may_differ: plan.nodes > 1,
            settled: None,
        }
    }

    pub(super) fn excuse(&mut self, excuses: &Excuses) {
        self.may_differ |= excuses.has_had_two_leaders();
    }

    pub(super) fn observe(&mut self, seen: &Observation, tick: u64) {
        if matches!(seen, Observation::Settled) {
            self.settled.get_or_insert(tick);
        }
    }

    /// Whether there are several brokers and they have settled, so that nothing waits until all
    /// know of a new change.
    pub(super) fn have_settled(&self) -> bool {
        self.may_differ && self.settled.is_some()
    }

    /// Whether the reply to a request at `asked` may be outdated.
    pub(super) fn may_be_old(&self, asked: u64) -> bool {
        self.may_differ && self.settled.is_none_or(|settled| asked < settled)
    }
}
