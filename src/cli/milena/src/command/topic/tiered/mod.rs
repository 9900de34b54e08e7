//! The commands for tiered topics. They read the object store and `__remote_log_metadata`
//! themselves, and ask the brokers only what any client can.

mod catalogues;
pub mod orphans;
pub mod restore;
mod store_access;
pub mod tiers;
