//! The routes of ksqlDB's REST API.

use milena_access::{Caller, Need, Operation};
use milena_http::{Request, Response, Scrape, Service, StatusCode, Target, deferred, response};
use milena_runtime::{BoxFuture, Lane};
use milena_sql_core::ast::Statement;
use milena_sql_core::{Context, Parsed, parse};
use serde_json::{Map, Value as Json, json};

use super::asserts::Place;
use super::bodies::{error_entity, json_of};
use super::results::{Extras, Shape};
use super::{Server, timeout_of};
use crate::catalogue::Catalogue;
use crate::error::{Error, Result, refuse};
use crate::query::Star;
use crate::settings::{Session, check_key, is_ignored, properties_of};

/// The release of ksqlDB whose API this is. Its clients compare it with their own.
const VERSION: &str = "0.29.0";

fn reply(status: StatusCode, body: &Json) -> Response {
    response(status, "application/json", body.to_string())
}

/// The text of a statement for a response. That of a connector can hold passwords.
fn shown(parsed: &Parsed) -> String {
    match &parsed.statement {
        Statement::CreateConnector { name, .. } => format!("CREATE CONNECTOR {name} WITH (...);"),
        _ => parsed.text.clone(),
    }
}

fn statement_error(error: &Error, text: &str, entities: Vec<Json>) -> Response {
    let (status, mut body) = error_entity(error);
    body["@type"] = json!("statement_error");
    body["statementText"] = json!(text);
    body["entities"] = entities.into();
    reply(status, &body)
}

/// The statements of a request, and their session. `/query-stream` has other names for both.
fn statements(body: &[u8], catalogue: &Catalogue) -> Result<(Vec<Parsed>, Session)> {
    let request = json_of(body)?;
    let mut session = Session::default();
    let Some(text) = request["ksql"].as_str().or(request["sql"].as_str()) else {
        refuse!("The request has no statements in \"ksql\" or \"sql\".");
    };

    for field in ["streamsProperties", "properties"] {
        for (key, value) in properties_of(&request[field]) {
            session.set(&key, &value)?;
        }
    }
    for (name, value) in properties_of(&request["sessionVariables"]) {
        session.define(&name, &value);
    }

    let context = Context {
        variables: session.variables.clone(),
        types: catalogue.types.clone(),
    };
    Ok((parse(text, &context)?, session))
}

impl Server {
    async fn ksql(&self, body: &[u8], caller: Caller) -> Result<Response> {
        let (statements, session) = match statements(body, &*self.log.catch_up().await?) {
            Ok(parsed) => parsed,
            Err(error) => return Ok(statement_error(&error, "", Vec::new())),
        };
        let may_wait = statements
            .iter()
            .any(|parsed| timeout_of(&parsed.statement).is_some());
        let this = if may_wait { self.this.upgrade() } else { None };
        let Some(this) = this else {
            return self.execute_all(statements, session, &caller, None).await;
        };

        // A TIMEOUT may be longer than an HTTP request can otherwise take.
        let place = self.waiting.with(|waiting| waiting.admit()).await;
        let (response, sender) = deferred(&self.runtime);
        self.runtime
            .spawn(Lane::Data, "sql waiting request", async move {
                let off_lane = this.cluster.off_lane.clone();
                let execution = async move {
                    this.execute_all(statements, session, &caller, Some(place))
                        .await
                };
                let answer = off_lane.drive(execution).await;

                let response =
                    answer.unwrap_or_else(|error| statement_error(&error, "", Vec::new()));
                // Sending fails if the client has gone.
                _ = sender.send(response);
            });
        Ok(response)
    }

