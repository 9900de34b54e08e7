//! `kafka-features`.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use milena_broker_admin::features::{self, Direction, Update};
use milena_broker_admin::request::api_versions;
use milena_metadata::METADATA_VERSION;
use milena_runtime::Runtime;
use milena_terminal::output;

use super::failure::{Outcome, check};
use super::releases::{self, Dependencies, Mapping, show_level};
use super::session::{Nodes, Session};
use super::table::or_dash;

/// Shows and changes the feature levels of a cluster.
#[derive(Args)]
pub struct Features {
    #[command(flatten)]
    nodes: Nodes,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Show the levels
    Describe {
        /// The node to ask [default: any]
        #[arg(long, value_name = "ID")]
        node_id: Option<i32>,
    },
    /// Raise levels
    Upgrade {
        #[command(flatten)]
        levels: Levels,
        /// Only let the controller check the change
        #[arg(long)]
        dry_run: bool,
    },
    /// Lower levels
    Downgrade {
        #[command(flatten)]
        levels: Levels,
        #[command(flatten)]
        lowering: Lowering,
    },
    /// Lower levels to 0
    Disable {
        /// A feature; may be given several times
        #[arg(long, value_name = "NAME")]
        feature: Vec<String>,
        #[command(flatten)]
        lowering: Lowering,
    },
    /// Show the feature levels of a release
    VersionMapping(Mapping),
    /// Show what feature levels need
    FeatureDependencies(Dependencies),
}

#[derive(Args)]
struct Levels {
    /// Give all features the levels of this release
    #[arg(long, value_name = "RELEASE", conflicts_with_all = ["metadata", "feature"])]
    release_version: Option<String>,
    /// The new metadata.version, such as 4.1-IV1
    #[arg(long, value_name = "VERSION")]
    metadata: Option<String>,
    /// A feature and its new level; may be given several times
    #[arg(long, value_name = "NAME=LEVEL")]
    feature: Vec<String>,
}

impl Levels {
    fn wanted(&self) -> Outcome<Vec<(String, i16)>> {
        if let Some(release) = &self.release_version {
            return releases::levels_of(release);
        }

        let mut levels = Vec::new();
        if let Some(version) = &self.metadata {
            let (level, _) = releases::find_version(version)?;
            levels.push((METADATA_VERSION.to_owned(), level));
        }
        for text in &self.feature {
            levels.push(releases::parse_level(text)?);
        }
        Ok(levels)
    }
}

#[derive(Args)]
struct Lowering {
    /// Lower a level even if metadata may be lost
    #[arg(long = "unsafe")]
    is_unsafe: bool,
    /// Only let the controller check the change
    #[arg(long)]
    dry_run: bool,
}

impl Lowering {
    fn change(&self, verb: Verb, levels: Vec<(String, i16)>) -> Change {
        let direction = if self.is_unsafe {
            Direction::UnsafeDowngrade
        } else {
            Direction::SafeDowngrade
        };
        Change {
            verb,
            direction,
            levels,
            is_dry_run: self.dry_run,
        }
    }
}

pub async fn run(runtime: &Runtime, options: Features) -> Outcome {
    let change = match options.action {
        Action::VersionMapping(mapping) => return mapping.show(),
        Action::FeatureDependencies(dependencies) => return dependencies.show(),
        Action::Describe { node_id } => {
            return describe(&options.nodes.connect(runtime).await?, node_id).await;
        }
        Action::Upgrade { levels, dry_run } => {
            let mut wanted = levels.wanted()?;
            if levels.release_version.is_some() {
                // A feature that the release lacks stays as it is.
                wanted.retain(|(_, level)| *level > 0);
            }
            Change {
                verb: Verb::Upgrade,
                direction: Direction::Upgrade,
                levels: wanted,
                is_dry_run: dry_run,
            }
        }
        Action::Downgrade { levels, lowering } => {
            lowering.change(Verb::Downgrade, levels.wanted()?)
        }
        Action::Disable { feature, lowering } => {
            let levels = feature.into_iter().map(|name| (name, 0));
            lowering.change(Verb::Disable, levels.collect())
        }
    };

    let updates = change.updates()?;
    change
        .apply(&options.nodes.connect(runtime).await?, &updates)
        .await
}

