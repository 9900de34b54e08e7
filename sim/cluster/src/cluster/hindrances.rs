//! What a fault that has waited for its moment explains from that moment on.

use std::time::Duration;

use super::Cluster;

/// Who may have to wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hindered {
    /// Every client.
    Everybody,
    /// Every client, since acks=all waits for a slow node. That node still answers.
    UsersOfSlowNode,
    /// Those that need a coordinator, a share partition or the object store.
    UsersOfCoordinators,
}

impl Cluster {
    /// Notes that a fault has just struck, so that somebody may have to wait for `span`.
    pub(crate) fn hinder(&self, who: Hindered, span: Duration) {
        let until = self.world.now() + span;
        let mut state = self.lock();
        state.hindrances.push((who, span));
        if who == Hindered::UsersOfSlowNode {
            state.held_until = state.held_until.max(until);
        }
    }

    /// Whether a fault holds a task of some node.
    pub fn holds_task(&self) -> bool {
        let now = self.world.now();
        now < self.lock().held_until
    }

    /// What faults have noted since the last call.
    pub fn take_hindrances(&self) -> Vec<(Hindered, Duration)> {
        std::mem::take(&mut self.lock().hindrances)
    }
}
