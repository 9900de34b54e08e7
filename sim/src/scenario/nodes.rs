//! Commands for processes and time.

use milena_world::{DiskStats, Loss};

use super::cluster::{Failed, Output, ScenarioCluster, TIMEOUT};
use super::words::{Command, span};
use crate::plan::{CONTROLLER_PORT, DATA, PORT, small_journal};

pub(super) async fn start(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    if cluster.servers.contains_key(name) {
        return Err(Failed(format!(
            "{name} was started before; `restart {name}` starts it again"
        )));
    }

    if !cluster.servers.is_empty() {
        return Err(Failed(
            "a scenario drives one node; clusters of several run by `cargo sim run --nodes 3`"
                .to_owned(),
        ));
    }

    let properties = format!(
        "process.roles=broker,controller\nnode.id=1\nlog.dirs={DATA}\n\
         listeners=PLAINTEXT://{name}:{PORT},CONTROLLER://{name}:{CONTROLLER_PORT}\n\
         advertised.listeners=PLAINTEXT://{name}:{PORT}\n{}",
        small_journal(false)
    );
    boot(cluster, command, properties).await
}

pub(super) async fn restart(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let server = cluster.server(name)?.clone();
    if server.node.is_up() {
        return Err(Failed(format!(
            "{name} runs; `stop {name}` or `crash {name}` first"
        )));
    }

    boot(cluster, command, server.properties.clone()).await
}

/// Starts the node of `command` with `properties`, followed by those of the command.
async fn boot(cluster: &mut ScenarioCluster, command: &Command, mut properties: String) -> Output {
    for (key, value) in &command.keys {
        properties.push_str(&format!("{key}={value}\n"));
    }

    let name = command.word(0);
    cluster.boot(name, properties)?;
    serves(cluster, name).await
}

/// Waits until the node serves or has ended.
async fn serves(cluster: &ScenarioCluster, name: &str) -> Output {
    let server = cluster.server(name)?.clone();
    cluster
        .until(TIMEOUT, || server.serves() || server.lock().ended.is_some())
        .await;

    let ended = server.lock().ended.clone();
    match ended {
        Some(reason) => Ok(format!("{name} ended: {reason}")),
        None if server.serves() => Ok(format!("{name} serves")),
        None => Ok(format!("{name} does not serve within {TIMEOUT:?}")),
    }
}

pub(super) async fn stop(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let server = cluster.server(name)?.clone();
    let stop = server.lock().stop.clone();
    let stop = match stop {
        Some(stop) if server.serves() => stop,
        _ => return Err(Failed(format!("{name} does not serve"))),
    };

    stop.notify_one();
    cluster.until(TIMEOUT, || !server.node.is_up()).await;
    let ended = server
        .lock()
        .ended
        .clone()
        .unwrap_or_else(|| "goes on stopping".to_owned());
    Ok(format!("{name} {ended}"))
}

pub(super) async fn crash(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let server = cluster.server(name)?.clone();
    let loss = match command.keys.get("losing").map(String::as_str) {
        None => None,
        Some("unsynced") => Some(Loss::All),
        Some("torn") => Some(Loss::Torn),
        Some(_) => Some(Loss::Nothing),
    };
    let Some(loss) = loss else {
        server.node.kill();
        return Ok(format!("{name} is dead; its kernel keeps what it wrote"));
    };

    let disks = server.disks();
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
    server.node.power_loss();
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
    let server = cluster.server(command.word(0))?;
    if paused {
        server.node.pause();
    } else {
        server.node.resume();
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
            .all(|server| !server.node.is_up() || server.serves());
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
