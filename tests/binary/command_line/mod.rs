//! Tests of our command line with our broker, like the examples in the README.

mod everyday;
mod produce;
mod tiered;
mod transactions;

use crate::support::session::Session;
use crate::support::{Run, assert_contains, book, free_port, milena, names_in, stderr, wait_until};

#[test]
fn a_book_can_be_produced_and_consumed_line_by_line() {
    let session = Session::new("book");
    let book = book();

    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let topic = format!("book-{codec}");
        session.succeed(
            &["produce", &topic, "--compression", codec],
            book.as_bytes(),
        );

        let read = session.succeed(&["consume", &topic, "--from", "beginning", "--exit"], b"");
        assert!(
            read == book,
            "{codec}: the output is identical, including empty lines"
        );
    }
}

#[test]
fn a_new_topic_with_the_name_of_a_deleted_one_is_empty_even_after_a_kill() {
    let mut session = Session::new("deleted");
    let path = session.data.path().to_owned();
    let dirs = |ending: &str| -> Vec<String> {
        names_in(&path)
            .filter(|name| name.starts_with("letters-0") && name.ends_with(ending))
            .collect()
    };
    session.succeed(&["topic", "create", "letters", "-p", "1"], b"");
    session.succeed(&["produce", "letters"], b"old\n");
    assert_eq!(
        session.succeed(&["topic", "delete", "letters"], b""),
        "deleted letters\n"
    );
    assert!(
        session
            .fail(&["topic", "delete", "letters"])
            .contains("UNKNOWN_TOPIC_OR_PARTITION")
    );
    assert_eq!((dirs("letters-0").len(), dirs("-delete").len()), (0, 1));
    session.succeed(&["topic", "create", "letters", "-p", "1"], b"");
    session.succeed(&["produce", "letters"], b"new\n");
    let read = |session: &Session| {
        session.succeed(
            &["consume", "letters", "--from", "beginning", "--exit"],
            b"",
        )
    };
    assert_eq!(read(&session), "new\n");

    let Session { server, data } = session;
    server.kill();
    // a log that no topic of the cluster has
    let stray = data.path().join("strange-3");
    std::fs::create_dir(&stray).expect("it can be made");
    std::fs::write(
        stray.join("partition.metadata"),
        "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAABw\n",
    )
    .expect("written");
    let more = ["--set", "log.segment.delete.delay.ms=0"];
    session = Session::on(data, &more);
    assert_eq!(read(&session), "new\n");
    assert!(!stray.exists(), "the stray log is renamed");
    wait_until("the next start removes deleted logs", || {
        dirs("-delete").is_empty()
    });
    let aside: Vec<String> = names_in(&path).collect();
    assert!(
        aside
            .iter()
            .any(|name| name.starts_with("strange-3.") && name.ends_with("-stray")),
        "{aside:?}"
    );
}

