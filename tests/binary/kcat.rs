//! Tests with kcat (librdkafka): a book is written and read back with every codec, and while the
//! broker is killed. kcat must be able to read everything that the broker accepts.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression, EndMarker, compress};
use milena_samples::payloads as shapes;
use milena_types::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp,
};

use crate::support::{Ask, Run, Scratch, Server, book, foreign, free_port, rpc, stderr, stdout};

fn kcat(address: &str, arguments: &[&str]) -> Command {
    crate::support::kcat(address, &[&["-E"], arguments].concat())
}

/// The lines of the book that kcat sends. It skips empty ones.
fn lines_sent() -> Vec<String> {
    book()
        .lines()
        .filter(|line| !line.is_empty())
        .map(str::to_owned)
        .collect()
}

fn consume(address: &str, topic: &str) -> Vec<String> {
    let output = kcat(
        address,
        &["-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q"],
    )
    .succeed();
    output.lines().map(str::to_owned).collect()
}

#[test]
fn a_book_can_be_written_and_read_with_every_codec() {
    let data = Scratch::new("codecs");
    let server = Server::with(data.path(), &[]);

    let sent = lines_sent();
    assert!(sent.len() > 8000, "the book has its lines");

    let mut stored = BTreeMap::new();
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let topic = format!("book-{codec}");
        kcat(
            &server.address,
            &["-P", "-t", &topic, "-p", "0", "-z", codec],
        )
        .succeed_with(book());
        assert!(
            consume(&server.address, &topic) == sent,
            "{codec}: the lines are identical and in order"
        );

        let log = data
            .path()
            .join(format!("{topic}-0/00000000000000000000.log"));
        stored.insert(codec, fs::metadata(log).expect("the topic has a log").len());
    }

    // librdkafka silently sends uncompressed data if it believes that the broker does not support a
    // codec
    for (codec, bytes) in &stored {
        assert!(
            *codec == "none" || bytes * 4 < stored["none"] * 3,
            "{codec} was switched off: {stored:?}"
        );
    }

    assert!(server.stop().success(), "a clean shutdown has exit code 0");
}

#[test]
fn kcat_reads_batches_that_the_broker_has_recompressed() {
    let data = Scratch::new("stored-codecs");
    let server = Server::with(data.path(), &[]);

    let sent = lines_sent();

    for (codec, level) in [
        ("gzip", "compression.gzip.level=9"),
        ("snappy", "compression.gzip.level=9"),
        ("lz4", "compression.lz4.level=9"),
        ("lz4", "compression.lz4.level=17"),
        ("zstd", "compression.zstd.level=-5"),
        ("uncompressed", "compression.zstd.level=1"),
    ] {
        let topic = format!("stored-{}", level.replace('=', "-")) + codec;
        let stored_as = format!("compression.type={codec}");
        let arguments = [
            "topic", "create", &topic, "--set", &stored_as, "--set", level,
        ];
        server.command(&arguments).succeed();

        // kcat sends gzip, but snappy if the topic uses gzip, because the broker would not
        // recompress the batches
        let from = if codec == "gzip" { "snappy" } else { "gzip" };
        kcat(
            &server.address,
            &["-P", "-t", &topic, "-p", "0", "-z", from],
        )
        .succeed_with(book());
        assert!(
            consume(&server.address, &topic) == sent,
            "{codec} {level}: the same lines, in order"
        );
    }

    assert!(server.stop().success(), "a clean shutdown has exit code 0");
}

