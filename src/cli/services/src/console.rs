//! `milena console`: runs the web console beside any Kafka cluster, or as the child of
//! `milena serve`.

use std::sync::Arc;

use clap::Args;
use milena_access::ClusterLogin;
use milena_client::{HostPort, SecuritySettings};
use milena_config::{Endpoint, HttpConfig, Setting, Settings, parse_set, resolve_providers};
use milena_console::{Console, Mount, Site};
use milena_host::Host;
use milena_http::{Protection, Server};
use milena_runtime::Runtime;
use milena_terminal::input::client_file::{
    CONNECT_URL, ClientFile, CommandConfig, REGISTRY_URL, SQL_URL, broker, or_local,
};
use milena_terminal::input::http_login::HttpLogin;
use milena_terminal::input::profiles::Profiles;
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::{Problem, output};

use crate::child;

const LOGGER: &str = "milena::services::console";

/// The options of the console.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena console --bootstrap kafka-1:9092,kafka-2:9092
  milena console --registry http://registry:8081 --connect http://connect:8083 --allow-changes
  milena console --profile production --listen 127.0.0.1:8090
  milena console --cluster staging,production --allow-changes --read-only production
  milena serve --set http.listeners=console://127.0.0.1:8080     a broker with its own console

The keys are http.listeners, milena.http.*, milena.metrics.* and milena.console.*. The login for the
brokers comes from --command-config or --profile.")]
pub struct RunConsole {
    /// The brokers to connect to first, separated by commas [default: 127.0.0.1:9092]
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
    /// 127.0.0.1:8080]
    #[arg(long, value_name = "HOST:PORT", value_parser = Endpoint::parse)]
    listen: Option<Endpoint>,
    /// Let users change and delete things, each with their own rights
    /// (milena.console.allow.changes)
    #[arg(long)]
    allow_changes: bool,
    /// Show the clusters of these profiles, separated by commas; each has its own users
    #[arg(
        long = "cluster",
        value_name = "PROFILE",
        value_delimiter = ',',
        conflicts_with_all = ["bootstrap", "registry", "connect", "sql"],
        conflicts_with_all = ["profile", "command_config", "client_properties", "user"]
    )]
    clusters: Vec<String>,
    /// Allow no changes in these of the clusters
    #[arg(long, value_name = "PROFILE", value_delimiter = ',')]
    read_only: Vec<String>,
    /// The Schema Registry, for schemas and to decode records [default: that of the profile]
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
    /// A Connect worker [default: that of the profile]
    #[arg(long, value_name = "URL")]
    connect: Option<String>,
    /// A SQL server [default: that of the profile]
    #[arg(long, value_name = "URL")]
    sql: Option<String>,
    /// A properties file
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// A setting as in the file; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    #[command(flatten)]
    file: CommandConfig,
    #[command(flatten)]
    login: HttpLogin,
    /// Take the settings from the parent process, and end with it
    #[arg(long, hide = true)]
    child: bool,
}

struct Prepared {
    http: HttpConfig,
    clusters: Vec<Cluster>,
}

struct Cluster {
    /// Its name in `--cluster`.
    name: Option<String>,
    login: ClusterLogin,
    settings: milena_console::Settings,
}

impl RunConsole {
    /// The console of a node uses the node's other services.
    async fn prepare_child(&self, runtime: &Runtime) -> Result<Prepared, Problem> {
        let parent = child::attach_to_parent()?;
        let http = HttpConfig::new(&parent.settings).map_err(|error| error.to_string())?;
        let login = match parent.login {
            Some(node) => {
                node.login(runtime, &SecuritySettings::default(), None)
                    .await?
            }
            None => self.bootstrap.clone().into(),
        };

        let url = |addresses| child::sibling_url(&http, addresses, http.users.first());
        let settings = milena_console::Settings {
            allows_changes: http.console_allows_changes,
            registry: url(&http.registry),
            registry_owner: None,
            connect: url(&http.connect),
            sql: url(&http.sql),
            connect_topics: child::connect_topics(
                &http,
                &["config.storage.topic", "status.storage.topic"],
            )?,
            clusters: Vec::new(),
        };
        let clusters = vec![Cluster {
            name: None,
            login,
            settings,
        }];
        Ok(Prepared { http, clusters })
    }

