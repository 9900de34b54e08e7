//! `milena sql`: runs statements from the command line, a file or standard input.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line reads standard input on a thread"
)]

mod print;
mod test;

use std::io::{self, IsTerminal, Read};

use clap::Args;
use milena_access::ClusterLogin;
use milena_client::HostPort;
use milena_host::{Host, ShutdownSignals};
use milena_runtime::sync::mpsc;
use milena_runtime::{Runtime, select};
use milena_sql::{Event, SCRIPT_DEPTH_MAX, Session, Settings, Shell, statements};
use milena_terminal::input::client_file::{ClientFile, CommandConfig, SQL_URL, broker, or_local};
use milena_terminal::input::http_login::HttpLogin;
use milena_terminal::input::script::{SCRIPT_BYTES_MAX, read, text_of};
use milena_terminal::{Problem, output};
use print::{Format, Printer};

use super::schema;

const DEFAULT_SERVER: &str = "http://127.0.0.1:8088";

/// The options of `milena sql`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena sql \"SELECT status, COUNT(*) FROM orders WHERE ROWTIME > '2026-01-01' GROUP BY status\"
  milena sql --format csv \"SELECT * FROM orders ORDER BY amount DESC LIMIT 10\" > top.csv
  milena sql \"SELECT * FROM orders WHERE amount > 100 EMIT CHANGES\"     follow the topic until Ctrl-C
  milena sql --file pipeline.sql --server http://sql-1:8088
  milena sql --test pipeline-test.sql                                   without a cluster
  milena sql                                                            a prompt

SELECT and PRINT need only the brokers. Other statements go to a server: see `milena sql-server`.")]
pub struct Sql {
    /// Statements, separated by semicolons [default: those on standard input]
    #[arg(value_name = "STATEMENTS", conflicts_with_all = ["file", "test"])]
    text: Option<String>,
    /// Run the statements of a file, up to the first that fails
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "test")]
    file: Option<String>,
    /// Run a test file with INSERT and ASSERT statements, in memory
    #[arg(long, value_name = "FILE")]
    test: Option<String>,
    /// How results are printed
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
    /// The same as --format json
    #[arg(long, conflicts_with = "format")]
    json: bool,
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
    /// The SQL server; without --bootstrap it also runs the queries [default:
    /// http://127.0.0.1:8088]
    #[arg(long, short = 's', value_name = "URL")]
    server: Option<String>,
    /// The Schema Registry, for records with a schema id [default: http://127.0.0.1:8081]
    #[arg(long, short = 'r', value_name = "URL")]
    registry: Option<String>,
    #[command(flatten)]
    login: HttpLogin,
    #[command(flatten)]
    config: CommandConfig,
    /// The ksql.service.id whose streams and tables queries can name
    #[arg(long, value_name = "ID", default_value = "default_")]
    service_id: String,
    /// A property as with SET, such as milena.sql.query.max.rows=100; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    properties: Vec<String>,
    /// A variable as with DEFINE; may be given several times
    #[arg(long, short = 'd', value_name = "NAME=VALUE")]
    define: Vec<String>,
}

impl Sql {
    async fn shell(&self, runtime: &Runtime) -> Result<Shell, Problem> {
        let mut settings = Settings::default();
        settings
            .set("ksql.service.id", &self.service_id)
            .map_err(|error| error.to_string())?;

        let names_servers = !self.bootstrap.is_empty() || self.server.is_some();
        let file = self.config.read(names_servers)?;
        let http = self.login.settings(&file)?;
        let server = match (self.server.as_deref(), file.first(SQL_URL)) {
            (None, Some(first)) => http.url(SQL_URL, first)?,
            (given, _) => http.url("--server", given.unwrap_or(DEFAULT_SERVER))?,
        };

        // The login of the current profile is not for a registry that the command names.
        settings.registry = Some(match self.registry.as_deref() {
            Some(given) if file.is_current_profile => {
                let empty = ClientFile::default();
                schema::url(Some(given), &empty, &self.login.settings(&empty)?)?
            }
            given => schema::url(given, &file, &http)?,
        });

        let has_only_server =
            file.first(SQL_URL).is_some() && file.get("bootstrap.servers").is_none();
        let server_runs_queries = self.server.is_some() || has_only_server;

        let mut brokers = None;
        if !server_runs_queries || !self.bootstrap.is_empty() {
            let addresses = or_local(file.bootstrap(&self.bootstrap)?);
            let login = ClusterLogin::new(runtime, addresses, &file.security()).await;
            brokers = Some(login.map_err(|error| file.problem(error))?);
        }

        let mut shell =
            Shell::new(runtime, brokers, server, &settings).map_err(|error| error.to_string())?;
        shell.session = self.session()?;
        shell.is_for_people =
            self.format == Format::Table && !self.json && io::stdout().is_terminal();
        Ok(shell)
    }

