//! `kafka-storage`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Subcommand;
use milena_metadata::METADATA_VERSION;
use milena_node::Format;
use milena_runtime::Runtime;
use milena_terminal::input::configuration::Configuration;
use milena_terminal::input::sources;
use milena_terminal::output;

use super::failure::Outcome;
use super::java::join;
use super::releases::{Dependencies, Mapping, find_release};
use crate::command::format::{self, FormatNode};

/// Formats and inspects the directories of a node.
#[derive(Subcommand)]
pub enum Storage {
    /// Format the directories, as `milena format` does
    Format(FormatNode),
    /// Show whether the directories are formatted
    Info(Configuration),
    /// Print a random id
    RandomUuid,
    /// Show the feature levels of a release
    VersionMapping(Mapping),
    /// Show what feature levels need
    FeatureDependencies(Dependencies),
}

pub async fn run(runtime: &Runtime, action: Storage) -> Outcome {
    match action {
        Storage::Format(options) => format(runtime, options).await,
        Storage::Info(configuration) => info(configuration),
        Storage::RandomUuid => {
            format::random_uuid(runtime);
            Ok(())
        }
        Storage::VersionMapping(mapping) => mapping.show(),
        Storage::FeatureDependencies(dependencies) => dependencies.show(),
    }
}

async fn format(runtime: &Runtime, mut options: FormatNode) -> Outcome {
    let (release, version) = find_release(options.release_version.as_deref())?;
    if let Some(given) = &mut options.release_version {
        release.clone_into(given);
    }

    let voters = options.initial_voters();
    let (config, outcome) = format::apply(runtime, options).await?;
    let kind_of_metadata = match voters {
        Format::InitialControllers(all) if all.iter().all(|voter| voter.id != config.node_id) => {
            "dynamic metadata"
        }
        Format::Standalone | Format::InitialControllers(_) => "dynamic metadata voter",
        _ => "metadata",
    };

    if outcome.formatted.is_empty() {
        output::line("All of the log directories are already formatted.");
    }
    for directory in outcome.formatted {
        let kind = if directory.metadata {
            kind_of_metadata
        } else {
            "data"
        };
        let path = directory.path;
        output::line(format_args!(
            "Formatting {kind} directory {path} with {METADATA_VERSION} {version}."
        ));
    }
    Ok(())
}

fn info(configuration: Configuration) -> Outcome {
    let config = configuration.read(None)?.node;
    let mut directories = BTreeSet::from_iter(config.log_dirs);
    directories.insert(config.metadata_log_dir);

    let mut found = Vec::new();
    let mut problems = Vec::new();
    let mut first = None;
    for directory in directories {
        if !sources::is_directory(&directory) {
            problems.push(format!("{directory} does not exist"));
            continue;
        }
        found.push(directory.clone());
        if !sources::is_formatted(&directory) {
            problems.push(format!("{directory} is not formatted."));
            continue;
        }

        let settings = sources::read_settings(Some(&format!("{directory}/meta.properties")))?;
        let own = BTreeMap::from_iter(settings.into_iter().map(|line| (line.key, line.value)));
        let first = first.get_or_insert_with(|| own.clone());
        if first.get("cluster.id") != own.get("cluster.id") {
            problems.push("Mismatched cluster IDs between storage directories.".to_owned());
        } else if first.get("node.id") != own.get("node.id") {
            problems.push("Mismatched node IDs between storage directories.".to_owned());
        }
    }

    show_found("log directory", "log directories", &found);
    if let Some(properties) = first {
        let pairs = properties
            .iter()
            .map(|(key, value)| format!("{key}={value}"));
        output::line(format_args!("Found metadata: {{{}}}\n", join(pairs, ", ")));
    }
    show_found("problem", "problems", &problems);

    if problems.is_empty() {
        Ok(())
    } else {
        Err("the directories are not ready".into())
    }
}

fn show_found(one: &str, several: &str, items: &[String]) {
    let what = match items.len() {
        0 => return,
        1 => one,
        _ => several,
    };
    output::line(format_args!("Found {what}:\n  {}\n", items.join("\n  ")));
}
