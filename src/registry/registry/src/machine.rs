//! The shape of the registry's pure cores.

use milena_probe::Digest;
use milena_types::Timestamp;

use crate::call::{Call, Decision, Entry};
use crate::error::Result;
use crate::rule::Rule;

/// The state of one topic, and the rules for requests about it.
pub(crate) trait Core: Send + 'static {
    /// Applies a record of the topic. An error says why the record is skipped.
    fn apply(&mut self, entry: &Entry, time: Timestamp) -> std::result::Result<(), String>;
    /// The state, if the simulator audits this core.
    fn digest(&self) -> Option<Digest> {
        None
    }

    /// The permissions that `call` needs in this state.
    fn rule(&self, call: &Call) -> Rule;
    fn decide(&self, call: &Call) -> Result<Decision>;

    /// Checks the permissions against the same state that the decision sees, since aliases and
    /// references change.
    fn decide_if_allowed(&self, call: &Call) -> Result<Decision> {
        if !call.grants.is_unlimited() {
            self.rule(call).check(call)?;
        }
        self.decide(call)
    }
}
