//! A real Apache Kafka for tests, through the scripts in `tests/harness/peer-kafka`. It is downloaded once
//! with Maven, runs on loopback ports, and is used with its own tools and clients. Without Java and
//! Maven, a test fails with a message.

#![allow(dead_code, reason = "each test uses only a part")]

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use super::{Scratch, free_port};

/// A Kafka with one node. It is stopped when this is dropped.
pub struct Kafka {
    scratch: Scratch,
    /// The client address.
    pub bootstrap: String,
}

impl Kafka {
    /// Starts Kafka with additional settings.
    pub fn start(name: &str, settings: &[&str]) -> Kafka {
        let scratch = Scratch::new(name);

        // the script also uses the next port
        let port = free_port();
        let bootstrap = format!("127.0.0.1:{port}");

        let port = port.to_string();
        let mut arguments = vec![
            "up",
            "--dir",
            text(scratch.path()),
            "--base-port",
            &port,
            "--heap",
            "512m",
        ];
        for setting in settings {
            arguments.extend(["--prop", setting]);
        }

        said(script("kafka").args(&arguments));
        Kafka { scratch, bootstrap }
    }

    /// Its log directory.
    pub fn data(&self) -> PathBuf {
        self.scratch.path().join("node1/data")
    }

    /// Stops Kafka cleanly.
    pub fn stop(&self) {
        said(script("kafka").args(["down", "--keep", "--dir", text(self.scratch.path())]));
    }

    /// Kills Kafka with `kill -9`.
    pub fn crash(&self) {
        said(script("kafka").args(["crash", "--dir", text(self.scratch.path())]));
    }

    /// Restarts Kafka on the same directory.
    pub fn restart(&self) {
        said(script("kafka").args(["restart", "--dir", text(self.scratch.path())]));
    }

    /// Creates a topic with one partition. Returns its id.
    pub fn create(&self, topic: &str, settings: &[&str]) -> String {
        let line = peer(&["create", &self.bootstrap, topic], settings);
        let (name, id) = line.trim().split_once(' ').expect("a topic and its id");
        assert_eq!(name, topic);
        id.to_owned()
    }

    /// Writes records of all kinds that a partition directory can have.
    pub fn write(&self, round: u32) {
        peer(&["write", &self.bootstrap, &round.to_string()], &[]);
    }

    /// Waits until the cleaner has left at most this many records.
    pub fn settle(&self, topic: &str, records: u32) {
        peer(
            &["settle", &self.bootstrap, topic, &records.to_string()],
            &[],
        );
    }

    /// The records that Kafka's consumer returns for these topics, one per line.
    pub fn show(&self, isolation: &str, topics: &[&str]) -> Vec<String> {
        peer(&["show", &self.bootstrap, isolation], topics)
            .lines()
            .map(str::to_owned)
            .collect()
    }
}

impl Drop for Kafka {
    fn drop(&mut self) {
        let _ = script("kafka")
            .args(["down", "--dir", text(self.scratch.path())])
            .output();
    }
}

/// Downloads Kafka's jars if they are missing, before a test measures any timeout.
pub fn bring() {
    said(&mut script("fetch"));
}

/// Runs one of Kafka's tools and returns its output.
pub fn tool(name: &str, arguments: &[&str]) -> String {
    said(script("kafka").args(["tool", name]).args(arguments))
}

fn peer(arguments: &[&str], more: &[&str]) -> String {
    said(script("peer").args(arguments).args(more))
}

/// One of the scripts in `tests/harness/peer-kafka`.
pub fn script(name: &str) -> Command {
    let mut command = Command::new(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../../tests/harness/peer-kafka")
            .join(name),
    );
    command.stdin(Stdio::null());
    command
}

fn said(command: &mut Command) -> String {
    let Output {
        status,
        stdout,
        stderr,
    } = command
        .output()
        .expect("a script of tests/harness/peer-kafka runs");
    let stdout = String::from_utf8(stdout).expect("scripts and tools print UTF-8");
    assert!(
        status.success(),
        "{command:?}: {status}\n{stdout}\n{}",
        String::from_utf8_lossy(&stderr)
    );
    stdout
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a scratch path is UTF-8")
}
