//! The states that ACLs, passwords and quotas have had, by offsets of the metadata log.

use milena_types::Offset;

use super::model::Model;
use super::needs::Need;
use crate::observation::{Answer, Observation, OfAccess, Window};
use crate::plan::{Plan, Security};

pub(crate) struct Timeline {
    empty: Model,
    /// Each state with the end of the first log that has it. `None` stands for the unknown states
    /// that a snapshot has skipped.
    states: Vec<(Offset, Option<Model>)>,
}

impl Timeline {
    pub(crate) fn new(plan: &Plan) -> Timeline {
        let empty = Model::new(plan.security == Security::Open);
        Timeline {
            states: vec![(Offset::ZERO, Some(empty.clone()))],
            empty,
        }
    }

    /// Takes in `seen` if it is a part of the history. Returns any other event of security.
    pub(crate) fn follow<'a>(&mut self, seen: &'a Observation) -> Option<&'a OfAccess> {
        match seen {
            Observation::Access(OfAccess::Changed { offset, change }) => {
                let newest = self.states.last().and_then(|(_, model)| model.clone());
                let mut model = newest.expect("the newest state is known");
                model.apply(change);
                self.push(offset.next(), Some(model));
                None
            }
            Observation::Access(OfAccess::Skipped { from, to }) => {
                self.push(from.next(), None);
                self.push(*to, Some(self.empty.clone()));
                None
            }
            Observation::Access(other) => Some(other),
            _ => None,
        }
    }

    fn push(&mut self, since: Offset, model: Option<Model>) {
        // The records of a snapshot make one state together.
        self.states.pop_if(|(last, _)| *last == since);
        self.states.push((since, model));
    }

    /// Whether the user may have had `need` when the node decided on `answer`.
    pub(super) fn may_allow(&self, answer: &Answer, need: &Need) -> bool {
        self.ever(answer.window, |model| {
            model.satisfies(answer.asked.user, need)
        })
    }

    /// Whether the user may have lacked it.
    pub(crate) fn may_forbid(&self, answer: &Answer, need: &Need) -> bool {
        self.ever(answer.window, |model| {
            !model.satisfies(answer.asked.user, need)
        })
    }

    /// Whether `holds` is true of some state in `window`, or may be true of an unknown one.
    pub(super) fn ever(&self, window: Window, holds: impl Fn(&Model) -> bool) -> bool {
        let index_at = |end: Offset| self.states.partition_point(|(since, _)| *since <= end) - 1;
        let first = index_at(window.from);
        let last = index_at(window.to).max(first);

        self.states[first..=last]
            .iter()
            .any(|(_, model)| model.as_ref().is_none_or(&holds))
    }
}
