//! Operations of plans with security. They need each other, so `draw/security.rs` draws them all.

pub(crate) mod changes;
pub(crate) mod users;
