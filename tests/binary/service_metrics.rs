//! The values at `/metrics` of the registry, Connect and SQL. `tests/proofs/monitoring` has the proof with
//! Prometheus.

use std::fs;

use serde_json::{Value, json};

use crate::support::{ANY_PORT, Run, Scratch, Server, http, wait_until};

/// The user `ann` with the password `secret`.
const LOGIN: &str = "Authorization: Basic YW5uOnNlY3JldA==\r\n";

/// A node with one service, whose metrics are open and whose other paths need a login.
struct Service {
    node: Server,
    address: String,
    folder: Scratch,
}

impl Service {
    fn start(name: &str, properties: &str) -> Service {
        let folder = Scratch::new(&format!("{name}-metrics"));
        let file = folder.path().join("service.properties");
        let state = folder.path().join("state");
        fs::write(&file, properties.replace("STATE", state.to_str().unwrap())).unwrap();

        let flags = [
            &format!("--set=http.listeners={name}://127.0.0.1:0"),
            &format!("--set=milena.connect.config={}", file.display()),
            &format!("--set=milena.sql.config={}", file.display()),
            "--set=milena.http.users=ann:secret",
            "--set=milena.metrics.allow.anonymous=true",
            "--set=offsets.topic.num.partitions=1",
            "--set=transaction.state.log.num.partitions=1",
            "--set=group.initial.rebalance.delay.ms=0",
            "--set=group.streams.initial.rebalance.delay.ms=0",
        ];
        let mut node = Server::start(&folder.path().join("data"), ANY_PORT, &flags);
        let line = node.wait_for(&format!("{name} at "));
        let (_, address) = line.split_once("http://").expect("it prints a URL");

        Service {
            address: address.to_owned(),
            node,
            folder,
        }
    }

    fn exchange(&self, line: &str, headers: &str, body: &str) -> String {
        let (status, response) = http::send(&self.address, line, headers, body).unwrap();
        assert!((200..210).contains(&status), "{line}: {status} {response}");
        response
    }

    fn send(&self, line: &str, body: Value) {
        self.exchange(line, LOGIN, &body.to_string());
    }

    fn produce(&self, topic: &str, lines: &str) {
        self.node.command(&["produce", topic]).succeed_with(lines);
    }

    /// Waits until the metrics have each line of `expected`. Returns them.
    fn reports(&self, expected: &str) -> String {
        let mut metrics = String::new();
        for line in expected.trim().lines().map(str::trim) {
            wait_until(line, || {
                metrics = self.exchange("GET /metrics", "", "");
                metrics.lines().any(|found| found == line)
            });
        }
        metrics
    }
}

#[test]
fn the_registry_counts_what_is_not_deleted() {
    let registry = Service::start("registry", "");
    for (subject, schema) in [
        ("a", "int"),
        ("a", "long"),
        ("b", "int"),
        ("c", "int"),
        ("d", "null"),
    ] {
        let body = json!({ "schema": format!("\"{schema}\"") });
        registry.send(&format!("POST /subjects/{subject}/versions"), body);
    }
    registry.exchange("DELETE /subjects/d", LOGIN, "");

    registry.reports(
        "milena_registry_subjects 3
         milena_registry_versions 4
         milena_registry_schemas 2
         milena_registry_caught_up 1
         milena_registry_skipped_records_total 0",
    );
}

