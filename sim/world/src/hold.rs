//! Holds one task while all others go on, as a kernel does that takes the core from one thread.
//!
//! A mark cannot wait, so the task runs on to its next wait or its next entry into shared state.
//! That is the first moment at which another task could tell that it was late.

use milena_runtime::sync::oneshot;

use crate::node::Node;
use crate::state::holds::{HoldState, Place};

/// Holds a task until it is dropped.
pub struct Hold {
    node: Node,
    serial: u64,
}

impl Node {
    /// Waits until a task of this node reaches a mark that `is_wanted`, and holds that task.
    pub async fn hold_at_mark(&self, is_wanted: impl Fn(&str) -> bool + Send + 'static) -> Hold {
        self.hold_at(move |place| matches!(place, Place::Mark(mark) if is_wanted(mark)))
            .await
    }

    /// Holds the first task of this node that is about to run and whose name `is_wanted`. Whatever
    /// it has waited for seems to take longer.
    pub async fn hold_in_wait(
        &self,
        mut is_wanted: impl FnMut(&'static str) -> bool + Send + 'static,
    ) -> Hold {
        self.hold_at(move |place| matches!(place, Place::Wait(task) if is_wanted(task)))
            .await
    }

    async fn hold_at(&self, is_wanted: impl FnMut(Place) -> bool + Send + 'static) -> Hold {
        // Made before the wait, so that a caller that stops waiting leaves nothing armed.
        let hold = Hold {
            node: self.clone(),
            serial: self.world.serial(),
        };

        let (caught, is_caught) = oneshot::channel();
        let armed = HoldState::Armed {
            node: self.index(),
            is_wanted: Box::new(is_wanted),
            caught,
        };
        self.world.lock().holds.insert(hold.serial, armed);

        is_caught
            .await
            .expect("the world keeps the sender until it is used");
        hold
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let mut state = self.node.world.lock();
        let Some(HoldState::Holding { task, parked }) = state.holds.remove(&self.serial) else {
            return;
        };

        state.note(self.node.index(), "task-released", &[task], || {
            format!("task {task}")
        });
        drop(state);

        if let Some(waker) = parked {
            waker.wake();
        }
    }
}
