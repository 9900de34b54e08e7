//! The S3 sink in a worker, against a store that fails once.

use std::fs::{self};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::{run, start};
use crate::support::cluster::wait_for;
use crate::support::{Run, Scratch};

/// The path and the body of a request to write.
type Put = (String, String);

/// Starts a store whose first write arrives, but gets an error more than a second later.
fn start_store() -> (String, Receiver<Put>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (sender, puts) = mpsc::channel();

    thread::spawn(move || {
        let mut has_failed = false;
        for mut stream in listener.incoming().flatten() {
            let mut status = "200 OK";
            if let Some(put) = read_put(&stream) {
                let _ = sender.send(put);
                if !has_failed {
                    has_failed = true;
                    thread::sleep(Duration::from_millis(1100));
                    status = "403 Forbidden";
                }
            }

            let body = "<ListBucketResult/>";
            let headers = "ETag: \"1\"\r\nConnection: close\r\nContent-Length";
            let _ = write!(
                stream,
                "HTTP/1.1 {status}\r\n{headers}: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    (url, puts)
}

/// Reads a request, and returns it if it writes.
fn read_put(stream: &TcpStream) -> Option<Put> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();

    let (path, _) = head.first()?.strip_prefix("PUT ")?.split_once(' ')?;
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: "))?;
    let mut body = String::new();
    reader
        .take(length.parse().ok()?)
        .read_to_string(&mut body)
        .ok()?;
    Some((path.to_owned(), body))
}

#[test]
fn a_failed_write_is_repeated_under_its_key_and_held_records_are_not_committed() {
    let scratch = Scratch::new("connect-objects");
    let mut server = start(scratch.path());
    let announced = server.wait_for("connect at ");
    let url = announced.rsplit(' ').next().unwrap();
    let connector =
        |arguments: &[&str]| run(&[&["connector", "--connect", url], arguments].concat());
    let wait_for_offset = |offset: i64| {
        wait_for("the sink commits", || {
            let shown = connector(&["offsets", "s3", "--json"]).ok()?;
            let shown: Value = serde_json::from_str(&shown).unwrap();
            (shown["offsets"][0]["offset"]["kafka_offset"] == offset).then_some(())
        })
    };

    server
        .command(&["produce", "lines"])
        .succeed_with("a\nb\nc\n");

    // The directory is the second in which a record is read.
    let (store_url, puts) = start_store();
    let config = json!({
        "name": "s3",
        "connector.class": "io.confluent.connect.s3.S3SinkConnector",
        "topics": "lines",
        "value.converter": "StringConverter",
        "store.url": store_url,
        "s3.bucket.name": "lake",
        "aws.access.key.id": "id",
        "aws.secret.access.key": "secret",
        "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
        "partitioner.class": "io.confluent.connect.storage.partitioner.TimeBasedPartitioner",
        "partition.duration.ms": 1000,
        "path.format": "mm-ss",
        "flush.size": 2,
    });
    let file = scratch.path().join("s3.json");
    fs::write(&file, config.to_string()).unwrap();
    connector(&["create", file.to_str().unwrap()]).unwrap();

    wait_for_offset(2);
    let written: Vec<Put> = puts.try_iter().collect();
    assert_eq!(written.len(), 2, "{written:?}");
    assert_eq!(written[0], written[1]);
    assert_eq!(written[0].1, "\"a\"\n\"b\"\n");

    connector(&["stop", "s3"]).unwrap();
    wait_for_offset(3);
    assert_eq!(puts.try_recv().unwrap().1, "\"c\"\n");
}
