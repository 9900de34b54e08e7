//! Turns facts into findings. Pure: the time is a parameter.

pub(crate) mod backup;
pub(crate) mod broker;
pub(crate) mod cleaner;
pub(crate) mod cluster;
pub(crate) mod connect;
pub(crate) mod dead_letters;
pub(crate) mod disk;
pub(crate) mod events;
pub(crate) mod group;
pub(crate) mod mirror;
pub(crate) mod moves;
pub(crate) mod node;
pub(crate) mod queue;
pub(crate) mod services;
#[cfg(test)]
mod tests;
pub(crate) mod tiering;
pub(crate) mod topic;
pub(crate) mod transaction;
