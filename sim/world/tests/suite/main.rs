//! Tests of the simulated world, through its public API.

mod cost;
mod crash_disk;
mod disk;
mod double;
mod net;
mod objects;
mod prices;
mod stepped;
mod strikes;
mod threads;
mod world;

use milena_world::{Node, World};

/// The node `name`, with a process that has no task yet.
fn idle_node(world: &World, name: &str) -> Node {
    let node = world.node(name);
    if !node.is_up() {
        node.boot_idle();
    }
    node
}
