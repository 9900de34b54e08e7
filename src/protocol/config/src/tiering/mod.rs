//! The settings of tiered storage (KIP-405): of a node, of Aiven's plug-in, and of a topic.

mod aiven;
pub(crate) mod node;
mod prefixed;
pub(crate) mod topic;
