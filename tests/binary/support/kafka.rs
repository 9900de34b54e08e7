//! A real Apache Kafka for tests, through the scripts in `tests/harness/peer-kafka`. It is downloaded once
//! with Maven, runs on loopback ports, and is used with its own tools and clients. Without Java and
//! Maven, a test fails with a message.

use std::path::Path;
use std::process::{Command, Stdio};

use super::Run;

/// Downloads Kafka's jars if they are missing, before a test measures any timeout.
pub fn bring() {
    script("fetch").succeed();
}

/// Runs one of Kafka's tools and returns its output.
pub fn tool(name: &str, arguments: &[&str]) -> String {
    script("kafka")
        .args(["tool", name])
        .args(arguments)
        .succeed()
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
