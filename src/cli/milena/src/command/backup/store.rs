//! The options that name an existing backup.

use clap::Args;
use milena_backup::Archive;
use milena_runtime::Runtime;
use milena_services::backup::BackupConfig;
use milena_terminal::Problem;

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
        let config = BackupConfig::read(self.config.as_deref(), self.from.as_deref())?;
        Ok(Archive::open(runtime, &config.location)?)
    }
}
