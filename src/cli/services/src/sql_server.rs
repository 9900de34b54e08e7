//! `milena sql-server`: runs the SQL server beside any Kafka cluster, or as the child of
//! `milena serve`.

use std::collections::BTreeMap;

use clap::Args;
use milena_access::{ClusterLogin, https_settings};
use milena_client::{HostPort, SecuritySettings};
use milena_config::{
    Endpoint, HttpConfig, HttpUser, Origin, Setting, Settings, parse_set, resolve_providers,
};
use milena_host::Host;
use milena_http::Url;
use milena_runtime::{Runtime, select};
use milena_sql::{QueriesFile, Server};
use milena_terminal::input::client_file::{broker, brokers, or_local};
use milena_terminal::input::http_login::service_keys;
use milena_terminal::input::memory;
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::{Problem, output};

use crate::child;
use crate::sql_state::StateDirectory;

const LOGGER: &str = "milena::services::sql_server";

/// The options of a server.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena sql-server --bootstrap kafka-1:9092 --set ksql.schema.registry.url=http://registry:8081
  milena sql-server --config ksql-server.properties
  milena serve --set http.listeners=sql://127.0.0.1:8088     a broker with its own server

Servers with the same ksql.service.id share their streams, tables and queries. The keys are ksqlDB's,
milena.sql.*, milena.http.* and milena.metrics.*.")]
pub struct RunSqlServer {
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
    /// The address for HTTP; port 0 selects a free port [default: listeners, or 127.0.0.1:8088]
    #[arg(long, value_name = "HOST:PORT", value_parser = Endpoint::parse)]
    listen: Option<Endpoint>,
    /// A properties file
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// Run the statements of this file, and take none from clients [default: ksql.queries.file]
    #[arg(long, value_name = "FILE")]
    queries_file: Option<String>,
    /// A setting as in the file; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Take the settings from the parent process, and end with it
    #[arg(long, hide = true)]
    child: bool,
}

/// Everything that a server starts with.
pub(crate) struct Config {
    bootstrap: Vec<HostPort>,
    security: SecuritySettings,
    http: HttpConfig,
    sql: milena_sql::Settings,
    /// `ksql.streams.state.dir`, if it is set.
    state_dir: Option<String>,
    /// The keys that have no effect.
    ignored: Vec<String>,
}

/// A configuration with its login and its state directory.
struct Prepared {
    config: Config,
    login: ClusterLogin,
    /// It must outlive the server, because a temporary directory is removed with it.
    state: StateDirectory,
}

/// The prefixes of the keys for the services that the server calls.
const REGISTRY: &str = "ksql.schema.registry.";
const CONNECT: &str = "ksql.connect.";

/// The addresses in `listeners`, and whether they are https.
fn listeners(setting: &Setting) -> Result<(Vec<Endpoint>, bool), Problem> {
    let is_https = setting.value.trim().starts_with("https:");
    let scheme = if is_https { "https://" } else { "http://" };

    let mut addresses = Vec::new();
    for url in setting.value.split(',') {
        if let Some(address) = url.trim().strip_prefix(scheme)
            && let Ok(address) = Endpoint::parse(address.trim_end_matches('/'))
        {
            addresses.push(address);
        } else {
            return Err(format!(
                "{}: listeners must be a list of http://host:port, or of https://host:port",
                setting.origin
            ));
        }
    }

    Ok((addresses, is_https))
}

/// `own` are the keys `milena.http.*`. As in ksqlDB, https listeners also take the `ssl.*` keys
/// among `values`.
fn http_config(
    own: Vec<Setting>,
    listeners: Option<(Vec<Endpoint>, bool)>,
    values: &BTreeMap<String, String>,
) -> Result<HttpConfig, Problem> {
    let is_https = listeners.as_ref().map(|(_, is_https)| *is_https);
    let mut shared = Vec::new();
    if is_https == Some(true) {
        shared.extend(
            values
                .iter()
                .map(|(key, value)| (key.as_str(), value.as_str())),
        );
    }

    let origin = Origin::Environment("the server's settings".into());
    let all = https_settings(shared, &origin).into_iter().chain(own);
    let http = Settings::from(all).and_then(|(settings, _)| HttpConfig::new(&settings));
    let http = http.map_err(|error| error.to_string())?;

    match (is_https, http.tls.is_some()) {
        (Some(true), false) => Err("https listeners need ssl.keystore.location".to_owned()),
        (Some(false), true) => {
            Err("listeners must be https, since a certificate is set".to_owned())
        }
        _ => Ok(HttpConfig {
            sql: listeners.unwrap_or_default().0,
            ..http
        }),
    }
}

