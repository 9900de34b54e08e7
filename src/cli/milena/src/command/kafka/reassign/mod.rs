//! `kafka-reassign-partitions`.

mod actions;
mod assignment;
mod directories;
mod generate;
mod stop;
mod throttles;

use std::time::Duration;

use clap::{ArgGroup, Args};
use milena_runtime::Runtime;
use milena_terminal::output;

use self::actions::Execution;
use self::assignment::Assignment;
use self::stop::Stop;
use super::failure::Outcome;
use super::json_file;
use super::session::{Nodes, Session};

/// Moves partitions between brokers, and between their log directories.
#[derive(Args)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(mut_arg("bootstrap_server", |flag| flag.alias(None::<&'static str>)))]
pub struct Reassign {
    #[command(flatten)]
    nodes: Nodes,
    /// Propose an assignment, and change nothing
    #[arg(long, group = "action", requires_all = ["topics_to_move_json_file", "broker_list"])]
    #[arg(conflicts_with = "bootstrap_controller")]
    generate: bool,
    /// Start the moves
    #[arg(long, group = "action", requires = "reassignment_json_file")]
    #[arg(conflicts_with = "bootstrap_controller")]
    execute: bool,
    /// Show which moves are complete, and remove the throttles after the last one
    #[arg(long, group = "action", requires = "reassignment_json_file")]
    #[arg(conflicts_with = "bootstrap_controller")]
    verify: bool,
    /// Cancel the moves, and remove the throttles
    #[arg(long, group = "action", requires = "reassignment_json_file")]
    cancel: bool,
    /// Show all moves in progress
    #[arg(long, group = "action")]
    list: bool,
    /// A list "partitions" of "topic", "partition", "replicas" and optionally "log_dirs"
    #[arg(long, value_name = "FILE", conflicts_with_all = ["generate", "list"])]
    reassignment_json_file: Option<String>,
    /// Do not remove the throttles
    #[arg(long, conflicts_with_all = ["generate", "execute", "list"])]
    preserve_throttles: bool,
    /// How long to try to start the moves between log directories
    #[arg(long, value_name = "MS", default_value_t = 10_000)]
    #[arg(conflicts_with_all = ["generate", "verify", "list"])]
    timeout: u32,
    #[command(flatten)]
    proposal: generate::Proposal,
    #[command(flatten)]
    execution: Execution,
}

pub async fn run(runtime: &Runtime, options: Reassign) -> Outcome {
    let session = options.nodes.connect(runtime).await?;
    act(&session, &options).await.map_err(|stop| match stop {
        Stop::Refused(text) => {
            output::line(text);
            "the action is not complete".into()
        }
        Stop::Failed(failure) => {
            output::line(format_args!("Error: {failure}"));
            failure
        }
    })
}

async fn act(session: &Session, options: &Reassign) -> Result<(), Stop> {
    if options.generate {
        return Ok(generate::propose(session, &options.proposal).await?);
    }
    let Some(path) = &options.reassignment_json_file else {
        assert!(options.list, "the parser demands a file for other actions");
        return Ok(actions::list(&session.client).await?);
    };
    let target = Assignment::new(if options.execute {
        json_file::partitions(path, "Partition reassignment")?
    } else {
        json_file::entries(path)?
    })?;
    let timeout = Duration::from_millis(options.timeout.into());

    let has_ended = if options.execute {
        actions::execute(session, &target, &options.execution, timeout).await?;
        false
    } else if options.cancel {
        actions::cancel(session, &target, timeout).await?;
        true
    } else {
        assert!(options.verify, "the parser demands an action");
        actions::verify(session, &target).await?
    };

    if has_ended && !options.preserve_throttles {
        throttles::clear(session, &target).await?;
    }
    session.settle().await;
    Ok(())
}
