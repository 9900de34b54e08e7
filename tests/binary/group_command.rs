//! Tests `milena group` and `milena consume --group` with our broker.

use std::process::{Child, Stdio};

use milena_client::{
    CommittedOffset, InternalTopic, Offset, PartitionIndex, StreamsMember, StreamsMemberConfig,
    Subtopology, Tasks, TopicName, TopicPartition,
};
use serde_json::Value;

use crate::support::session::Session;
use crate::support::{assert_contains, milena, rpc, signal, stderr, stdout, wait_until};

/// A server with the topic `orders`, whose partitions have 10, 20 and 30 records.
fn session(name: &str) -> Session {
    let session = Session::with(name, &["--set", "group.initial.rebalance.delay.ms=0"]);
    session.succeed(&["topic", "create", "orders", "-p", "3"], b"");

    for (partition, count) in [("0", 10), ("1", 20), ("2", 30)] {
        let lines: String = (0..count)
            .map(|number| format!("{partition}.{number}\n"))
            .collect();
        session.succeed(&["produce", "orders", "-p", partition], lines.as_bytes());
    }
    session
}

fn json(session: &Session, arguments: &[&str]) -> Value {
    let printed = session.succeed(&[&["group"], arguments, &["--json"]].concat(), b"");
    serde_json::from_str(&printed).expect("it prints JSON")
}

/// The committed offsets of a group, by partition.
fn committed(session: &Session, group: &str) -> Vec<Option<i64>> {
    let lag = json(session, &["lag", group]);
    let partitions = lag[0]["partitions"]
        .as_array()
        .expect("the group has partitions");
    partitions
        .iter()
        .map(|partition| partition["committed"].as_i64())
        .collect()
}

const READ: [&str; 6] = [
    "consume",
    "orders",
    "--group",
    "billing",
    "--from",
    "beginning",
];

#[test]
fn a_group_reads_each_record_once() {
    let session = session("group-reads");
    let read = |more: &[&str]| {
        session
            .succeed(&[&READ, more].concat(), b"")
            .lines()
            .count()
    };
    assert_eq!(read(&["--count", "7"]), 7);
    assert_eq!(read(&["--exit"]), 53);
    assert_eq!(read(&["--exit"]), 0);
    session.succeed(&["produce", "orders"], b"new\n");
    assert_eq!(
        session.succeed(&[&READ[..], &["--exit"]].concat(), b""),
        "new\n"
    );

    let lag = &json(&session, &["lag"])[0];
    assert_eq!(
        (&lag["group"], &lag["lag"], &lag["partition_count"]),
        (&"billing".into(), &0.into(), &3.into())
    );
    assert!(
        session
            .fail(&["consume", "orders", "--group", "billing", "--from", "5"])
            .contains("group reset")
    );
}

#[test]
fn a_group_continues_in_the_other_protocol() {
    let session = session("group-protocols");
    let read = |more: &[&str]| {
        session
            .succeed(&[&READ, more].concat(), b"")
            .lines()
            .count()
    };
    assert_eq!(read(&["--count", "7"]), 7);
    assert_eq!(read(&["--group-protocol", "consumer", "--exit"]), 53);
    assert_eq!(json(&session, &["describe"])[0]["type"], "Consumer");
    assert_eq!(
        committed(&session, "billing"),
        [Some(10), Some(20), Some(30)]
    );
}

#[test]
fn a_streams_group_is_shown_with_its_tasks_and_lag() {
    let session = Session::with(
        "group-streams",
        &["--set", "group.streams.initial.rebalance.delay.ms=0"],
    );
    session.succeed(&["topic", "create", "orders", "-p", "2"], b"");
    let host = crate::support::host();
    let client = rpc::client(&host, &session.server.address);
    let mut part = Subtopology::default();
    part.sources.insert("orders".to_owned());
    part.changelogs
        .insert("shop-sums".to_owned(), InternalTopic::default());
    let mut member = StreamsMember::new(
        &client,
        StreamsMemberConfig::new("shop", "p", [("0".into(), part)].into()),
    );
    wait_until("the member gets tasks", || {
        let beat = host.block_on(member.heartbeat(&Tasks::default()));
        !beat.expect("it is a member").tasks.active.is_empty()
    });
    let at = TopicPartition {
        topic: TopicName::new("orders").expect("a name"),
        partition: PartitionIndex(1),
    };
    host.block_on(member.commit(&[(at, CommittedOffset::new(Offset(0)))].into()))
        .expect("it has the task");

    let table = session.succeed(&["group", "describe"], b"");
    assert!(
        ["Streams", "Stable", "0_0,0_1", "shop-sums"]
            .iter()
            .all(|cell| table.contains(cell)),
        "{table}"
    );
    assert_eq!(
        json(&session, &["describe"])[0]["members"][0]["tasks"]["active"][1],
        "0_1"
    );
    assert_eq!(committed(&session, "shop"), [None, Some(0)]);
    assert!(
        session
            .fail(&["group", "delete", "shop"])
            .contains("has members")
    );
    host.block_on(member.leave()).expect("it leaves");
    session.succeed(&["group", "delete", "shop"], b"");
}

/// A `milena consume --group billing` that runs until it is interrupted.
struct Member(Child);

impl Member {
    /// Starts it, and waits until it has its partitions.
    fn start(session: &Session) -> Member {
        let mut command = milena(&READ);
        command
            .args(["-b", &session.server.address])
            .stdout(Stdio::null());
        let member = Member(command.spawn().expect("the built binary runs"));
        wait_until("the member gets partitions", || {
            json(session, &["describe"])[0]["members"][0]["partitions"]
                .get(0)
                .is_some()
        });

        member
    }

