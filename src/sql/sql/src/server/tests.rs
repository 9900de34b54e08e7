//! The answers that a server gives without its brokers: `EXPLAIN`, `SHOW`, and the routes that
//! describe it.

use std::sync::Arc;

use milena_access::{Caller, ClusterLogin};
use milena_host::Host;
use milena_http::{Request, Service};
use milena_sql_core::{Context, parse};
use serde_json::Value as Json;

use super::bodies::error_entity;
use super::{Phase, Server};
use crate::{Sandbox, Session, Settings};

const CATALOGUE: &str = "
    CREATE TYPE address AS STRUCT<city STRING>;
    CREATE STREAM orders (id INT KEY, customer STRING, amount DECIMAL(6, 2)) WITH (kafka_topic='orders', format='JSON');
    CREATE TABLE customers (name STRING PRIMARY KEY, city STRING) WITH (kafka_topic='customers', format='JSON');
    CREATE STREAM large AS SELECT id, amount FROM orders WHERE amount > 100;";

fn start() -> (Host, Arc<Server>) {
    let host = Host::new(Default::default()).unwrap();
    let server = Server::new(
        &host.runtime(),
        ClusterLogin::from(Vec::new()),
        Settings::default(),
    )
    .unwrap();
    (host, server)
}

/// The entity for a statement that only shows something, or for its error.
fn entity(statement: &str) -> Json {
    let (host, server) = start();
    let mut sandbox = Sandbox::new(&host.runtime(), 1_000_000);
    sandbox.run(CATALOGUE).unwrap();

    let parsed = parse(statement, &Context::default()).unwrap().remove(0);
    let answer = host.block_on(server.inspect(
        &parsed,
        &sandbox.catalogue,
        &Session::default(),
        &Caller::default(),
    ));
    answer.unwrap_or_else(|error| error_entity(&error).1)
}

/// The two parts of a description that are text for people.
fn explain(query: &str) -> String {
    let entity = entity(&format!("EXPLAIN {query};"));
    let text = |field: &str| {
        entity["queryDescription"][field]
            .as_str()
            .unwrap_or_else(|| panic!("{entity}"))
    };
    format!("{query}\n\n{}\n{}", text("executionPlan"), text("topology"))
}

/// Each request, which is `METHOD PATH [BODY]`, with the status and the body of its answer.
fn transcript(phase: Phase, requests: &[&str]) -> String {
    let (host, server) = start();
    server.phase.with_now(|current| *current = phase);

    let mut transcript = String::new();
    for line in requests {
        let (method, rest) = line.split_once(' ').unwrap();
        let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let mut request = Request::new(body.to_owned().into());
        *request.method_mut() = method.parse().unwrap();
        *request.uri_mut() = path.parse().unwrap();

        let response = host.block_on(server.call(request));
        let answer = String::from_utf8_lossy(response.body());
        transcript += &format!("{line}\n{} {answer}\n\n", response.status().as_u16());
    }
    transcript
}

#[test]
fn explain_a_running_query() {
    insta::assert_snapshot!(explain("CSAS_LARGE_3"));
}

#[test]
fn explain_a_join() {
    insta::assert_snapshot!(explain(
        "SELECT id, name, city FROM orders JOIN customers ON customer = name EMIT CHANGES"
    ));
}

#[test]
fn explain_an_aggregate_in_windows() {
    let query = "SELECT customer, SUM(amount) AS total FROM orders WINDOW TUMBLING (SIZE 1 HOUR) \
        GROUP BY customer HAVING COUNT(*) > 1 EMIT CHANGES";
    insta::assert_snapshot!(explain(query));
}

#[test]
fn entities_of_statements() {
    let statements = [
        "SHOW STREAMS;",
        "SHOW TABLES;",
        "SHOW QUERIES;",
        "SHOW TYPES;",
        "SHOW PROPERTIES;",
        "EXPLAIN CSAS_LARGE_3;",
        "EXPLAIN CSAS_LARGE_4;",
        "DESCRIBE ordres;",
    ];
    let answers = statements.map(|statement| format!("{statement}\n{}\n\n", entity(statement)));
    insta::assert_snapshot!(answers.concat());
}

#[test]
fn a_loading_server_answers_only_about_its_health() {
    insta::assert_snapshot!(transcript(
        Phase::Loading,
        &["GET /healthcheck", "GET /chc/live", "GET /info"]
    ));
}

#[test]
fn routes_that_describe_the_server() {
    let requests = [
        "GET /info",
        "GET /v1/metadata",
        "GET /status",
        "GET /is_valid_property/auto.offset.reset",
        "GET /is_valid_property/auto.offset.rest",
        "GET /nothing",
        "POST /close-query {",
        r#"POST /close-query {"queryId":"none"}"#,
    ];
    insta::assert_snapshot!(transcript(Phase::Ready, &requests));
}
