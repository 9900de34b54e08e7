//! Sends the results of `/query` and `/query-stream` while the query runs.

use std::sync::Arc;

use milena_access::{Caller, Need, Operation};
use milena_http::{Response, streamed};
use milena_machine::SharedLimit;
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Lane, select};
use milena_sql_core::Parsed;
use milena_sql_core::ast::Statement;
use serde_json::{Value as Json, json};

use super::Server;
use super::bodies::error_entity;
use crate::catalogue::Catalogue;
use crate::error::{Error, Result};
use crate::query::{Event, ResultColumn, Run, Star};
use crate::settings::{Limits, Session};

/// A query that a client waits for. Dropping this ends it.
pub struct Transient {
    text: String,
    caller: Caller,
    _cancel: oneshot::Sender<()>,
}

/// The forms of a result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// A JSON array of objects with `header`, `row` or `finalMessage`, one on each line.
    Entities,
    /// A line with the columns, then an array on each line.
    Delimited,
    /// The same in a JSON array.
    Array,
}

impl Shape {
    fn media_type(self) -> &'static str {
        match self {
            Shape::Entities => "application/vnd.ksql.v1+json",
            Shape::Delimited => "application/vnd.ksqlapi.delimited.v1",
            Shape::Array => "application/json",
        }
    }
}

struct Encoder {
    shape: Shape,
    id: String,
    is_pull: bool,
    /// Whether the client has asked for each warning at once. ksqlDB's clients know no such entry.
    streams_warnings: bool,
    /// Those that were not sent yet.
    warnings: Vec<String>,
}

impl Encoder {
    fn header(&self, columns: &[ResultColumn]) -> String {
        let names = Json::from_iter(columns.iter().map(|column| column.name.as_str()));
        if self.shape == Shape::Entities {
            let mut schema = Vec::new();
            for column in columns {
                let name = column.name.replace('`', "``");
                let key = if column.is_key && self.is_pull {
                    " KEY"
                } else {
                    ""
                };
                schema.push(format!("`{name}` {}{key}", column.ty));
            }

            let schema = schema.join(", ");
            let header = json!({ "queryId": self.id, "schema": schema, "columnNames": names });
            return format!("[{},\n", json!({ "header": header }));
        }

        let types = Json::from_iter(columns.iter().map(|column| column.ty.to_string()));
        let header = json!({ "queryId": self.id, "columnNames": names, "columnTypes": types });
        if self.shape == Shape::Array {
            format!("[{header}")
        } else {
            format!("{header}\n")
        }
    }

