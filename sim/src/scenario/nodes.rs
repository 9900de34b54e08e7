//! Commands for processes and time.

use std::time::Duration;

use milena_world::{DiskStats, Loss};

use super::cluster::{Failed, Output, ScenarioCluster, TIMEOUT};
use super::premises::NODES_MAX;
use super::words::{Command, span};
use crate::cluster::Cluster;
use crate::plan::{CONTROLLER_PORT, DATA, PORT, small_journal};

/// The cluster id if several nodes start together. A single node draws its own.
const CLUSTER_ID: &str = "milena-scenario-nodes0";
/// The most replicas of a partition, unless a command asks for more.
pub(super) const REPLICAS_USUAL: usize = 3;

/// The nodes of the first `start` are brokers and controllers, later ones only brokers.
pub(super) async fn start(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let names = &command.words;
    for (index, name) in names.iter().enumerate() {
        if cluster.servers.contains_key(name) {
            return Err(Failed(format!(
                "{name} was started before; `restart {name}` starts it again"
            )));
        }
        if cluster.has_machine(name) || names[..index].contains(name) {
            return Err(Failed(format!("the name `{name}` is taken")));
        }
    }

    let count = cluster.servers.len() + names.len();
    let mut members = Vec::new();
    for name in names {
        let Some(member) = cluster
            .nodes
            .members()
            .find(|member| member.node.name() == *name)
        else {
            return Err(Failed(format!("a scenario has at most {NODES_MAX} nodes")));
        };
        members.push(member);
    }

    let are_controllers = cluster.servers.is_empty();
    let cluster_id = if are_controllers {
        let voter = |(id, name)| format!("{id}@{name}:{CONTROLLER_PORT}");
        let voters: Vec<String> = members
            .iter()
            .map(Cluster::node_id)
            .zip(names)
            .map(voter)
            .collect();
        cluster.voters = voters.join(",");
        (count > 1).then(|| CLUSTER_ID.to_owned())
    } else {
        let first = &cluster.first()?.member;
        let missing = || Failed(format!("{} has no cluster id", first.node.name()));
        Some(first.stored_cluster_id().ok_or_else(missing)?)
    };

    for member in members {
        let mut properties = properties(cluster, &member, are_controllers, count);
        properties.push_str(&properties_of(command));
        cluster.boot(member, properties, cluster_id.clone())?;
    }

    let mut lines = Vec::new();
    for name in names {
        lines.push(serves(cluster, name).await?);
    }
    Ok(lines.join("\n"))
}

/// The properties of the new node `member` in a cluster of `count` nodes.
fn properties(
    cluster: &ScenarioCluster,
    member: &Cluster,
    is_controller: bool,
    count: usize,
) -> String {
    let id = member.node_id();
    let name = member.node.name();
    let mut text = format!(
        "node.id={id}\nlog.dirs={DATA}\nadvertised.listeners=PLAINTEXT://{name}:{PORT}\n{}",
        small_journal(false)
    );

    text.push_str(&if is_controller {
        format!(
            "process.roles=broker,controller\n\
             listeners=PLAINTEXT://{name}:{PORT},CONTROLLER://{name}:{CONTROLLER_PORT}\n"
        )
    } else {
        format!(
            "process.roles=broker\nlisteners=PLAINTEXT://{name}:{PORT}\n\
             controller.listener.names=CONTROLLER\n"
        )
    });
    if count > 1 {
        text.push_str(&format!("controller.quorum.voters={}\n", cluster.voters));
    }

    // One partition for each kind of coordinator is enough, and members need not wait for others.
    let replicas = count.min(REPLICAS_USUAL);
    let majority = replicas / 2 + 1;
    text + &format!(
        "offsets.topic.num.partitions=1\n\
         offsets.topic.replication.factor={replicas}\n\
         transaction.abort.timed.out.transaction.cleanup.interval.ms=1\n\
         transaction.state.log.num.partitions=1\n\
         transaction.state.log.replication.factor={replicas}\n\
         transaction.state.log.min.isr={majority}\n\
         group.initial.rebalance.delay.ms=0\n"
    )
}

