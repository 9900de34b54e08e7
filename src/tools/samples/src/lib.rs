//! Input for tests that Milena's own encoders do not write. Production programs must not use this
//! crate.

pub mod batches;
pub mod messages;
pub mod payloads;
pub mod timed;
