//! `milena kubernetes`: what the pods of the Helm chart run. The chart passes its values in
//! variables, and is the only caller.
//!
//! Helm knows what a release should be. What it is now, these commands ask of Kubernetes and of the
//! cluster, so a rollback or a failed upgrade cannot mislead them. Each can be repeated.

mod api;
mod attempts;
mod cluster;
mod declared;
mod error;
mod finish;
mod live;
mod members;
mod node;
mod password;
mod prepare;
mod protocols;
mod recover;
mod release;
mod rollout;
mod state;
mod stop;
mod volumes;

use clap::Subcommand;
use milena_host::Host;
use milena_terminal::Problem;

/// The work of one pod.
#[derive(Subcommand)]
pub enum Task {
    /// Write the settings of this pod's node, and run it
    Node,
    /// Wait until this pod's node may stop
    DelayStop(stop::Delay),
    /// Check the next release, and make room for it
    Prepare,
    /// Replace one pod after the other; then create topics, users and ACLs
    Finish,
    /// Recover a lost quorum
    #[command(subcommand)]
    Recover(recover::Step),
}

/// Runs `task`.
pub async fn run(host: &Host, task: Task) -> Result<(), Problem> {
    let outcome = match task {
        Task::Node => node::run(),
        Task::DelayStop(delay) => stop::run(&host.runtime(), delay).await,
        Task::Prepare => prepare::run(host).await,
        Task::Finish => finish::run(&host.runtime()).await,
        Task::Recover(step) => recover::run(&host.runtime(), step).await,
    };
    outcome.map_err(|error| error.to_string())
}
