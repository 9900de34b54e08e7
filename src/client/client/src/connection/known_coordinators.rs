//! The coordinators that a client remembers.

use std::collections::BTreeMap;

use milena_types::NodeId;

use crate::{ClientError, HostPort};

/// The maximum number of remembered coordinators. When there are more, all are forgotten, which
/// only costs requests.
const REMEMBERED_MAX: usize = 10_000;

/// The broker that coordinates a group or a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Coordinator {
    pub(crate) node: NodeId,
    pub(crate) address: HostPort,
}

/// The known coordinators by group id.
#[derive(Default)]
pub(crate) struct Coordinators(BTreeMap<String, Coordinator>);

/// The answer for each group.
pub(crate) type FoundCoordinators = BTreeMap<String, Result<Coordinator, ClientError>>;

impl Coordinators {
    /// The known coordinators, and the groups without one.
    pub(crate) fn look_up(&self, groups: &[String]) -> (FoundCoordinators, Vec<String>) {
        let mut found = BTreeMap::new();
        let mut unknown = Vec::new();
        for group in groups {
            if let Some(coordinator) = self.0.get(group) {
                found.insert(group.clone(), Ok(coordinator.clone()));
            } else {
                unknown.push(group.clone());
            }
        }
        (found, unknown)
    }

    pub(crate) fn forget(&mut self, group: &str) {
        self.0.remove(group);
    }

    pub(crate) fn learn(&mut self, answers: &FoundCoordinators) {
        if self.0.len() + answers.len() > REMEMBERED_MAX {
            self.0.clear();
        }

        for (group, answer) in answers {
            if let Ok(coordinator) = answer
                && self.0.len() < REMEMBERED_MAX
            {
                self.0.insert(group.clone(), coordinator.clone());
            }
        }
    }
}