    async fn execute_all(
        &self,
        statements: Vec<Parsed>,
        mut session: Session,
        caller: &Caller,
        mut place: Option<Place>,
    ) -> Result<Response> {
        let request_warnings = session.take_warnings();

        let mut entities = Vec::new();
        for parsed in &statements {
            let execution = self.execute(parsed, &mut session, caller);
            let result = match &mut place {
                Some(place) => place.run(&parsed.statement, execution).await,
                None => execution.await,
            };

            match result {
                Ok(None) => {}
                Ok(Some(mut entity)) => {
                    entity["statementText"] = json!(shown(parsed));
                    if entity["warnings"].is_null() {
                        entity["warnings"] = json!([]);
                    }
                    entities.push(entity);
                }
                Err(error) => return Ok(statement_error(&error, &shown(parsed), entities)),
            }
        }

        // Clients expect one entity for each statement, so the first carries the warnings of the
        // request's properties.
        if let Some(warnings) = entities
            .first_mut()
            .and_then(|entity| entity["warnings"].as_array_mut())
        {
            for message in &request_warnings {
                warnings.push(json!({ "message": message }));
            }
        }
        Ok(reply(StatusCode::OK, &entities.into()))
    }

    async fn query(&self, request: &Request, caller: Caller, shape: Shape) -> Result<Response> {
        let target = Target::parse(&request.uri().to_string());
        let flag = |name| target.as_ref().is_some_and(|target| target.flag(name));
        let extras = Extras {
            streams_warnings: flag("warnings"),
            star: if flag("rows") {
                Star::Row
            } else {
                Star::Fields
            },
        };

        let catalogue = self.log.catch_up().await?;
        let (mut statements, session) = statements(request.body(), &catalogue)?;
        let only = if statements.len() == 1 {
            statements.pop()
        } else {
            None
        };
        let Some((parsed, this)) = only.zip(self.this.upgrade()) else {
            refuse!("Expected exactly one statement.");
        };

        let text = shown(&parsed);
        Ok(this
            .stream(parsed, catalogue, session, caller, shape, extras)
            .await
            .unwrap_or_else(|error| statement_error(&error, &text, Vec::new())))
    }

    /// The last status of each command id.
    fn statuses(&self) -> Map<String, Json> {
        let mut statuses = Map::new();
        self.log.outcomes.with_now(|outcomes| {
            for (id, outcome) in outcomes.values() {
                let status = match outcome {
                    Ok(applied) => json!({
                        "status": "SUCCESS",
                        "message": applied.message,
                        "queryId": applied.query_id,
                    }),
                    Err(error) => {
                        json!({ "status": "ERROR", "message": error.to_string(), "queryId": null })
                    }
                };
                statuses.insert(id.clone(), status);
            }
        });
        statuses
    }

    async fn health(&self) -> Response {
        let is_ready = self.is_ready();
        let has_kafka = is_ready && self.log.catch_up().await.is_ok();
        let ready = json!({ "isHealthy": is_ready });
        let kafka = json!({ "isHealthy": has_kafka });
        let details = json!({ "metastore": ready, "commandRunner": ready, "kafka": kafka });
        let state = if is_ready { "READY" } else { "INITIALIZING" };
        let status = if has_kafka {
            StatusCode::OK
        } else {
            StatusCode::SERVICE_UNAVAILABLE
        };
        reply(
            status,
            &json!({ "isHealthy": has_kafka, "details": details, "serverState": state }),
        )
    }

    /// The body for a `GET` of `path`. `None` if there is no such route.
    async fn about(&self, path: &[&str]) -> Result<Option<Json>> {
        let cluster = self.cluster.client.cluster().await.cluster_id;
        let service = &self.settings.service_id;
        let clusters = json!({ "kafka-cluster": cluster, "ksql-cluster": service });
        let id = json!({ "scope": { "path": [], "clusters": clusters }, "id": "" });

        Ok(match path {
            [] | ["info"] => {
                let info = json!({
                    "version": VERSION,
                    "kafkaClusterId": cluster,
                    "ksqlServiceId": service,
                    "serverStatus": "RUNNING",
                });
                Some(json!({ "KsqlServerInfo": info }))
            }
            ["v1", "metadata"] => Some(json!({ "version": VERSION, "clusterId": id })),
            ["v1", "metadata", "id"] => Some(id),
            ["chc", "ready"] => Some(json!({})),
            ["status"] => {
                let all = self
                    .statuses()
                    .into_iter()
                    .map(|(id, status)| (id, status["status"].clone()));
                Some(json!({ "commandStatuses": Map::from_iter(all) }))
            }
            ["status", id @ ..] => self.statuses().remove(&id.join("/")),
            ["is_valid_property", key] if is_ignored(key) => Some(json!(true)),
            ["is_valid_property", key] => {
                check_key(key)?;
                Some(json!(true))
            }
            _ => None,
        })
    }

