//! A continuous backup as the child of `milena serve`, and what `milena backup` shares with it.
//!
//! Every broker may run one for the same prefix: one writes, and the others stand by. The child
//! prints the time of each checkpoint, from which its parent makes a metric that outlasts the child.

mod age;
mod config;
mod rehearsals;
mod scratch;

use clap::Args;
use milena_access::ClusterLogin;
use milena_backup::Archive;
use milena_backup::writer::{self, Event, Mode};
use milena_client::{Client, HostPort, SecuritySettings};
use milena_host::Host;
use milena_mirror_requests::source::client_config;
use milena_runtime::{BoxFuture, select};
use milena_terminal::{Problem, output};

pub use self::age::CheckpointAge;
pub use self::config::{BackupConfig, parse_budget, parse_directory};
pub use self::rehearsals::rehearse;
pub use self::scratch::run_scratch_node;
use crate::child;

/// The options with which a node starts its child.
#[derive(Args)]
pub struct RunChild {
    /// The node
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap: HostPort,
    /// Take the settings from the parent process, and end with it
    #[arg(long, required = true)]
    child: bool,
}

/// Runs until SIGINT or SIGTERM.
pub async fn run_child(host: &Host, options: RunChild) -> Result<(), Problem> {
    let runtime = &host.runtime();
    let parent = child::attach_to_parent()?;
    let config = BackupConfig::of_node(&parent.settings)?.ok_or("the node has no backup")?;
    let archive = Archive::open(runtime, &config.location)?;

    let login: ClusterLogin = match parent.login {
        Some(node) => {
            node.login(runtime, &SecuritySettings::default(), None)
                .await?
        }
        None => vec![options.bootstrap].into(),
    };
    let client = Client::with_security(
        runtime,
        login.bootstrap,
        client_config("milena-backup"),
        login.security,
    );

    let tell = |event: Event<'_>| {
        if let Event::CompleteAt(time_ms) = event {
            output::line(time_ms);
            output::flush();
        }
    };
    let rehearsed = |time_ms| {
        output::line(format_args!("{}{time_ms}", age::REHEARSED));
        output::flush();
    };
    run(
        host,
        &client,
        &archive,
        &config,
        Mode::Standby,
        &tell,
        &rehearsed,
    )
    .await
}

/// Runs the writer until `mode` or a signal ends it, and beside it the scheduled rehearsals.
pub async fn run(
    host: &Host,
    client: &Client,
    archive: &Archive,
    config: &BackupConfig,
    mode: Mode,
    tell: &(dyn Fn(Event<'_>) + Sync),
    rehearsed: &(dyn Fn(i64) + Sync),
) -> Result<(), Problem> {
    let has_written = client.runtime().shared(false);
    let tell = |event: Event<'_>| {
        if matches!(event, Event::Saved(_, checkpoint) if !checkpoint.contents.topics.is_empty()) {
            has_written.with_now(|has_written| *has_written = true);
        }
        tell(event);
    };

    let reader = client.with_own_connections();
    let schedule = Box::pin(rehearsals::keep_schedule(
        &reader,
        archive,
        config,
        &has_written,
        rehearsed,
    ));
    select! {
        ended = writer::run(client, archive, &config.job, mode, &tell, until_signal(host)?) => Ok(ended?),
        never = schedule, if mode != Mode::Once => match never {},
    }
}

/// Ready after SIGINT or SIGTERM.
fn until_signal(host: &Host) -> Result<BoxFuture<'static, ()>, Problem> {
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    Ok(Box::pin(async move {
        signals.next().await;
    }))
}
