//! Clients that misbehave on a connection, or check exact replies.

pub(super) mod crowd;
pub(super) mod drip;
pub(super) mod malformed;
pub(super) mod noise;
pub(super) mod pipeline;
mod raw;