    fn encode(&mut self, event: Event) -> String {
        let lines = |rows: Vec<Vec<String>>, [before, after]: [&str; 2]| {
            String::from_iter(
                rows.iter()
                    .map(|cells| [before, &cells.join(","), after].concat()),
            )
        };

        match (event, self.shape) {
            (Event::Columns(columns), _) if !columns.is_empty() => self.header(&columns),
            (Event::Rows(rows), Shape::Entities) => {
                lines(rows, [r#"{"row":{"columns":["#, "]}},\n"])
            }
            (Event::Deleted(rows), Shape::Entities) => lines(
                rows,
                [r#"{"row":{"columns":["#, "],\"tombstone\":true}},\n"],
            ),
            (Event::Rows(rows), Shape::Delimited) => lines(rows, ["[", "]\n"]),
            (Event::Rows(rows), Shape::Array) => lines(rows, [",[", "]"]),
            (Event::Text(line), _) => line + "\n",
            (Event::Warning(warning), _) => {
                tracing::warn!("query {}: {}", self.id, warning.escape_debug());
                self.warnings.push(warning);
                String::new()
            }
            _ => String::new(),
        }
    }

    /// The entries for the warnings that wait, if the client wants them.
    fn take_warnings(&mut self) -> String {
        let mut text = String::new();
        if self.streams_warnings {
            for warning in self.warnings.drain(..) {
                let entry = json!({ "warning": warning });
                text += &match self.shape {
                    Shape::Entities => format!("{entry},\n"),
                    Shape::Delimited => format!("{entry}\n"),
                    Shape::Array => format!(",{entry}"),
                };
            }
        }
        text
    }

    fn end(&self, outcome: Result<&str>) -> String {
        match (outcome.map_err(|error| error_entity(&error).1), self.shape) {
            (Ok(message), Shape::Entities) => {
                let mut message = message.to_owned();
                message.extend(self.warnings.iter().map(|warning| format!("\n{warning}")));
                format!("{}]\n", json!({ "finalMessage": message }))
            }
            (Err(error), Shape::Entities) => format!("{}]\n", json!({ "errorMessage": error })),
            (Ok(_), Shape::Delimited) => String::new(),
            (Err(error), Shape::Delimited) => format!("{error}\n"),
            (Ok(_), Shape::Array) => "]".to_owned(),
            (Err(error), Shape::Array) => format!(",{error}]"),
        }
    }
}

/// What a request asks for that ksqlDB does not have.
pub(super) struct Extras {
    pub streams_warnings: bool,
    pub star: Star,
}

impl Server {
    /// Returns whether there was such a query. Only administrators may close those of other users.
    pub(super) async fn close_transient(&self, id: &str, caller: &Caller) -> Result<bool> {
        let id = id.to_lowercase();
        let owner = self
            .transient
            .with(|all| all.get(&id).map(|query| query.caller.clone()))
            .await;
        if owner.is_some_and(|owner| owner.principal() != caller.principal()) {
            caller.require(&[Need::cluster(Operation::Alter)]).await?;
        }
        Ok(self.transient.with(|all| all.remove(&id).is_some()).await)
    }

    /// Only administrators see those of other users.
    pub(super) async fn transient_queries(&self, caller: &Caller) -> Result<Vec<Json>> {
        let needs = [Need::cluster(Operation::Alter)];
        let sees_all = caller.grants(&needs).await?.allows(&needs[0]);

        let mut queries = Vec::new();
        self.transient
            .with(|all| {
                for (id, query) in all.iter() {
                    if sees_all || query.caller.principal() == caller.principal() {
                        queries.push(json!({
                            "id": id,
                            "queryString": query.text,
                            "sinks": [],
                            "sinkKafkaTopics": [],
                            "queryType": "PUSH",
                            "statusCount": { "RUNNING": 1 },
                            "state": "RUNNING",
                        }));
                    }
                }
            })
            .await;
        Ok(queries)
    }

    /// Fails if the statement fails before its result has started.
    pub(super) async fn stream(
        self: Arc<Self>,
        parsed: Parsed,
        catalogue: Arc<Catalogue>,
        mut session: Session,
        caller: Caller,
        shape: Shape,
        Extras {
            streams_warnings,
            star,
        }: Extras,
    ) -> Result<Response> {
        // The lines of `PRINT` are plain text, which no JSON array may enclose.
        let (is_pull, shape) = match &parsed.statement {
            Statement::Query(query) => (query.emit.is_none(), shape),
            _ => (false, Shape::Delimited),
        };
        let prefix = if is_pull { "query" } else { "transient" };
        let id = format!("{prefix}_{}", self.runtime.entropy.next_u64() >> 1);

        let (cancel, cancelled) = oneshot::channel();
        let queries_max = self.settings.max_client_queries;
        let transient = Transient {
            text: parsed.text.clone(),
            caller: caller.clone(),
            _cancel: cancel,
        };

        let is_admitted = self
            .transient
            .with(|all| {
                let mut limit = SharedLimit::new(queries_max);
                for running in all.values() {
                    limit.take(&running.caller.principal(), 1);
                }
                limit.room(&caller.principal()) > 0 && all.insert(id.clone(), transient).is_none()
            })
            .await;
        if !is_admitted {
            return Err(Error::Unavailable(format!(
                "Clients run {queries_max} queries already (ksql.max.concurrent.push.queries)."
            )));
        }

        let (events, mut received) = mpsc::channel(2);
        let (finished, outcome) = oneshot::channel();
        let mut encoder = Encoder {
            shape,
            id: id.clone(),
            is_pull,
            streams_warnings,
            warnings: session.take_warnings(),
        };

        // One task runs the query.
        let runtime = self.runtime.clone();
        runtime.spawn(Lane::Data, "sql client query", async move {
            let properties = self.properties(&catalogue, &session);
            let limits = Limits::new(&properties, Some(&self.settings.properties));
            let cluster = &self.cluster.for_caller(caller);
            let run = Run {
                star,
                cluster,
                catalogue: &catalogue,
                properties: &properties,
                limits,
                tables: Some(&self.tables),
                events: &events,
            };

            let done = if is_pull {
                "Pull query complete"
            } else {
                "Limit Reached"
            };
            let outcome = select! {
                _ = cancelled => if is_pull {
                    Err(Error::new("The query was terminated."))
                } else {
                    Ok("Query Completed")
                },
                () = events.closed() => Ok(""),
                result = run.execute(&parsed.statement) => result.map(|()| done),
            };
            self.transient.with(|all| all.remove(&id)).await;
            _ = finished.send(outcome);
        });

        // The response starts only with the first event, so that an early failure gets an error
        // status.
        let Some(first) = received.recv().await else {
            return match outcome.await {
                Ok(Err(error)) => Err(error),
                _ => Err(Error::new("The query was terminated.")),
            };
        };

        // Another task writes the events, and then the outcome, to the response.
        let (response, body) = streamed(&runtime, shape.media_type());
        runtime.spawn(Lane::Data, "sql results", async move {
            let mut next = Some(first);
            while let Some(event) = next {
                let text = encoder.encode(event) + &encoder.take_warnings();
                if body.send(text.into()).await.is_err() {
                    return;
                }
                next = select! { () = body.closed() => return, event = received.recv() => event };
            }

            let outcome = outcome.await.unwrap_or(Ok(""));
            _ = body.send(encoder.end(outcome).into()).await;
        });

        Ok(response)
    }
}