#[test]
fn connect_counts_states_and_records() {
    let properties = "offset.storage.partitions=1\nstatus.storage.partitions=1";
    let connect = Service::start("connect", properties);
    let path = |name: &str| connect.folder.path().join(name);

    fs::write(path("in.txt"), "1\nnot JSON\n2\n").unwrap();
    let source = json!({
        "connector.class": "FileStreamSource",
        "file": path("in.txt"),
        "topic": "lines",
        "value.converter": "StringConverter",
    });
    connect.send("PUT /connectors/%22in%22/config", source);
    connect.reports(
        r#"kafka_connect_source_task_source_record_write_total{connector="\"in\"",task="0"} 3
           kafka_connect_source_task_source_record_poll_total{connector="\"in\"",task="0"} 3
           kafka_connect_connector_status{connector="\"in\"",status="running"} 1
           milena_connect_ready 1"#,
    );

    let mut sink = json!({
        "connector.class": "FileStreamSink",
        "file": path("out.txt"),
        "topics": "lines",
        "value.converter": "JsonConverter",
        "value.converter.schemas.enable": "false",
    });
    connect.send("PUT /connectors/strict/config", sink.clone());
    sink["file"] = json!(path("other.txt"));
    sink["errors.tolerance"] = json!("all");
    sink["errors.deadletterqueue.topic.name"] = json!("dead");
    connect.send("PUT /connectors/tolerant/config", sink);

    connect.reports(
        r#"kafka_connect_connector_task_status{connector="strict",task="0",status="failed"} 1
           kafka_connect_worker_connector_failed_task_count{connector="strict"} 1
           kafka_connect_task_error_total_record_errors{connector="strict",task="0"} 1
           kafka_connect_task_error_total_records_skipped{connector="strict",task="0"} 0
           kafka_connect_sink_task_sink_record_send_total{connector="tolerant",task="0"} 2
           kafka_connect_sink_task_sink_record_read_total{connector="tolerant",task="0"} 3
           kafka_connect_task_error_total_records_skipped{connector="tolerant",task="0"} 1
           kafka_connect_task_error_deadletterqueue_produce_requests{connector="tolerant",task="0"} 1
           kafka_connect_worker_connector_failed_task_count{connector="tolerant"} 0
           kafka_connect_worker_rebalance_rebalancing 0
           milena_limit_used{limit="connect.tasks"} 3"#,
    );

    // An alert about a failed task must end with its connector.
    connect.exchange("DELETE /connectors/strict", LOGIN, "");
    let metrics = connect.reports("kafka_connect_worker_task_count 2");
    assert!(!metrics.contains("strict"), "{metrics}");
}

#[test]
fn sql_counts_the_records_of_a_query_across_a_pause() {
    let properties = "ksql.streams.state.dir=STATE\nksql.streams.commit.interval.ms=50";
    let sql = Service::start("sql", properties);
    let execute = |statements: &str| sql.send("POST /ksql", json!({ "ksql": statements }));

    sql.produce("orders", "{\"amount\": 1}\nnot JSON\n{\"amount\": 0}\n");
    execute(
        "SET 'auto.offset.reset'='earliest';
         CREATE STREAM orders (amount INT) WITH (kafka_topic='orders', value_format='JSON');
         CREATE STREAM shares AS SELECT 100 / amount AS share FROM orders;",
    );
    sql.reports(
        r#"milena_sql_query_processed_records_total{query="CSAS_SHARES_1"} 3
           milena_sql_query_skipped_records_total{query="CSAS_SHARES_1"} 1
           milena_sql_query_problems_total{query="CSAS_SHARES_1"} 2
           milena_sql_query_lag{query="CSAS_SHARES_1"} 0
           milena_sql_query_state{query="CSAS_SHARES_1",state="running"} 1
           milena_limit_used{limit="ksql.query.persistent.active.limit"} 1
           milena_sql_ready 1"#,
    );

    execute("PAUSE CSAS_SHARES_1;");
    wait_until("the query has stopped", || {
        let metrics =
            sql.reports(r#"milena_sql_query_state{query="CSAS_SHARES_1",state="paused"} 1"#);
        !metrics.contains("milena_sql_query_lag")
    });

    sql.produce("orders", "{\"amount\": 2}\n");
    execute("RESUME CSAS_SHARES_1;");
    sql.reports(r#"milena_sql_query_processed_records_total{query="CSAS_SHARES_1"} 4"#);
}
