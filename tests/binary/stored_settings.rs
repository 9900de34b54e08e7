//! Tests that topic settings stored by earlier releases are kept. An unknown or unreadable setting
//! must not affect the other settings of a topic, or records could be deleted.

use crate::support::metadata_log::store;
use crate::support::{ANY_PORT, Run, Scratch, Server, wait_until};

/// Very short retention for topics without their own setting.
const FORGETFUL: [&str; 6] = [
    "--set",
    "log.retention.ms=1",
    "--set",
    "log.retention.check.interval.ms=50",
    "--set",
    "log.initial.task.delay.ms=0",
];

fn run(server: &Server, arguments: &[&str], input: &str) -> String {
    server.command(arguments).succeed_with(input)
}

fn read(server: &Server, topic: &str) -> String {
    run(
        server,
        &[
            "consume",
            topic,
            "--from",
            "beginning",
            "--exit",
            "--key-separator",
            ":",
        ],
        "",
    )
}

/// Waits until retention has checked every log: a topic with the default retention has lost its
/// records twice.
fn until_retention_ran(server: &Server) {
    for _ in 0..2 {
        run(server, &["produce", "inherits"], "soon gone\n");
        wait_until("retention deletes", || read(server, "inherits").is_empty());
    }
}

#[test]
fn records_survive_unknown_and_unreadable_settings() {
    let data = Scratch::new("stored-settings");
    let server = Server::with(data.path(), &[]);
    let lines: String = (0..100)
        .map(|number| format!("key{number}:value{number}\n"))
        .collect();
    for (topic, setting) in [
        ("compacted", "cleanup.policy=compact"),
        ("kept", "retention.ms=-1"),
    ] {
        run(&server, &["topic", "create", topic, "--set", setting], "");
        run(&server, &["produce", topic, "--key-separator", ":"], &lines);
    }
    run(&server, &["topic", "create", "inherits"], "");
    assert!(server.stop().success());
    store(
        data.path(),
        "compacted",
        &[("message.format.version", "3.0-IV1")],
    );
    store(data.path(), "kept", &[("retention.ms", "for ever")]);

    let server = Server::start(data.path(), ANY_PORT, &FORGETFUL);
    until_retention_ran(&server);
    for topic in ["compacted", "kept"] {
        assert_eq!(read(&server, topic), lines, "{topic}");
    }

    // an operator can list the stored setting, change others, and delete it
    let own = || run(&server, &["topic", "settings", "compacted", "--json"], "");
    assert!(own().contains("message.format.version"), "{}", own());
    run(
        &server,
        &[
            "topic",
            "alter",
            "compacted",
            "--set",
            "max.message.bytes=5000",
        ],
        "",
    );
    run(
        &server,
        &[
            "topic",
            "alter",
            "compacted",
            "--unset",
            "message.format.version",
        ],
        "",
    );
    assert!(
        own().contains("5000") && !own().contains("message.format.version"),
        "{}",
        own()
    );
    run(
        &server,
        &["topic", "alter", "kept", "--set", "retention.ms=1"],
        "",
    );
    wait_until("a valid retention applies", || {
        read(&server, "kept").is_empty()
    });
    assert_eq!(read(&server, "compacted"), lines);
    assert!(server.stop().success());
}
