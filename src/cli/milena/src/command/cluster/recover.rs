//! `milena cluster recover`: the files and the output of a recovery. `milena-recovery` has its rules.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "surveys are files of the operator"
)]

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use milena_node::StoppedNode;
use milena_recovery::{Choices, Plan, Survey, Warning, apply};
use milena_runtime::Runtime;
use milena_terminal::input::configuration::Configuration;
use milena_terminal::input::time::show_time;
use milena_terminal::{Problem, output};
use milena_types::Timestamp;

const EXTENSION: &str = "survey";

/// The options of `milena cluster recover`.
#[derive(Args)]
#[command(after_help = "\
Stop all nodes, brokers too, and put the new quorum into their configurations. Then:
  milena cluster recover survey DIR --config FILE                        on each node
  milena cluster recover plan DIR --lost 2,3                             with all surveys
  milena cluster recover apply DIR --lost 2,3 --plan ID --config FILE    on each node, with all")]
pub struct Recover {
    #[command(subcommand)]
    step: Step,
}

#[derive(Subcommand)]
enum Step {
    /// Write what a stopped node has into a file, which includes the cluster's secrets
    Survey {
        /// The directory for the file
        #[arg(value_name = "SURVEYS")]
        directory: PathBuf,
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Show the new quorum and what may be lost; changes nothing
    Plan(Surveys),
    /// Replace the metadata log of a stopped node, and keep the old one
    Apply {
        #[command(flatten)]
        surveys: Surveys,
        /// The id that `plan` has printed
        #[arg(long = "plan", value_name = "ID")]
        id: String,
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Complete the segments of a killed node from its journals, for other programs
    Segments(Configuration),
}

#[derive(Args)]
struct Surveys {
    /// The directory with the surveys of all nodes
    #[arg(value_name = "SURVEYS")]
    directory: PathBuf,
    /// The nodes without a survey, which are gone for good; separated by commas
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    lost: Vec<i32>,
    /// Use the metadata of this node, and not the newest
    #[arg(long, value_name = "NODE")]
    metadata_of: Option<i32>,
    /// Switch retention off in all topics, in case a longer one was lost
    #[arg(long)]
    hold_retention: bool,
}

/// Runs one step.
pub async fn run(runtime: &Runtime, options: Recover) -> Result<(), Problem> {
    match options.step {
        Step::Survey {
            directory,
            configuration,
        } => {
            let node = open(runtime, configuration).await?;
            let survey = Survey::take(&node)
                .await
                .map_err(|error| error.to_string())?;
            let path = directory.join(format!("node-{}.{EXTENSION}", survey.node));
            fs::create_dir_all(&directory).map_err(|error| about(&directory, error))?;
            write_private(&path, &survey.encode()).map_err(|error| about(&path, error))?;

            show_surveys(&[survey]);
            output::line(format_args!("wrote {}", path.display()));
        }
        Step::Plan(surveys) => show_plan(&surveys.plan()?),
        Step::Apply {
            surveys,
            id,
            configuration,
        } => {
            let plan = surveys.plan()?;
            if plan.id() != id {
                return Err(format!(
                    "this is not plan {id}: give every node the same surveys and options as `plan`"
                ));
            }

            let node = open(runtime, configuration).await?;
            let kept = apply(&node, &plan)
                .await
                .map_err(|error| error.to_string())?;

            output::line(format_args!("the old metadata log is kept as {kept}"));
            output::line("start the nodes when all of them have this plan");
        }
        Step::Segments(configuration) => {
            // A survey replays the journals, and opens and closes each log.
            let node = open(runtime, configuration).await?;
            let survey = Survey::take(&node)
                .await
                .map_err(|error| error.to_string())?;
            if !survey.problems.is_empty() {
                let problems = survey.problems.join("; ");
                return Err(format!("the journals are replayed, but {problems}"));
            }

            output::line(format_args!(
                "logs with complete segments: {}",
                survey.log_count()
            ));
        }
    }
    Ok(())
}

async fn open(runtime: &Runtime, configuration: Configuration) -> Result<StoppedNode, Problem> {
    let config = configuration.read(None)?.node;
    StoppedNode::open(runtime, config)
        .await
        .map_err(|error| error.to_string())
}

fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?;
    // The file may have existed with another mode.
    file.set_permissions(fs::Permissions::from_mode(0o600))?;
    file.write_all(bytes)?;
    file.sync_all()
}

impl Surveys {
    fn plan(&self) -> Result<Plan, Problem> {
        let unreadable = |error: io::Error| about(&self.directory, error);

        let mut surveys = Vec::new();
        for entry in fs::read_dir(&self.directory).map_err(unreadable)? {
            let path = entry.map_err(unreadable)?.path();
            if path.extension().is_some_and(|found| found == EXTENSION) {
                let bytes = fs::read(&path).map_err(|error| about(&path, error))?;
                surveys.push(Survey::decode(&bytes).map_err(|error| about(&path, error))?);
            }
        }

        let choices = Choices {
            lost: self.lost.clone(),
            metadata_of: self.metadata_of,
            holds_retention: self.hold_retention,
        };
        Plan::new(surveys, &choices).map_err(|error| error.to_string())
    }
}

fn about(path: &Path, error: impl std::error::Error) -> Problem {
    format!("{}: {error}", path.display())
}

fn show_surveys(surveys: &[Survey]) {
    let mut rows = Vec::new();
    for survey in surveys {
        let metadata = &survey.metadata;
        let time = match metadata.end {
            0 => "-".to_owned(),
            _ => show_time(Timestamp(metadata.time_ms)),
        };
        rows.push(vec![
            survey.node.to_string(),
            time,
            metadata.epoch.to_string(),
            metadata.end.to_string(),
            metadata.topics.to_string(),
            survey.log_count().to_string(),
        ]);
    }
    output::table(
        &[
            "NODE",
            "METADATA UNTIL",
            "EPOCH",
            "OFFSET",
            "TOPICS",
            "LOGS",
        ],
        &rows,
    );

    for survey in surveys {
        for problem in &survey.problems {
            output::line(format_args!("node {}: {problem}", survey.node));
        }
    }
}

/// Prints the new quorum, and what may be lost.
pub fn show_plan(plan: &Plan) {
    show_surveys(&plan.surveys);
    output::line(format_args!(
        "\nPlan {} uses the metadata of node {}. Later changes of topics, settings, users and ACLs \
         are lost.\n\nVoters:",
        plan.id(),
        plan.source
    ));

    for voter in plan.voters.iter() {
        for endpoint in &voter.endpoints {
            output::line(format_args!(
                "  {}@{}:{}",
                voter.key.id, endpoint.host, endpoint.port
            ));
        }
    }

    for (warning, subjects) in &plan.warnings {
        output::line(format_args!("\n{warning}:"));
        for subject in subjects {
            output::line(format_args!("  {subject}"));
        }
    }

    let losses = [Warning::NoLog, Warning::NoneInSync, Warning::TooFewLeft];
    if losses.iter().any(|loss| plan.warnings.contains_key(loss)) {
        output::line(format_args!(
            "\nLost offsets are used again. Before producers return, reset each consumer group \
             that `milena doctor` finds beyond the end of a log, or it skips new records."
        ));
    }
}
