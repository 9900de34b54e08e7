//! An election state became durable: answers that waited for it are sent.

use milena_probe::{always, reachable};

use crate::{Action, ElectionState, Quorum};

impl Quorum {
    pub(super) fn on_persisted(&mut self, state: ElectionState, actions: &mut Vec<Action>) {
        always!(
            self.durable.may_become(&state),
            "{state:?} was persisted over {:?}",
            self.durable
        );
        always!(
            state.may_become(&self.needed_state()),
            "{state:?} was persisted but not asked for"
        );
        self.durable = state;

        if !self.is_state_durable() {
            // A newer state is still being written, and new answers wait for that one.
            reachable!("quorum: an outdated election state became durable");
        }

        self.release_held(actions);
    }
}
