//! `milena cluster balance`: shows the moves that even out the brokers, makes them, or cancels them.

mod report;

use clap::Args;
use milena_broker_admin::balance;
use milena_host::Host;
use milena_terminal::Problem;

use self::report::Report;
use crate::command::Bootstrap;
use crate::command::operator::Terminal;

/// The options.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster balance
  milena cluster balance --execute --throttle 20000000")]
pub struct Balance {
    /// Make the moves and wait for them, instead of only showing them
    #[arg(long)]
    execute: bool,
    /// Copy at most this many bytes per second from and to each broker [default: 50000000]
    #[arg(
        long,
        value_name = "BYTES",
        requires = "execute",
        value_parser = clap::value_parser!(u64).range(1..=i64::MAX as u64)
    )]
    throttle: Option<u64>,
    /// Cancel the moves in progress, except those of a drain or of healing, and remove their throttle
    #[arg(long, conflicts_with = "execute")]
    cancel: bool,
    /// Print JSON, one object on each line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs the command.
pub async fn run(host: &Host, options: Balance) -> Result<(), Problem> {
    let client = &options.bootstrap.client(&host.runtime()).await?;
    let report = Report {
        as_json: options.json,
    };

    let operator = &Terminal(host);
    if options.cancel {
        report.cancelled(balance::cancel(client, operator).await?);
    } else if options.execute {
        balance::run(client, operator, &report, options.throttle).await?;
        report.balanced();
    } else {
        let proposal = balance::propose(client).await?;
        report.plan(&proposal);
        if !proposal.plan.moves.is_empty() || proposal.elections > 0 {
            report.preview_ends();
        }
    }
    Ok(())
}
