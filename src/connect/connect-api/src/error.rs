//! The errors of connectors, converters and transforms.

/// The result of a call of a connector, converter or transform.
pub type Result<T> = std::result::Result<T, Error>;

/// A failure, by what the runtime does about it. The text is one sentence for the user and has no
/// secrets.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The other system is unavailable. The runtime shows the text in the status, waits, and opens
    /// the task again.
    #[error("{0}")]
    Retriable(String),
    /// A record is unusable. `errors.tolerance` decides whether the task fails.
    #[error("{0}")]
    Data(String),
    /// The task fails until it is restarted.
    #[error("{0}")]
    Fatal(String),
}
