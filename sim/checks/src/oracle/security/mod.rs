//! Oracles of security. Each answer of a node must be right for one of the states that the metadata
//! log had between the request and the response. `model` says what a state permits, and `needs`
//! what a request needs; neither uses the nodes' own rules.

pub(super) mod access;
pub(super) mod effect;
#[cfg(test)]
pub(super) mod examples;
pub(super) mod leak;
pub(super) mod login;
mod model;
pub(super) mod mute;
mod needs;
pub(super) mod quota;
mod timeline;

pub(crate) use needs::is_denial;
pub(super) use needs::needs;
pub(super) use timeline::Timeline;
