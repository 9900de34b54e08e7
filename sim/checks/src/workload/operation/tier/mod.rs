//! Operations on tiered topics. `draw/tiering.rs` draws them.

pub(super) mod archive;
pub(super) mod restore;
pub(super) mod switch;
