//! `milena backup rehearse`.

use std::path::PathBuf;

use clap::Args;
use milena_backup::Archive;
use milena_backup::rehearsal::{Rehearsal, Report};
use milena_runtime::Runtime;
use milena_services::backup::{parse_budget, parse_directory, rehearse};
use milena_terminal::{Problem, output};
use milena_types::Timestamp;
use serde_json::json;

use super::show;
use super::store::{StoreFlags, parse_at};
use crate::command::Bootstrap;

#[derive(Args)]
#[command(after_help = "\
Examples:
  milena backup rehearse --from /mnt/backup
  milena backup rehearse --from s3://backups/production --budget 5GB -b kafka-1:9092

It compares the records with the live cluster, and tells that cluster's `milena doctor` the result.")]
pub struct Rehearse {
    #[command(flatten)]
    store: StoreFlags,
    /// Take the last checkpoint up to this time; without a zone it is UTC [default: the last of all]
    #[arg(long, value_name = "TIME", value_parser = parse_at)]
    at: Option<Timestamp>,
    /// Rehearse only the topics that this regular expression matches as a whole
    #[arg(long, value_name = "PATTERN")]
    topics: Option<String>,
    /// Restore a random sample of this size, such as 500MB [default: up to half of the free space]
    #[arg(long, value_name = "SIZE", value_parser = parse_budget)]
    budget: Option<u64>,
    /// Where the node keeps its data meanwhile [default: the directory for temporary files]
    #[arg(long, value_name = "DIRECTORY", value_parser = parse_directory)]
    directory: Option<PathBuf>,
    /// Do not look for the live cluster
    #[arg(long)]
    offline: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Rehearse {
    pub async fn run(self, runtime: &Runtime) -> Result<(), Problem> {
        let config = self.store.config()?;
        let archive = Archive::open(runtime, &config.location)?;
        let mut live = None;
        if !self.offline {
            match self.bootstrap.client(runtime).await {
                Ok(client) => live = Some(client),
                Err(problem) if self.bootstrap.has_address() => {
                    return Err(format!(
                        "{problem}; --offline rehearses without the cluster"
                    ));
                }
                Err(problem) => output::problem(format_args!(
                    "nothing is compared, and `doctor` is not told: {problem}"
                )),
            }
        }

        let rehearsal = Rehearsal {
            at_ms: self.at.map(Timestamp::get),
            topics: self.topics,
            budget: self.budget.or(config.rehearsal_budget),
        };
        let directory = self.directory.or(config.rehearsal_directory);
        let report = rehearse(
            runtime,
            live.as_ref(),
            &archive,
            rehearsal,
            directory.as_deref(),
        )
        .await;
        let report = report.map_err(|problem| format!("the rehearsal has failed: {problem}"))?;

        if self.json {
            print_json(&report)
        } else {
            print(&report)
        }
        Ok(())
    }
}

fn print(report: &Report) {
    for note in &report.notes {
        output::line(output::printable(note));
    }
    let Report {
        topics,
        groups,
        records,
        compared,
        ..
    } = report;
    output::line(format_args!(
        "restored {} of {} in {:.1} s (topics: {topics}, groups: {groups})",
        show::size(report.bytes),
        show::size(report.all_bytes),
        report.time.as_secs_f64()
    ));
    output::line(format_args!(
        "read {records} records back; {compared} were compared with the live cluster"
    ));
    output::line(format_args!(
        "a full restore into one such node takes about {:.0} s",
        report.estimate.as_secs_f64().ceil()
    ));

    let extent = if report.bytes < report.all_bytes {
        "a sample of "
    } else {
        ""
    };
    output::line(format_args!(
        "the rehearsal of {extent}checkpoint {} has passed",
        report.id.time()
    ));
}

fn print_json(report: &Report) {
    let json = json!({
        "time_ms": report.id.time_ms,
        "topics": report.topics,
        "groups": report.groups,
        "bytes": report.bytes,
        "all_bytes": report.all_bytes,
        "records": report.records,
        "compared_records": report.compared,
        "restore_ms": report.time.as_millis() as u64,
        "estimate_ms": report.estimate.as_millis() as u64,
        "notes": report.notes,
    });
    output::line(output::printable_json(&json.to_string()));
}
