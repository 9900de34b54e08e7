//! `milena cluster features`: shows and changes feature levels. Most changes cannot be undone, so
//! the controller only checks them unless the user adds `--execute`.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use clap::Args;
use milena_broker_admin::features::{self, Direction, Feature, Update};
use milena_client::Client;
use milena_metadata::{KRAFT_VERSION, levels_of_release};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use serde_json::json;

use crate::command::Bootstrap;

/// The options.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster features
  milena cluster features --release 4.4 --execute
  milena cluster features --set share.version=2 --execute")]
pub struct Features {
    /// Give a feature this level; may be given several times
    #[arg(long, value_name = "FEATURE=LEVEL", value_parser = parse_level, group = "change")]
    set: Vec<(String, i16)>,
    /// Raise the features to the levels of this release of Kafka
    #[arg(long, value_name = "VERSION", group = "change")]
    release: Option<String>,
    /// Let --set lower a level, if no metadata is lost
    #[arg(long, requires = "set")]
    downgrade: bool,
    /// Lower it even if metadata may be lost
    #[arg(long = "unsafe", requires = "downgrade")]
    is_unsafe: bool,
    /// Make the change, instead of only checking it
    #[arg(long, requires = "change")]
    execute: bool,
    /// Print the levels as JSON
    #[arg(long, conflicts_with = "change")]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs the command.
pub async fn run(runtime: &Runtime, options: Features) -> Result<(), Problem> {
    let client = &options.bootstrap.client(runtime).await?;
    let known = features::list(client).await?;
    let level_of = |name: &str| known.get(name).map_or(0, |feature| feature.level);

    let mut wanted = options.set;
    if let Some(release) = &options.release {
        wanted = levels_of_release(release).map_err(|_| {
            format!("the levels of release {release} are unknown: name one from 4.0 on, as in 4.4")
        })?;
        wanted.retain(|(name, level)| *level > level_of(name));
    } else if wanted.is_empty() {
        show(&known, options.json);
        return Ok(());
    }

    let mut updates = Vec::new();
    for (name, level) in wanted {
        if !known.contains_key(&name) {
            return Err(format!(
                "there is no feature {name}: milena cluster features lists them"
            ));
        }

        let present = level_of(&name);
        let direction = match level.cmp(&present) {
            Ordering::Equal => continue,
            Ordering::Greater => Direction::Upgrade,
            Ordering::Less if options.is_unsafe => Direction::UnsafeDowngrade,
            Ordering::Less if options.downgrade => Direction::SafeDowngrade,
            Ordering::Less => {
                return Err(format!(
                    "{name} is at level {present}: add --downgrade to lower it"
                ));
            }
        };
        updates.push(Update {
            name,
            level,
            direction,
        });
    }
    if updates.is_empty() {
        output::line("no level needs to change");
        return Ok(());
    }

    features::update(client, &updates, !options.execute).await?;
    for Update { name, level, .. } in &updates {
        output::line(format_args!("{name}: {} -> {level}", level_of(name)));
    }
    if !options.execute {
        output::line(
            "nothing was changed: add --execute to do this. Not every level can be lowered again",
        );
    }
    Ok(())
}

/// Raises `kraft.version` to 1 (KIP-853), for which every voter must run. It can be repeated.
pub async fn upgrade_quorum(client: &Client) -> Result<(), Problem> {
    let update = Update {
        name: KRAFT_VERSION.to_owned(),
        level: 1,
        direction: Direction::Upgrade,
    };
    features::update(client, &[update], false).await?;

    output::line("the voters are in the metadata log");
    Ok(())
}

fn parse_level(text: &str) -> Result<(String, i16), Problem> {
    let expected = "expected a whole number, as in share.version=2; for a release, use --release";
    let (name, level) = text.split_once('=').ok_or(expected)?;
    Ok((name.to_owned(), level.parse().map_err(|_| expected)?))
}

fn show(features: &BTreeMap<String, Feature>, as_json: bool) {
    if as_json {
        output::json_array(features.iter().map(|(name, feature)| {
            json!({
                "feature": name,
                "level": feature.level,
                "min": feature.supported.as_ref().map(|levels| *levels.start()),
                "max": feature.supported.as_ref().map(|levels| *levels.end()),
            })
        }));
        return;
    }

    let mut rows = Vec::new();
    for (name, feature) in features {
        let supported = match &feature.supported {
            Some(levels) => format!("{} to {}", levels.start(), levels.end()),
            None => "-".to_owned(),
        };
        rows.push(vec![name.clone(), feature.level.to_string(), supported]);
    }
    output::table(&["FEATURE", "LEVEL", "SUPPORTED"], &rows);
}
