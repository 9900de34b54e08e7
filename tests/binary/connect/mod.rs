//! Connect with the real binary: a file goes to a topic and into another file, through the child of
//! `milena serve` and `milena connector`. `tests/proofs/connect/` has the comparisons with Kafka Connect
//! and Debezium.

mod confinement;
#[cfg(feature = "connect-objects")]
mod objects;
mod validation;

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::cluster::wait_for;
use crate::support::{ANY_PORT, Run, Scratch, Server, assert_contains, milena, wait_until};

mod topic_patterns;

/// Runs a command. Fails with all that it has printed.
fn run(arguments: &[&str]) -> Result<String, String> {
    let output = milena(arguments).feed("");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() {
        Ok(text)
    } else {
        Err(text)
    }
}

fn start(folder: &Path) -> Server {
    let file = folder.join("worker.properties");
    let provider = "org.apache.kafka.common.config.provider.DirectoryConfigProvider";
    fs::write(
        &file,
        format!(
            "offset.storage.partitions=2\nconfig.providers=dir\n\
             config.providers.dir.class={provider}"
        ),
    )
    .unwrap();

    let flags = [
        &format!("--set=milena.connect.config={}", file.display()),
        "--set=http.listeners=connect://127.0.0.1:0",
        "--set=group.initial.rebalance.delay.ms=0",
    ];
    Server::start(&folder.join("data"), ANY_PORT, &flags)
}

#[test]
fn lines_go_through_a_topic_and_bad_ones_to_dead_letters() {
    let scratch = Scratch::new("connect");
    let path = |name: &str| scratch.path().join(name).to_str().unwrap().to_owned();
    let write =
        |name: &str, text: String| fs::write(path(name), text).map(|()| path(name)).unwrap();
    let mut server = start(scratch.path());
    let url = server.text_after("connect at ");
    let connector =
        |arguments: &[&str]| run(&[&["connector", "--connect", &url], arguments].concat());
    let json_of = |arguments: &[&str]| -> Value {
        serde_json::from_str(&connector(arguments).unwrap()).unwrap()
    };

    write("hidden", write("in.txt", "1\nnot JSON\n2\n".to_owned()));
    let file = format!("${{dir:{}:hidden}}", path(""));
    let config = json!({
        "connector.class": "FileStreamSource",
        "file": file,
        "topic": "lines",
        "value.converter": "StringConverter",
        "topic.creation.default.partitions": 1,
        "topic.creation.default.replication.factor": 1,
    });
    let source = write(
        "in.json",
        json!({ "name": "in", "config": config }).to_string(),
    );
    assert!(
        connector(&["validate", &source, "--set=tasks.max=0"])
            .unwrap_err()
            .contains("must be at least 1")
    );
    assert!(
        !json_of(&["create", &source, "--json"])
            .to_string()
            .contains("in.txt")
    );
    assert!(
        connector(&["create", &source])
            .unwrap_err()
            .contains("already exists")
    );
    let consume = |topic| {
        run(&[
            "consume",
            topic,
            "-b",
            &server.address,
            "--from",
            "beginning",
            "--exit",
            "--json",
        ])
    };
    wait_until("the source commits", || {
        json_of(&["offsets", "in", "--json"])["offsets"] != json!([])
    });

    let sink = format!(
        "name=out\r\nconnector.class=FileStreamSink\r\ntopics=lines\r\nfile={}\r\n\
         value.converter=JsonConverter\r\n\
         value.converter.schemas.enable=false\r\n",
        path("out.txt")
    );
    let sink = write("out.properties", sink);
    assert_eq!(connector(&["create", &sink]).unwrap(), "created out\n");
    let failure = wait_for("the sink fails", || connector(&["status", "out"]).err());
    assert_contains(&failure, "VALUE_CONVERTER for offset 1 of lines-0");
    let tolerant = [
        "--set=errors.tolerance=all",
        "--set=errors.deadletterqueue.topic.name=dead",
        "--set=errors.deadletterqueue.context.headers.enable=true",
    ];
    connector(&[&["create", &sink, "--replace"], &tolerant[..]].concat()).unwrap();
    let has_committed = || {
        json_of(&["offsets", "out", "--json"])["offsets"][0]["offset"]["kafka_offset"].as_i64()
            >= Some(3)
    };
    wait_until("the sink commits", has_committed);
    assert_eq!(fs::read_to_string(path("out.txt")).unwrap(), "1\n2\n");
    let dead = consume("dead").unwrap();
    assert!(
        dead.lines().count() == 1 && dead.contains("not JSON") && dead.contains("VALUE_CONVERTER"),
        "{dead}"
    );
    assert!(
        connector(&["logs", "out"])
            .unwrap()
            .contains("failed: Tolerance exceeded")
    );

    assert!(
        connector(&["offsets", "in", "--reset"])
            .unwrap_err()
            .contains("STOPPED")
    );
    connector(&["stop", "in"]).unwrap();
    let reset = connector(&["offsets", "in", "--reset", "--json"]).unwrap();
    let (remaining, deleted) = reset.split_once('\n').unwrap();
    assert_eq!(remaining, r#"{"offsets":[]}"#);
    assert!(deleted.starts_with("deleted {"), "{deleted}");

    connector(&["resume", "in"]).unwrap();
    wait_until("the file is read again", || {
        fs::read_to_string(path("out.txt")).unwrap() == "1\n2\n1\n2\n"
    });
    connector(&["delete", "in"]).unwrap();
    let list = connector(&["list"]).unwrap();
    assert_eq!(
        list.split_whitespace().skip(4).collect::<Vec<_>>(),
        ["out", "sink", "RUNNING", "1", "RUNNING"]
    );
    assert!(server.stop().success());
}
