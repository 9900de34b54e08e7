//! Operations of share groups. `draw/queues.rs` draws them.

pub(super) mod admin;
pub(super) mod jobs;
pub(super) mod worker;

use std::time::Duration;

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
