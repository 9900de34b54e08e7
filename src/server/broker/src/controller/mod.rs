//! What a broker asks of the active controller.

pub(crate) mod auto_topic_creation;
pub(crate) mod client;
pub(crate) mod port;
pub(crate) mod producer_ids;
