//! Commands that cause and repair faults. Unlike a plan's fault, such a fault lasts until a command
//! ends it, and may strike the machine of any client.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, Node, Ratio, When};

use super::cluster::{Failed, Output, ScenarioCluster};
use super::words::Command;
use crate::fault::{Op, Way};

const NOTHING: Output = Ok(String::new());

/// The machine and the node that `command` names. The machine may be a node too.
fn ends(cluster: &ScenarioCluster, command: &Command) -> Result<(Node, Node), Failed> {
    let node = cluster.server(command.word(1))?.member.node.clone();
    Ok((cluster.client_node(command.word(0)), node))
}

pub(super) async fn cut(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let (client, node) = ends(cluster, command)?;
    let way = command.get("way", Way::Both);
    way.set_blocked(&cluster.world, &node, &client, true);
    NOTHING
}

pub(super) async fn isolate(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let isolated = cluster.process(name)?;
    let others = cluster.servers.iter().filter(|(other, _)| *other != name);
    let others: Vec<Node> = others
        .map(|(_, server)| server.member.node.clone())
        .collect();
    cluster.world.partition(&[isolated], &others);
    NOTHING
}

pub(super) async fn heal(cluster: &mut ScenarioCluster, _: &Command) -> Output {
    cluster.world.heal_all();
    NOTHING
}

pub(super) async fn clog(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let (client, node) = ends(cluster, command)?;
    let world = &cluster.world;
    let until = world.now() + command.span("for", Duration::from_secs(1));
    world.link(&client, &node, |link| link.clogged_until = until);
    world.link(&node, &client, |link| link.clogged_until = until);
    NOTHING
}

pub(super) async fn reset(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let (client, node) = ends(cluster, command)?;
    let count = cluster.world.reset_connections(&client, &node);
    let plural = if count == 1 { "" } else { "s" };
    Ok(format!("{count} connection{plural} reset"))
}

pub(super) async fn disk_full(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let disk = cluster.disk_of_command(command)?;
    disk.set_capacity(Some(disk.used() + command.get("free", 0)));
    NOTHING
}

pub(super) async fn stall_disk(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    cluster.disk_of_command(command)?.stall();
    NOTHING
}

pub(super) async fn slow_disk(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let by = command.span("by", Duration::from_millis(100));
    let fault = DiskFault {
        under: command.get("under", String::new()),
        ..DiskFault::rate(disk_op(command), DiskEffect::Slow(by), Ratio::ONE)
    };
    cluster.disk_of_command(command)?.inject(fault);
    NOTHING
}

/// The operation that `command` names; a sync if it names none.
fn disk_op(command: &Command) -> DiskOp {
    command.get("op", Op::Sync).into()
}

pub(super) async fn eio(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let fault = DiskFault {
        under: command.get("under", String::new()),
        when: When::Next(command.get("times", 1)),
        ..DiskFault::once(disk_op(command), DiskEffect::Eio)
    };
    cluster.disk_of_command(command)?.inject(fault);
    NOTHING
}

pub(super) async fn unmount(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    cluster.disk_of_command(command)?.unmount();
    NOTHING
}

pub(super) async fn mend_disk(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let disk = cluster.disk_of_command(command)?;
    cluster.nodes.repair_disk(&disk);
    NOTHING
}

pub(super) async fn jump_clock(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let by = i64::try_from(command.span("by", Duration::ZERO).as_millis()).unwrap_or(i64::MAX);
    let back = command.get("back", String::new()) == "yes";
    let node = &cluster.server(command.word(0))?.member.node;
    node.jump_wall(if back { -by } else { by });
    NOTHING
}
