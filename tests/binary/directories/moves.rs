//! Moves between log directories: which are accepted, and those that a restart interrupts, both
//! Milena's own and those that Apache Kafka has left.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use milena_types::ErrorCode;
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use milena_wire::{Request, Str};

use super::{TOPIC, consume, partitions, produce, start, topic};
use crate::support::{
    Ask, NO_CONSOLE, Run, Scratch, Server, Starting, host, milena, rpc, wait_until,
};

const SEGMENT: &str = "00000000000000000000.log";
/// The name of a copy, without its suffix.
const COPY: &str = "letters-0.6fa459eaee8a3ca4894edb77e160355e";
const THROTTLE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

#[test]
fn a_replica_is_created_in_the_directory_that_was_requested_for_it() {
    let one = Scratch::new("preferred-one");
    let two = Scratch::new("preferred-two");
    let server = start(&[one.path(), two.path()]);

    let answers = try_moves(&server, TOPIC, &[(&[0, 1], two.path()), (&[2], one.path())]);
    assert_eq!(answers, [ErrorCode::UnknownTopicOrPartition; 3]);

    topic(&server, &["create", TOPIC, "--partitions", "3"]);
    for partition in 0..3 {
        produce(&server, partition, "first");
    }
    assert_eq!(partitions(two.path()), BTreeSet::from([0, 1]));
}

#[test]
fn a_cordoned_directory_takes_no_replica() {
    let one = Scratch::new("cordon-one");
    let two = Scratch::new("cordon-two");
    let server = start(&[one.path(), two.path()]);
    let move_to_two = || try_moves(&server, TOPIC, &[(&[0], two.path())]);
    assert_eq!(move_to_two(), [ErrorCode::UnknownTopicOrPartition]);

    alter_broker(
        &server,
        "--set",
        &format!("cordoned.log.dirs={}", two.path().display()),
    );
    topic(&server, &["create", TOPIC, "--partitions", "1"]);
    produce(&server, 0, "first");
    assert_eq!(move_to_two(), [ErrorCode::InvalidReplicaAssignment]);
    assert_eq!(partitions(one.path()), BTreeSet::from([0]));

    // This is how a move out of a cordoned directory is cancelled.
    alter_broker(&server, "--set", "cordoned.log.dirs=*");
    request_moves(&server, &[0], one.path());

    alter_broker(&server, "--unset", "cordoned.log.dirs");
    assert_eq!(move_to_two(), [ErrorCode::None]);
}

#[test]
fn relative_directories_are_described_from_the_root_and_found_by_both_paths() {
    let scratch = Scratch::new("relative");
    let root = scratch.path().canonicalize().unwrap();
    let mut command = milena(&["serve", NO_CONSOLE, "--listen", "127.0.0.1:0"]);
    command
        .args(["--set", "log.dirs=one,./two"])
        .current_dir(&root);
    let server = Starting::of(&mut command).serves();

    let described = call(&server, &DescribeLogDirsRequest::default()).results;
    let paths = described
        .iter()
        .map(|result| Path::new(result.log_dir.as_str()));
    assert_eq!(Vec::from_iter(paths), [root.join("one"), root.join("two")]);

    topic(&server, &["create", TOPIC, "--partitions", "3"]);
    request_moves(&server, &[0], &root.join("two"));
    request_moves(&server, &[2], Path::new("./two"));
    until_moved(&root.join("one"));
    assert_eq!(partitions(&root.join("one")), BTreeSet::new());

    let cordon = format!("cordoned.log.dirs={}", described[0].log_dir.as_str());
    alter_broker(&server, "--set", &cordon);
    let move_back = try_moves(&server, TOPIC, &[(&[0], Path::new("one"))]);
    assert_eq!(move_back, [ErrorCode::InvalidReplicaAssignment]);
}

#[test]
fn a_topic_with_the_longest_name_can_be_moved() {
    let one = Scratch::new("longest-one");
    let two = Scratch::new("longest-two");
    let server = start(&[one.path(), two.path()]);
    let name = "x".repeat(249);
    topic(&server, &["create", &name, "--partitions", "1"]);

    assert_eq!(
        try_moves(&server, &name, &[(&[0], two.path())]),
        [ErrorCode::None]
    );
    until_moved(one.path());
    assert!(two.path().join(format!("{name}-0")).exists());
}

#[test]
fn running_and_waiting_moves_go_on_after_a_stop_and_a_kill() {
    let one = Scratch::new("moves-one");
    let two = Scratch::new("moves-two");
    let folders = [one.path(), two.path()];
    let server = start(&folders);
    topic(&server, &["create", TOPIC, "--partitions", "6"]);
    let record = "x".repeat(10_000);
    for partition in [0, 2, 4] {
        produce(&server, partition, &record);
    }

    // The first move cannot end, and the second waits for it. The third is cancelled.
    alter_broker(&server, "--set", &format!("{THROTTLE}=1"));
    request_moves(&server, &[0, 2, 4], two.path());
    request_moves(&server, &[4], one.path());
    assert!(server.stop().success());
    start(&folders).kill();
    assert_eq!(partitions(one.path()), BTreeSet::from([0, 2, 4]));

    let server = start(&folders);
    alter_broker(&server, "--unset", THROTTLE);
    until_moved(one.path());
    assert_eq!(partitions(one.path()), BTreeSet::from([4]));
    for partition in [0, 2, 4] {
        assert_eq!(consume(&server, partition).trim_end(), record);
    }
}

