//! The user at a terminal, as the procedures of `milena-broker-admin` see them.

use milena_broker_admin::Operator;
use milena_host::Host;
use milena_runtime::BoxFuture;
use milena_terminal::{Problem, output};

/// Prints what a procedure says, and interrupts it at a signal.
pub struct Terminal<'a>(pub &'a Host);

impl Operator for Terminal<'_> {
    fn say(&self, text: &str) {
        output::line(text);
    }

    fn warn(&self, text: &str) {
        output::problem(text);
    }

    fn interruption(&self) -> Result<BoxFuture<'static, ()>, Problem> {
        let signals = self.0.shutdown_signal();
        let mut signals = signals.map_err(|error| format!("cannot wait for signals: {error}"))?;
        Ok(Box::pin(async move {
            signals.next().await;
        }))
    }
}
