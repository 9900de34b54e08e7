//! Tests of `milena bench`: what it reports, what it does to topics, and that its check can fail.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};

use serde_json::Value;

use crate::support::cluster::wait_for;
use crate::support::session::Session;
use crate::support::{assert_contains, milena, signal, stderr, stdout};

const SHORT: [&str; 5] = ["bench", "--warm-up", "0", "--duration", "1s"];

/// A node without fsync, so that a busy disk cannot take the whole of a short run.
fn start(name: &str) -> Session {
    Session::with(name, &["--set", "log.flush.interval.messages=1000000000"])
}

fn json(text: &[u8]) -> Value {
    serde_json::from_slice(text).expect("the output is JSON")
}

fn topics(session: &Session) -> String {
    session.succeed(&["topic", "list"], b"")
}

#[test]
fn a_run_reports_what_it_wrote_and_removes_its_topic() {
    let session = start("bench");
    let plot = session.data.path().join("plot.svg");
    let flags = [
        "--json",
        "--request-batches=3",
        "--batch-records=10",
        "--set=compression.type=lz4",
        "--plot",
        plot.to_str().expect("UTF-8"),
    ];

    let report = json(
        session
            .succeed(&[&SHORT[..], &flags].concat(), b"")
            .as_bytes(),
    );

    let check = &report["check"];
    assert!(check["checked_records"].as_u64() > Some(0), "{report}");
    assert_eq!(check["checked_records"], check["acknowledged_records"]);
    assert_eq!(report["workload"]["request_batches"], 3);
    for kind in ["acknowledgement", "delivery"] {
        assert!(report["latency_ms"][kind]["p99.9"].is_number(), "{report}");
    }

    let svg = fs::read_to_string(plot).expect("the plot is there");
    assert!(svg.contains(">delivery<") && !svg.contains("NaN"), "{svg}");
    assert!(!topics(&session).contains("milena-bench"));
}

#[test]
fn an_existing_topic_is_written_only_on_request_and_never_deleted() {
    let session = start("bench-existing");
    session.succeed(&["topic", "create", "orders"], b"");
    session.succeed(&["produce", "orders"], b"an order\n");

    let refused = session.fail(&["bench", "--topic", "orders"]);
    assert_contains(&refused, "add --existing");

    let flags = [
        "--topic=orders",
        "--existing",
        "--rate=1000",
        "--read-back=after",
    ];
    let printed = session.succeed(&[&SHORT[..], &flags].concat(), b"");
    assert_contains(&printed, "Read back all");
    assert_contains(&printed, "without syncing");
    assert!(!printed.contains("delivery"), "{printed}");
    assert!(topics(&session).contains("orders"));
}

#[test]
fn the_report_says_that_the_broker_synced() {
    let session = start("bench-synced");
    let flags = ["--rate=1000", "--set=flush.messages=1"];

    // A busy disk can fail so short a run, but it still has a report.
    let output = session.run(&[&SHORT[..], &flags].concat(), b"");
    let printed = stdout(&output);
    assert_contains(&printed, "synced each record");
}

#[test]
fn bad_flags_and_refused_records_leave_no_topic() {
    let session = start("bench-refused");

    for (flag, expected) in [
        ("--record-size=3", "--record-size must be between 24"),
        ("--rate=1", "too low for requests of 148 records"),
        ("--check-last=1000", "needs --read-back after"),
        ("--set=max.message.bytes=1000", "MESSAGE_TOO_LARGE"),
    ] {
        let output = session.run(&["bench", flag], b"");
        let said = stderr(&output);
        assert!(
            !output.status.success() && said.contains(expected),
            "{said}"
        );
    }
    assert!(!topics(&session).contains("milena-bench"));
}

#[test]
fn an_interrupted_run_finds_a_record_that_it_did_not_write() {
    let session = start("bench-interrupted");
    let mut bench = milena(&["bench", "--topic=measured", "--duration=1h", "--rate=1000"])
        .args(["--json", "--partitions=1", "-b", &session.server.address])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it runs");

    // The first line tells that the run has begun.
    let mut progress = BufReader::new(bench.stderr.take().expect("it is piped")).lines();
    let first = progress.next().expect("a line").expect("text");
    assert!(first.starts_with("topic measured:"), "{first}");

    session.succeed(&["produce", "measured"], b"a stray record\n");
    interrupt(&mut bench);

    let output = bench.wait_with_output().expect("it ends");
    let report = json(&output.stdout);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(report["interrupted"], true);
    assert_eq!(report["check"]["faults"], 1, "{report}");
    assert!(!topics(&session).contains("measured"));
}

/// Sends what Ctrl-C sends, and waits for the end.
fn interrupt(child: &mut Child) {
    signal(child.id(), "-INT");

    wait_for("the run ends", || child.try_wait().expect("it is a child"));
}
