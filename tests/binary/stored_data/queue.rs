//! What a node stores for a share group: the group and its settings, and the state of its records.
//! `queue.tar.zst` is the directory of a killed node. Its group `workers` orders the topic `jobs` by
//! key, and has dead letters in `dlq.jobs`. These are the jobs:
//!
//! | offset | key | what happened to it |
//! | --- | --- | --- |
//! | 0 | a | accepted |
//! | 1 | b | released |
//! | 2 | c | rejected, with a letter |
//! | 3 | d | accepted |
//! | 4 | b | waits for offset 1 |

use serde_json::Value;

use super::{releases, unpack};
use crate::support::{Run, Scratch, Server, milena};

#[test]
fn a_share_group_goes_on_with_its_unfinished_records() {
    for release in releases("queue") {
        let scratch = Scratch::new("stored-queue");
        unpack(&release.join("queue.tar.zst"), scratch.path());
        let server = Server::with(&scratch.path().join("node"), &[]);
        let records = |command: &str| -> Vec<Value> {
            let mut arguments: Vec<&str> = command.split(' ').collect();
            arguments.extend(["--json", "-b", &server.address]);
            let printed = milena(&arguments).succeed();
            let parse = |line| serde_json::from_str(line).expect("it prints JSON");
            printed.lines().map(parse).collect()
        };

        let jobs = records("consume jobs --group workers --share -n 2");
        assert_eq!([&jobs[0]["offset"], &jobs[0]["delivery_count"]], [1, 2]);
        assert_eq!([&jobs[1]["offset"], &jobs[1]["delivery_count"]], [4, 1]);

        let letters = records("consume dlq.jobs --from beginning --exit");
        assert_eq!(letters.len(), 1, "{letters:?}");
        assert_eq!(letters[0]["key"], "c");

        assert!(server.stop().success());
    }
}
