//! Finds the problems of a Kafka cluster, their causes, and what to do about them.
//!
//! [`explain`] looks at one topic, group, transactional id or broker, and [`doctor`] at the whole
//! cluster. `observe` collects facts with the caller's client, and so with its permissions; a
//! [`Viewer`] narrows them.
//!
//! The pure functions of `rules` turn facts into findings. Nothing here changes the cluster, and
//! whatever could not be looked at is listed in the result.

mod doctor;
mod explain;
mod finding;
mod observe;
mod rules;
mod text;
mod viewer;

use std::time::Duration;

use milena_client::ClientError;

pub use doctor::{Checkup, doctor, doctor_for};
pub use explain::{Explanation, explain, explain_to, subject};
pub use finding::{About, Finding, Severity};
pub use milena_history::{Event, EventKind, Subject};
pub use rules::connect::{failed_connector, stalled_connector};
pub use rules::services::{failing_query, unreachable_service};
pub use viewer::{Right, Viewer};

/// By default, an unread record or an open transaction is a problem from this age on.
pub const OLDER_THAN: Duration = Duration::from_secs(60);

/// Why there is no result.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No subject can have this name.
    #[error("{0}")]
    Invalid(String),
    /// The subject does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The cluster does not answer, or does not let the user describe the subject.
    #[error(transparent)]
    Client(#[from] ClientError),
}
