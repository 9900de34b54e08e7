//! Java's regular expressions in the settings of connectors.

use std::fs;

use serde_json::{Value, json};

use super::{run, start};
use crate::support::cluster::wait_for;
use crate::support::{Scratch, assert_contains, wait_until};

#[test]
fn patterns_select_and_rename_topics_as_in_java() {
    let scratch = Scratch::new("connect-patterns");
    let path = |name: &str| scratch.path().join(name).to_str().unwrap().to_owned();
    let mut server = start(scratch.path());
    let url = server.text_after("connect at ");
    let create = |name: &str, mut config: Value| {
        config["value.converter"] = json!("StringConverter");
        fs::write(
            path("connector.json"),
            json!({ "name": name, "config": config }).to_string(),
        )
        .unwrap();

        run(&[
            "connector",
            "--connect",
            &url,
            "create",
            &path("connector.json"),
        ])
        .unwrap();
    };

    // Each source writes its own name. Only the route of `kept` leads to a topic that the sink
    // reads.
    for name in ["tmp", "skipped", "kept"] {
        fs::write(path(name), format!("{name}\n")).unwrap();
        let config = json!({
            "connector.class": "FileStreamSource",
            "file": path(name),
            "topic": format!("in.{name}"),
            "topic.creation.default.partitions": 1,
            "topic.creation.default.replication.factor": 1,
            "transforms": "route",
            "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.route.regex": r"\Qin.\E(?<name>\p{Lower}++)",
            "transforms.route.replacement": "log.${name}",
            "transforms.route.predicate": "single",
            "predicates": "single",
            "predicates.single.type":
                "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
            "predicates.single.pattern": r"(?!.*(.)\1).*",
        });
        create(name, config);
    }
    wait_until("the topics", || {
        let topics = run(&["topic", "list", "-b", &server.address]).unwrap();
        ["log.tmp", "in.skipped", "log.kept"]
            .iter()
            .all(|topic| topics.contains(topic))
    });

    let sink = |pattern| {
        json!({
            "connector.class": "FileStreamSink",
            "file": path("out"),
            "topics.regex": pattern,
        })
    };
    create("out", sink(r"\Qlog.\E(?!tmp).*"));
    let written = wait_for("a line", || {
        fs::read_to_string(path("out"))
            .ok()
            .filter(|text| text.contains("kept"))
    });
    assert_eq!(written, "kept\n");

    run(&["topic", "create", &"x".repeat(60), "-b", &server.address]).unwrap();
    create("endless", sink("(?=x)(x+x+)+y"));
    let status = wait_for("the task to fail", || {
        let status = run(&[
            "connector",
            "--connect",
            &url,
            "status",
            "endless",
            "--json",
        ]);
        Some(status.unwrap_or_else(|failed| failed)).filter(|status| status.contains("FAILED"))
    });
    assert_contains(
        &status,
        "In topics.regex, the regular expression '(?=x)(x+x+)+y' needs too much work",
    );
}