async fn describe(session: &Session, node_id: Option<i32>) -> Outcome {
    let versions = match node_id {
        None => session.ask(&api_versions()).await?,
        Some(id) => {
            let cluster = session.describe(false).await?;
            let node = cluster.brokers.iter().find(|node| node.broker_id == id);
            let node = node.ok_or_else(|| format!("there is no node {id}"))?;
            session
                .connect_to(node)
                .await?
                .call(&api_versions())
                .await?
        }
    };
    check(versions.error_code, None)?;

    let epoch = or_dash(Some(versions.finalized_features_epoch).filter(|epoch| *epoch >= 0));
    for (name, feature) in features::named_in(&versions) {
        let Some(supported) = feature.supported else {
            continue;
        };
        let min = show_level(&name, *supported.start());
        let max = show_level(&name, *supported.end());
        let level = show_level(&name, feature.level);
        let name = output::printable(&name);
        output::line(format_args!(
            "Feature: {name:40}  SupportedMinVersion: {min:15}  SupportedMaxVersion: {max:15}  \
             FinalizedVersionLevel: {level:15}  Epoch: {epoch}"
        ));
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Upgrade,
    Downgrade,
    Disable,
}

struct Change {
    verb: Verb,
    direction: Direction,
    levels: Vec<(String, i16)>,
    is_dry_run: bool,
}

impl Change {
    /// In the order of their names.
    fn updates(&self) -> Outcome<Vec<Update>> {
        let lowest = i16::from(self.verb == Verb::Upgrade);
        let mut updates = BTreeMap::new();
        for (name, level) in &self.levels {
            if *level < lowest {
                return Err(format!("the level of {name} must be at least {lowest}").into());
            }

            let update = Update {
                name: name.clone(),
                level: *level,
                direction: self.direction,
            };
            if updates.insert(name, update).is_some() {
                return Err(format!("{name} is given more than once").into());
            }
        }

        if updates.is_empty() {
            return Err("no feature is given".into());
        }
        Ok(updates.into_values().collect())
    }

    async fn apply(&self, session: &Session, updates: &[Update]) -> Outcome {
        let response = session
            .ask(&features::update_request(updates, self.is_dry_run))
            .await?;

        let mut failures = 0;
        for update in updates {
            // Controllers before Kafka 4.0 answer for each feature, and newer ones for all.
            let mut outcome = check(response.error_code, response.error_message.as_ref());
            let mut results = response.results.iter();
            if let Some(own) = results.find(|result| result.feature.as_str() == update.name) {
                outcome = outcome.and(check(own.error_code, own.error_message.as_ref()));
            }

            failures += usize::from(outcome.is_err());
            output::line(self.report(update, outcome));
        }

        if failures < updates.len() && !self.is_dry_run {
            session.settle().await;
        }
        if failures > 0 {
            return Err(format!("{failures} of {} changes were refused", updates.len()).into());
        }
        Ok(())
    }

    fn report(&self, Update { name, level, .. }: &Update, outcome: Outcome) -> String {
        let (verb, goal) = match self.verb {
            Verb::Upgrade => ("upgrade", format!(" to {level}")),
            Verb::Downgrade => ("downgrade", format!(" to {level}")),
            Verb::Disable => ("disable", String::new()),
        };
        let (success, refusal) = if self.is_dry_run {
            ("can be", "Can not")
        } else {
            ("was", "Could not")
        };

        match outcome {
            Ok(()) => format!("{name} {success} {verb}d{goal}."),
            Err(failure) => format!("{refusal} {verb} {name}{goal}. {}", failure.message),
        }
    }
}