#[test]
fn a_move_that_kafka_has_begun_is_finished() {
    let one = Scratch::new("begun-one");
    let two = Scratch::new("begun-two");
    let folders = [one.path(), two.path()];
    write_one_record(&folders);

    let original = one.path().join("letters-0");
    let future = future_log(two.path());
    fs::create_dir(&future).unwrap();
    fs::copy(
        original.join("partition.metadata"),
        future.join("partition.metadata"),
    )
    .unwrap();
    fs::write(future.join(SEGMENT), "").unwrap();

    let server = start(&folders);
    until_moved(one.path());
    assert_eq!(partitions(two.path()), BTreeSet::from([0]));
    assert!(!original.exists() && !future.exists());
    assert_eq!(consume(&server, 0), "kept\n");
}

#[test]
fn kafkas_copy_in_the_assigned_directory_replaces_a_missing_original() {
    let data = Scratch::new("abandoned");
    let folders = [data.path()];
    write_one_record(&folders);
    fs::rename(data.path().join("letters-0"), future_log(data.path())).unwrap();

    let server = start(&folders);
    assert_eq!(consume(&server, 0), "kept\n");
}

#[test]
fn a_partial_copy_without_an_original_is_kept() {
    let one = Scratch::new("partial-one");
    let two = Scratch::new("partial-two");
    let folders = [one.path(), two.path()];
    write_one_record(&folders);
    let future = future_log(two.path());
    fs::rename(one.path().join("letters-0"), &future).unwrap();
    let segment = fs::read(future.join(SEGMENT)).unwrap();

    assert!(start(&folders).stop().success());
    let aside = two.path().join(format!("{COPY}-stray"));
    assert_eq!(fs::read(aside.join(SEGMENT)).unwrap(), segment);
}

#[test]
fn a_copy_is_kept_if_the_original_has_lost_its_files() {
    let data = Scratch::new("emptied");
    let folders = [data.path()];
    write_one_record(&folders);
    let original = data.path().join("letters-0");
    let segment = fs::read(original.join(SEGMENT)).unwrap();
    fs::rename(&original, future_log(data.path())).unwrap();
    fs::create_dir(&original).unwrap();

    start(&folders).kill();
    let aside = data.path().join(format!("{COPY}-stray"));
    assert_eq!(fs::read(aside.join(SEGMENT)).unwrap(), segment);
}

/// Leaves a stopped node with one partition, in the first folder.
fn write_one_record(folders: &[&Path]) {
    let server = start(folders);
    topic(&server, &["create", TOPIC, "--partitions", "1"]);
    produce(&server, 0, "kept");
    assert!(server.stop().success());
}

fn future_log(folder: &Path) -> PathBuf {
    folder.join(format!("{COPY}-future"))
}

fn until_moved(metadata_folder: &Path) {
    let moves = metadata_folder.join(".milena-moves");
    wait_until("the end of all moves", || !moves.exists());
}

fn alter_broker(server: &Server, flag: &str, setting: &str) {
    let arguments = ["cluster", "alter", "--broker", "1", flag, setting];
    server.command(&arguments).succeed();
}

fn request_moves(server: &Server, indexes: &[i32], to: &Path) {
    let answers = try_moves(server, TOPIC, &[(indexes, to)]);
    assert_eq!(answers, vec![ErrorCode::None; indexes.len()]);
}

/// Asks to move partitions of the topic `name` to directories. Returns the answer for each.
fn try_moves(server: &Server, name: &str, moves: &[(&[i32], &Path)]) -> Vec<ErrorCode> {
    let mut request = AlterReplicaLogDirsRequest::default();
    for (indexes, to) in moves {
        let topic = AlterReplicaLogDirTopic {
            name: Str::copy_from(name),
            partitions: indexes.to_vec(),
            ..Default::default()
        };
        request.dirs.push(AlterReplicaLogDir {
            path: Str::copy_from(to.to_str().unwrap()),
            topics: vec![topic],
            ..Default::default()
        });
    }

    let response = call(server, &request);
    let answers = response.results[0].partitions.iter();
    answers
        .map(|answer| ErrorCode::from_wire(answer.error_code).unwrap())
        .collect()
}

fn call<R: Request>(server: &Server, request: &R) -> R::Response {
    let host = host();
    let client = rpc::connect(&host, &server.address, "moves");
    host.block_on(client.answer(request))
}
