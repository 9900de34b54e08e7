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

use milena_world::Node;

use crate::cluster::Cluster;

/// Blocks or unblocks the links between the node of `cluster` and `other`. `way` is `in`, `out` or
/// `both`, as the node sees it.
pub(super) fn set_blocked(cluster: &Cluster, other: &Node, way: &str, blocked: bool) {
    let Cluster { world, node, .. } = cluster;
    if way != "out" {
        world.link(other, node, |link| link.blocked = blocked);
    }
    if way != "in" {
        world.link(node, other, |link| link.blocked = blocked);
    }
}
