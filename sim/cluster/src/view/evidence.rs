//! Picks the few moments around a failure, for tables that have no story. The chain of causes would
//! only lead to the client that noticed, so this follows the record of the last operation instead.

use std::collections::BTreeSet;

use super::{Layer, Moment, View};

/// The most faults.
const FAULTS_MAX: usize = 3;
/// The most causes of a panic.
const CAUSES_MAX: usize = 8;

impl View {
    /// The operation at which an oracle has failed, the life of its record, and the last faults, in
    /// the order of the run.
    pub(super) fn evidence(&self) -> Vec<usize> {
        let end = self.failure();
        let mut events = BTreeSet::from_iter(self.last_faults(end));

        if let Some(observed) = (0..end).rfind(|index| self.moments[*index].layer == Layer::Story) {
            events.insert(observed);
        }
        events.extend(self.life_before_failure(end));
        events.into_iter().collect()
    }

    /// What the task that failed did last, and the faults before, in the order of the run.
    pub(super) fn last_causes(&self) -> Vec<usize> {
        let end = self.failure();
        let mut events = BTreeSet::from_iter(self.last_faults(end));
        if end < self.moments.len() {
            events.extend(self.why(end).into_iter().skip(1).take(CAUSES_MAX));
        }
        events.into_iter().collect()
    }

    /// The index of the failure; the end of the run if that has no event.
    fn failure(&self) -> usize {
        let is_failure = |moment: &Moment| moment.kind == "failure";
        let index = self.moments.iter().rposition(is_failure);
        index.unwrap_or(self.moments.len())
    }

    fn last_faults(&self, end: usize) -> impl Iterator<Item = usize> {
        let is_fault = |index: &usize| self.moments[*index].kind == "fault";
        (0..end).rev().filter(is_fault).take(FAULTS_MAX)
    }
}
