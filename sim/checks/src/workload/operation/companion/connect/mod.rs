//! Connect workers, and a user who changes, pauses, restarts and deletes their connectors at any of
//! them. There are two sources, one of them exactly-once, and a sink that reads both.

mod check;
mod connectors;
mod plugins;
mod tally;

use milena_config::parse_properties;
use milena_connect::{Worker, WorkerConfig};
use milena_runtime::{Runtime, select};

use super::Companion;
use super::process::{HTTP_PORT, Process};
use super::user::User;
use crate::plan::companions::CONNECTORS;
use crate::plan::typed::arguments;
use crate::plan::{Args, ServiceKind};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// Sessions are shorter than many faults, so that former owners of tasks come back. Few partitions
/// keep a run cheap.
const SETTINGS: &str = "\
    session.timeout.ms=2000\n\
    heartbeat.interval.ms=500\n\
    rebalance.timeout.ms=10000\n\
    offset.storage.partitions=2\n\
    status.storage.partitions=1\n\
    config.storage.replication.factor=-1\n\
    offset.storage.replication.factor=-1\n\
    status.storage.replication.factor=-1\n\
    key.converter=StringConverter\n\
    value.converter=LongConverter\n";

pub(super) const COMPANION: Companion = Companion {
    kind: ServiceKind::Connect,
    check_settings: |settings| config(settings, "connect1").map(drop),
    run: |process| Box::pin(run(process)),
    check: |user| Box::pin(check::check(user)),
};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: CONNECTORS,
    what: "changes, pauses, restarts and deletes connectors at any Connect worker",
    guarantees: &["K3", "K4", "K7"],
    ..performed_by!(use_connectors)
};

arguments! {
    struct ConnectorsArgs {
        pause_us: u64,
    }
}

async fn use_connectors(context: RunContext, runtime: Runtime, args: ConnectorsArgs) {
    tally::start(&context);
    let user = User::new(&context, &runtime, ServiceKind::Connect);
    connectors::work(user, args.pause_us).await;
}

/// The configuration of the worker on `host`. `settings` are keys of a worker's properties file.
fn config(settings: &Args, host: &str) -> Result<WorkerConfig, String> {
    let mut text = SETTINGS.to_owned();
    for (key, value) in settings.iter() {
        text.push_str(&format!("{key}={value}\n"));
    }
    text.push_str(&format!(
        "listeners=http://:{HTTP_PORT}\nrest.advertised.host.name={host}\n"
    ));

    let properties = parse_properties(&text, "plan").map_err(|error| error.to_string())?;
    let config = WorkerConfig::new(properties).map_err(|error| error.to_string())?;
    match config.warnings.first() {
        Some(warning) => Err(warning.clone()),
        None => Ok(config),
    }
}

async fn run(process: Process) -> Result<(), String> {
    let mut config = config(&process.settings, &process.machine.to_string())?;
    config.login = Some(process.login());

    let worker = select! {
        started = Worker::start(&process.runtime, config, plugins::all()) => started,
        () = process.stop.notified() => return Ok(()),
    };
    // Its machine may have no descriptor for the listener.
    let worker = worker.map_err(|error| process.ends(error, true))?;

    process.stop.notified().await;
    worker.stop().await;
    Ok(())
}
