//! `milena console`: runs the web console beside any Kafka cluster, or as the child of
//! `milena serve`.

use clap::Args;
use milena_access::ClusterLogin;
use milena_client::{HostPort, SecuritySettings};
use milena_config::{Endpoint, HttpConfig, Setting, Settings, parse_set, resolve_providers};
use milena_console::Console;
use milena_host::Host;
use milena_http::Server;
use milena_runtime::Runtime;
use milena_terminal::input::client_file::{
    CONNECT_URL, CommandConfig, REGISTRY_URL, SQL_URL, or_local,
};
use milena_terminal::input::http_login::HttpLogin;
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
        value_delimiter = ','
    )]
    bootstrap: Vec<HostPort>,
    /// The address for HTTP; port 0 selects a free port [default: http.listeners, or
    /// 127.0.0.1:8080]
    #[arg(long, value_name = "HOST:PORT", value_parser = Endpoint::parse)]
    listen: Option<Endpoint>,
    /// Let users create and alter topics, produce, reset groups, restart connectors and change
    /// things with SQL (milena.console.allow.changes)
    #[arg(long)]
    allow_changes: bool,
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
            connect: url(&http.connect),
            sql: url(&http.sql),
            connect_topics: connect_topics(&http)?,
        };
        Ok(Prepared {
            http,
            login,
            settings,
        })
    }

    async fn prepare(&self, runtime: &Runtime) -> Result<Prepared, Problem> {
        let http = self.http_config()?;
        let file = self.file.read(!self.bootstrap.is_empty())?;
        let brokers = or_local(file.bootstrap(&self.bootstrap)?);
        let login = ClusterLogin::new(runtime, brokers, &file.security())
            .await
            .map_err(|error| file.problem(error))?;

        let url_settings = self.login.settings(&file)?;
        let url = |flag, given: &Option<String>, key| {
            let text = given.as_deref().or(file.first(key));
            text.map(|text| url_settings.url(flag, text)).transpose()
        };
        let settings = milena_console::Settings {
            allows_changes: self.allow_changes || http.console_allows_changes,
            registry: url("--registry", &self.registry, REGISTRY_URL)?,
            connect: url("--connect", &self.connect, CONNECT_URL)?,
            sql: url("--sql", &self.sql, SQL_URL)?,
            connect_topics: Vec::new(),
        };
        Ok(Prepared {
            http,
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

/// The topics for configurations and errors that the file of the node's Connect worker names.
fn connect_topics(http: &HttpConfig) -> Result<Vec<String>, Problem> {
    let mut topics = Vec::new();
    for Setting { key, value, .. } in sources::read_settings(http.connect_config.as_deref())? {
        if key == "config.storage.topic" || key == "status.storage.topic" {
            topics.push(value.trim().to_owned());
        }
    }
    Ok(topics)
}

/// Runs until SIGINT or SIGTERM.
pub async fn run(host: &Host, options: RunConsole) -> Result<(), Problem> {
    let runtime = host.runtime();
    let Prepared {
        http,
        login,
        settings,
    } = if options.child {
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
    let protection = login
        .protection(&runtime, "console", &http, &addresses)
        .await
        .map_err(|error| failed(&error))?;

    let console = Console::new(&runtime, &login, settings);
    let mut servers = Vec::new();
    for address in &addresses {
        let service = console.clone();
        let started =
            Server::start_protected(&runtime, address, &http, service, protection.clone());
        servers.push(started.await.map_err(|error| failed(&error))?);
    }

    for server in &servers {
        let scheme = protection.scheme();
        let address = server.address();
        output::line(format_args!("milena: console at {scheme}://{address}"));
    }
    output::flush();

    signals.next().await;
    Ok(())
}
