//! Operations of share groups. `draw/queues.rs` draws them.

pub(crate) mod admin;
pub(crate) mod jobs;
pub(crate) mod lossy;
pub(crate) mod worker;

use std::time::Duration;

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