fn properties_of(command: &Command) -> String {
    let lines = command.keys.iter();
    lines
        .map(|(key, value)| format!("{key}={value}\n"))
        .collect()
}

pub(super) async fn restart(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let server = cluster.server(name)?.clone();
    if server.member.node.is_up() {
        return Err(Failed(format!(
            "{name} runs; `stop {name}` or `crash {name}` first"
        )));
    }

    let properties = server.properties + &properties_of(command);
    cluster.boot(server.member, properties, None)?;
    serves(cluster, name).await
}

/// Waits until the node serves or has ended.
async fn serves(cluster: &ScenarioCluster, name: &str) -> Output {
    let server = cluster.server(name)?.clone();
    cluster
        .until(TIMEOUT, || server.serves() || server.end_reason().is_some())
        .await;

    match server.end_reason() {
        Some(reason) => Ok(format!("{name} ended: {reason}")),
        None if server.serves() => Ok(format!("{name} serves")),
        None => Ok(format!("{name} does not serve within {TIMEOUT:?}")),
    }
}

pub(super) async fn stop(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let server = cluster.server(name)?.clone();
    if !server.serves() {
        return Err(Failed(format!("{name} does not serve")));
    }

    server.member.stop(Duration::ZERO);
    cluster
        .servers
        .get_mut(name)
        .expect("it serves")
        .is_stopping = true;
    cluster.until(TIMEOUT, || !server.member.node.is_up()).await;
    let ended = server
        .end_reason()
        .unwrap_or_else(|| "goes on stopping".to_owned());
    Ok(format!("{name} {ended}"))
}

pub(super) async fn crash(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    if cluster.kill_application(name) {
        return Ok(format!("{name} is dead"));
    }

    let server = cluster.server(name)?.clone();
    let loss = match command.keys.get("losing").map(String::as_str) {
        None => None,
        Some("unsynced") => Some(Loss::All),
        Some("torn") => Some(Loss::Torn),
        Some(_) => Some(Loss::Nothing),
    };
    let Some(loss) = loss else {
        server.member.kill(Duration::ZERO);
        return Ok(format!("{name} is dead; its kernel keeps what it wrote"));
    };

    let disks: Vec<_> = server.member.disks().collect();
    let stats = || {
        let mut sum = DiskStats::default();
        for disk in &disks {
            sum.add(&disk.stats());
        }
        sum
    };

    let before = stats();
    for disk in &disks {
        disk.set_loss(Some(loss));
    }
    server.member.power_loss(Duration::ZERO);
    for disk in &disks {
        disk.set_loss(None);
    }

    let after = stats();
    Ok(format!(
        "{name} has no power; of what no sync had covered, {} writes are lost, {} torn, {} kept",
        after.lost_writes - before.lost_writes,
        after.torn_writes - before.torn_writes,
        after.kept_writes - before.kept_writes
    ))
}

pub(super) async fn pause(
    cluster: &mut ScenarioCluster,
    command: &Command,
    paused: bool,
) -> Output {
    let machine = cluster.process(command.word(0))?;
    if paused {
        machine.pause();
    } else {
        machine.resume();
    }
    Ok(String::new())
}

pub(super) async fn tick(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let span = span(command.word(0)).expect("checked when it was read");
    cluster.world.sleep(span).await;
    Ok(String::new())
}

pub(super) async fn stabilise(cluster: &mut ScenarioCluster, _: &Command) -> Output {
    let servers: Vec<_> = cluster.servers.values().cloned().collect();
    let pending: Vec<_> = cluster.pending.values().cloned().collect();
    let is_stable = || {
        let nodes_serve = servers
            .iter()
            .all(|server| !server.member.node.is_up() || server.serves());
        let records_ended = pending
            .iter()
            .all(|record| record.lock().is_ok_and(|outcome| outcome.is_some()));
        nodes_serve && records_ended
    };

    if cluster.until(TIMEOUT, is_stable).await {
        return Ok("stable".to_owned());
    }

    Ok(format!("not stable within {TIMEOUT:?}"))
}
