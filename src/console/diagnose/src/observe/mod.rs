//! Collects facts from a cluster. Each question has a time limit, and one without an answer is
//! noted, so that the rest can still be judged.

pub(crate) mod broker;
pub(crate) mod connect;
pub(crate) mod dead_letters;
pub(crate) mod group;
pub(crate) mod moves;
pub(crate) mod observer;
pub(crate) mod topic;
pub(crate) mod transaction;
