//! `milena cluster heal`: shows what healing plans and does, and applies, pauses or cancels that.

use clap::Args;
use milena_broker_admin::healing::{self, MoveStatus, Order, Status};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use serde_json::json;

use super::sizes::size;
use crate::command::Bootstrap;

/// The most moves that the text lists.
const MOVES_SHOWN: usize = 30;

/// The options.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster heal
  milena cluster heal --apply
  milena cluster alter --set milena.healing.mode=act    heal without being asked")]
pub struct Heal {
    /// Let the controller repair the problems that have a plan now
    #[arg(long, group = "order")]
    apply: bool,
    /// Start no further moves; those in progress go on
    #[arg(long, group = "order")]
    pause: bool,
    /// End a pause
    #[arg(long, group = "order")]
    resume: bool,
    /// Cancel the moves of healing, and pause
    #[arg(long, group = "order")]
    cancel: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs the command. It ends with the status after the order.
pub async fn run(runtime: &Runtime, options: Heal) -> Result<(), Problem> {
    let client = &options.bootstrap.client(runtime).await?;
    let connection = &client
        .any_connection()
        .await
        .map_err(|error| error.to_string())?;
    let before = healing::status(connection)
        .await
        .map_err(|error| error.to_string())?;
    let mut status = before.ok_or(healing::UNSUPPORTED)?;

    if let Some(order) = &order_of(&options, &status)? {
        healing::give(connection, order)
            .await
            .map_err(|error| error.to_string())?;
        status = healing::status_after(runtime, connection, order)
            .await
            .map_err(|error| format!("the order is stored, but its effect is unknown: {error}"))?
            .ok_or(healing::UNSUPPORTED)?;
    }

    if options.json {
        output::line(json!(status));
    } else {
        show(&status);
    }

    if options.cancel && moving(&status) > 0 {
        return Err(format!(
            "{} moves go on, because too few of their old replicas are in sync; the controller \
             cancels them when it can",
            moving(&status)
        ));
    }
    Ok(())
}

fn order_of(options: &Heal, status: &Status) -> Result<Option<Order>, Problem> {
    if options.pause {
        return Ok(Some(Order::Pause));
    }
    if options.resume {
        return Ok(Some(Order::Resume));
    }
    if options.cancel {
        return Ok(Some(Order::Cancel));
    }
    if !options.apply {
        return Ok(None);
    }

    if status.is_off() {
        let cure = "milena cluster alter --set milena.healing.mode=advise";
        return Err(format!("healing is off, and has no plan until {cure}"));
    }

    let ids = status.approvals();
    if ids.is_empty() {
        return Err(
            "no move is planned, so nothing was applied: see milena cluster heal".to_owned(),
        );
    }
    Ok(Some(Order::Apply(ids)))
}

fn moving(status: &Status) -> usize {
    status.problems.iter().map(|problem| problem.moving).sum()
}

fn show(status: &Status) {
    let line = |text: String| output::line(output::printable(&text));

    line(format!("milena.healing.mode is {}", status.mode));
    if status.is_paused() {
        output::line("healing is paused until milena cluster heal --resume");
    }
    if !status.unmeasured.is_empty() {
        line(format!(
            "the disks of these brokers are unknown: {}",
            ids(&status.unmeasured)
        ));
    }
    if status.problems.is_empty() && !status.is_off() {
        output::line("nothing needs to move for lost brokers, full disks, racks or new brokers");
    }

    for problem in &status.problems {
        output::line("");
        line(format!("{}: {}", problem.id, problem.reason));
        if problem.planned + problem.moving > 0 {
            let approved = if problem.is_approved {
                "; approved"
            } else {
                ""
            };
            line(format!(
                "  moves: {} planned, {} in progress, {} to copy{approved}",
                problem.planned,
                problem.moving,
                size(problem.bytes)
            ));
        }
        if let Some(reason) = &problem.waits {
            line(format!("  waits: {reason}"));
        }
        for obstacle in &problem.obstacles {
            line(format!("  obstacle: {obstacle}"));
        }
    }

    if status.moves.is_empty() {
        return;
    }
    let rows = Vec::from_iter(status.moves.iter().take(MOVES_SHOWN).map(row));
    output::line("");
    output::table(
        &["TOPIC", "PARTITION", "FROM", "TO", "SIZE", "COPIED", "FOR"],
        &rows,
    );

    let planned: usize = status.problems.iter().map(|problem| problem.planned).sum();
    let more = (planned + moving(status)).saturating_sub(rows.len());
    if more > 0 {
        line(format!("and {more} more"));
    }

    let mut problems = status.problems.iter();
    if problems
        .any(|problem| problem.planned > 0 && problem.waits.is_some() && !problem.is_approved)
    {
        output::line("\nto start the planned moves: milena cluster heal --apply");
    }
}

fn row(shown: &MoveStatus) -> Vec<String> {
    vec![
        shown.topic.clone(),
        shown.partition.to_string(),
        ids(&shown.from),
        ids(&shown.to),
        size(shown.bytes),
        shown.copied.map_or_else(|| "-".to_owned(), size),
        shown.problem.clone(),
    ]
}

fn ids(brokers: &[i32]) -> String {
    Vec::from_iter(brokers.iter().map(i32::to_string)).join(",")
}
