//! The person or program that has started a procedure.

use milena_runtime::BoxFuture;

/// Why the operator cannot do its part of a procedure, in one sentence.
pub type Problem = String;

/// Hears what a procedure does, and can interrupt it.
pub trait Operator: Sync {
    /// A step is done.
    fn say(&self, text: &str);

    /// Something is not as it should be, and the procedure goes on.
    fn warn(&self, text: &str);

    /// Completes when the operator wants the procedure to stop. A procedure asks for this before it
    /// begins something that it must clean up or explain.
    fn interruption(&self) -> Result<BoxFuture<'static, ()>, Problem> {
        Ok(Box::pin(std::future::pending()))
    }
}
