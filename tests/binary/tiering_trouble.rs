//! A store that is absent, is the wrong one, or refuses some calls.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::cluster::wait_for;
use crate::support::metrics::Scrape;
use crate::support::session::Session;
use crate::support::{Scratch, wait_until};

const MARKER: &str = ".milena-store";
const WRONG_STORE: &str = "is not the store that this cluster has used";

/// A node whose store is a directory.
struct Node(Session);

impl Node {
    /// A new cluster that has moved the record `old` of the topic `orders` to `store`.
    fn with_history(store: &Path) -> Node {
        let node = Node::start(Scratch::new("trouble"), store);
        node.create("orders");
        node.write("orders", "old");
        node.until_local_start("orders", 1);
        node
    }

    fn start(data: Scratch, store: &Path) -> Node {
        let url = format!("--set=milena.remote.storage.url=file://{}", store.display());
        let settings = [
            &url,
            "--set=http.listeners=metrics://127.0.0.1:0",
            "--set=remote.log.manager.task.interval.ms=50",
            "--set=remote.log.manager.task.retry.backoff.ms=50",
            "--set=remote.log.manager.task.retry.backoff.max.ms=200",
            "--set=rlmm.config.remote.log.metadata.topic.num.partitions=1",
        ];
        Node(Session::on(data, &settings))
    }

    fn kill(self) -> Scratch {
        self.0.server.kill();
        self.0.data
    }

    fn run(&self, command: &str) -> String {
        self.0.succeed(&Vec::from_iter(command.split(' ')), b"")
    }

    fn create(&self, topic: &str) {
        let settings = "--set=remote.storage.enable=true --set=local.retention.ms=1";
        self.run(&format!("topic create {topic} -p 1 {settings}"));
    }

    fn write(&self, topic: &str, value: &str) {
        self.0.succeed(&["produce", topic], value.as_bytes());
    }

    fn read(&self, topic: &str) -> String {
        self.run(&format!("consume {topic} --from beginning --exit"))
    }

    fn until_local_start(&self, topic: &str, offset: i64) {
        wait_for("the records leave the disk", || {
            let described = self.0.run(&["topic", "describe", topic, "--json"], b"");
            let topics: Value = serde_json::from_slice(&described.stdout).ok()?;
            (topics[0]["partitions"][0]["tiers"]["local_start"] == offset).then_some(())
        });
    }

    /// The cause that `doctor` gives for a store that fails.
    fn store_failure(&self) -> Option<String> {
        let output = self.0.run(&["doctor", "--json"], b"");
        let checkup: Value = serde_json::from_slice(&output.stdout).unwrap();
        let mut findings = checkup["findings"].as_array().unwrap().iter();
        let finding = findings.find(|finding| finding["code"] == "store-failing")?;
        Some(finding["cause"].as_str().unwrap().to_owned())
    }

    fn until_store_fails(&self, words: &str) -> String {
        wait_for(words, || {
            self.store_failure().filter(|cause| cause.contains(words))
        })
    }

    /// Waits until so many partitions have failed several rounds.
    fn until_stalled(&self, partitions: u32) {
        let mut said = self.0.server.said.iter();
        let port = said.find_map(|line| line.strip_prefix("milena: metrics at http://127.0.0.1:"));
        let port = port.expect("the node says where").parse().unwrap();

        wait_until("the partitions stall", || {
            let stalled = Scrape::of(port).sum("milena_remote_stalled_partitions", &[]);
            stalled == Some(f64::from(partitions))
        });
    }

