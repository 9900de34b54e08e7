//! Plans in which a cluster fills up, grows old and is emptied. `milena-sim-checks` runs them.

use super::{Act, Plan, PlanError};

/// The operation that makes a plan a lifetime, and the focus that draws such plans.
pub const LIFETIME: &str = "lifetime";
/// The operation that repeats the requests of an API.
pub const REQUESTS: &str = "repeat-requests";
/// The operation that repeats the work of a client.
pub const CLIENTS: &str = "repeat-clients";
/// The operation that lets hours or days pass.
pub const SKIP: &str = "skip-time";

impl Plan {
    /// Whether it is a lifetime.
    pub fn is_lifetime(&self) -> bool {
        self.acts.iter().any(|act| act.kind == LIFETIME)
    }

    /// A lifetime has its own clients and faults. This refuses all that a run would ignore.
    pub(crate) fn check_lifetime(&self) -> Result<(), PlanError> {
        let is_step = |act: &&Act| [REQUESTS, CLIENTS, SKIP].contains(&act.kind.as_str());
        let steps = Vec::from_iter(self.acts.iter().filter(is_step));
        if !self.is_lifetime() {
            let Some(step) = steps.first() else {
                return Ok(());
            };
            let error = PlanError::new(format!("`kind={}` needs a lifetime", step.kind));
            return Err(error.expected(format!("an `act` of `kind={LIFETIME}`")));
        }

        let has_other_lines = self.acts.len() > steps.len() + 1
            || !self.topics.is_empty()
            || !self.services.is_empty()
            || !self.faults.is_empty();
        if has_other_lines {
            let error = PlanError::new("a lifetime has its own topics, clients and faults");
            return Err(error.expected(format!("only {REQUESTS}, {CLIENTS} and {SKIP}")));
        }
        Ok(())
    }
}
