//! A continuous backup as the child of `milena serve`, and what `milena backup` shares with it.
//!
//! Every broker may run one for the same prefix: one writes, and the others stand by. The child
//! prints the time of each checkpoint, from which its parent makes a metric that outlasts the child.

mod age;
mod config;

use clap::Args;
use milena_access::ClusterLogin;
use milena_backup::Archive;
use milena_backup::writer::{self, Event, Mode};
use milena_client::{Client, HostPort, SecuritySettings};
use milena_host::Host;
use milena_mirror_client::source::client_config;
use milena_runtime::BoxFuture;
use milena_terminal::{Problem, output};

pub use self::age::CheckpointAge;
pub use self::config::BackupConfig;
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
    config.create_directory();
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
    Ok(writer::run(
        &client,
        &archive,
        &config.job,
        Mode::Standby,
        &tell,
        until_signal(host)?,
    )
    .await?)
}

/// Ready after SIGINT or SIGTERM.
pub fn until_signal(host: &Host) -> Result<BoxFuture<'static, ()>, Problem> {
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    Ok(Box::pin(async move {
        signals.next().await;
    }))
}
