//! `milena explain` and `milena doctor`: problems, their causes, and what to do about them.

use std::time::Duration;

use clap::Args;
use milena_diagnose::{Error, Event, Finding, OLDER_THAN, Severity};
use milena_runtime::Runtime;
use milena_terminal::input::time::{parse_duration, show_time};
use milena_terminal::{Problem, output};
use milena_types::Timestamp;
use serde_json::{Value, json};

use super::Bootstrap;

/// Say why a topic, a group, a transaction or a broker is in its state.
#[derive(Args)]
#[command(after_help = "Examples:
  milena explain topic orders             why is it under-replicated, and since when?
  milena explain group billing            why does it rebalance or lag?
  milena explain transaction billing-1    why is it stuck, or its producer fenced?
  milena explain broker 3                 why is it fenced?")]
pub struct Explain {
    /// What to explain
    #[arg(value_parser = ["topic", "group", "transaction", "broker"])]
    kind: String,
    /// Its name or id
    name: String,
    #[command(flatten)]
    common: Common,
}

/// Check a cluster, and say what to do about each problem.
#[derive(Args)]
#[command(after_help = "Examples:
  milena doctor                           exits with 1 if it finds a problem
  milena doctor -b kafka-1:9092 --json")]
pub struct Doctor {
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct Common {
    /// The age from which an open transaction, an unread record or a connector that keeps failing
    /// is a problem [default: 1m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    older_than: Option<Duration>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs `milena explain`.
pub async fn explain(runtime: &Runtime, explain: Explain) -> Result<(), Problem> {
    let Explain { kind, name, common } = explain;
    let subject = milena_diagnose::subject(&kind, &name).map_err(|error| error.to_string())?;
    let client = common.bootstrap.client(runtime).await?;

    let older_than = common.older_than.unwrap_or(OLDER_THAN);
    let explanation = match milena_diagnose::explain(&client, &subject, older_than).await {
        Ok(explanation) => explanation,
        Err(Error::Client(error)) if !error.is_denied() => {
            return Err(format!("{error}; `milena doctor` may find the reason"));
        }
        Err(error) => return Err(error.to_string()),
    };

    if common.json {
        print_json(&json!(explanation));
    } else {
        print(&explanation.summary);
        print_findings(&explanation.findings, &explanation.unknown);
        print_history(&explanation.history);
    }
    Ok(())
}

/// Runs `milena doctor`.
pub async fn doctor(runtime: &Runtime, Doctor { common }: Doctor) -> Result<(), Problem> {
    let client = common.bootstrap.client(runtime).await?;
    let older_than = common.older_than.unwrap_or(OLDER_THAN);
    let checkup = milena_diagnose::doctor(&client, older_than)
        .await
        .map_err(|error| error.to_string())?;

    if common.json {
        print_json(&json!(checkup));
    } else {
        print(&checkup.summary);
        print_findings(&checkup.findings, &checkup.unknown);
    }

    match checkup.findings.len() {
        0 => Ok(()),
        1 => Err("found 1 problem".to_owned()),
        count => Err(format!("found {count} problems")),
    }
}

fn print_findings(findings: &[Finding], unknown: &[String]) {
    if findings.is_empty() {
        print("found no problem");
    }

    for finding in findings {
        let severity = match finding.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        print("");
        print(&format!("{severity}: {}", finding.what));
        if let Some(since) = finding.since {
            print(&format!("  since:  {}", show_time(Timestamp(since))));
        }
        if let Some(cause) = &finding.cause {
            print(&format!("  cause:  {cause}"));
        }
        print(&format!("  advice: {}", finding.advice));
    }

    if !unknown.is_empty() {
        print("");
    }
    for sentence in unknown {
        print(&format!("not checked: {sentence}"));
    }
}

fn print_history(history: &[Event]) {
    if history.is_empty() {
        return;
    }

    let mut rows = Vec::new();
    for event in history {
        let mut text = event.text.clone();
        if event.count > 1 {
            let last = show_time(Timestamp(event.last_time));
            text += &format!(" ({} times, until {last})", event.count);
        }
        rows.push(vec![show_time(Timestamp(event.time)), text]);
    }

    print("");
    output::table(&["TIME", "EVENT"], &rows);
}

/// Findings quote what clients and brokers have said.
fn print(line: &str) {
    output::line(output::printable(line));
}

fn print_json(value: &Value) {
    output::line(output::printable_json(&value.to_string()));
}
