//! What the models of coordinators share. Each begins when its coordinator has loaded, and then
//! judges every [`Decision`].

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::{CoordinatorStep, Decision, Leadership};
use milena_group::{Cluster, GroupsOutcome};
use milena_types::Offset;

use crate::oracle::Audit;
use crate::oracle::state::written::Batches;

pub(in crate::oracle) type GroupDecision = Decision<milena_group::Request, GroupsOutcome>;

/// The model of one coordinator, from its load on.
pub(super) trait Model: Sized {
    /// The state that the coordinator shows.
    type Core: 'static;
    /// Its kind of [`Decision`].
    type Decision: 'static;
    /// What a wrong decision is reported with.
    type Problem;

    /// The model after `log`, which has every batch that was ever written. `None` if the model needs
    /// that log and it is not known, as in a cluster that was restored.
    fn load(log: Option<&Batches>) -> Option<Self>;

    /// Judges `decision`, after which the coordinator has the state `core`.
    fn judge(&mut self, core: &Self::Core, decision: &Self::Decision) -> Result<(), Self::Problem>;
}

/// A model for each coordinator, by its machine. A deposed one keeps its own.
pub(super) struct Models<M>(pub(super) BTreeMap<(usize, Leadership), M>);

impl<M> Default for Models<M> {
    fn default() -> Models<M> {
        Models(BTreeMap::new())
    }
}

impl<M, Request, Outcome> Models<M>
where
    M: Model<Decision = Decision<Request, Outcome>>,
    Decision<Request, Outcome>: 'static,
{
    /// Takes any audit. `None` unless a model has judged a decision.
    pub(super) fn follow(&mut self, audit: &Audit) -> Option<Result<(), M::Problem>> {
        if let Some((core, decision)) = audit.of::<M::Core, M::Decision>() {
            let key = (audit.node.index(), decision.leadership.clone());
            return Some(self.0.get_mut(&key)?.judge(core, decision));
        }

        let (_, (leadership, step)) = audit.of::<M::Core, (Leadership, CoordinatorStep)>()?;
        if let CoordinatorStep::Loaded {
            end, last_epoch, ..
        } = *step
        {
            let log = match audit.written.named(&leadership.partition) {
                _ if end == Offset::ZERO => Some(&[][..]),
                history => history.and_then(|history| history.up_to(last_epoch, end)),
            };

            let key = (audit.node.index(), leadership.clone());
            self.0.remove(&key);
            self.0.extend(M::load(log).map(|model| (key, model)));
        }
        None
    }
}

/// The settings and the metadata with which a group coordinator has decided.
pub(in crate::oracle) fn surroundings_of(
    decision: &GroupDecision,
) -> &(milena_group::Settings, Arc<dyn Cluster>) {
    let surroundings = decision.surroundings.downcast_ref();
    surroundings.expect("group coordinators show these")
}
