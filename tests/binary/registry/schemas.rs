//! `milena schema` and `milena consume --decode`, on one server.

use milena_client::registry::{Format, Registry, SchemaSource};
use milena_client::{
    Client, ClientConfig, Header, Producer, ProducerConfig, ProducerRecord, TopicName,
};
use milena_runtime::Runtime;

use crate::support::session::Session;
use crate::support::{Run, Scratch, milena, stderr};

/// Runs `milena schema`, checks its exit code and that it prints `expected`.
#[track_caller]
fn schema(url: &str, files: &Scratch, arguments: &str, code: i32, expected: &str) {
    let output = milena(&["schema", "-r", url])
        .args(arguments.split(' '))
        .current_dir(files.path())
        .feed("");
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        output.status.code() == Some(code) && printed.contains(expected),
        "{arguments}: {printed}"
    );
}

fn schema_files() -> Scratch {
    let files = Scratch::new("schema-files");
    std::fs::create_dir_all(files.path()).unwrap();

    let write = |name: &str, bytes: &[u8]| std::fs::write(files.path().join(name), bytes).unwrap();
    let size =
        "\u{feff}{\"type\":\"enum\",\r\n\"name\":\"Size\",\"symbols\":[\"Small\",\"Large\"]}";
    write(
        "size.json",
        &size
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<_>>(),
    );

    write(
        "tick.proto",
        b"message Unused {} message Tick { optional int32 n = 1; }",
    );

    for (name, more) in [
        ("v1.avsc", ""),
        (
            "v2.avsc",
            r#",{"name":"note","type":["string","null"],"default":"none"}"#,
        ),
        ("bad.avsc", r#",{"name":"price","type":"int"}"#),
    ] {
        let fields = r#"{"name":"id","type":"int"},{"name":"size","type":"Size"}"#;
        write(
            name,
            format!(r#"{{"type":"record","name":"Order","fields":[{fields}{more}]}}"#).as_bytes(),
        );
    }

    files
}

async fn write_records(runtime: Runtime, broker: &str, url: &str) {
    let registry = Registry::new(&runtime, url.parse().unwrap());
    let source = SchemaSource::new(Format::Json, r#"{"properties":{"id":{"minimum":1}}}"#);
    assert_eq!(registry.register("a/b c", &source).await, Ok(5));

    let client = Client::new(
        &runtime,
        vec![broker.parse().unwrap()],
        ClientConfig::default(),
    );
    let producer = Producer::new(&client, ProducerConfig::default());
    let mut records = [
        "text".into(),
        "\0\0\0\0\x02\x0e\x02".into(),
        "\0\0\0\0\x05{\"id\":7,\"size\":\"Large\"}".into(),
        "\x08\x05".into(),
        "\0\0\0\0c".into(),
    ]
    .map(|value: bytes::Bytes| ProducerRecord::new(TopicName::new("orders").unwrap(), value));
    records[3].headers.push(Header {
        key: "__value_schema_id".into(),
        value: Some("\0\0\0\0\x04\x02\x02".into()),
    });
    for record in records {
        producer.send(record).await.unwrap().await.unwrap();
    }
}

#[test]
fn schemas_are_managed_and_their_records_are_written_and_decoded() {
    let settings = [
        "--set=http.listeners=registry://127.0.0.1:0",
        "--set=group.initial.rebalance.delay.ms=0",
    ];
    let mut session = Session::with("schemas", &settings);
    let url = super::registry_of(&mut session.server);
    let files = schema_files();
    let run = |arguments, code, expected| schema(&url, &files, arguments, code, expected);
    run(
        "register size size.json",
        0,
        "version 1 of size and has id 1",
    );
    run("register orders-value v1.avsc", 1, "`Size` is not defined");
    run(
        "register orders-value v1.avsc --reference Size=size",
        0,
        "id 2",
    );
    run(
        "check orders-value v2.avsc --reference Size=size@1",
        0,
        "is compatible",
    );
    run(
        "check orders-value bad.avsc --reference Size=size",
        1,
        "it. Give the field a `default`",
    );
    run(
        "register orders-value bad.avsc --reference Size=size",
        1,
        "at #/price",
    );
    run(
        "diff orders-value -f bad.avsc --reference Size=size",
        0,
        "BACKWARD: not compatible",
    );
    run(
        "register orders-value v2.avsc --reference Size=size --json",
        0,
        r#""version":2"#,
    );
    run("diff orders-value", 0, r#"+    {"name": "note""#);
    run("register ticks tick.proto", 0, "id 4");
    run("list", 0, "orders-value  2        3   AVRO");
    run("show --id 4", 0, "\n  optional int32 n = 1;\n");

    session.succeed(&["topic", "create", "orders", "-p", "1"], b"");
    let host = crate::support::host();
    host.block_on(write_records(host.runtime(), &session.server.address, &url));
    run(
        "delete orders-value 1",
        0,
        "deleted version 1 of orders-value",
    );
    run("show orders-value 1", 1, "40402");

    let read = ["consume", "orders", "--from", "beginning", "--exit"];
    let consume = |more: &[&str]| session.succeed(&[&read, more].concat(), b"");
    let order = r#"{"id":7,"size":"Large"}"#;
    assert!(consume(&[]).starts_with("text\n\0\0\0\0\x02\x0e\x02\n"));
    assert!(
        consume(&["-r", &url, "--json"])
            .contains(&format!(r#""value":{order},"value_schema_id":2}}"#))
    );
    // with a wrong URL, a group stops before the first record that needs the registry
    let wrong = format!("{url}/wrong");
    assert!(
        session
            .fail(&[&read[..], &["-g", "g", "-r", &wrong]].concat())
            .contains("404")
    );
    assert_eq!(
        consume(&["-g", "g", "-r", &url]),
        format!("{order}\n{order}\n{{\"n\":5}}\n\0\0\0\0c\n")
    );
}

#[test]
fn a_schema_that_only_another_topic_has_is_reported_once() {
    let settings = ["--set=http.listeners=registry://127.0.0.1:0"];
    let mut session = Session::with("foreign-schema", &settings);
    let url = super::registry_of(&mut session.server);
    schema(
        &url,
        &schema_files(),
        "register sizes-value size.json",
        0,
        "id 1",
    );

    for (topic, warnings) in [("sizes", 0), ("restored", 1)] {
        session.succeed(&["produce", topic], &b"\0\0\0\0\x01\x02\n".repeat(2));
        let read = ["consume", topic, "--from=beginning", "--exit", "-r", &url];
        let output = session.run(&read, b"");
        assert_eq!(output.stdout, b"\"Large\"\n".repeat(2));

        let said = stderr(&output);
        assert_eq!(said.matches("belongs to sizes-value").count(), warnings);
    }
}