    async fn prepare(&self, runtime: &Runtime) -> Result<Prepared, Problem> {
        let http = self.http_config()?;

        // A misspelt name would leave its cluster open to changes.
        if let Some(name) = self
            .read_only
            .iter()
            .find(|name| !self.clusters.contains(name))
        {
            return Err(format!("--read-only: {name} is not named by --cluster"));
        }

        let mut clusters = Vec::new();
        for (index, name) in self.clusters.iter().enumerate() {
            if self.clusters[..index].contains(name) {
                return Err(format!("--cluster names {name} twice"));
            }
            let file = ClientFile::read(Profiles::locate()?.file(name)?)?;
            if file.get("bootstrap.servers").is_none() {
                return Err(format!("the profile {name} has no bootstrap.servers"));
            }
            clusters.push(self.cluster(runtime, &http, &file, Some(name)).await?);
        }

        if clusters.is_empty() {
            let file = self.file.read(!self.bootstrap.is_empty())?;
            clusters.push(self.cluster(runtime, &http, &file, None).await?);
        }
        Ok(Prepared { http, clusters })
    }

    async fn cluster(
        &self,
        runtime: &Runtime,
        http: &HttpConfig,
        file: &ClientFile,
        name: Option<&String>,
    ) -> Result<Cluster, Problem> {
        let brokers = or_local(file.bootstrap(&self.bootstrap)?);
        let login = ClusterLogin::new(runtime, brokers, &file.security())
            .await
            .map_err(|error| file.problem(error))?;

        let url_settings = self.login.settings(file)?;
        let url = |flag, given: &Option<String>, key| {
            let text = given.as_deref().or(file.first(key));
            text.map(|text| url_settings.url(flag, text)).transpose()
        };
        let is_read_only = name.is_some_and(|name| self.read_only.contains(name));
        let settings = milena_console::Settings {
            allows_changes: (self.allow_changes || http.console_allows_changes) && !is_read_only,
            registry: url("--registry", &self.registry, REGISTRY_URL)?,
            registry_owner: self.login.owner(file).filter(|_| self.registry.is_none()),
            connect: url("--connect", &self.connect, CONNECT_URL)?,
            sql: url("--sql", &self.sql, SQL_URL)?,
            connect_topics: Vec::new(),
            clusters: self.clusters.clone(),
        };
        Ok(Cluster {
            name: name.cloned(),
            login,
            settings,
        })
    }

    fn http_config(&self) -> Result<HttpConfig, Problem> {
        let mut all = sources::read_settings(self.config.as_deref())?;
        for text in &self.settings {
            all.push(parse_set(text).map_err(|error| error.to_string())?);
        }

        // A misspelt key could leave the console without authentication.
        for Setting { key, origin, .. } in &all {
            if !child::is_key("console", key) && !key.starts_with("config.providers") {
                return Err(format!(
                    "{origin}: `{key}` is not a key of the console; see `milena console --help`"
                ));
            }
        }

        let all = resolve_providers(all, &LocalSources).map_err(|error| error.to_string())?;
        let (settings, warnings) = Settings::from(all).map_err(|error| error.to_string())?;
        for warning in warnings {
            tracing::warn!(target: LOGGER, "{warning}");
        }
        milena_terminal::logging::audit_to(settings.get("milena.audit.log"))?;
        HttpConfig::new(&settings).map_err(|error| error.to_string())
    }
}

/// Runs until SIGINT or SIGTERM.
pub async fn run(host: &Host, options: RunConsole) -> Result<(), Problem> {
    let runtime = host.runtime();
    let Prepared { http, clusters } = if options.child {
        options.prepare_child(&runtime).await?
    } else {
        options.prepare(&runtime).await?
    };

    let addresses = match options.listen {
        Some(address) => vec![address],
        None if http.console.is_empty() => vec![Endpoint {
            host: "127.0.0.1".to_owned(),
            port: 8080,
        }],
        None => http.console.clone(),
    };

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let failed = |error: &dyn std::fmt::Display| format!("the console cannot start: {error}");

    let mut mounts = Vec::new();
    let mut tls = None;
    for cluster in clusters {
        let protection = cluster
            .login
            .protection(&runtime, "console", &http, &addresses)
            .await
            .map_err(|error| failed(&error))?;
        // The listener's TLS comes from `http`, so it is the same for all clusters.
        tls = protection.tls;
        mounts.push(Mount {
            name: cluster.name,
            console: Console::new(&runtime, &cluster.login, cluster.settings),
            gate: protection.gate,
        });
    }

    let base = http.console_base_path.as_deref().unwrap_or_default();
    let site = Arc::new(Site::new(base, mounts).map_err(|error| failed(&error))?);
    let protection = Protection {
        tls,
        gate: Some(site.clone()),
    };

    let mut servers = Vec::new();
    for address in &addresses {
        let service = site.clone();
        let started =
            Server::start_protected(&runtime, address, &http, service, protection.clone());
        servers.push(started.await.map_err(|error| failed(&error))?);
    }

    for server in &servers {
        let scheme = protection.scheme();
        let address = server.address();
        let base = site.base();
        output::line(format_args!(
            "milena: console at {scheme}://{address}{base}"
        ));
    }
    output::flush();

    signals.next().await;
    Ok(())
}
