//! The tasks that faults hold, or wait to hold.

use std::collections::BTreeMap;
use std::task::Waker;

use milena_runtime::sync::oneshot;

use super::State;

/// Says by the name of a mark whether a task is held there.
pub(crate) type MarkFilter = Box<dyn Fn(&str) -> bool + Send>;

/// All holds by their serial number.
pub(crate) type Holds = BTreeMap<u64, HoldState>;

pub(crate) enum HoldState {
    /// No task of `node` has reached a wanted mark yet.
    Armed {
        node: usize,
        is_wanted: MarkFilter,
        caught: oneshot::Sender<()>,
    },
    /// `task` gets no turn. `parked` is set once it has missed one.
    Holding { task: u64, parked: Option<Waker> },
}

impl State {
    /// Holds the running task if a fault waits for `mark` on its node.
    pub(crate) fn hold_if_wanted(&mut self, mark: &'static str) {
        let (task, name) = self.running_task;
        let wanted = self.holds.values_mut().find(|hold| match hold {
            HoldState::Armed {
                node, is_wanted, ..
            } => *node == self.turn_of && is_wanted(mark),
            HoldState::Holding { .. } => false,
        });
        let Some(hold) = wanted else {
            return;
        };

        let holding = HoldState::Holding { task, parked: None };
        if let HoldState::Armed { caught, .. } = std::mem::replace(hold, holding) {
            // The fault may have stopped waiting.
            let _ = caught.send(());
        }
        self.note(self.turn_of, "task-held", &[task], || {
            format!("task {task} {name}, after \"{mark}\"")
        });
    }

    /// If `wanted` is held: the place for the waker that its release wakes.
    pub(crate) fn hold_of(&mut self, wanted: u64) -> Option<&mut Option<Waker>> {
        self.holds.values_mut().find_map(|hold| match hold {
            HoldState::Holding { task, parked } if *task == wanted => Some(parked),
            _ => None,
        })
    }
}
