//! What `milena doctor` finds about the services beside a node. `tests/proofs/diagnose` has more faults.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::support::cluster::wait_for;
use crate::support::{ANY_PORT, Run, Scratch, Server};

#[test]
fn a_service_that_was_killed_is_a_finding() {
    let data = Scratch::new("doctor-service");
    let listeners = "--set=http.listeners=console://127.0.0.1:0";
    let mut node = Server::start(data.path(), ANY_PORT, &[listeners]);
    node.wait_for("console at ");
    assert_eq!(finding(&node, "service-restarted"), None);

    let mut children = String::new();
    for thread in fs::read_dir(format!("/proc/{}/task", node.pid())).unwrap() {
        children +=
            &fs::read_to_string(thread.unwrap().path().join("children")).unwrap_or_default();
    }
    Command::new("kill")
        .args(["-KILL", children.trim()])
        .succeed();

    let what = wait_for("the finding", || finding(&node, "service-restarted"));
    assert_eq!(what, "the console process of broker 1 has recently failed");
}

fn finding(node: &Server, code: &str) -> Option<Value> {
    let output = node.command(&["doctor", "--json"]).output();
    let checkup: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();

    let findings = checkup["findings"].as_array().unwrap();
    let found = findings.iter().find(|finding| finding["code"] == code)?;
    Some(found["what"].clone())
}