/// Sends the book line by line with kcat, while the broker is killed and restarted several times.
/// Returns the records of the topic afterwards.
fn send_through_kills(name: &str, settings: &[&str]) -> Vec<String> {
    const KILLS: usize = 3;

    let data = Scratch::new(name);
    let port = free_port();
    let mut server = Server::start(data.path(), port, &[]);

    let mut arguments = vec![
        "-P",
        "-t",
        name,
        "-p",
        "0",
        "-X",
        "message.timeout.ms=120000",
    ];
    arguments.extend_from_slice(settings);

    let mut producer = kcat(&server.address, &arguments)
        .stdin(Stdio::piped())
        .spawn()
        .expect("kcat runs");

    let mut input = producer.stdin.take().expect("stdin is piped");
    let sent = lines_sent();
    let each = sent.len() / (KILLS + 1);
    for (number, part) in sent.chunks(each).enumerate() {
        for lines in part.chunks(50) {
            for line in lines {
                writeln!(input, "{line}").expect("kcat takes lines");
            }
            // slow down, so that the kills happen while records are sent
            thread::sleep(Duration::from_millis(10));
        }

        if number < KILLS {
            server.kill();
            server = Server::start(data.path(), port, &[]);
        }
    }

    drop(input);
    let status = producer.wait().expect("kcat ends");
    assert!(
        status.success(),
        "kcat reports that every line was acknowledged: {status}"
    );
    consume(&server.address, name)
}

#[test]
fn an_idempotent_producer_has_no_loss_duplicate_or_reordering_after_kills() {
    let received = send_through_kills("idempotent", &["-X", "enable.idempotence=true"]);
    assert!(
        received == lines_sent(),
        "no line is missing, duplicated or out of order"
    );
}

#[test]
fn a_plain_producer_loses_no_acknowledged_record_after_kills() {
    let received = send_through_kills("plain", &["-X", "acks=all", "-X", "retries=1000000"]);
    let count = |lines: Vec<String>| {
        lines
            .into_iter()
            .fold(BTreeMap::<String, usize>::new(), |mut counts, line| {
                *counts.entry(line).or_default() += 1;
                counts
            })
    };
    let sent = count(lines_sent());
    let received = count(received);

    for (line, times) in &sent {
        let found = received.get(line).copied().unwrap_or(0);
        assert!(
            found >= *times,
            "{line:?} was sent {times} times and found {found} times"
        );
    }

    assert!(
        received.keys().all(|line| sent.contains_key(line)),
        "all records were sent"
    );
}

#[test]
fn kcat_can_read_all_unusual_batches_that_the_broker_accepts() {
    let data = Scratch::new("shapes");
    let server = Server::with(data.path(), &[]);
    server
        .command(&["topic", "create", "shapes", "--set", "retention.ms=-1"])
        .succeed();

    let host = crate::support::host();
    let client = rpc::connect(&host, &server.address, "shapes");

    let mut batches = Vec::new();
    for (name, codec, count, payload) in [
        shapes::lz4_payloads(),
        shapes::gzip_payloads(),
        shapes::snappy_payloads(),
        shapes::zstd_payloads(),
    ]
    .concat()
    {
        batches.push((
            name.to_owned(),
            count,
            shapes::batch(codec, count, &payload),
        ));
    }

    let wide = ("nothing but wide numbers", shapes::wide_record());
    for codec in Compression::ALL {
        for (name, record) in shapes::odd_records().into_iter().chain([wide.clone()]) {
            let mut payload = Vec::new();
            compress(codec, &record, &mut payload);
            batches.push((
                format!("{codec}, {name}"),
                1,
                shapes::batch(codec, 1, &payload),
            ));
        }
    }

    let mut taken = Vec::new();
    let mut refused = 0;
    for (name, count, batch) in &batches {
        let request = rpc::produce("shapes", bytes::Bytes::copy_from_slice(batch));
        let reply = host.block_on(client.answer_at(8, &request));
        let code = reply.responses[0].partition_responses[0].error_code;
        match ErrorCode::from_wire(code).expect("a known error code") {
            ErrorCode::None => taken.extend((0..*count).map(|_| name)),
            code => {
                assert_eq!(code, ErrorCode::InvalidRecord, "{name}");
                refused += 1;
            }
        }
    }

    assert!(
        taken.len() > 30 && refused > 90,
        "only {} batches accepted and {refused} rejected",
        taken.len()
    );

    // kcat would wait forever for data that it cannot read
    let mut command = foreign("timeout", "coreutils");
    command.arg("60").arg(foreign("kcat", "kcat").get_program());
    command.args(["-b", &server.address, "-E", "-C"]);
    command.args(["-t", "shapes", "-p", "0", "-o", "beginning"]);
    let output = command
        .args(["-e", "-q", "-f", "%o\n"])
        .stdin(Stdio::null())
        .output()
        .expect("kcat runs");
    let read = stdout(&output);
    let offsets: Vec<String> = (0..taken.len()).map(|offset| offset.to_string()).collect();
    let read: Vec<&str> = read.lines().collect();
    let passed = read
        .iter()
        .zip(&offsets)
        .take_while(|(read, offset)| read == offset)
        .count();

    assert_eq!(
        passed,
        taken.len(),
        "kcat stops at {:?}: {}",
        taken.get(passed),
        stderr(&output)
    );

    assert_eq!(read.len(), taken.len(), "no record is read twice");
    assert!(output.status.success(), "{}", output.status);
    assert!(server.stop().success(), "a clean shutdown has exit code 0");
}

