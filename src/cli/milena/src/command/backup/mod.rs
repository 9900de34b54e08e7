//! `milena backup`: saves a cluster in an object store, and restores it as of a moment.

mod inspect;
mod rehearse;
mod restore;
mod save;
mod show;
mod store;

use clap::{Args, Subcommand};
use milena_host::Host;
use milena_terminal::Problem;

/// Save a cluster in a bucket or a directory, and restore it as of a moment.
#[derive(Args)]
#[command(after_help = "\
The file of --config may have url, interval, retention, hold, topics, exclude, offset.topics, \
schema.topics, may.lack, rehearse.interval, rehearse.budget and rehearse.directory, \
and option.NAME for the store, such as option.aws_endpoint. A node runs the backup \
of the file that milena.backup.config names.")]
pub struct Backup {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Save any Kafka cluster, continuously or once
    Run(save::Save),
    /// Show which moments can be restored, and what a checkpoint has
    List(inspect::List),
    /// Read a whole backup, and name each object that is missing, cut or changed
    Verify(inspect::Verify),
    /// Restore into a node that is thrown away, read the result, and estimate the time of a restore
    Rehearse(rehearse::Rehearse),
    /// Restore a whole cluster into an empty one, or some topics into a live one
    Restore(restore::Restore),
}

/// Runs the action.
pub async fn run(host: &Host, backup: Backup) -> Result<(), Problem> {
    let runtime = &host.runtime();
    match backup.action {
        Action::Run(save) => save.run(host).await,
        Action::List(list) => list.run(runtime).await,
        Action::Verify(verify) => verify.run(runtime).await,
        Action::Rehearse(rehearse) => Box::pin(rehearse.run(runtime)).await,
        Action::Restore(restore) => restore.run(runtime).await,
    }
}
