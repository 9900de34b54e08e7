//! Turns facts into findings. Pure: the time is a parameter.

pub(crate) mod backup;
pub(crate) mod broker;
pub(crate) mod cluster;
pub(crate) mod connect;
pub(crate) mod dead_letters;
pub(crate) mod events;
pub(crate) mod group;
pub(crate) mod mirror;
pub(crate) mod node;
pub(crate) mod queue;
#[cfg(test)]
mod tests;
pub(crate) mod tiering;
pub(crate) mod topic;
pub(crate) mod transaction;