    /// Ends it like Ctrl-C. Returns whether it succeeded.
    fn interrupt(mut self) -> bool {
        signal(self.0.id(), "-INT");

        self.0.wait().expect("it ends").success()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_group_with_members_is_not_reset_or_deleted() {
    let session = session("group-busy");
    let member = Member::start(&session);
    let described = session.succeed(&["group", "describe", "billing"], b"");
    assert_contains(&described, "127.0.0.1");
    assert_contains(&described, "orders:0-2");

    let reset = [
        "group",
        "reset",
        "billing",
        "--topic",
        "orders",
        "--to",
        "earliest",
        "--execute",
    ];

    assert!(
        session
            .fail(&reset)
            .contains("group \"billing\" has members")
    );
    assert!(
        session
            .fail(&["group", "delete", "billing"])
            .contains("group \"billing\" has members")
    );
    assert!(
        session
            .fail(&["group", "delete", "billing", "--topic", "orders:0"])
            .contains("orders-0: ")
    );
    assert!(member.interrupt(), "it succeeds after Ctrl-C");

    // it has left, so nothing waits for its session to end
    assert_eq!(json(&session, &["list"])[0]["state"], "Empty");
    session.succeed(&reset, b"");
    assert_eq!(
        session.succeed(&["group", "delete", "billing"], b""),
        "deleted billing\n"
    );
    assert_eq!(json(&session, &["list"]), Value::Array(Vec::new()));
}

#[test]
fn offsets_are_reset_after_a_preview() {
    let session = session("group-reset");
    let reset = |arguments: &[&str]| {
        session.succeed(&[&["group", "reset", "billing"], arguments].concat(), b"")
    };
    reset(&["--topic", "orders", "--to", "15", "--execute"]);
    assert_eq!(
        committed(&session, "billing"),
        [Some(10), Some(15), Some(15)]
    );
    let preview = reset(&["--all-topics", "--to", "earliest"]);
    assert_eq!(
        preview.lines().count(),
        4,
        "a heading and three partitions: {preview}"
    );
    assert_eq!(
        committed(&session, "billing"),
        [Some(10), Some(15), Some(15)]
    );
    reset(&["--topic", "orders:1,2", "--shift-by", "-5", "--execute"]);
    assert_eq!(
        committed(&session, "billing"),
        [Some(10), Some(10), Some(10)]
    );
    reset(&["--topic", "orders:2", "--by-duration", "1h", "--execute"]);
    reset(&["--topic", "orders:0", "--to", "@0", "--execute"]);
    assert_eq!(committed(&session, "billing"), [Some(0), Some(10), Some(0)]);

    let exported = reset(&["--all-topics", "--to", "current", "--csv"]);
    assert_eq!(exported, "orders,0,0\norders,1,10\norders,2,0\n");
    let file = session.data.path().with_extension("csv");
    let saved = format!(
        "\u{feff}{}\r\n;;\r\n",
        exported.replace(',', ";").replace('\n', "\r\n")
    );
    std::fs::write(&file, saved.replace(";10", ";11")).expect("the file can be written");
    reset(&[
        "--from-file",
        file.to_str().expect("the path is UTF-8"),
        "--execute",
    ]);
    assert_eq!(committed(&session, "billing"), [Some(0), Some(11), Some(0)]);
    std::fs::remove_file(&file).expect("the file can be removed");

    let refused =
        |arguments: &[&str]| session.fail(&[&["group", "reset", "billing"], arguments].concat());
    assert!(refused(&["--topic", "orders:3", "--to", "latest"]).contains("no partition 3"));
    assert!(
        refused(&["--topic", "nothing", "--to", "latest"]).contains("UNKNOWN_TOPIC_OR_PARTITION")
    );
    assert!(refused(&["--from-file", "/no/such/file"]).contains("/no/such/file"));
}

#[test]
fn groups_are_deleted_one_by_one() {
    let session = session("group-delete");
    for group in ["a", "b"] {
        session.succeed(
            &[
                "group",
                "reset",
                group,
                "--topic",
                "orders",
                "--to",
                "latest",
                "--execute",
            ],
            b"",
        );
    }

    let deleted = session.succeed(&["group", "delete", "a", "--topic", "orders:0,1"], b"");
    assert_eq!(deleted, "deleted the offsets of a in orders:0,1\n");
    assert_eq!(committed(&session, "a"), [Some(30)]);
    let output = session.run(&["group", "delete", "a", "missing", "b"], b"");
    assert!(!output.status.success());
    assert_eq!(stdout(&output), "deleted a\ndeleted b\n");
    assert_eq!(stderr(&output), "milena: there is no group \"missing\"\n");
}

#[test]
fn group_ids_stay_text() {
    let session = session("group-text");
    let odd = "=1+1\u{1b}[31m注文\u{202e}";
    session.succeed(
        &[
            "group",
            "reset",
            odd,
            "--topic",
            "orders:0",
            "--to",
            "latest",
            "--execute",
        ],
        b"",
    );

    let listed = session.succeed(&["group", "list"], b"");
    let (heading, row) = listed.split_once('\n').expect("it has two lines");
    assert!(
        row.starts_with("=1+1\\u{1b}[31m注文\\u{202e}  Classic"),
        "{row:?}"
    );

    // each of the two wide characters takes two columns
    assert_eq!(
        heading.find("TYPE"),
        row.chars()
            .position(|character| character == 'C')
            .map(|at| at + 2)
    );
    assert_eq!(json(&session, &["list"])[0]["group"], odd);

    let csv = [
        "group", "reset", odd, "plain", "--topic", "orders:0", "--to", "earliest", "--csv",
    ];
    assert_eq!(
        session.succeed(&csv, b""),
        format!("\"'{odd}\",orders,0,0\nplain,orders,0,0\n")
    );
}
