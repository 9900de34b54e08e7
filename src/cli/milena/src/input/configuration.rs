//! Reads a node's configuration from flags, the environment and a file, for all commands that use a
//! local node's configuration.

use clap::Args;
use milena_config::{
    FirstStart, NodeSettings, Origin, ServerConfig, Setting, directories_of, parse_set,
    read_properties, resolve_providers,
};

use super::sources::{self, LocalSources};
use crate::{Problem, output};

/// The sources of a node's configuration.
#[derive(Args)]
pub struct Configuration {
    /// The directory for records and metadata; created if it does not exist (log.dirs)
    #[arg(long, value_name = "DIR")]
    data: Option<String>,
    /// A server.properties file
    #[arg(long, short = 'c', value_name = "FILE")]
    config: Option<String>,
    /// A setting as in the file; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

/// A node's configuration.
pub struct Configured {
    /// The configuration.
    pub node: ServerConfig,
    /// What the environment says about formatting.
    pub first_start: FirstStart,
}

impl Configuration {
    /// Reads the configuration. Logs warnings, and prints which environment variables are used. If
    /// a key is set several times, the last source wins: file, environment, flags, `--set`.
    pub fn read(self, flags: impl IntoIterator<Item = Setting>) -> Result<Configured, Problem> {
        let file = match &self.config {
            Some(file) => {
                let bytes = sources::read(file).map_err(|error| format!("{file}: {error}"))?;
                read_properties(&bytes, file).map_err(|error| error.to_string())?
            }
            None => Vec::new(),
        };

        let flags = self.flags(flags)?;
        let without = [file.clone(), flags.clone()].concat();
        let from_all = NodeSettings::new(file, sources::variables(), flags, &LocalSources);
        let NodeSettings {
            settings,
            warnings: of_variables,
            first_start,
        } = from_all.map_err(|error| error.to_string())?;

        if settings
            .iter()
            .any(|setting| setting.told_of_variable().is_some())
        {
            let without =
                resolve_providers(without, &LocalSources).map_err(|error| error.to_string())?;
            keep_data(&without, &settings)?;
        }

        let told = told(&settings);
        let (node, warnings) = ServerConfig::new(settings).map_err(|error| error.to_string())?;
        for warning in warnings.iter().chain(&of_variables) {
            tracing::warn!("{warning}");
        }

        for line in told {
            output::line(format_args!("milena: {line}"));
        }

        Ok(Configured { node, first_start })
    }

    fn flags(&self, more: impl IntoIterator<Item = Setting>) -> Result<Vec<Setting>, Problem> {
        let data = |value: &String| Setting {
            key: "log.dirs".to_owned(),
            value: value.clone(),
            origin: Origin::CommandLine,
        };
        let mut flags: Vec<Setting> = self.data.iter().map(data).chain(more).collect();
        for text in &self.settings {
            flags.push(parse_set(text).map_err(|error| format!("{text:?}: {error}"))?);
        }
        Ok(flags)
    }
}

/// Messages about the environment variables that are not overridden by flags.
fn told(settings: &[Setting]) -> Vec<String> {
    let is_overridden = |index: usize| {
        settings[index + 1..]
            .iter()
            .any(|later| later.key == settings[index].key)
    };
    let set = settings
        .iter()
        .enumerate()
        .filter(|(index, _)| !is_overridden(*index));
    set.filter_map(|(_, setting)| setting.told_of_variable())
        .collect()
}

/// Fails if an environment variable would make the node use other directories than the one that
/// already has its data. `without`: the settings without the environment.
fn keep_data(without: &[Setting], settings: &[Setting]) -> Result<(), Problem> {
    let before = directories_of(without);
    let after = directories_of(settings);
    let place = |path: &String| sources::real_path(path);
    let all: Vec<_> = after.all.iter().map(place).collect();
    let is_left = |path: &&String| {
        let moved = !all.contains(&place(path))
            || (**path == before.metadata && place(path) != place(&after.metadata));
        moved && sources::is_formatted(path)
    };

    match (before.all.iter().find(is_left), after.variable) {
        (Some(left), Some(variable)) => Err(format!(
            "{variable} would make this node use another directory than {left}, which has its data: unset the variable, or choose \
             the directory with --data"
        )),
        _ => Ok(()),
    }
}
