//! `milena registry`: runs the Schema Registry beside any Kafka cluster, or as the child of
//! `milena serve`.

use std::collections::BTreeMap;

use clap::Args;
use milena_access::ClusterLogin;
use milena_client::{HostPort, SecuritySettings};
use milena_config::{
    Endpoint, HttpConfig, RegistryConfig, Setting, Settings, parse_set, resolve_providers,
};
use milena_host::Host;
use milena_http::Server;
use milena_registry::Registry;
use milena_runtime::{Runtime, select};
use milena_terminal::input::client_file::{broker, brokers, or_local};
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::{Problem, output};

use crate::child;

const LOGGER: &str = "milena::services::registry";

/// The options of the registry.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena registry --bootstrap kafka-1:9092,kafka-2:9092
  milena registry --listen 0.0.0.0:8081 --config registry.properties
  milena serve --set http.listeners=registry://127.0.0.1:8081     a broker with its own registry

The keys are http.listeners, milena.http.*, milena.metrics.* and milena.registry.*; for the brokers,
kafkastore.bootstrap.servers, kafkastore.security.protocol, kafkastore.ssl.* and kafkastore.sasl.*.")]
pub struct RunRegistry {
    /// The brokers to connect to first, separated by commas [default: kafkastore.bootstrap.servers,
    /// or 127.0.0.1:9092]
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        value_parser = broker
    )]
    bootstrap: Vec<HostPort>,
    /// The address for HTTP; port 0 selects a free port [default: http.listeners, or
    /// 127.0.0.1:8081]
    #[arg(long, value_name = "HOST:PORT", value_parser = Endpoint::parse)]
    listen: Option<Endpoint>,
    /// A properties file
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// A setting as in the file; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Take the settings from the parent process, and end with it
    #[arg(long, hide = true)]
    child: bool,
}

/// Confluent's prefix for the settings of the registry's own client.
const STORE: &str = "kafkastore.";

fn is_registry_key(key: &str) -> bool {
    let is_of_store = key.strip_prefix(STORE).is_some_and(|key| {
        key == "bootstrap.servers"
            || (SecuritySettings::is_key(key) && !SecuritySettings::is_misspelt(key))
    });
    is_of_store || child::is_key("registry", key) || key.starts_with("config.providers")
}

impl RunRegistry {
    fn settings(&self) -> Result<Vec<Setting>, Problem> {
        let mut all = sources::read_settings(self.config.as_deref())?;
        for text in &self.settings {
            all.push(parse_set(text).map_err(|error| error.to_string())?);
        }

        // Ignoring the keys of Confluent's file would select another topic, or drop authentication.
        for Setting { key, origin, .. } in &all {
            if !is_registry_key(key) {
                return Err(format!(
                    "{origin}: `{key}` is not a key of the registry; see `milena registry --help`"
                ));
            }
        }

        resolve_providers(all, &LocalSources).map_err(|error| error.to_string())
    }

    async fn settings_and_login(
        &self,
        runtime: &Runtime,
    ) -> Result<(Settings, ClusterLogin), Problem> {
        if self.child {
            let parent = child::attach_to_parent()?;
            let login = match parent.login {
                Some(node) => {
                    node.login(runtime, &SecuritySettings::default(), None)
                        .await?
                }
                None => self.bootstrap.clone().into(),
            };
            return Ok((parent.settings, login));
        }

        let (store, own): (Vec<_>, Vec<_>) = self
            .settings()?
            .into_iter()
            .partition(|setting| setting.key.starts_with(STORE));
        let store: BTreeMap<&str, &str> = store
            .iter()
            .map(|setting| (&setting.key[STORE.len()..], &*setting.value))
            .collect();
        let (settings, warnings) = Settings::from(own).map_err(|error| error.to_string())?;
        for warning in warnings {
            tracing::warn!(target: LOGGER, "{warning}");
        }

        let bootstrap = match store.get("bootstrap.servers") {
            Some(text) if self.bootstrap.is_empty() => {
                brokers(text).map_err(|error| format!("{STORE}bootstrap.servers: {error}"))?
            }
            _ => or_local(self.bootstrap.clone()),
        };
        let login = ClusterLogin::new(runtime, bootstrap, &store.iter().collect())
            .await
            .map_err(|error| format!("the keys below {STORE} are wrong: {error}"))?;
        Ok((settings, login))
    }
}

/// Runs until SIGINT or SIGTERM.
pub async fn run(host: &Host, options: RunRegistry) -> Result<(), Problem> {
    let runtime = host.runtime();
    let (settings, login) = options.settings_and_login(&runtime).await?;
    let http = HttpConfig::new(&settings).map_err(|error| error.to_string())?;
    let config = RegistryConfig::new(&settings).map_err(|error| error.to_string())?;

    let addresses = match options.listen {
        Some(address) => vec![address],
        None if http.registry.is_empty() => vec![Endpoint {
            host: "127.0.0.1".to_owned(),
            port: 8081,
        }],
        None => http.registry.clone(),
    };

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let failed = |error: &dyn std::fmt::Display| format!("the registry cannot start: {error}");
    let protection = login
        .protection(&runtime, "registry", &http, &addresses)
        .await
        .map_err(|error| failed(&error))?;

    let registry = Registry::start(&runtime, login, &config);
    let mut servers = Vec::new();
    for address in &addresses {
        let server = Server::start_protected(
            &runtime,
            address,
            &http,
            registry.clone(),
            protection.clone(),
        )
        .await;
        servers.push(server.map_err(|error| failed(&error))?);
    }

    select! {
        loaded = registry.load() => loaded.map_err(|error| failed(&error))?,
        _ = signals.next() => return Ok(()),
    }

    for server in &servers {
        output::line(format_args!(
            "milena: registry at {}://{}",
            protection.scheme(),
            server.address()
        ));
    }

    signals.next().await;
    Ok(())
}
