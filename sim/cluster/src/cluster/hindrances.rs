//! What a fault that has waited for its moment explains from that moment on.

use std::time::Duration;

use super::Cluster;

/// Who may have to wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hindered {
    /// Every client.
    Everybody,
    /// Those that need a coordinator, a share partition or the object store.
    UsersOfCoordinators,
}

impl Cluster {
    /// Notes that a fault has just struck, so that somebody may have to wait for `span`.
    pub(crate) fn hinder(&self, who: Hindered, span: Duration) {
        self.lock().hindrances.push((who, span));
    }

    /// What faults have noted since the last call.
    pub fn take_hindrances(&self) -> Vec<(Hindered, Duration)> {
        std::mem::take(&mut self.lock().hindrances)
    }
}
