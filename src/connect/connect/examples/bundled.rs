//! A worker of one's own with the connectors of `milena connect`, a properties file and config
//! providers.
//!
//! ```text
//! cargo run -p milena-connect --example bundled -- connect-distributed.properties
//! ```

#![allow(
    clippy::disallowed_macros,
    clippy::disallowed_methods,
    reason = "a program reads files and prints"
)]

use std::sync::Arc;

use milena_config::{ConfigSources, PathRules, read_properties};
use milena_connect::{Worker, WorkerConfig};

struct ThisMachine;

impl ConfigSources for ThisMachine {
    fn variable(&self, name: &str) -> Option<String> {
        std::env::var(name).ok()
    }

    fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
        std::fs::read(path)
            .map(Some)
            .map_err(|error| error.to_string())
    }

    fn real_path(&self, path: &str) -> String {
        let resolved = std::fs::canonicalize(path).unwrap_or_else(|_| path.into());
        resolved.to_string_lossy().into_owned()
    }

    fn file_within(&self, path: &str, rules: &PathRules) -> Result<Option<Vec<u8>>, String> {
        milena_host::read_confined(path, rules).map_err(|error| error.to_string())
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let file = std::env::args()
        .nth(1)
        .ok_or("usage: bundled PROPERTIES_FILE")?;
    let settings = read_properties(&std::fs::read(&file)?, &file)?;
    let config = WorkerConfig::with_sources(settings, Arc::new(ThisMachine))?;
    let plugins = [
        milena_connect_files::plugins(),
        milena_connect_postgres::plugins(),
    ]
    .concat();

    let host = milena_host::Host::new(Default::default())?;
    host.block_on(async {
        let validators = milena_connect_postgres::validators();
        let worker =
            Worker::start_with_validators(&host.runtime(), config, plugins, validators).await?;
        println!("connect at http://{}", worker.addresses()[0]);
        host.shutdown_signal()?.next().await;
        worker.stop().await;
        Ok(())
    })
}
