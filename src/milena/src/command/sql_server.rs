//! `milena sql-server`: runs the SQL server beside any Kafka cluster, or as the child of `milena serve`.

use clap::Args;
use milena_client::HostPort;
use milena_config::{
    Endpoint, HttpConfig, Origin, Setting, Settings, parse_set, read_properties, resolve_providers,
};
use milena_host::Host;
use milena_runtime::select;
use milena_sql::Server;

use super::sources::{self, LocalSources};
use super::{Problem, companions};
use crate::output;

/// The options of a server.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena sql-server --bootstrap kafka-1:9092 --set ksql.schema.registry.url=http://registry:8081
  milena sql-server --config ksql-server.properties
  milena serve --set http.listeners=sql://127.0.0.1:8088     a broker with its own server

Servers with the same ksql.service.id share their streams, tables and queries. The keys are ksqlDB's,
milena.sql.* and milena.http.*.")]
pub struct RunSqlServer {
    /// The brokers to connect to first, separated by commas [default: bootstrap.servers, or 127.0.0.1:9092]
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT",
        value_delimiter = ','
    )]
    bootstrap: Vec<HostPort>,
    /// The address for HTTP; port 0 selects a free port [default: listeners, or 127.0.0.1:8088]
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

/// Everything that a server starts with.
pub struct Config {
    bootstrap: Vec<HostPort>,
    http: HttpConfig,
    sql: milena_sql::Settings,
    ignored: Vec<String>,
}

fn read(file: Option<&str>) -> Result<Vec<Setting>, Problem> {
    let Some(file) = file else { return Ok(Vec::new()) };
    let bytes = sources::read(file).map_err(|error| format!("{file}: {error}"))?;
    read_properties(&bytes, file).map_err(|error| error.to_string())
}

fn list<T>(setting: &Setting, parse: impl Fn(&str) -> Option<T>, expected: &str) -> Result<Vec<T>, Problem> {
    let all: Option<_> = setting.value.split(',').map(|text| parse(text.trim())).collect();
    all.ok_or_else(|| format!("{}: {} must be a list of {expected}", setting.origin, setting.key))
}

fn config(settings: Vec<Setting>) -> Result<Config, Problem> {
    let (mut sql, mut bootstrap, mut listeners) = (milena_sql::Settings::default(), Vec::new(), Vec::new());
    let (mut http, mut ignored) = (Vec::new(), Vec::new());
    for setting in resolve_providers(settings, &LocalSources).map_err(|error| error.to_string())? {
        match setting.key.as_str() {
            "bootstrap.servers" => {
                bootstrap =
                    list(&setting, |it| it.trim_start_matches("PLAINTEXT://").parse().ok(), "host:port")?;
            }
            "listeners" => {
                let parse =
                    |text: &str| Endpoint::parse(text.strip_prefix("http://")?.trim_end_matches('/')).ok();
                listeners = list(&setting, parse, "http://host:port")?;
            }
            key if key.starts_with("milena.http.") && companions::is_key("sql", key) => http.push(setting),
            key if key.starts_with("config.providers") => {}
            key if sql
                .set(key, setting.value.trim())
                .map_err(|it| format!("{}: {it}", setting.origin))? => {}
            key if key.starts_with("milena.") => {
                return Err(format!("{}: {key} is not a key of the SQL server", setting.origin));
            }
            _ => ignored.push(setting.key),
        }
    }
    let http = HttpConfig::new(&Settings::from(http).map_err(|error| error.to_string())?.0);
    Ok(Config {
        bootstrap,
        http: HttpConfig { sql: listeners, ..http.map_err(|error| error.to_string())? },
        sql,
        ignored,
    })
}

/// The server of a node: the file that `milena.sql.config` names, with the node's listeners and HTTP settings. By default it
/// uses the node's registry and Connect worker.
pub fn of_node(node: &Settings) -> Result<Config, Problem> {
    let http = HttpConfig::new(node).map_err(|error| error.to_string())?;
    let mut settings = read(http.sql_config.as_deref())?;
    for (key, value, _) in node.iter().filter(|(key, ..)| key.starts_with("milena.http.")) {
        settings.push(Setting { key: key.to_owned(), value: value.to_owned(), origin: Origin::CommandLine });
    }
    let mut config = config(settings)?;
    let sibling = |addresses: &[Endpoint]| {
        let mut at = addresses.iter().find(|at| at.port != 0)?.clone();
        if ["", "0.0.0.0", "::"].contains(&at.host.as_str()) {
            "127.0.0.1".clone_into(&mut at.host);
        }
        let url: milena_http::Url = at.to_string().parse().ok()?;
        Some(http.users.first().map_or(url.clone(), |user| url.with_user(&user.name, &user.password)))
    };
    config.sql.registry = config.sql.registry.or(sibling(&http.registry));
    config.sql.connect = config.sql.connect.or(sibling(&http.connect));
    config.http.sql.clone_from(&http.sql);
    Ok(config)
}

impl RunSqlServer {
    fn config(self) -> Result<Config, Problem> {
        let mut config = if self.child {
            of_node(&Settings::from(companions::attach_to_parent()?).map_err(|error| error.to_string())?.0)?
        } else {
            let mut settings = read(self.config.as_deref())?;
            for text in &self.settings {
                settings.push(parse_set(text).map_err(|error| error.to_string())?);
            }
            config(settings)?
        };
        let local = || "127.0.0.1".to_owned();
        if !self.bootstrap.is_empty() {
            config.bootstrap = self.bootstrap;
        } else if config.bootstrap.is_empty() {
            config.bootstrap = vec![HostPort { host: local(), port: 9092 }];
        }
        if self.listen.is_some() || config.http.sql.is_empty() {
            config.http.sql = vec![self.listen.unwrap_or(Endpoint { host: local(), port: 8088 })];
        }
        // each server on a machine needs its own
        if config.sql.streams.state_dir == milena_sql::Settings::default().streams.state_dir {
            config.sql.streams.state_dir = format!("/tmp/milena-sql-{}", config.http.sql[0].port);
        }
        Ok(config)
    }
}

/// Runs until SIGINT or SIGTERM.
pub async fn run(host: &Host, asked: RunSqlServer) -> Result<(), Problem> {
    let Config { bootstrap, http, sql, ignored } = asked.config()?;
    ignored.iter().for_each(|key| tracing::warn!("{key} has no effect on the SQL server"));
    let mut signals = host.shutdown_signal().map_err(|error| format!("cannot wait for signals: {error}"))?;
    let (runtime, failed) =
        (host.runtime(), |error: &dyn std::fmt::Display| format!("the SQL server cannot start: {error}"));
    let (server, mut listeners) =
        (Server::new(&runtime, bootstrap, sql).map_err(|error| failed(&error))?, Vec::new());
    for at in &http.sql {
        listeners.push(
            milena_http::Server::start(&runtime, at, &http, server.clone())
                .await
                .map_err(|it| failed(&it))?,
        );
    }
    select! {
        loaded = server.load() => loaded.map_err(|error| failed(&error))?,
        _ = signals.next() => return Ok(()),
    }
    for listener in &listeners {
        output::line(format_args!("milena: sql at http://{}", listener.address()));
    }
    signals.next().await;
    select! {
        () = server.stop() => Ok(()),
        _ = signals.next() => Err("stopped at once; the queries continue from their last commits".to_owned()),
    }
}
