//! `milena connect`: runs a Connect worker beside any Kafka cluster, or as the child of
//! `milena serve`.

use std::sync::Arc;

use clap::Args;
use milena_client::HostPort;
use milena_config::{Endpoint, HttpConfig, Origin, Setting, Settings, parse_set};
use milena_connect::{Worker, WorkerConfig};
use milena_host::Host;
use milena_node::services;
use milena_runtime::{Runtime, select};
use milena_terminal::input::client_file::broker;
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::{Problem, output};

use crate::{child, own_secrets};

const LOGGER: &str = "milena::services::connect";

/// The options of a worker.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena connect --bootstrap kafka-1:9092,kafka-2:9092
  milena connect --config connect-distributed.properties
  milena serve --set http.listeners=connect://127.0.0.1:8083     a broker with its own worker

Workers with the same group.id share their connectors. The keys are Kafka Connect's, milena.http.*,
milena.metrics.* and milena.connect.allowed.paths.")]
pub struct RunConnect {
    /// The brokers to connect to first, separated by commas [default: bootstrap.servers, or
    /// 127.0.0.1:9092]
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        value_parser = broker
    )]
    bootstrap: Vec<HostPort>,
    /// The address for HTTP; port 0 selects a free port [default: listeners, or 127.0.0.1:8083]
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

fn worker_config(
    settings: Vec<Setting>,
    registry: Option<String>,
) -> Result<WorkerConfig, Problem> {
    WorkerConfig::with_registry(settings, Arc::new(LocalSources), registry)
        .map_err(|error| error.to_string())
}

/// The worker of a node: the file that `milena.connect.config` names, with the node's listeners and
/// HTTP settings. `is_protected`: whether the node demands logins.
pub(crate) fn of_node(node: &Settings, is_protected: bool) -> Result<WorkerConfig, Problem> {
    let http = HttpConfig::new(node).map_err(|error| error.to_string())?;
    let mut settings = sources::read_settings(http.connect_config.as_deref())?;
    settings.retain(|setting| setting.key != "listeners");

    let is_passed_on =
        |key: &str| milena_http::is_listener_key(key) || key == "milena.connect.allowed.paths";
    for (key, value, _) in node.iter().filter(|(key, ..)| is_passed_on(key)) {
        settings.push(Setting {
            key: key.to_owned(),
            value: value.to_owned(),
            origin: Origin::CommandLine,
        });
    }

    // Converters can use only an open registry by default. Lending them the node's login would let
    // any connector change schemas.
    let is_open = !is_protected && http.tls.is_none() && http.users.is_empty();
    let registry = child::sibling_url(&http, &http.registry, None).filter(|_| is_open);
    let mut config = worker_config(settings, registry.map(|url| url.to_string()))?;
    config.listeners = http.connect;
    Ok(config)
}

impl RunConnect {
    async fn config(self, runtime: &Runtime) -> Result<WorkerConfig, Problem> {
        let mut config = if self.child {
            let parent = child::attach_to_parent()?;
            let is_protected = parent
                .login
                .as_ref()
                .is_some_and(|node| services::is_protected(&node.config));
            let mut config = of_node(&parent.settings, is_protected)?;
            config.own_secrets.extend(parent.own_secrets);

            if let Some(node) = parent.login {
                // Without ACLs, everyone who gets in may configure connectors.
                if node.config.security.authorizer.is_none() {
                    config.allowed_paths.get_or_insert_default();
                }

                let file = sources::read_settings(parent.settings.get("milena.connect.config"))?;
                let names_brokers = file
                    .iter()
                    .any(|setting| setting.key == "bootstrap.servers");
                let brokers = names_brokers.then(|| config.bootstrap.clone());
                config.login = Some(node.login(runtime, &config.security(), brokers).await?);
            }

            config
        } else {
            let mut settings = sources::read_settings(self.config.as_deref())?;
            for text in &self.settings {
                settings.push(parse_set(text).map_err(|error| error.to_string())?);
            }
            worker_config(settings, None)?
        };

        config.own_secrets.extend(own_secrets::recorded());
        if !self.bootstrap.is_empty() {
            config.bootstrap = self.bootstrap;
        }
        if let Some(address) = self.listen {
            config.listeners = vec![address];
        }

        Ok(config)
    }
}

/// Runs until SIGINT or SIGTERM.
pub async fn run(host: &Host, options: RunConnect) -> Result<(), Problem> {
    let runtime = host.runtime();
    let config = options.config(&runtime).await?;
    for warning in &config.warnings {
        tracing::warn!(target: LOGGER, "{warning}");
    }

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;

    let mut plugins = [
        Vec::new(),
        #[cfg(feature = "connect-files")]
        milena_connect_files::plugins(),
        #[cfg(feature = "connect-jdbc")]
        milena_connect_jdbc::plugins(),
        #[cfg(feature = "connect-postgres")]
        milena_connect_postgres::plugins(),
        #[cfg(feature = "connect-search")]
        milena_connect_search::plugins(),
        #[cfg(feature = "connect-mysql")]
        milena_connect_mysql::plugins(),
        #[cfg(feature = "connect-objects")]
        milena_connect_objects::plugins(),
        #[cfg(feature = "connect-datagen")]
        milena_connect_datagen::plugins(),
    ]
    .concat();

    // Two crates have JDBC sinks. Those that serve both databases come first, and win.
    let mut classes = std::collections::BTreeSet::new();
    plugins.retain(|plugin| classes.insert(plugin.class));

    let validators = [
        Vec::new(),
        #[cfg(feature = "connect-jdbc")]
        milena_connect_jdbc::validators(),
        #[cfg(feature = "connect-postgres")]
        milena_connect_postgres::validators(),
        #[cfg(feature = "connect-search")]
        milena_connect_search::validators(),
        #[cfg(feature = "connect-mysql")]
        milena_connect_mysql::validators(),
        #[cfg(feature = "connect-objects")]
        milena_connect_objects::validators(),
        #[cfg(feature = "connect-datagen")]
        milena_connect_datagen::validators(),
    ]
    .concat();

    let worker = select! {
        started = Worker::start_with_validators(&runtime, config, plugins, validators) => {
            started.map_err(|error| format!("Connect cannot start: {error}"))?
        }
        _ = signals.next() => return Ok(()),
    };

    for address in worker.addresses() {
        output::line(format_args!(
            "milena: connect at {}://{address}",
            worker.scheme()
        ));
    }

    signals.next().await;
    select! {
        () = worker.stop() => Ok(()),
        _ = signals.next() => {
            Err("stopped at once; the tasks continue from their last commits".to_owned())
        }
    }
}