fn non_empty(value: &str) -> Option<String> {
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}

/// Whether `key` configures the URL of the registry or of Connect.
fn is_of_url(key: &str) -> bool {
    [REGISTRY, CONNECT]
        .iter()
        .any(|prefix| key.strip_prefix(prefix).is_some_and(Url::is_key))
}

fn config(mut settings: Vec<Setting>) -> Result<Config, Problem> {
    memory::fit_to_limit(memory::SQL, &mut settings);
    let settings = resolve_providers(settings, &LocalSources).map_err(|error| error.to_string())?;
    let values: BTreeMap<String, String> = settings
        .iter()
        .map(|setting| (setting.key.clone(), setting.value.clone()))
        .collect();

    let mut sql = milena_sql::Settings::default();
    let mut bootstrap = Vec::new();
    let mut addresses = None;
    let mut http = Vec::new();
    let mut ignored = Vec::new();
    let mut security = SecuritySettings::default();
    let mut state_dir = None;
    let mut queries_file = None;
    for setting in settings {
        let within = |problem: &dyn std::fmt::Display| format!("{}: {problem}", setting.origin);
        match setting.key.as_str() {
            "bootstrap.servers" => {
                bootstrap = brokers(&setting.value)
                    .map_err(|error| within(&format!("bootstrap.servers: {error}")))?;
            }
            "ksql.streams.state.dir" | "state.dir" => state_dir = non_empty(&setting.value),
            "ksql.queries.file" | "queries.file" => queries_file = non_empty(&setting.value),
            "listeners" => addresses = Some(listeners(&setting)?),
            key if milena_http::is_listener_key(key) && child::is_key("sql", key) => {
                http.push(setting)
            }
            key if key.starts_with("config.providers") || is_of_url(key) => {}
            key if SecuritySettings::is_misspelt(key) && key != "ssl.client.authentication" => {
                ignored.push(setting.key)
            }
            key => {
                // Each `set` returns whether the key is one of its own.
                let client_key = key.strip_prefix("ksql.streams.").unwrap_or(key);
                if security.set(client_key, &setting.value) {
                    continue;
                }
                if sql
                    .set(key, setting.value.trim())
                    .map_err(|error| within(&error))?
                {
                    continue;
                }

                if key.starts_with("milena.") {
                    return Err(within(&format!("{key} is not a key of the SQL server")));
                }
                ignored.push(setting.key);
            }
        }
    }

    security.parse().map_err(|error| error.to_string())?;
    for (url, prefix) in [(&mut sql.registry, REGISTRY), (&mut sql.connect, CONNECT)] {
        if let Some(plain) = url.take() {
            let configured = plain
                .with_settings(&service_keys(&values, prefix))
                .map_err(|error| format!("the keys below {prefix} are wrong: {error}"))?;
            *url = Some(configured);
        }
    }

    if let Some(path) = queries_file {
        let script = milena_terminal::input::script::read(&path)?;
        sql.queries_file =
            Some(QueriesFile::new(&path, &script).map_err(|error| error.to_string())?);
    }

    Ok(Config {
        bootstrap,
        security,
        http: http_config(http, addresses, &values)?,
        sql,
        state_dir,
        ignored,
    })
}

