//! The replica starts and reports its initial leadership.

use milena_machine::Now;
use milena_probe::always;

use crate::{Action, Quorum};

impl Quorum {
    pub(super) fn on_started(&mut self, now: Now, actions: &mut Vec<Action>) {
        always!(!self.started, "a replica starts once");
        self.started = true;
        self.start_timers(now);

        if !self.is_state_durable() && !self.is_sole_voter() {
            // The log's epoch is above the saved one. A sole voter skips this and enters the next
            // epoch at once.
            actions.push(Action::Persist(self.needed_state()));
        }
        self.announce(actions);
    }
}
