//! The properties file of a backup.

use std::path::PathBuf;

use milena_backup::writer::Job;
use milena_config::{Setting, Settings, resolve_providers};
use milena_runtime::StoreLocation;
use milena_terminal::Problem;
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::input::time::parse_duration;

/// The key with which a node names the file.
const FILE_KEY: &str = "milena.backup.config";

/// The options of a store that name a file with its keys.
const KEY_FILES: [&str; 4] = [
    "service_account",
    "service_account_path",
    "application_credentials",
    "token_file",
];

/// Where a backup is, and what it does.
#[derive(Default)]
pub struct BackupConfig {
    /// The store.
    pub location: StoreLocation,
    /// What is saved there.
    pub job: Job,
    /// The most bytes that a rehearsal restores.
    pub rehearsal_budget: Option<u64>,
    /// Where its node keeps them.
    pub rehearsal_directory: Option<PathBuf>,
}

impl BackupConfig {
    /// Reads `file`. `url` replaces the URL in it, and may be the path of a directory.
    pub fn read(file: Option<&str>, url: Option<&str>) -> Result<BackupConfig, Problem> {
        let settings = sources::read_settings(file)?;
        let settings =
            resolve_providers(settings, &LocalSources).map_err(|error| error.to_string())?;

        let mut config = BackupConfig::default();
        for Setting { key, value, origin } in settings {
            config
                .set(&key, value.trim().to_owned())
                .map_err(|reason| format!("{origin}: {reason}"))?;
        }
        config.job.check()?;
        config.location.url = as_url(url.unwrap_or(&config.location.url))?;
        Ok(config)
    }

    /// The backup that a node with `settings` runs.
    pub(crate) fn of_node(settings: &Settings) -> Result<Option<BackupConfig>, Problem> {
        let file = settings.get(FILE_KEY).filter(|file| !file.is_empty());
        file.map(|file| BackupConfig::read(Some(file), None))
            .transpose()
    }

    /// The files and directories that give access to the saved records.
    pub(crate) fn paths(&self) -> Vec<String> {
        let mut paths =
            Vec::from_iter(self.location.url.strip_prefix("file://").map(str::to_owned));
        paths.extend(
            self.rehearsal_directory
                .iter()
                .map(|path| path.display().to_string()),
        );
        for (name, value) in &self.location.options {
            if KEY_FILES.iter().any(|end| name.ends_with(end)) {
                paths.push(value.clone());
            }
        }
        paths
    }

    fn set(&mut self, key: &str, value: String) -> Result<(), Problem> {
        if let Some(name) = key.strip_prefix("option.") {
            self.location.options.insert(name.to_owned(), value);
            return Ok(());
        }

        if value.starts_with(['"', '\'']) {
            return Err(format!(
                "the quotes would be a part of `{key}`: leave them out"
            ));
        }
        match key {
            "url" => self.location.url = value,
            "interval" => self.job.interval = parse_duration(&value)?,
            "retention" => self.job.retention = Some(parse_duration(&value)?),
            "hold" => {
                self.job.holds_commits = value.parse().map_err(|_| "`hold` is true or false")?
            }
            "topics" => self.job.topics = value,
            "exclude" => self.job.exclude = value,
            "offset.topics" => self.job.offset_topics = value,
            "schema.topics" => self.job.schema_topics = value,
            "may.lack" => {
                self.job.may_lack = value
                    .split_terminator(',')
                    .map(str::parse)
                    .collect::<Result<_, _>>()?
            }
            "rehearse.interval" => self.job.rehearsal_interval = Some(parse_duration(&value)?),
            "rehearse.budget" => self.rehearsal_budget = Some(parse_budget(&value)?),
            "rehearse.directory" => self.rehearsal_directory = Some(parse_directory(&value)?),
            _ if key.starts_with("config.providers") => {}
            _ => {
                return Err(format!(
                    "`{key}` is not a key of a backup; see `milena backup --help`"
                ));
            }
        }
        Ok(())
    }
}

fn as_url(text: &str) -> Result<String, Problem> {
    if text.is_empty() {
        return Err("the backup has no `url`".to_owned());
    }
    // A mistyped URL must not become a directory.
    if text
        .split('/')
        .next()
        .is_some_and(|first| first.contains(':'))
    {
        return Ok(text.to_owned());
    }
    if ["s3//", "gs//", "az//", "file//"]
        .iter()
        .any(|start| text.starts_with(start))
    {
        return Err("the URL of the backup lacks the colon before its `//`".to_owned());
    }
    Ok(format!("file://{}", parse_directory(text)?.display()))
}

/// The absolute path of a directory. What only a shell understands would become a part of its name.
pub fn parse_directory(text: &str) -> Result<PathBuf, Problem> {
    let is_for_shell = |part: &str| part.starts_with(['$', '%']) || part.contains("${");
    if text.starts_with(['~', '"', '\'', '“', '‘', '<', ' '])
        || text.contains(" #")
        || text.split('/').any(is_for_shell)
    {
        return Err(format!(
            "`{text}` is taken as it is: write the path out, without quotes, ~, variables or a comment"
        ));
    }
    std::path::absolute(text).map_err(|error| format!("{text}: {error}"))
}

/// Parses a size such as `500MB` or `2GiB`.
pub fn parse_budget(text: &str) -> Result<u64, Problem> {
    let wrong = || format!("`{text}` is not a size: expected for example 500MB or 2GiB");
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).ok_or_else(wrong)?);
    let unit_bytes: u64 = match unit.to_ascii_lowercase().trim_end_matches('b') {
        "" => 1,
        "k" => 1_000,
        "m" => 1_000_000,
        "g" => 1_000_000_000,
        "t" => 1_000_000_000_000,
        "ki" => 1 << 10,
        "mi" => 1 << 20,
        "gi" => 1 << 30,
        "ti" => 1 << 40,
        _ => return Err(wrong()),
    };
    match number.trim().parse::<f64>() {
        Ok(number) if number > 0.0 => Ok((number * unit_bytes as f64) as u64),
        _ => Err(wrong()),
    }
}
