//! The options that name an existing backup, and a moment in it.

use clap::Args;
use milena_backup::Archive;
use milena_runtime::Runtime;
use milena_services::backup::BackupConfig;
use milena_terminal::input::time::parse_time;
use milena_terminal::{Problem, output};
use milena_types::Timestamp;

#[derive(Args)]
pub struct StoreFlags {
    /// The backup: a directory, s3://bucket/prefix, gs://bucket/prefix or az://container/prefix
    #[arg(long, value_name = "URL", required_unless_present = "config")]
    from: Option<String>,
    /// The backup's properties file, for its URL and the options of its store
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
}

impl StoreFlags {
    pub fn open(&self, runtime: &Runtime) -> Result<Archive, Problem> {
        Ok(Archive::open(runtime, &self.config()?.location)?)
    }

    pub fn config(&self) -> Result<BackupConfig, Problem> {
        BackupConfig::read(self.config.as_deref(), self.from.as_deref())
    }
}

/// Parses `--at`. After an accident, people read the time off their wall.
pub fn parse_at(text: &str) -> Result<Timestamp, Problem> {
    let time = parse_time(text)?;
    let after_day = text.get("2026-11-05".len()..).unwrap_or_default();
    if !text.starts_with('@') && !after_day.contains(['Z', 'z', '+', '-']) {
        output::problem("--at has no zone, so it is UTC");
    }
    Ok(time)
}
