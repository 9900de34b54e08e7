//! Reads of a tiered topic, on a store that is a directory.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use milena_client::{ProducerRecord, TopicName, TransactionConfig, TransactionalProducer};
use milena_types::ErrorCode;
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::fetch_response::PartitionData;
use milena_wire::{Request, Str};
use serde_json::json;

use crate::support::cluster::wait_for;
use crate::support::session::Session;
use crate::support::{Ask, PATIENCE, Scratch, contents, host, rpc, stderr, wait_until};

const TOPIC: &str = "orders";
const SETTINGS: [&str; 8] = [
    "--set=remote.log.manager.task.interval.ms=50",
    "--set=log.retention.check.interval.ms=50",
    "--set=log.initial.task.delay.ms=0",
    "--set=rlmm.config.remote.log.metadata.topic.num.partitions=1",
    "--set=transaction.state.log.num.partitions=1",
    "--set=offsets.topic.num.partitions=1",
    "--set=share.coordinator.state.topic.num.partitions=1",
    "--set=group.share.assignment.interval.ms=0",
];

/// The special timestamps of ListOffsets.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// A node with the tiered topic [`TOPIC`].
struct Tiered {
    session: Session,
    store: Scratch,
}

impl Tiered {
    fn new(name: &str) -> Tiered {
        let store = Scratch::new(&format!("{name}-store"));
        let tiered = Tiered::start(Scratch::new(name), store);
        tiered
            .run("topic create orders -p 1 --set=remote.storage.enable=true --set=retention.ms=-1");
        tiered
    }

    fn start(data: Scratch, store: Scratch) -> Tiered {
        let path = store.path().display();
        let url = format!("--set=milena.remote.storage.url=file://{path}");
        let session = Session::on(data, &[&SETTINGS[..], &[&url]].concat());
        Tiered { session, store }
    }

    fn kill_and_restart(self) -> Tiered {
        self.session.server.kill();
        Tiered::start(self.session.data, self.store)
    }

    fn run(&self, command: &str) -> String {
        let arguments = Vec::from_iter(command.split(' '));
        self.session.succeed(&arguments, b"")
    }

    /// Writes records whose value is their offset, and whose timestamp is a thousand times that.
    fn write(&self, offsets: Range<i64>) {
        let mut input = String::new();
        for offset in offsets {
            let record = json!({"value": offset.to_string(), "timestamp": offset * 1000});
            input += &format!("{record}\n");
        }
        let produce = ["produce", TOPIC, "--json"];
        self.session.succeed(&produce, input.as_bytes());
    }

    /// Moves the records below `end` from the disk to the store. Later ones stay on the disk.
    fn move_to_store(&self, end: i64) {
        self.run("topic alter orders --set=local.retention.ms=1");
        wait_until("the records leave the disk", || {
            self.offset(EARLIEST_LOCAL) == Some(end)
        });
        self.run("topic alter orders --set=local.retention.ms=-2");
    }

    /// Two segments in the store with the offsets up to 20, and ten local records.
    fn fill(&self) {
        for start in [0, 10] {
            self.write(start..start + 10);
            self.move_to_store(start + 10);
        }
        self.write(20..30);
    }

    fn read(&self) -> String {
        self.run("consume orders --from beginning --exit")
    }

    /// The `.log` objects, oldest first.
    fn segments(&self) -> Vec<PathBuf> {
        let files = contents(self.store.path()).into_keys();
        files
            .filter(|file| file.extension().is_some_and(|suffix| suffix == "log"))
            .map(|file| self.store.path().join(file))
            .collect()
    }

    /// Waits until the store has `count` files, without reading them: they may vanish meanwhile.
    fn until_objects(&self, count: usize) {
        let entries = |path: PathBuf| fs::read_dir(path).into_iter().flatten().flatten();
        wait_until("objects are deleted", || {
            let topics = entries(self.store.path().to_owned());
            let partitions = topics.flat_map(|topic| entries(topic.path()));
            let objects = partitions.flat_map(|partition| entries(partition.path()));
            objects.count() == count
        });
    }

    fn ask<R: Request>(&self, version: i16, request: &R) -> R::Response {
        let host = host();
        let client = rpc::connect(&host, &self.session.server.address, "tiering");
        host.block_on(client.answer_at(version, request))
    }

    /// The answer of ListOffsets; `None` for an error.
    fn offset(&self, timestamp: i64) -> Option<i64> {
        let response = self.ask(11, &rpc::list_offsets(TOPIC, timestamp));
        let answer = &response.topics[0].partitions[0];
        (answer.error_code == 0).then_some(answer.offset)
    }

