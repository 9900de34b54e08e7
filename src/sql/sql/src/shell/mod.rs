//! A client that runs statements one by one, with their session.

mod entities;
mod remote;

use std::sync::Arc;
use std::time::Duration;

use milena_access::ClusterLogin;
use milena_http::{HttpClient, Url};
use milena_runtime::sync::mpsc;
use milena_runtime::{BoxFuture, Runtime};
use milena_sql_core::ast::{Show, Statement};
use milena_sql_core::{Context, parse, split};

use crate::catalogue::Catalogue;
use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::log::Log;
use crate::query::{Event, Run, Star};
use crate::server::{ASSERT_TIMEOUT_MAX, timeout_of};
use crate::settings::{Limits, Session, Settings};

/// How deep `RUN SCRIPT` may nest.
pub const SCRIPT_DEPTH_MAX: usize = 16;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The statements of a script, each with the line on which it starts. Fails if a quote or comment
/// is not closed.
pub fn statements(script: &str) -> Result<Vec<(usize, &str)>, Error> {
    let mut line = 1;
    let mut counted = 0;
    let mut placed = Vec::new();
    for text in split(script)? {
        // Each text is a slice of the script.
        let start = text.as_ptr().addr() - script.as_ptr().addr();
        line += script[counted..start].matches('\n').count();
        counted = start;
        placed.push((line, text));
    }
    Ok(placed)
}

/// Runs statements in one session.
pub struct Shell {
    /// What `SET` and `DEFINE` change.
    pub session: Session,
    /// Whether people read the results. `SELECT *` then shows the rows inside Connect's records.
    pub is_for_people: bool,
    runtime: Runtime,
    server: HttpClient,
    /// Without it, the server also runs the queries.
    local: Option<(Arc<Cluster>, Log)>,
}

impl Shell {
    /// With `brokers`, it runs `SELECT` and `PRINT` itself, and knows the streams and tables of the
    /// service in `settings`. All else goes to `server`. It connects on first use.
    pub fn new(
        runtime: &Runtime,
        brokers: Option<ClusterLogin>,
        server: Url,
        settings: &Settings,
    ) -> Result<Shell, Error> {
        let topic = settings.command_topic()?;
        let local = brokers.map(|login| {
            let cluster = Cluster::connect(runtime, &login, settings);
            (cluster.clone(), Log::new(&cluster.client, topic))
        });
        Ok(Shell {
            session: Session::default(),
            is_for_people: false,
            runtime: runtime.clone(),
            server: HttpClient::new(runtime, server, REQUEST_TIMEOUT),
            local,
        })
    }

    /// Whether `text` ends with a semicolon that ends a statement.
    pub fn is_complete(text: &str) -> bool {
        milena_sql_core::is_complete(text)
    }

    async fn catalogue(&self) -> Result<Arc<Catalogue>> {
        match &self.local {
            Some((_, log)) if log.is_visible().await? => log.catch_up().await,
            _ => Ok(Arc::default()),
        }
    }

    async fn send_warnings(&mut self, events: &mpsc::Sender<Event>) {
        let warnings = self.session.take_warnings().into_iter().map(Event::Warning);
        remote::send_all(warnings.collect(), events).await;
    }

    /// Runs one statement, and sends its answer to `events`. For `RUN SCRIPT` it returns the path,
    /// for the caller to read.
    ///
    /// Dropping the future cancels a query. Another statement may still take effect.
    pub fn run<'a>(
        &'a mut self,
        text: &'a str,
        events: &'a mpsc::Sender<Event>,
    ) -> BoxFuture<'a, Result<Option<String>, Error>> {
        Box::pin(self.execute(text, events))
    }

    async fn execute(
        &mut self,
        text: &str,
        events: &mpsc::Sender<Event>,
    ) -> Result<Option<String>, Error> {
        // These are the warnings for the properties that the caller has set.
        self.send_warnings(events).await;
        let mut context = Context {
            variables: self.session.variables.clone(),
            ..Context::default()
        };

        // This fails for the names of types, which only the catalogue has.
        let statement =
            parse(text, &context).map(|mut all| all.pop().map(|parsed| parsed.statement));
        let wait = match &statement {
            Ok(Some(statement)) => timeout_of(statement),
            _ => None,
        };

        let is_query = match statement {
            Ok(None) => return Ok(None),
            Ok(Some(Statement::RunScript(path))) => return Ok(Some(path)),
            Ok(Some(statement)) if self.session.apply(&statement)? => {
                self.send_warnings(events).await;
                return Ok(None);
            }
            Ok(Some(Statement::Show(Show::Variables))) => {
                let rows = self
                    .session
                    .variables
                    .iter()
                    .map(|(name, value)| serde_json::json!({ "name": name, "value": value }));
                let entity =
                    serde_json::json!({ "@type": "variables", "variables": Vec::from_iter(rows) });
                remote::send_all(entities::events(&entity), events).await;
                return Ok(None);
            }
            Ok(Some(statement)) => {
                matches!(statement, Statement::Query(_) | Statement::Print { .. })
            }
            Err(error) if !error.message.to_lowercase().contains("type") => {
                return Err(error.into());
            }
            // The error may be about a type that the catalogue has, so the first word must tell.
            Err(_) => text
                .trim_start()
                .get(..6)
                .is_some_and(|word| word.eq_ignore_ascii_case("select")),
        };

        match &self.local {
            Some((cluster, _)) if is_query => {
                let catalogue = self.catalogue().await?;
                let properties = &self.session.properties;
                context.types = catalogue.types.clone();

                let run = Run {
                    star: if self.is_for_people {
                        Star::Row
                    } else {
                        Star::Fields
                    },
                    cluster,
                    catalogue: &catalogue,
                    properties,
                    limits: Limits::new(properties, None),
                    tables: None,
                    events,
                };
                for parsed in parse(text, &context)? {
                    run.execute(&parsed.statement).await?;
                }
            }
            None if is_query => remote::query(&self.server, text, &self.session, events).await?,
            _ => {
                let timeout = REQUEST_TIMEOUT + wait.unwrap_or_default().min(ASSERT_TIMEOUT_MAX);
                let server = HttpClient::new(&self.runtime, self.server.url().clone(), timeout);
                remote::execute(&server, text, &self.session, events).await?
            }
        }

        Ok(None)
    }
}
