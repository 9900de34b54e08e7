//! Faults of links and connections, between nodes or between a client and a node.

pub(super) mod accept;
pub(super) mod broken_client;
pub(super) mod cut;
pub(super) mod hold;
pub(super) mod late_isr_change;
pub(super) mod node_links;
pub(super) mod reset;
pub(super) mod slow_network;
pub(super) mod swizzle;
