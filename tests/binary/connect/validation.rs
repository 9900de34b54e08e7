//! What a user is told about a configuration: keys without effect, and a database that cannot be
//! reached.

use serde_json::{Value, json};

use super::run;
use crate::support::cluster::wait_for;
use crate::support::{ANY_PORT, Scratch, Server, assert_contains, free_port};

const IDLE_KEY: &str = "value.converter.replace.null.with.default";
const WARNING: &str = "`value.converter.replace.null.with.default` has no effect: it counts only \
    if the same configuration sets `value.converter`";

/// A node with Connect, and the address of its API.
fn start(scratch: &Scratch) -> (Server, String) {
    let mut node = Server::start(
        &scratch.path().join("data"),
        ANY_PORT,
        &["--set=http.listeners=connect://127.0.0.1:0"],
    );
    let url = node.text_after("connect at ");
    (node, url)
}

/// Runs `milena connector` with these arguments and keys.
fn connector(url: &str, arguments: &[&str], keys: &[&str]) -> Result<String, String> {
    let mut all = vec!["connector", "--connect", url];
    all.extend(arguments);
    all.extend(keys.iter().flat_map(|key| ["--set", key]));
    run(&all)
}

#[test]
fn a_key_without_effect_is_named_by_each_command_and_in_the_log() {
    let scratch = Scratch::new("connect-warnings");
    let (node, url) = start(&scratch);
    let file = format!("file={}", scratch.path().join("out").display());
    let idle = format!("{IDLE_KEY}=false");
    let keys = [
        "name=out",
        "connector.class=FileStreamSink",
        "topics=t",
        &file,
        &idle,
    ];

    let told = |done: &str| Ok(format!("{done}\nmilena: warning: {WARNING}\n"));
    assert_eq!(
        connector(&url, &["validate"], &keys),
        told("the configuration is valid")
    );
    assert_eq!(connector(&url, &["create"], &keys), told("created out"));
    assert_eq!(
        connector(&url, &["create", "--replace"], &keys),
        told("updated out")
    );
    wait_for("the log of the task has the warning", || {
        connector(&url, &["logs", "out"], &[])
            .ok()
            .filter(|log| log.contains(WARNING))
    });

    // without such a key, the answer has only the fields of Kafka Connect
    let cured = [&keys[..], &["value.converter=JsonConverter"]].concat();
    let answer = connector(&url, &["create", "--replace", "--json"], &cured).unwrap();
    let answer: Value = serde_json::from_str(&answer).unwrap();
    assert_eq!(
        (&answer["name"], answer.get("warnings")),
        (&json!("out"), None)
    );

    node.terminate();
    let (_, log) = node.ended();
    assert_contains(&log, WARNING);
}

#[test]
fn sql_passes_on_the_warnings_of_a_new_connector() {
    let scratch = Scratch::new("connect-sql-warnings");
    let (_connect, url) = start(&scratch);
    let settings = scratch.path().join("sql.properties");
    std::fs::write(&settings, format!("ksql.connect.url={url}")).unwrap();
    let flags = [
        "--set=http.listeners=sql://127.0.0.1:0",
        &format!("--set=milena.sql.config={}", settings.display()),
    ];
    let mut node = Server::start(&scratch.path().join("other"), ANY_PORT, &flags);
    let sql = node.text_after("sql at ");

    let statement = format!(
        "CREATE SINK CONNECTOR lines WITH ('connector.class'='FileStreamSink', 'topics'='t', \
         'file'='{}', '{IDLE_KEY}'='false');",
        scratch.path().join("out").display()
    );
    let said = run(&["sql", "-s", &sql, &statement]).unwrap();
    assert_contains(&said, "Created connector LINES");
    assert_contains(&said, WARNING);
}

#[test]
fn validation_logs_in_to_the_database_if_the_original_sink_does() {
    let scratch = Scratch::new("connect-validation");
    let (_node, url) = start(&scratch);
    let database = format!(
        "connection.url=jdbc:postgresql://127.0.0.1:{}/d?user=u",
        free_port()
    );
    let keys = |class| {
        [
            "name=copy",
            "topics=t",
            "connection.sslmode=disable",
            database.as_str(),
            class,
        ]
    };

    let confluent = keys("connector.class=io.confluent.connect.jdbc.JdbcSinkConnector");
    let refusal = connector(&url, &["validate"], &confluent).unwrap_err();
    assert_contains(&refusal, "connection.url");
    assert_contains(&refusal, "Could not connect to database");

    let debezium = keys("connector.class=io.debezium.connector.jdbc.JdbcSinkConnector");
    assert_eq!(
        connector(&url, &["validate"], &debezium).unwrap(),
        "the configuration is valid\n"
    );

    // its task waits for the database
    let created = connector(&url, &["create"], &confluent).unwrap();
    assert!(
        created.starts_with("created copy\nmilena: warning: Could not connect to database"),
        "{created}"
    );
}
