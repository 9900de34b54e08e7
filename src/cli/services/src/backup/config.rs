//! The properties file of a backup.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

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

    /// Creates a missing directory for its owner alone: it gets all records, and connectors' passwords.
    pub fn create_directory(&self) {
        if let Some(directory) = self.location.url.strip_prefix("file://")
            && Path::new(directory).is_absolute()
        {
            // The first write reports a failure, and is repeated.
            let _ = DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(directory);
        }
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
    let path = std::path::absolute(text).map_err(|error| format!("{text}: {error}"))?;
    Ok(format!("file://{}", path.display()))
}
