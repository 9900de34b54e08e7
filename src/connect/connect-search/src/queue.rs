//! The actions for one index that have no final outcome yet, and which of them go into the next
//! request. Pure.

use std::collections::BTreeMap;

use crate::action::{Action, Mode};

pub struct Queue {
    /// By [`Action::record`], which is the order of the partition.
    actions: BTreeMap<usize, Action>,
}

/// One action of a request.
pub struct Step {
    pub record: usize,
    /// Earlier actions on the same document that are not sent, since this one overwrites them.
    pub overwritten: Vec<usize>,
}

impl Queue {
    pub fn new(actions: Vec<Action>) -> Queue {
        let entries = actions.into_iter().map(|action| (action.record, action));
        Queue {
            actions: entries.collect(),
        }
    }

    pub fn len(&self) -> usize {
        self.actions.len()
    }

    pub fn get(&self, step: &Step) -> &Action {
        &self.actions[&step.record]
    }

    pub fn remove(&mut self, record: usize) {
        self.actions.remove(&record);
    }

    /// Drops the actions whose document a later action deletes. That deletion may have been applied
    /// by a request without an answer. A smaller retry without it would bring the document back.
    pub fn drop_deleted(&mut self) {
        let mut deletions = BTreeMap::new();
        for action in self.actions.values() {
            if action.document.is_none() {
                deletions.insert(action.id.clone(), (action.record, action.mode));
            }
        }

        self.actions.retain(|record, action| {
            let Some((deletion, mode)) = deletions.get(&action.id) else {
                return true;
            };
            match (action.mode, *mode) {
                // Versions from a header need not rise with the offset.
                (Mode::Versioned(own), Mode::Versioned(deleted)) if own >= deleted => true,
                _ => record >= deletion,
            }
        });
    }

    /// Covers the first `actions_max` actions, or fewer if they reach `bytes_max`; at least one.
    ///
    /// A request has one conditional action for each document, because each needs the revision that
    /// the one before it leaves. So that a key that changes often does not need a request for each
    /// change, an action takes the place of those that it overwrites.
    pub fn next_request(&self, actions_max: usize, bytes_max: usize) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::new();
        // For each document, its step; `None` once one of its actions has to wait.
        let mut step_of: BTreeMap<&str, Option<usize>> = BTreeMap::new();
        let mut bytes = 0;

        for action in self.actions.values().take(actions_max) {
            bytes += action.bytes();
            if bytes > bytes_max && !steps.is_empty() {
                break;
            }

            let earlier_step = step_of.get(action.id.as_str()).copied();
            match earlier_step {
                None => {
                    if action.mode == Mode::Conditional {
                        step_of.insert(&action.id, Some(steps.len()));
                    }
                    steps.push(Step {
                        record: action.record,
                        overwritten: Vec::new(),
                    });
                }
                Some(Some(place)) if action.overwrites(self.get(&steps[place])) => {
                    let step = &mut steps[place];
                    step.overwritten.push(step.record);
                    step.record = action.record;
                }
                Some(_) => {
                    step_of.insert(&action.id, None);
                }
            }
        }
        steps
    }
}
