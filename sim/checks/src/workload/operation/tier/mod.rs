//! Operations on tiered topics. `draw/tiering.rs` draws them.

pub(crate) mod archive;
pub(crate) mod restore;
pub(crate) mod switch;