    /// One fetch of the first partition of each topic, from the given offsets.
    fn fetch(&self, positions: &[(&str, i64)]) -> Vec<PartitionData> {
        let mut topics = Vec::new();
        for (topic, offset) in positions {
            topics.push(FetchTopic {
                topic: Str::copy_from(topic),
                partitions: vec![FetchPartition {
                    fetch_offset: *offset,
                    partition_max_bytes: 1 << 20,
                    ..Default::default()
                }],
                ..Default::default()
            });
        }
        let request = FetchRequest {
            min_bytes: 1,
            topics,
            ..Default::default()
        };

        let answers = self.ask(12, &request).responses.into_iter();
        answers.flat_map(|topic| topic.partitions).collect()
    }

    fn until_fetch_fails(&self, offset: i64, code: ErrorCode) {
        wait_until("the fetch fails", || {
            let answer = self.fetch(&[(TOPIC, offset)]).remove(0);
            assert!(!has_records(&answer));
            answer.error_code == code.code()
        });
    }
}

fn lines(offsets: Range<i64>) -> String {
    offsets.map(|offset| format!("{offset}\n")).collect()
}

fn has_records(answer: &PartitionData) -> bool {
    let records = answer.records.as_ref();
    records.is_some_and(|records| !records.is_empty())
}

#[test]
fn both_tiers_are_read_searched_and_deleted() {
    let tiered = Tiered::new("tiering");
    let latest_tiered = wait_for("the catalogue is read", || tiered.offset(LATEST_TIERED));
    assert_eq!(latest_tiered, -1);
    tiered.fill();
    assert_eq!(tiered.read(), lines(0..30));

    let tiered = tiered.kill_and_restart();
    assert_eq!(tiered.read(), lines(0..30));

    let expected = [
        (EARLIEST, 0),
        (LATEST_TIERED, 19),
        (EARLIEST_LOCAL, 20),
        (EARLIEST_PENDING_UPLOAD, 20),
        (MAX_TIMESTAMP, 29),
        (LATEST, 30),
        (3_000, 3),
        (12_001, 13),
        (19_001, 20),
        (29_001, -1),
    ];
    for (timestamp, offset) in expected {
        assert_eq!(tiered.offset(timestamp), Some(offset), "{timestamp}");
    }

    tiered.run("group alter workers --set=share.auto.offset.reset=earliest");
    let shared = tiered.run("consume orders --group workers --share --count 30");
    assert_eq!(shared, lines(0..30));

    // The first segment goes, and the log starts inside the second one.
    tiered.run("topic delete-records orders --before 15");
    tiered.until_objects(3);
    let tiered = tiered.kill_and_restart();
    assert_eq!(tiered.read(), lines(15..30));
    assert_eq!(tiered.offset(0), Some(15));
    tiered.until_fetch_fails(14, ErrorCode::OffsetOutOfRange);

    tiered.run("topic delete orders");
    tiered.until_objects(0);
}

#[test]
fn switching_off_deletes_the_objects_and_keeps_the_local_records() {
    let tiered = Tiered::new("tiering-off");
    tiered.fill();

    let off = "--set=remote.storage.enable=false --set=remote.log.delete.on.disable=true";
    tiered.run(&format!("topic alter orders {off}"));
    tiered.until_objects(0);
    assert_eq!(tiered.read(), lines(20..30));
    assert_eq!(tiered.offset(LATEST_TIERED), Some(-1));
}

#[test]
fn an_aborted_record_stays_hidden_wherever_its_marker_is() {
    let tiered = Tiered::new("tiering-aborted");
    let host = host();
    let runtime = host.runtime();
    let client = rpc::client(&host, &tiered.session.server.address);
    let record =
        |value: &str| ProducerRecord::new(TopicName::new(TOPIC).unwrap(), value.to_owned());

    // The large record fills the first segment, so the marker lies in the second one.
    tiered.run("topic alter orders --set=internal.segment.bytes=1024");
    let write = async {
        let config = TransactionConfig::new("orders");
        let mut producer = TransactionalProducer::init(&client, config).await.unwrap();

        let mut aborted = producer.begin().await.unwrap();
        aborted.send(record(&"x".repeat(900))).await.unwrap();
        aborted.flush().await.unwrap();
        aborted.abort().await.unwrap();

        let mut committed = producer.begin().await.unwrap();
        committed.send(record("committed")).await.unwrap();
        committed.commit().await.unwrap();
    };
    host.block_on(runtime.timeout(PATIENCE, write)).unwrap();

    let read_committed = "consume orders --from beginning --count 1 --read-committed";
    tiered.run("topic alter orders --set=local.retention.bytes=1");
    wait_until("the first segment leaves the disk", || {
        tiered.offset(EARLIEST_LOCAL) == Some(1)
    });
    assert_eq!(tiered.run(read_committed), "committed\n");

    tiered.move_to_store(4);
    assert_eq!(tiered.run(read_committed), "committed\n");
    assert_eq!(tiered.read().lines().count(), 2);
}

