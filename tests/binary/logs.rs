//! The log of a node: its formats, the counts of repeated lines, and levels that change while it
//! runs.

use std::io::{Read, Write};
use std::net::TcpStream;

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use serde_json::Value;

use crate::support::{
    Ask, NO_CONSOLE, Run, Scratch, Server, Starting, free_port, host, milena, rpc, stderr,
};

const CLIENT_ID: &str = "two\nlines \"quoted\" \u{1b}[2J";

/// A node that logs in `format`. Its controller listens on the port after `port`.
fn serve(data: &Scratch, port: u16, format: &str) -> Server {
    let listeners = format!(
        "listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{}",
        port + 1
    );
    let mut command = milena(&["serve", NO_CONSOLE, "--set", &listeners]);
    command.args(["--set", "controller.listener.names=CONTROLLER"]);
    command.arg("--data").arg(data.path());
    Starting::of(command.env("MILENA_LOG_FORMAT", format)).serves()
}

/// Stops the node, and returns its log.
fn log_of(server: Server) -> String {
    server.terminate();
    let (status, log) = server.ended();
    assert!(status.success(), "{log}");
    log
}

fn json_lines(log: &str) -> Vec<Value> {
    let parse = |line: &str| serde_json::from_str(line).unwrap_or_else(|_| panic!("{line}"));
    log.lines().map(parse).collect()
}

/// Sets one key of each resource in one request, and returns the error codes by resource type.
fn alter(port: u16, changes: &[(i8, &str, &str, &str)]) -> Vec<(i8, i16)> {
    let mut request = IncrementalAlterConfigsRequest::default();
    for (resource_type, resource, key, value) in changes {
        request.resources.push(AlterConfigsResource {
            resource_type: *resource_type,
            resource_name: Str::copy_from(resource),
            configs: vec![AlterableConfig {
                name: Str::copy_from(key),
                value: Some(Str::copy_from(value)),
                ..Default::default()
            }],
            ..Default::default()
        });
    }

    let host = host();
    let client = rpc::connect(&host, &format!("127.0.0.1:{port}"), CLIENT_ID);
    let response = host.block_on(client.answer(&request));

    let results = response.responses.iter();
    results
        .map(|result| (result.resource_type, result.error_code))
        .collect()
}

fn loggers(server: &Server, arguments: &[&str]) -> Vec<u8> {
    let mut command = server.command(&["cluster", "loggers", "1"]);
    let output = command.args(arguments).feed("");
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

#[test]
fn levels_change_through_brokers_and_controllers() {
    let data = Scratch::new("log-levels");
    let port = free_port();
    let server = serve(&data, port, "text");

    // Loggers are changed by the node itself, and subscriptions by the active controller.
    for (port, logger) in [(port, "kafka.log"), (port + 1, "kafka.controller")] {
        let changes = [(8, "1", logger, "ERROR"), (16, "all", "metrics", "*")];
        assert_eq!(alter(port, &changes), [(8, 0), (16, 0)]);

        let refused = alter(port, &[(8, "2", logger, "TRACE")]);
        assert_eq!(refused, [(8, ErrorCode::InvalidRequest.code())]);
    }

    let levels: Value = serde_json::from_slice(&loggers(&server, &["--json"])).unwrap();
    let shown = ["root", "milena_log", "org.apache.kafka.controller"].map(|name| &levels[name]);
    assert_eq!(shown, ["WARN", "ERROR", "ERROR"]);

    // Only the request between these two changes is logged.
    loggers(&server, &["--set", "kafka.request.logger=DEBUG"]);
    alter(port, &[(8, "1", "kafka.log", "WARN")]);
    loggers(&server, &["--unset", "kafka.request.logger"]);
    alter(port, &[(8, "1", "kafka.log", "WARN")]);

    let log = log_of(server);
    let is_of_client = |line: &&str| {
        line.contains(r#"api="IncrementalAlterConfigs""#)
            && line.contains(r#"client_id="two\nlines \"quoted\" \u{1b}[2J""#)
    };
    assert_eq!(log.lines().filter(is_of_client).count(), 1, "{log}");
    assert!(log.contains("log-level logger=kafka.log level=ERROR"));
}

#[test]
fn a_flood_of_warnings_is_counted_in_json() {
    const CONNECTIONS: u64 = 300;

    let data = Scratch::new("log-flood");
    let server = serve(&data, free_port(), "json");
    for _ in 0..CONNECTIONS {
        let mut connection = TcpStream::connect(&server.address).unwrap();
        connection.write_all(&(-1_i32).to_be_bytes()).unwrap();
        let _ = connection.read_to_end(&mut Vec::new());
    }

    let mut written = 0;
    let mut events = 0;
    for line in json_lines(&log_of(server)) {
        let message = line["message"].as_str().unwrap();
        if message.starts_with("connection closed") {
            let fields = &line["fields"];
            let counted = fields["suppressed"]
                .as_u64()
                .or(fields["repeated"].as_u64());
            written += 1;
            events += counted.unwrap_or(1);
        }
    }

    assert_eq!(events, CONNECTIONS);
    assert!(written < CONNECTIONS / 2, "{written} lines");
}

#[test]
fn a_failed_start_is_a_json_line_and_an_unknown_format_is_refused() {
    let errors = |format| {
        let mut command = milena(&["serve", NO_CONSOLE, "--set", "num.partitions=many"]);
        let output = command.env("MILENA_LOG_FORMAT", format).feed("");
        assert_eq!(output.status.code(), Some(1));
        stderr(&output)
    };

    let lines = json_lines(&errors("json"));
    assert_eq!(lines.len(), 1);
    assert_eq!(lines[0]["level"], "FATAL");
    assert!(errors("xml").contains("expected text or json"));
}