    async fn answer(&self, request: &Request) -> Result<Response> {
        let Some(target) = Target::parse(request.uri().path()) else {
            refuse!("The path is not UTF-8.")
        };

        let accepted = request
            .headers()
            .get("accept")
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default();
        let not_found = || self.refusal(StatusCode::NOT_FOUND, "HTTP 404 Not Found");

        let caller = Caller::of(request);
        if let Some(mut scrape) = Scrape::of(request) {
            caller.require_metrics().await?;
            self.report_metrics(&mut scrape.report);
            return Ok(scrape.into_response());
        }

        if target.segments().first() == Some(&"status") {
            // The outcomes of all users' statements.
            caller
                .require(&[Need::cluster(Operation::Describe)])
                .await?;
        }

        match (request.method().as_str(), &target.segments()[..]) {
            ("GET", ["healthcheck"]) => Ok(self.health().await),
            ("GET", ["chc", "live"]) => Ok(reply(StatusCode::OK, &json!({}))),
            _ if !self.is_ready() => Err(Error::Unavailable(
                "The server is starting or stopping.".to_owned(),
            )),
            ("GET", path) => match self.about(path).await? {
                Some(body) => Ok(reply(StatusCode::OK, &body)),
                None => Ok(not_found()),
            },
            _ if self.settings.queries_file.is_some() => Ok(self.refusal(
                StatusCode::FORBIDDEN,
                "This server runs the statements of ksql.queries.file, and takes none from \
                 clients.",
            )),
            ("POST", ["ksql"]) => self.ksql(request.body(), caller).await,
            ("POST", ["query"]) => self.query(request, caller, Shape::Entities).await,
            ("POST", ["query-stream"]) => {
                let shape = if accepted.starts_with("application/json") {
                    Shape::Array
                } else if accepted.starts_with("application/vnd.ksql.v1+json") {
                    Shape::Entities
                } else {
                    Shape::Delimited
                };
                self.query(request, caller, shape).await
            }
            ("POST", ["inserts-stream"]) => {
                let is_array = accepted.starts_with("application/json");
                self.inserts(request, caller, is_array).await
            }
            ("POST", ["close-query"]) => match json_of(request.body())?["queryId"].as_str() {
                Some(id) if self.close_transient(id, &caller).await? => {
                    Ok(response(StatusCode::OK, "application/json", ""))
                }
                id => refuse!("No query with id {}.", id.unwrap_or_default()),
            },
            _ => Ok(not_found()),
        }
    }
}

impl Service for Server {
    fn reads_lines(&self, path: &str) -> bool {
        path == "/inserts-stream"
    }

    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            // Planning and `INSERT … VALUES` evaluate expressions, which must not hold up other
            // requests.
            let answer = if request.uri().path().starts_with("/ksql")
                && let Some(this) = self.this.upgrade()
            {
                let answering = async move { this.answer(&request).await };
                self.cluster.off_lane.drive(answering).await
            } else {
                self.answer(&request).await
            };

            answer.unwrap_or_else(|error| {
                let (status, body) = error_entity(&error);
                reply(status, &body)
            })
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        let code = u32::from(status.as_u16()) * 100;
        let body = json!({ "@type": "generic_error", "error_code": code, "message": message });
        reply(status, &body)
    }
}
