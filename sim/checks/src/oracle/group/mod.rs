//! Oracles of consumer groups and their committed offsets.

pub(super) mod coordinator_state;
pub(super) mod member_polls;
pub(super) mod missed_by_group;
pub(super) mod one_owner;