#[test]
fn a_damaged_or_missing_object_fails_only_its_own_records() {
    let tiered = Tiered::new("tiering-damage");
    tiered.fill();
    tiered.session.succeed(&["produce", "other"], b"local\n");

    let object = tiered.segments().remove(0);
    let intact = fs::read(&object).unwrap();
    let mut damaged = intact.clone();
    damaged[65] ^= 1;
    fs::write(&object, damaged).unwrap();
    tiered.until_fetch_fails(0, ErrorCode::CorruptMessage);

    let answers = tiered.fetch(&[(TOPIC, 0), ("other", 0)]);
    assert!(!has_records(&answers[0]) && has_records(&answers[1]));
    assert_eq!(tiered.run("consume orders --from 10 --exit"), lines(10..30));

    fs::remove_file(&object).unwrap();
    tiered.until_fetch_fails(0, ErrorCode::KafkaStorageError);

    // Written under another name first, so that no read sees half of it.
    let repaired = object.with_extension("new");
    fs::write(&repaired, intact).unwrap();
    fs::rename(&repaired, &object).unwrap();
    assert_eq!(tiered.read(), lines(0..30));
}

#[test]
fn clients_cannot_take_the_metadata_of_remote_segments_away() {
    let tiered = Tiered::new("tiering-metadata");
    tiered.fill();

    let refused = [
        ("topic delete", "", "Tiered topics exist"),
        ("topic add-partitions", "--total=2", "INVALID_TOPIC"),
        ("topic delete-records", "--before=1", "INVALID_TOPIC"),
    ];
    for (command, option, reason) in refused {
        let line = format!("{command} __remote_log_metadata {option}");
        let arguments = Vec::from_iter(line.split_whitespace());
        let output = tiered.session.run(&arguments, b"");
        let said = stderr(&output);
        assert!(said.contains(reason), "{command}: {said}");
    }

    let produce = ["produce", "__remote_log_metadata"];
    assert!(!tiered.session.run(&produce, b"false\n").status.success());

    // Retention has run by the time that it has emptied another topic.
    tiered.run("topic alter __remote_log_metadata --set=retention.ms=1");
    tiered.run("topic create other -p 1 --set=retention.ms=1");
    tiered.session.succeed(&["produce", "other"], b"brief\n");
    wait_until("retention empties a topic", || {
        let answer = tiered.fetch(&[("other", 0)]).remove(0);
        answer.error_code == ErrorCode::OffsetOutOfRange.code()
    });

    assert_eq!(tiered.kill_and_restart().read(), lines(0..30));
}

/// A node whose topic is not tiered yet. Its closed segment has a young record between two old
/// ones, and a time index that knows only the first record.
fn with_old_time_index(name: &str) -> Tiered {
    let store = Scratch::new(&format!("{name}-store"));
    let tiered = Tiered::start(Scratch::new(name), store);
    tiered.run(
        "topic create orders -p 1 --set=retention.ms=-1 --set=index.interval.bytes=1 \
         --set=segment.ms=9223372036854775807",
    );
    let write_young = || tiered.session.succeed(&["produce", TOPIC], b"young");
    tiered.write(5..6);
    write_young();
    tiered.write(2..3);
    tiered.run("topic alter orders --set=segment.ms=3600000");
    write_young();

    let Session { server, data } = tiered.session;
    assert!(server.stop().success());
    let index = data.path().join("orders-0/00000000000000000000.timeindex");
    let first_entry = [&5000_i64.to_be_bytes()[..], &0_u32.to_be_bytes()].concat();
    fs::write(index, first_entry).unwrap();
    Tiered::start(data, tiered.store)
}

#[test]
fn an_old_time_index_does_not_expire_a_segment_before_its_copy() {
    let tiered = with_old_time_index("age-local");
    tiered.run("topic alter orders --set=remote.storage.enable=true --set=retention.ms=3600000");
    tiered.move_to_store(4);
    assert_eq!(tiered.read(), "5\nyoung\n2\nyoung\n");
}

#[test]
fn an_old_time_index_does_not_expire_the_copy_of_its_segment() {
    let tiered = with_old_time_index("age-remote");
    tiered.run("topic alter orders --set=remote.storage.enable=true");
    tiered.move_to_store(4);

    // A leader applies the retention before it copies another segment.
    tiered.run("topic alter orders --set=retention.ms=3600000");
    tiered.session.succeed(&["produce", TOPIC], b"last");
    tiered.move_to_store(5);
    assert_eq!(tiered.read(), "5\nyoung\n2\nyoung\nlast\n");
}
