//! Clients that misbehave on a connection, check exact replies, or ask for metrics.

pub(super) mod crowd;
pub(super) mod drip;
pub(super) mod malformed;
pub(super) mod monitor;
pub(super) mod noise;
pub(super) mod pipeline;
mod raw;
