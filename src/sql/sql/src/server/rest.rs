//! The routes of ksqlDB's REST API.

use milena_access::{Caller, Need, Operation};
use milena_http::{Request, Response, Service, StatusCode, Target, deferred, response};
use milena_runtime::{BoxFuture, Lane};
use milena_sql_core::ast::Statement;
use milena_sql_core::{Context, Parsed, parse};
use serde_json::{Map, Value as Json, json};

use super::asserts::Place;
use super::bodies::{error_entity, json_of};
use super::results::Shape;
use super::{Server, timeout_of};
use crate::catalogue::Catalogue;
use crate::error::{Error, Result, refuse};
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

    for (key, value) in properties_of(&request["streamsProperties"])
        .iter()
        .chain(&properties_of(&request["properties"]))
    {
        session.set(key, value)?;
    }

    properties_of(&request["sessionVariables"])
        .iter()
        .for_each(|(name, value)| session.define(name, value));

    Ok((
        parse(
            text,
            &Context {
                variables: session.variables.clone(),
                types: catalogue.types.clone(),
            },
        )?,
        session,
    ))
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
        let Some(this) = self.this.upgrade().filter(|_| may_wait) else {
            return self.execute_all(statements, session, &caller, None).await;
        };

        // A TIMEOUT may be longer than an HTTP request can otherwise take.
        let place = self.waiting.with_now(|waiting| waiting.admit());
        let (response, sender) = deferred(&self.runtime);
        self.runtime
            .spawn(Lane::Data, "sql waiting request", async move {
                let off_lane = this.cluster.off_lane.clone();
                let execution = async move {
                    this.execute_all(statements, session, &caller, Some(place))
                        .await
                };
                let answer = off_lane.drive(execution).await;

                // sending fails if the client has gone
                _ = sender
                    .send(answer.unwrap_or_else(|error| statement_error(&error, "", Vec::new())));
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
                Ok(entity) => entities.extend(entity.map(|mut entity| {
                    entity["statementText"] = json!(shown(parsed));
                    if entity["warnings"].is_null() {
                        entity["warnings"] = json!([]);
                    }
                    entity
                })),
                Err(error) => return Ok(statement_error(&error, &shown(parsed), entities)),
            }
        }

        // Clients expect one entity for each statement, so the first carries the warnings of the
        // request's properties.
        if let Some(warnings) = entities
            .first_mut()
            .and_then(|entity| entity["warnings"].as_array_mut())
        {
            warnings.extend(
                request_warnings
                    .iter()
                    .map(|message| json!({ "message": message })),
            );
        }
        Ok(reply(StatusCode::OK, &entities.into()))
    }

    async fn query(&self, body: &[u8], caller: Caller, shape: Shape) -> Result<Response> {
        let catalogue = self.log.catch_up().await?;
        let (mut statements, session) = statements(body, &catalogue)?;
        let (Some(parsed), true, Some(this)) =
            (statements.pop(), statements.is_empty(), self.this.upgrade())
        else {
            refuse!("Expected exactly one statement.");
        };

        let text = shown(&parsed);
        Ok(this
            .stream(parsed, catalogue, session, caller, shape)
            .await
            .unwrap_or_else(|error| statement_error(&error, &text, Vec::new())))
    }

    /// The last status of each command id.
    fn statuses(&self) -> Map<String, Json> {
        let status = |(id, outcome): &crate::log::Outcome| match outcome {
            Ok(it) => (
                id.clone(),
                json!({ "status": "SUCCESS", "message": it.message, "queryId": it.query_id }),
            ),
            Err(error) => (
                id.clone(),
                json!({ "status": "ERROR", "message": error.to_string(), "queryId": null }),
            ),
        };
        self.log
            .outcomes
            .with_now(|outcomes| outcomes.values().map(status).collect())
    }

    async fn health(&self) -> Response {
        let is_ready = self.is_ready();
        let has_kafka = is_ready && self.log.catch_up().await.is_ok();
        let [ready, kafka] = [is_ready, has_kafka].map(|it| json!({ "isHealthy": it }));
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

    async fn about(&self, path: &[&str]) -> Result<Option<Json>> {
        let cluster = self.cluster.client.cluster().await.cluster_id;
        let service = &self.settings.service_id;
        let id = json!({ "scope": { "path": [], "clusters": { "kafka-cluster": cluster, "ksql-cluster": service } }, "id": "" });
        Ok(match path {
            [] | ["info"] => {
                let info = json!({ "version": VERSION, "kafkaClusterId": cluster, "ksqlServiceId": service, "serverStatus": "RUNNING" });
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
            ["is_valid_property", key] => Some(json!(check_key(key).map(|_| true)?)),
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
        if target.segments().first() == Some(&"status") {
            // the outcomes of all users' statements
            caller
                .require(&[Need::cluster(Operation::Describe)])
                .await?;
        }

        match (request.method().as_str(), &target.segments()[..]) {
            ("GET", ["healthcheck"]) => Ok(self.health().await),
            ("GET", ["chc", "live"]) => Ok(reply(StatusCode::OK, &json!({}))),
            _ if !self.is_ready() => {
                Err(Error::Unavailable("The server is starting or stopping.".to_owned()))
            }
            ("GET", path) => {
                Ok(self.about(path).await?.map_or_else(not_found, |body| reply(StatusCode::OK, &body)))
            }
            _ if self.settings.queries_file.is_some() => Ok(self.refusal(
                StatusCode::FORBIDDEN,
                "This server runs the statements of ksql.queries.file, and takes none from clients.",
            )),
            ("POST", ["ksql"]) => self.ksql(request.body(), caller).await,
            ("POST", ["query"]) => self.query(request.body(), caller, Shape::Entities).await,
            ("POST", ["query-stream"]) => {
                let shapes =
                    [("application/json", Shape::Array), ("application/vnd.ksql.v1+json", Shape::Entities)];
                let shape = shapes
                    .iter()
                    .find(|(name, _)| accepted.starts_with(name))
                    .map_or(Shape::Delimited, |it| it.1);
                self.query(request.body(), caller, shape).await
            }
            ("POST", ["inserts-stream"]) => self.inserts(request, caller).await,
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
            let answer = match self
                .this
                .upgrade()
                .filter(|_| request.uri().path().starts_with("/ksql"))
            {
                Some(this) => {
                    self.cluster
                        .off_lane
                        .drive(async move { this.answer(&request).await })
                        .await
                }
                None => self.answer(&request).await,
            };

            answer.unwrap_or_else(|error| {
                let (status, body) = error_entity(&error);
                reply(status, &body)
            })
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        reply(
            status,
            &json!({ "@type": "generic_error", "error_code": u32::from(status.as_u16()) * 100, "message": message }),
        )
    }
}