/// The timestamp of the record in the open transaction, later than all others.
const OPEN_AT: Timestamp = Timestamp(4_000_000_000_000);

/// Batches from offset `base` on: an aborted transaction, a committed one, and an open one.
fn transactions(base: i64) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut next = base;
    for (producer, values, committed, time) in [
        (
            1_000,
            &["aborted", "aborted too"][..],
            Some(false),
            Timestamp(1_700_000_000_000),
        ),
        (
            1_001,
            &["committed"],
            Some(true),
            Timestamp(1_700_000_000_000),
        ),
        (1_002, &["open"], None, OPEN_AT),
    ] {
        let of = |sequence| {
            let batch = BatchBuilder::new(Compression::None);
            batch
                .producer(ProducerId(producer), ProducerEpoch(0), sequence)
                .transactional(true)
                .leader_epoch(LeaderEpoch(0))
        };
        let mut records = of(Sequence(0));
        for value in values {
            records.append(time, None, Some(value.as_bytes()), &[]);
        }

        bytes.extend_from_slice(&records.build(Offset(next)));
        next += values.len() as i64;

        if let Some(committed) = committed {
            let mut end = of(Sequence::NONE);
            let marker = EndMarker {
                committed,
                coordinator_epoch: 0,
            };
            end.append_control(time, marker.kind(), &marker.value());
            bytes.extend_from_slice(&end.build(Offset(next)));
            next += 1;
        }
    }

    bytes
}

#[test]
fn read_committed_consumers_do_not_see_aborted_or_open_transactions() {
    let data = Scratch::new("transactions");
    let server = Server::with(data.path(), &[]);
    kcat(&server.address, &["-P", "-t", "t", "-p", "0"]).succeed_with("alone\n");

    server.kill();

    // the state after a broker has handled transactions, after the existing record
    fs::write(
        data.path().join("t-0/00000000000000000001.log"),
        transactions(1),
    )
    .expect("the folder is ours");

    let server = Server::with(data.path(), &[]);
    let read = |isolation: &str| {
        let isolation = format!("isolation.level={isolation}");
        let ends = [
            "-C",
            "-t",
            "t",
            "-p",
            "0",
            "-o",
            "beginning",
            "-e",
            "-q",
            "-X",
            &isolation,
        ];
        let output = kcat(&server.address, &ends).succeed();
        output.lines().map(str::to_owned).collect::<Vec<_>>()
    };

    assert_eq!(
        read("read_uncommitted"),
        ["alone", "aborted", "aborted too", "committed", "open"]
    );
    assert_eq!(read("read_committed"), ["alone", "committed"]);

    let offset_at = |time: &str, isolation: &str| {
        let isolation = format!("isolation.level={isolation}");
        let asked = format!("t:0:{time}");
        let output = kcat(&server.address, &["-Q", "-t", &asked, "-X", &isolation]).succeed();
        output.trim().to_owned()
    };

    // one line, two aborted records with their marker, one committed record with its marker: the
    // open transaction starts at 6
    assert_eq!(offset_at("-1", "read_uncommitted"), "t [0] offset 7");
    assert_eq!(offset_at("-1", "read_committed"), "t [0] offset 6");
    let open_at = OPEN_AT.get().to_string();
    assert_eq!(offset_at(&open_at, "read_uncommitted"), "t [0] offset 6");
    assert_eq!(
        offset_at(&open_at, "read_committed"),
        "t [0] offset -1",
        "the open transaction is not visible"
    );
}
