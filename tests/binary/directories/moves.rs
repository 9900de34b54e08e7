//! Moves between log directories that a restart interrupts: Milena's own, and those that Apache
//! Kafka has left.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use milena_rpc::RpcClient;
use milena_wire::Str;
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};

use super::{TOPIC, consume, partitions, produce, start, topic};
use crate::support::cluster::wait_for;
use crate::support::{Scratch, Server, host, milena};

const SEGMENT: &str = "00000000000000000000.log";
/// The name of a copy, without its suffix.
const COPY: &str = "letters-0.6fa459eaee8a3ca4894edb77e160355e";
const THROTTLE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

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
    wait_for("the end of all moves", || (!moves.exists()).then_some(()));
}

fn alter_broker(server: &Server, flag: &str, setting: &str) {
    let arguments = ["cluster", "alter", "--broker", "1", flag, setting];
    let output = milena(&arguments)
        .args(["-b", &server.address])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn request_moves(server: &Server, indexes: &[i32], to: &Path) {
    let topic = AlterReplicaLogDirTopic {
        name: Str::copy_from(TOPIC),
        partitions: indexes.to_vec(),
        ..Default::default()
    };
    let dir = AlterReplicaLogDir {
        path: Str::copy_from(to.to_str().unwrap()),
        topics: vec![topic],
        ..Default::default()
    };
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![dir],
        ..Default::default()
    };

    let (address, port) = server.address.rsplit_once(':').unwrap();
    let host = host();
    let runtime = host.runtime();
    let response = host.block_on(async {
        let client = RpcClient::connect(&runtime, address, port.parse().unwrap(), "moves").await;
        client.unwrap().call(&request).await.unwrap()
    });
    for partition in &response.results[0].partitions {
        assert_eq!(partition.error_code, 0);
    }
}
