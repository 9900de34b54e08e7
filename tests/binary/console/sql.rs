//! The SQL editor beside a Connect worker.

use std::fs;

use serde_json::json;

use super::{ALLOW_CHANGES, Browser, command};
use crate::support::cluster::wait_for;
use crate::support::{ANY_PORT, Scratch, Server, free_port};

#[test]
fn no_statement_reaches_the_topics_of_connect() {
    let scratch = Scratch::new("console-sql");
    let worker = scratch.path().join("worker");
    fs::write(
        &worker,
        "config.storage.topic=vault\noffset.storage.partitions=1",
    )
    .unwrap();
    let services =
        ["console", "connect", "sql"].map(|name| format!("{name}://127.0.0.1:{}", free_port()));
    let settings = [
        &format!("--set=http.listeners={}", services.join(",")),
        &format!("--set=milena.connect.config={}", worker.display()),
        "--set=offsets.topic.num.partitions=1",
        "--set=transaction.state.log.num.partitions=1",
        ALLOW_CHANGES,
    ];
    let mut server = Server::start(&scratch.path().join("data"), ANY_PORT, &settings);
    let browser = Browser::of(&mut server);
    let run = |statement: &str| {
        let body = json!({ "statement": statement }).to_string();
        browser.call("POST", "sql", &body).map(drop)
    };
    wait_for("SQL and Connect", || run("SHOW CONNECTORS").ok());

    let declare = |topic: &str| {
        format!("CREATE STREAM s (v STRING) WITH (kafka_topic='{topic}', value_format='KAFKA');")
    };
    for statement in [
        declare("vault"),
        format!("DEFINE a = 'va'; {}", declare("${a}ult")),
        format!(
            "define a = 'connect'; define b = '${{a}}-'; {}",
            declare("${b}status")
        ),
        "CREATE SINK CONNECTOR c WITH ('topics.regex'='v.*')".to_owned(),
        "DEFINE a = 'regex'; CREATE SINK CONNECTOR c WITH ('topics.${a}'='v.*')".to_owned(),
    ] {
        assert_eq!(run(&statement), Err(403), "{statement}");
    }

    command(&server, "topic create orders", "");
    let harmless = format!("DEFINE a = 'or'; {}", declare("${a}ders"));
    assert_eq!(run(&harmless), Ok(()));

    // The server would write dead letters with its own login, so no statement can ask for them.
    assert_eq!(run("SET 'auto.offset.reset'='earliest'"), Ok(()));
    assert_eq!(
        run("SET 'errors.dead.letter.queue.topic.name'='orders'"),
        Err(400)
    );
}