#[test]
fn changed_topic_settings_survive_a_kill() {
    let session = Session::new("settings");
    session.succeed(
        &[
            "topic",
            "create",
            "letters",
            "-p",
            "1",
            "--set",
            "retention.ms=-1",
        ],
        b"",
    );

    session.succeed(&["produce", "letters"], b"a\nb\n");
    let alter = [
        "topic",
        "alter",
        "letters",
        "--set",
        "max.message.bytes=100",
        "--unset",
        "retention.ms",
    ];
    assert_eq!(session.succeed(&alter, b""), "altered topic letters\n");

    let own = session.succeed(&["topic", "settings", "letters", "--json"], b"");
    assert_eq!(
        own,
        "{\"max.message.bytes\":{\"own\":true,\"value\":\"100\"}}\n"
    );

    // the new limit applies as soon as the broker has got the metadata
    let long = format!("{}\n", "x".repeat(500));
    let mut refused = false;
    for _ in 0..50 {
        let output = session.run(&["produce", "letters"], long.as_bytes());
        refused = !output.status.success();

        if refused {
            assert!(stderr(&output).contains("MESSAGE_TOO_LARGE"), "{output:?}");
            break;
        }
    }

    assert!(refused, "the new limit is never enforced");
    let Session { server, data } = session;
    server.kill();
    let session = Session::on(data, &[]);
    assert_eq!(
        session.succeed(&["topic", "settings", "letters", "--json"], b""),
        own
    );

    let all = session.succeed(&["topic", "settings", "letters", "--all"], b"");
    assert_eq!(all.lines().count(), 38, "a heading and 37 keys: {all}");
    let refused = |arguments: &[&str]| {
        session.fail(&[&["topic", "alter", "letters", "--set"], arguments].concat())
    };
    assert!(refused(&["no.such.key=1"]).contains("Unknown topic config name: no.such.key"));
    assert!(refused(&["retention.ms=week"]).contains("Not a number"));
    assert!(
        session
            .fail(&["topic", "settings", "missing"])
            .contains("UNKNOWN_TOPIC_OR_PARTITION")
    );
    assert_eq!(
        session.succeed(&["topic", "settings", "letters", "--json"], b""),
        own,
        "nothing was changed"
    );
}

#[test]
fn topics_are_created_listed_and_described() {
    let session = Session::new("topics");
    session.succeed(&["topic", "create", "letters", "--partitions", "3"], b"");
    let said = session.fail(&["topic", "create", "letters"]);
    assert_contains(&said, "letters");
    assert_contains(&said, "exists");

    let said = session.fail(&["topic", "create", "no spaces"]);
    assert_contains(&said, "no spaces");
    let said = session.fail(&["topic", "create", "copies", "--replication-factor", "3"]);
    assert_contains(&said, "INVALID_REPLICATION_FACTOR");

    let said = session.fail(&["topic", "create", "odd", "--set", "no.such.key=1"]);
    assert_contains(&said, "no.such.key");
    let listed = session.succeed(&["topic", "list"], b"");
    assert_eq!(
        listed.lines().count(),
        2,
        "a heading and one topic: {listed}"
    );

    let described = session.succeed(&["topic", "describe", "letters", "--json"], b"");
    assert_contains(&described, "\"partition\":2");
    assert_contains(&described, "\"isr\":[1]");
}

#[test]
fn keys_keep_their_partition_and_order() {
    let session = Session::new("keys");
    session.succeed(&["topic", "create", "orders", "--partitions", "4"], b"");
    let lines: String = (0..400)
        .map(|n| format!("customer-{}:{n}\n", n % 7))
        .collect();
    session.succeed(
        &["produce", "orders", "--key-separator", ":"],
        lines.as_bytes(),
    );

    let read = session.succeed(
        &[
            "consume",
            "orders",
            "--from",
            "beginning",
            "--exit",
            "--key-separator",
            ":",
        ],
        b"",
    );

    for customer in 0..7 {
        let of = |text: &str| -> Vec<String> {
            let key = format!("customer-{customer}:");
            text.lines()
                .filter(|line| line.starts_with(&key))
                .map(str::to_owned)
                .collect()
        };
        assert_eq!(of(&read), of(&lines), "the records of a key stay in order");
    }

    assert_eq!(read.lines().count(), 400);
    let counted = session.succeed(
        &[
            "consume",
            "orders",
            "--from",
            "beginning",
            "--count",
            "5",
            "--json",
        ],
        b"",
    );
    assert_eq!(counted.lines().count(), 5);
    assert!(
        counted
            .lines()
            .all(|line| line.contains("\"key\":\"customer-")),
        "{counted}"
    );
}

#[test]
fn an_error_names_the_unreachable_address() {
    let address = format!("127.0.0.1:{}", free_port());
    let output = milena(&["topic", "list", "-b", &address]).feed("");
    assert!(!output.status.success());
    assert!(
        stderr(&output).contains(&address),
        "the error has the address"
    );
}
