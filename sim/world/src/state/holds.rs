//! The tasks that faults hold, or wait to hold.

use std::collections::BTreeMap;
use std::task::Waker;

use milena_runtime::sync::oneshot;

use super::State;

/// A place at which a task can be held.
#[derive(Clone, Copy)]
pub(crate) enum Place {
    /// The mark with this name.
    Mark(&'static str),
    /// The end of any wait of a task with this name.
    Wait(&'static str),
}

/// Says whether a task is held at a place.
pub(crate) type PlaceFilter = Box<dyn FnMut(Place) -> bool + Send>;

/// All holds by their serial number.
pub(crate) type Holds = BTreeMap<u64, HoldState>;

pub(crate) enum HoldState {
    /// No task of `node` has reached a wanted place yet.
    Armed {
        node: usize,
        is_wanted: PlaceFilter,
        caught: oneshot::Sender<()>,
    },
    /// `task` gets no turn. `parked` is set once it has missed one.
    Holding { task: u64, parked: Option<Waker> },
}

impl State {
    /// Holds `task` if a fault waits for `place` on its `node`.
    pub(crate) fn hold_if_wanted(&mut self, node: usize, task: (u64, &str), place: Place) {
        let (task, name) = task;
        let wanted = self.holds.values_mut().find_map(|hold| {
            let is_here = match hold {
                HoldState::Armed {
                    node: own,
                    is_wanted,
                    ..
                } => *own == node && is_wanted(place),
                HoldState::Holding { .. } => false,
            };
            is_here.then_some(hold)
        });
        let Some(hold) = wanted else {
            return;
        };

        let holding = HoldState::Holding { task, parked: None };
        if let HoldState::Armed { caught, .. } = std::mem::replace(hold, holding) {
            // The fault may have stopped waiting.
            let _ = caught.send(());
        }
        self.note(node, "task-held", &[task], || match place {
            Place::Mark(mark) => format!("task {task} {name}, after \"{mark}\""),
            Place::Wait(_) => format!("task {task} {name}, in a wait"),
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