/// The server of a node: the file that `milena.sql.config` names, with the node's listeners and
/// HTTP settings. By default it uses the node's registry and Connect worker, where it logs in as
/// `caller`, or else as the first of `milena.http.users`.
pub(crate) fn of_node(node: &Settings, caller: Option<&HttpUser>) -> Result<Config, Problem> {
    let http = HttpConfig::new(node).map_err(|error| error.to_string())?;
    let mut settings = sources::read_settings(http.sql_config.as_deref())?;
    settings.retain(|setting| setting.key != "listeners");

    for (key, value, _) in node
        .iter()
        .filter(|(key, ..)| milena_http::is_listener_key(key))
    {
        settings.push(Setting {
            key: key.to_owned(),
            value: value.to_owned(),
            origin: Origin::CommandLine,
        });
    }

    let mut config = config(settings)?;
    let user = caller.or(http.users.first());
    config.sql.registry = config
        .sql
        .registry
        .or(child::sibling_url(&http, &http.registry, user));
    config.sql.connect = config
        .sql
        .connect
        .or(child::sibling_url(&http, &http.connect, user));
    config.http.sql.clone_from(&http.sql);
    Ok(config)
}

impl RunSqlServer {
    async fn prepare(self, runtime: &Runtime) -> Result<Prepared, Problem> {
        let mut log_dirs = None;
        let (mut config, node) = if self.child {
            let parent = child::attach_to_parent()?;
            log_dirs = Some(parent.settings.value("log.dirs").list().to_vec());

            let caller = parent.login.as_ref().map(|node| &node.caller);
            (of_node(&parent.settings, caller)?, parent.login)
        } else {
            let mut settings = sources::read_settings(self.config.as_deref())?;
            for text in &self.settings {
                settings.push(parse_set(text).map_err(|error| error.to_string())?);
            }

            if let Some(value) = self.queries_file {
                settings.push(Setting {
                    key: "ksql.queries.file".to_owned(),
                    value,
                    origin: Origin::CommandLine,
                });
            }

            (config(settings)?, None)
        };

        config.sql.authorizer = node
            .as_ref()
            .and_then(|node| node.config.security.authorizer.clone());

        let own = (!config.bootstrap.is_empty()).then(|| config.bootstrap.clone());
        let login = match node {
            Some(node) => node.login(runtime, &config.security, own).await?,
            None => {
                let bootstrap = if self.bootstrap.is_empty() {
                    own.unwrap_or_default()
                } else {
                    self.bootstrap
                };
                ClusterLogin::new(runtime, or_local(bootstrap), &config.security).await?
            }
        };

        if self.listen.is_some() || config.http.sql.is_empty() {
            config.http.sql = vec![self.listen.unwrap_or(Endpoint {
                host: "127.0.0.1".to_owned(),
                port: 8088,
            })];
        }

        let state = match (&config.state_dir, log_dirs) {
            (Some(path), _) => StateDirectory::configured(path)?,
            (None, Some(log_dirs)) => StateDirectory::of_node(runtime, &log_dirs)?,
            (None, None) => StateDirectory::standalone(runtime, config.http.sql[0].port)?,
        };
        config.sql.streams.state_dir = state.path();
        Ok(Prepared {
            config,
            login,
            state,
        })
    }
}

/// Runs until SIGINT or SIGTERM.
pub async fn run(host: &Host, options: RunSqlServer) -> Result<(), Problem> {
    let runtime = host.runtime();
    let failed = |error: &dyn std::fmt::Display| format!("the SQL server cannot start: {error}");

    let Prepared {
        config,
        login,
        state: _state,
    } = options.prepare(&runtime).await?;
    let Config {
        http, sql, ignored, ..
    } = config;
    for key in ignored {
        tracing::warn!(target: LOGGER, "{key} has no effect on the SQL server");
    }

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let protection = login
        .protection(&runtime, "sql", &http, &http.sql)
        .await
        .map_err(|error| failed(&error))?;
    let server = Server::new(&runtime, login, sql).map_err(|error| failed(&error))?;

    let mut listeners = Vec::new();
    for address in &http.sql {
        let started = milena_http::Server::start_protected(
            &runtime,
            address,
            &http,
            server.clone(),
            protection.clone(),
        );
        listeners.push(started.await.map_err(|error| failed(&error))?);
    }

    select! {
        loaded = server.load() => loaded.map_err(|error| failed(&error))?,
        _ = signals.next() => return Ok(()),
    }

    for listener in &listeners {
        output::line(format_args!(
            "milena: sql at {}://{}",
            protection.scheme(),
            listener.address()
        ));
    }

    signals.next().await;
    select! {
        () = server.stop() => Ok(()),
        _ = signals.next() => {
            Err("stopped at once; the queries continue from their last commits".to_owned())
        }
    }
}
