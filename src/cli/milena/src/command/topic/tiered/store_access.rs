//! Opens the brokers' object store from the command line.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::Args;
use milena_client::{Client, Configured};
use milena_config::{Origin, ServerConfig, Setting, TieringConfig, resolve_providers};
use milena_runtime::{ObjectStore, Runtime, StoreLocation};
use milena_terminal::Problem;
use milena_terminal::input::sources::{self, LocalSources};

const URL: &str = "milena.remote.storage.url";
/// The keys of a broker that say where its store is, and how to log in.
const PREFIXES: [&str; 2] = ["milena.remote.storage.", "rsm.config."];

/// Where a command gets the keys of the store.
#[derive(Args)]
pub struct StoreAccess {
    /// A broker's properties file, for the store's endpoint and keys [default: the cloud's usual
    /// environment variables]
    #[arg(long, value_name = "FILE")]
    store_config: Option<String>,
}

impl StoreAccess {
    /// Opens the store at `url`, with the options of the file.
    pub fn open(&self, runtime: &Runtime, url: &str) -> Result<Arc<dyn ObjectStore>, Problem> {
        // Opening it would create a directory whose name is mistyped.
        if let Some(directory) = url.strip_prefix("file://")
            && !sources::is_directory(directory)
        {
            return Err(format!("this machine has no directory {directory}"));
        }

        let mut options = BTreeMap::new();
        if let Some(config) = self.read()? {
            options = config.exposed_options();
        }

        let location = StoreLocation {
            url: url.to_owned(),
            options,
        };
        let opened = runtime.objects.open(&location);
        opened.map_err(|error| error.to_string())
    }

    /// The URL of the brokers' store: that of the file, or else what a broker says.
    pub async fn url(&self, client: &Client) -> Result<String, Problem> {
        if let Some(config) = self.read()? {
            return Ok(config.url);
        }

        brokers_url(client).await?.ok_or_else(|| {
            format!("the brokers have no {URL}; give their properties file with --store-config")
        })
    }

    fn read(&self) -> Result<Option<TieringConfig>, Problem> {
        let Some(file) = &self.store_config else {
            return Ok(None);
        };

        // The file's other settings may refer to files that only the broker's machine has.
        let mut settings = sources::read_settings(Some(file))?;
        settings.retain(|setting| {
            let is_of_store = PREFIXES.iter().any(|start| setting.key.starts_with(start));
            is_of_store || setting.key.starts_with("config.providers")
        });
        settings.push(Setting {
            key: "remote.log.storage.system.enable".to_owned(),
            value: "true".to_owned(),
            origin: Origin::CommandLine,
        });

        let names_store = |setting: &Setting| {
            setting.key == URL || setting.key == "rsm.config.storage.backend.class"
        };
        if !settings.iter().any(names_store) {
            return Err(format!("{file} has no {URL}"));
        }

        let (config, _) = resolve_providers(settings, &LocalSources)
            .and_then(ServerConfig::new)
            .map_err(|error| error.to_string())?;
        Ok(config.tiering)
    }
}

/// The URL that a broker is configured with. `None` also if it has the settings of Aiven's plug-in.
pub async fn brokers_url(client: &Client) -> Result<Option<String>, Problem> {
    let cluster = client.describe_cluster().await;
    let cluster = cluster.map_err(|error| error.to_string())?;
    let Some(broker) = cluster.brokers.keys().next() else {
        return Err("the cluster has no live broker".to_owned());
    };

    let settings = client.settings(Configured::Broker(*broker)).await;
    let settings = settings.map_err(|error| error.to_string())?;
    let setting = settings.into_iter().find(|setting| setting.name == URL);
    Ok(setting.and_then(|setting| setting.value))
}
