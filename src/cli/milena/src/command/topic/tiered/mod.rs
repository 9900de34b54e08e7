//! The commands for tiered topics.

pub mod orphans;
pub mod restore;
mod store_access;
pub mod tiers;
