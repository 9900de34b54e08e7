//! The Schema Registry with the real binary: the child of `milena serve`, validation in
//! the broker, and kills. `tests/proofs/registry` tries the whole API with the official client.

mod schemas;

use serde_json::{Value, json};

use crate::support::{Run, Scratch, Server, http, signal};

pub fn registry_of(server: &mut Server) -> String {
    server
        .wait_for("registry at ")
        .split_once("http://")
        .expect("it prints a URL")
        .1
        .to_owned()
}

fn register(address: &str, subject: &str, schema: &str) -> Value {
    post(address, subject, &json!({ "schema": schema }))
}

fn post(address: &str, subject: &str, body: &Value) -> Value {
    let line = format!("POST /subjects/{subject}/versions");
    let (_, answer) = http::send(address, &line, "", &body.to_string()).unwrap();
    serde_json::from_str(&answer).unwrap()
}

/// Fails with the standard error of `milena produce`.
fn produce(server: &Server, value: &[u8]) -> Result<(), String> {
    let mut producer = server.command(&["produce", "orders"]);
    producer.outcome(value).map(drop)
}

fn kill(pid: &str) {
    signal(pid.trim().parse().unwrap(), "-KILL");
}

#[test]
fn schemas_guard_a_topic_and_survive_kills() {
    let data = Scratch::new("registry");
    let start = || Server::with(data.path(), &["http.listeners=registry://127.0.0.1:0"]);
    let mut server = start();
    let registry = registry_of(&mut server);
    assert_eq!(register(&registry, "orders-value", r#""int""#)["id"], 1);
    assert_eq!(
        register(&registry, "orders-value", r#""string""#)["error_code"],
        40901
    );
    assert_eq!(register(&registry, "orders-value2", r#""long""#)["id"], 2);
    let deepest = r#"{"items":"#.repeat(199) + "{}" + &"}".repeat(199);
    assert_eq!(
        post(
            &registry,
            ":.other:deep",
            &json!({ "schemaType": "JSON", "schema": deepest })
        )["id"],
        1
    );

    let mut create = server.command(&["topic", "create", "orders"]);
    create
        .args(["--set", "confluent.value.schema.validation=true"])
        .succeed();
    assert_eq!(produce(&server, b"\0\0\0\0\x01x"), Ok(()));
    assert!(
        produce(&server, b"plain")
            .unwrap_err()
            .contains("has no schema id")
    );
    assert!(
        produce(&server, b"\0\0\0\0\x02x")
            .unwrap_err()
            .contains("id 2, which is not registered")
    );

    let parent = format!("\nPPid:\t{}\n", server.pid());
    let mut processes = std::fs::read_dir("/proc").unwrap().flatten();
    let child = processes.find(|process| {
        std::fs::read_to_string(process.path().join("status"))
            .is_ok_and(|text| text.contains(&parent))
    });
    kill(
        child
            .expect("the registry is a child process")
            .file_name()
            .to_str()
            .unwrap(),
    );
    assert_eq!(
        register(&registry_of(&mut server), "orders-value", r#""long""#)["id"],
        2
    );
    assert_eq!(produce(&server, b"\0\0\0\0\x02x"), Ok(()));

    kill(&server.pid().to_string());
    // the child shares standard error, so this also waits for its end
    assert!(server.ended().1.contains("the registry ended"));
    let mut server = start();
    let third = register(&registry_of(&mut server), "orders-value", r#""double""#);
    assert_eq!((&third["id"], &third["version"]), (&json!(3), &json!(3)));
    assert!(server.stop().success());
}
