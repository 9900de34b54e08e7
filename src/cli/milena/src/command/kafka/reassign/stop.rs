//! Why an action ends early. Kafka's tool prints both kinds on standard output, in different forms.

use crate::command::kafka::failure::Failure;

pub enum Stop {
    /// Moves were not started or cancelled. The text may have several lines.
    Refused(String),
    Failed(Failure),
}

impl<T: Into<Failure>> From<T> for Stop {
    fn from(failure: T) -> Stop {
        Stop::Failed(failure.into())
    }
}
