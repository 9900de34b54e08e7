//! `milena migrate check`: in which ways a Kafka cluster can move to Milena.

use clap::{Args, Subcommand};
use milena_admin::migration::{Fit, Remarks, Survey, Verdict, Way};
use milena_runtime::Runtime;
use milena_terminal::input::sources::{LocalSources, read_settings};
use milena_terminal::{Problem, output};
use serde_json::json;

use super::Bootstrap;

/// Prepare the move of a Kafka cluster to Milena.
#[derive(Args)]
#[command(after_help = "Examples:
  milena migrate check -b kafka-1:9092
  milena migrate check /etc/kafka/server.properties")]
pub struct Migrate {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Say which ways of moving fit, what would not work, and the way back
    ///
    /// This only reads. It exits with 1 if Milena would refuse a setting, or if no way fits.
    Check(Check),
}

#[derive(Args)]
struct Check {
    /// Check this server.properties file instead of a running cluster
    #[arg(conflicts_with = "bootstrap")]
    file: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    cluster: Bootstrap,
}

/// Runs `milena migrate`.
pub async fn run(runtime: &Runtime, migrate: Migrate) -> Result<(), Problem> {
    let Action::Check(check) = migrate.action;
    let survey = match &check.file {
        Some(file) => survey_file(file)?,
        None => {
            let client = check.cluster.client(runtime).await?;
            let survey = Survey::of_cluster(&client).await;
            survey.map_err(|error| error.to_string())?
        }
    };
    let ways = survey.ways();

    if check.json {
        let report = json!({
            "ways": ways,
            "refused": survey.refused.sentences(),
            "ignored": survey.ignored.sentences(),
            "unchecked": survey.unchecked.sentences(),
        });
        output::line(output::printable_json(&report.to_string()));
    } else {
        ways.iter().for_each(print_verdict);
        print_remarks("refused by Milena", &survey.refused);
        print_remarks("without effect in Milena", &survey.ignored);
        print_remarks("not checked", &survey.unchecked);
    }

    if ways.iter().all(|verdict| verdict.fits == Fit::No) {
        return Err("no way fits".to_owned());
    }
    if !survey.refused.is_empty() {
        return Err("Milena would refuse some settings".to_owned());
    }
    Ok(())
}

fn survey_file(file: &str) -> Result<Survey, Problem> {
    let settings = read_settings(Some(file))?;

    // Nearly any text parses as properties, and Milena has a default for every key.
    let is_of_a_node = settings
        .iter()
        .any(|setting| matches!(setting.key.as_str(), "process.roles" | "zookeeper.connect"));
    if !is_of_a_node {
        return Err(format!(
            "{file} has neither process.roles nor zookeeper.connect: it is not the configuration \
             of a Kafka node"
        ));
    }

    Ok(Survey::of_properties(settings, &LocalSources))
}

fn print_verdict(verdict: &Verdict) {
    let way = match verdict.way {
        Way::InPlace => "in place",
        Way::Joining => "joining",
        Way::Mirroring => "mirroring",
    };
    let fits = match verdict.fits {
        Fit::Yes => "fits",
        Fit::Unknown => "may fit",
        Fit::No => "does not fit",
    };
    output::line(format_args!("{way}: {fits}"));

    for note in &verdict.notes {
        print_item(note);
    }
    if verdict.fits != Fit::No {
        print_item(&format!("the way back: {}", verdict.way_back));
    }
}

fn print_remarks(heading: &str, remarks: &Remarks) {
    if remarks.is_empty() {
        return;
    }

    output::line(format_args!("\n{heading}:"));
    for sentence in remarks.sentences() {
        print_item(&sentence);
    }
}

fn print_item(sentence: &str) {
    output::line(format_args!("  - {}", output::printable(sentence)));
}
