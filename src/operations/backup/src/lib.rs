//! Works on the object store of tiered topics from outside a cluster: restores a topic, and removes
//! the objects that nothing refers to.
//!
//! It reads the store and `__remote_log_metadata` itself, and asks the brokers only what any client
//! can ask.

pub mod catalogues;
pub mod orphans;
pub mod restore;

/// An error message for the user.
pub type Problem = String;
