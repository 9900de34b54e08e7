//! Kafka's releases and their feature levels, as `kafka-storage` and `kafka-features` show them.

use clap::Args;
use milena_metadata::{
    ELIGIBLE_LEADER_REPLICAS, KRAFT_VERSION, METADATA_VERSION, levels_of_release,
    supported_features,
};
use milena_terminal::output;

use super::failure::Outcome;

/// Kafka's names for the levels of `metadata.version`, from [`FIRST_LEVEL`] on.
const VERSIONS: [&str; 27] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2",
    "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0",
    "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
    "4.4-IV0", "4.4-IV1", "4.4-IV2",
];
const FIRST_LEVEL: i16 = 7;
const NEWEST: &str = VERSIONS[VERSIONS.len() - 1];
/// The version that [`ELIGIBLE_LEADER_REPLICAS`] needs. No other feature needs anything.
const ELIGIBLE_NEEDS: &str = "4.0-IV1";

/// The flags of `version-mapping`.
#[derive(Args)]
pub struct Mapping {
    /// The release [default: the newest]
    #[arg(long, short = 'r', value_name = "RELEASE")]
    release_version: Option<String>,
}

impl Mapping {
    pub fn show(&self) -> Outcome {
        let given = self.release_version.as_deref().unwrap_or(NEWEST);
        for (feature, level) in levels_of(given)? {
            if feature == METADATA_VERSION {
                output::line(format_args!("{feature}={level} ({given})"));
            } else {
                output::line(format_args!("{feature}={level}"));
            }
        }
        Ok(())
    }
}

/// The flags of `feature-dependencies`.
#[derive(Args)]
pub struct Dependencies {
    /// A feature and its level; may be given several times
    #[arg(long, short = 'f', required = true, value_name = "NAME=LEVEL")]
    feature: Vec<String>,
}

impl Dependencies {
    pub fn show(&self) -> Outcome {
        for text in &self.feature {
            let (name, level) = parse_level(text)?;
            let mut known = supported_features().iter();
            if !known.any(|(feature, levels)| *feature == name && levels.contains(&level)) {
                return Err(format!("there is no feature {name} with the level {level}").into());
            }

            output::line(if name == METADATA_VERSION {
                format!(
                    "{name}={level} ({}) has no dependencies.",
                    show_level(&name, level)
                )
            } else if name == ELIGIBLE_LEADER_REPLICAS && level > 0 {
                let (needed, version) = find_version(ELIGIBLE_NEEDS)?;
                format!("{name}={level} requires:\n    {METADATA_VERSION}={needed} ({version})")
            } else {
                format!("{name}={level} has no dependencies.")
            });
        }
        Ok(())
    }
}

/// The level of `metadata.version` and its name, for `4.1-IV0`. `4.1` and `4.1.2` mean the last level
/// of that release.
pub fn find_version(given: &str) -> Outcome<(i16, &'static str)> {
    let is_meant = |version: &str| {
        given == version || given.split('.').take(2).eq(release_of(version).split('.'))
    };
    let found = (FIRST_LEVEL..)
        .zip(VERSIONS)
        .filter(|(_, version)| is_meant(version))
        .last();
    Ok(found.ok_or_else(|| format!("{given} is no version from {} to {NEWEST}", VERSIONS[0]))?)
}

/// The release and its last version, for `4.1`, `4.1.2` or `4.1-IV1`. The default is the newest.
pub fn find_release(given: Option<&str>) -> Outcome<(&'static str, &'static str)> {
    let given = given.unwrap_or(NEWEST);
    let mut known = Vec::new();
    for versions in VERSIONS.chunk_by(|one, next| release_of(one) == release_of(next)) {
        let last = versions[versions.len() - 1];
        if levels_of_release(release_of(last)).is_ok() {
            known.push(last);
        }
    }

    match find_version(given) {
        Ok((_, version)) if known.contains(&version) => Ok((release_of(version), version)),
        _ => Err(format!("--release-version {given} is none of {}", known.join(", ")).into()),
    }
}

/// The level of each feature in a release.
pub fn levels_of(given: &str) -> Outcome<Vec<(String, i16)>> {
    let (release, _) = find_release(Some(given))?;
    let mut levels = levels_of_release(release)?;
    levels.insert(1, (KRAFT_VERSION.to_owned(), 1));
    Ok(levels)
}

/// Reads `NAME=LEVEL`.
pub fn parse_level(text: &str) -> Outcome<(String, i16)> {
    let wrong = || format!("--feature {text}: expected NAME=LEVEL, as in share.version=1");
    let (name, level) = text.split_once('=').ok_or_else(wrong)?;
    Ok((
        name.trim().to_owned(),
        level.trim().parse().map_err(|_| wrong())?,
    ))
}

/// Only the levels of `metadata.version` have names.
pub fn show_level(feature: &str, level: i16) -> String {
    if feature != METADATA_VERSION {
        return level.to_string();
    }
    match (FIRST_LEVEL..)
        .zip(VERSIONS)
        .find(|(known, _)| *known == level)
    {
        Some((_, version)) => version.to_owned(),
        None => format!("UNKNOWN {level}"),
    }
}

fn release_of(version: &str) -> &str {
    version
        .split_once('-')
        .map_or(version, |(release, _)| release)
}