    fn until_store_works(&self) {
        wait_until("the store works", || self.store_failure().is_none());
    }
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// The directory with the objects of the first partition of `topic`.
fn directory_of(store: &Path, topic: &str) -> PathBuf {
    let is_of_topic = |path: &PathBuf| {
        path.file_name()
            .unwrap()
            .to_str()
            .unwrap()
            .starts_with(topic)
    };
    entries(store)
        .into_iter()
        .find(is_of_topic)
        .unwrap()
        .join("0")
}

fn until_entries(directory: &Path, count: usize) {
    wait_until("objects are deleted", || entries(directory).len() == count);
}

#[test]
fn a_volume_that_is_absent_at_the_start_pauses_only_tiering() {
    let folder = Scratch::new("absent");
    let store = folder.path().join("store");
    let volume = folder.path().join("volume");
    let data = Node::with_history(&store).kill();
    fs::rename(&store, &volume).unwrap();

    // A new topic has no segments of its own by which to tell.
    let node = Node::start(data, &store);
    node.create("fresh");
    node.write("fresh", "first");
    node.write("orders", "new");
    node.until_store_fails(WRONG_STORE);
    node.until_stalled(2);
    assert!(!store.exists());
    assert_eq!(node.read("fresh"), "first\n");

    fs::rename(&volume, &store).unwrap();
    node.until_local_start("fresh", 1);
    node.until_local_start("orders", 2);
    node.until_store_works();
    assert_eq!(node.read("orders"), "old\nnew\n");
}

#[test]
fn a_deletion_waits_for_a_volume_that_has_gone_away() {
    let folder = Scratch::new("gone");
    let store = folder.path().join("store");
    let volume = folder.path().join("volume");
    let node = Node::with_history(&store);
    let objects = directory_of(&store, "orders");

    fs::rename(&store, &volume).unwrap();
    node.run("topic delete-records orders --before end");
    node.until_store_fails(WRONG_STORE);
    node.until_stalled(1);

    fs::rename(&volume, &store).unwrap();
    until_entries(&objects, 0);
}

#[test]
fn a_store_that_was_moved_without_its_marker_is_adopted() {
    let folder = Scratch::new("moved");
    let store = folder.path().join("store");
    let moved = folder.path().join("moved");
    let data = Node::with_history(&store).kill();
    let marker = fs::read(store.join(MARKER)).unwrap();
    fs::remove_file(store.join(MARKER)).unwrap();
    fs::rename(&store, &moved).unwrap();

    let node = Node::start(data, &moved);
    node.write("orders", "new");
    node.until_local_start("orders", 2);
    assert_eq!(node.read("orders"), "old\nnew\n");
    assert_eq!(fs::read(moved.join(MARKER)).unwrap(), marker);
}

#[test]
fn a_second_cluster_knows_a_shared_store_even_without_segments() {
    let store = Scratch::new("shared");
    Node::with_history(store.path()).kill();
    let marker = fs::read(store.path().join(MARKER)).unwrap();

    let second = Node::with_history(store.path());
    second.run("topic delete-records orders --before end");
    until_entries(store.path(), 2);

    let empty = Scratch::new("empty");
    let second = Node::start(second.kill(), empty.path());
    second.until_store_fails(WRONG_STORE);

    let second = Node::start(second.kill(), store.path());
    second.write("orders", "new");
    second.until_local_start("orders", 2);
    assert_eq!(fs::read(store.path().join(MARKER)).unwrap(), marker);
}

#[test]
fn the_store_of_another_cluster_is_used_only_on_the_word_of_an_operator() {
    let ours = Scratch::new("ours");
    let theirs = Scratch::new("theirs");
    Node::with_history(theirs.path()).kill();

    let node = Node::start(Node::with_history(ours.path()).kill(), theirs.path());
    node.write("orders", "new");
    let cause = node.until_store_fails("has another id");

    let (_, advice) = cause.rsplit_once("write ").unwrap();
    let (id, _) = advice.split_once(' ').unwrap();
    fs::write(theirs.path().join(MARKER), id).unwrap();
    node.until_local_start("orders", 2);
}

#[test]
fn refused_uploads_show_until_they_work_and_hold_up_no_other_topic() {
    let store = Scratch::new("refusing");
    let node = Node::with_history(store.path());

    // A link to nowhere takes no files, whoever runs the test.
    let objects = directory_of(store.path(), "orders");
    let aside = objects.with_extension("aside");
    fs::rename(&objects, &aside).unwrap();
    symlink("nowhere", &objects).unwrap();
    node.write("orders", "new");
    node.until_store_fails("orders");

    node.create("other");
    for end in 1..=3 {
        node.write("other", "a record");
        node.until_local_start("other", end);
        assert!(node.store_failure().is_some());
    }

    fs::rename(&aside, objects.with_file_name("nowhere")).unwrap();
    node.until_local_start("orders", 2);
    node.until_store_works();
}

#[test]
fn an_object_that_cannot_be_deleted_holds_up_no_other() {
    let store = Scratch::new("undeletable");
    let node = Node::with_history(store.path());
    node.create("other");
    for (topic, end) in [("orders", 2), ("other", 1), ("other", 2)] {
        node.write(topic, "a record");
        node.until_local_start(topic, end);
    }

    // The oldest manifest of each topic becomes a directory.
    let mut manifests = Vec::new();
    for topic in ["orders", "other"] {
        let manifest = entries(&directory_of(store.path(), topic)).remove(2);
        fs::remove_file(&manifest).unwrap();
        fs::create_dir(&manifest).unwrap();
        manifests.push(manifest);
        node.run(&format!("topic delete {topic}"));
    }
    for manifest in &manifests {
        until_entries(manifest.parent().unwrap(), 3);
    }
    node.until_store_fails("rsm-manifest");

    for manifest in &manifests {
        fs::remove_dir(manifest).unwrap();
    }
    until_entries(store.path(), 1);
    node.until_store_works();
}

#[test]
fn the_file_of_a_killed_upload_goes_with_its_segment_or_as_an_orphan() {
    let store = Scratch::new("killed");
    let node = Node::with_history(store.path());
    let objects = directory_of(store.path(), "orders");
    let partial = entries(&objects)[0].with_extension("log#1");

    fs::write(&partial, "records").unwrap();
    node.run("topic delete orders");
    until_entries(store.path(), 1);

    // An earlier release has left such files of segments that are deleted.
    fs::create_dir_all(&objects).unwrap();
    fs::write(&partial, "records").unwrap();
    wait_until("the orphan is deleted", || {
        node.run("topic orphans --min-age 1ms --delete");
        !partial.exists()
    });
    assert!(store.path().join(MARKER).exists());
}