    /// A session with what `--set` and `--define` give.
    fn session(&self) -> Result<Session, Problem> {
        let mut session = Session::default();
        for text in &self.properties {
            let (key, value) = text.split_once('=').ok_or("--set needs KEY=VALUE")?;
            session.set(key, value).map_err(|error| error.to_string())?;
        }

        for text in &self.define {
            let (name, value) = text.split_once('=').ok_or("--define needs NAME=VALUE")?;
            session.define(name, value);
        }
        Ok(session)
    }
}

struct Runner {
    shell: Shell,
    printer: Printer,
    signals: ShutdownSignals,
}

impl Runner {
    /// Returns the path of a script to run. SIGINT cancels the statement.
    async fn statement(&mut self, text: &str) -> Result<Option<String>, Problem> {
        let (sender, mut events) = mpsc::channel::<Event>(2);
        let shell = &mut self.shell;
        let printer = &mut self.printer;
        let mut running = std::pin::pin!(shell.run(text, &sender));
        let outcome = loop {
            select! {
                _ = self.signals.next() => break Err("cancelled".to_owned()),
                Some(event) = events.recv() => if !printer.print(event) { break Ok(None) },
                outcome = &mut running => break outcome.map_err(|error| error.to_string()),
                // rows of a push query must not wait for more
                () = printer.runtime.sleep(print::HOLD_TIME), if printer.is_holding_rows() => {
                    printer.flush();
                }
            }
        };

        while let Ok(event) = events.try_recv() {
            printer.print(event);
        }

        printer.end();
        outcome
    }

    async fn script(
        &mut self,
        script: &str,
        file: Option<&str>,
        depth: usize,
    ) -> Result<(), Problem> {
        let within = |problem: String| match file {
            Some(file) => format!("{file}: {problem}"),
            None => problem,
        };

        for (line, text) in statements(script).map_err(|error| within(error.to_string()))? {
            let problem = |problem| within(print::moved(problem, line, script, text));
            match self.statement(text).await.map_err(problem)? {
                Some(_) if depth >= SCRIPT_DEPTH_MAX => {
                    return Err(format!(
                        "scripts run each other more than {depth} levels deep"
                    ));
                }
                Some(path) => Box::pin(self.script(&read(&path)?, Some(&path), depth + 1)).await?,
                None if self.printer.is_closed => break,
                None => {}
            }
        }

        Ok(())
    }

    /// Reads statements from a terminal. Ctrl-C drops what is typed; `exit` or Ctrl-D ends it.
    async fn prompt(&mut self) {
        let (sender, mut lines) = mpsc::channel(1);
        std::thread::spawn(move || {
            io::stdin()
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| sender.blocking_send(line))
        });

        let mut text = String::new();
        loop {
            let prompt = if text.is_empty() { b"sql> " } else { b"   > " };
            if !output::bytes(&[prompt]) || !output::flush() {
                return;
            }

            let line = select! {
                _ = self.signals.next() => {
                    text.clear();
                    output::line("");
                    continue;
                }
                line = lines.recv() => line,
            };

            let Some(line) = line else { return };
            if text.is_empty() && is_exit(&line) {
                return;
            }

            text = format!("{text}{line}\n").trim_start().to_owned();
            if Shell::is_complete(&text) {
                let script = std::mem::take(&mut text);
                if let Err(problem) = self.script(&script, None, 0).await {
                    output::problem(problem);
                }
            }
        }
    }
}

fn is_exit(line: &str) -> bool {
    let word = line.trim().trim_end_matches(';').to_lowercase();
    word == "exit" || word == "quit"
}

/// Runs the statements up to the first that fails.
pub async fn run(host: &Host, options: Sql) -> Result<(), Problem> {
    let runtime = host.runtime();
    if let Some(file) = &options.test {
        return test::run(&runtime, file, &options.session()?);
    }

    let script = if let Some(text) = &options.text {
        Some(text.clone())
    } else if let Some(file) = &options.file {
        Some(read(file)?)
    } else if io::stdin().is_terminal() {
        None
    } else {
        // one byte more, so that a longer script is refused
        let mut bytes = Vec::new();
        io::stdin()
            .take(SCRIPT_BYTES_MAX + 1)
            .read_to_end(&mut bytes)
            .map_err(|error| format!("standard input: {error}"))?;
        Some(text_of(bytes, "standard input")?)
    };

    let signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;

    let format = if options.json {
        Format::Json
    } else {
        options.format
    };
    let printer = Printer::new(&runtime, format);
    let mut runner = Runner {
        shell: options.shell(&runtime).await?,
        printer,
        signals,
    };

    match script {
        Some(script) => runner.script(&script, options.file.as_deref(), 0).await,
        None => {
            runner.prompt().await;
            Ok(())
        }
    }
}
