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

use milena_world::{Node, World};

use crate::plan::typed::words;

words! {
    /// The direction of a link, as a node sees it.
    Way {
        /// To the node and from it.
        Both = "both",
        /// To the node.
        In = "in",
        /// From the node.
        Out = "out",
    }
}

impl Way {
    /// Blocks or unblocks these links between `node` and `other`.
    pub fn set_blocked(self, world: &World, node: &Node, other: &Node, blocked: bool) {
        if self != Way::Out {
            world.link(other, node, |link| link.blocked = blocked);
        }
        if self != Way::In {
            world.link(node, other, |link| link.blocked = blocked);
        }
    }
}
