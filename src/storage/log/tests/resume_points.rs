//! An opening after a crash continues at a resume point, and finds what reading everything would.
//! `model` mixes resume points with random faults.

use std::sync::Arc;

use milena_batch::Batch;
use milena_log::names::{join, resume_point_file};
use milena_log::{Log, LogConfig, RecoveryPoints};
use milena_runtime::Disk;
use milena_types::{HighWatermark, LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

use crate::support::{DIR, batch, commit, points, produced, transaction};

const CONFIG: LogConfig = LogConfig::DEFAULT;
const START: Timestamp = Timestamp(0);
const EXPIRY: Timestamp = Timestamp(CONFIG.producer_id_expiration_ms);

struct Test {
    disk: CrashDisk,
    mounted: Arc<dyn Disk>,
    points: RecoveryPoints,
    log: Log,
}

impl Test {
    fn new() -> Test {
        let disk = CrashDisk::new(1);
        let mounted = disk.mount();
        let points = points(&mounted).unwrap();
        let log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, CONFIG)).unwrap();
        Test {
            disk,
            mounted,
            points,
            log,
        }
    }

    fn append(&mut self, batches: impl Into<Vec<Batch>>, epoch: i32) {
        block_on(self.log.append(batches.into(), LeaderEpoch(epoch), START)).unwrap();
    }

    /// Syncs the log, and does what a broker does at each checkpoint.
    fn checkpoint(&mut self) {
        commit(&mut self.log, &self.mounted);
        block_on(self.points.flush()).unwrap();
        block_on(self.log.save_resume_point());
    }

    /// Returns the bytes of batches that the opening has read.
    fn kill_and_open(&mut self) -> u64 {
        self.disk.kill();
        self.mounted = self.disk.mount();
        self.points = points(&self.mounted).unwrap();
        let opening = Log::open_with(&self.mounted, &self.points, DIR, CONFIG, START);
        let (log, report) = block_on(opening).unwrap();
        self.log = log;
        report.bytes_scanned
    }

    fn producer_ids(&self) -> Vec<i64> {
        self.log
            .producers()
            .entries()
            .map(|(id, _)| id.get())
            .collect()
    }

    fn files(&self) -> Vec<String> {
        let mut paths = self.disk.paths();
        paths.retain(|path| path.ends_with(".resume"));
        paths
    }
}

fn path(end: i64) -> String {
    join(DIR, &resume_point_file(Offset(end)))
}

#[test]
fn an_opening_reads_only_what_follows_the_resume_point() {
    let mut test = Test::new();
    for round in 0..10 {
        test.append([batch(0, 1, 300_000, 2000)], round);
        test.append(transaction(7, round, round % 2 == 0), round);
        test.checkpoint();
    }
    let [data, abort] = transaction(8, 0, false);
    test.append([batch(0, 1, 300_000, 500), data], 10);
    test.checkpoint();
    assert_eq!(test.files(), [path(30), path(32)]);

    let tail = abort.bytes.len() as u64;
    test.append([abort], 11);
    let before = test.log.view();
    let producers = test.log.producers().clone();

    let read_before = test.disk.bytes_read();
    assert_eq!(test.kill_and_open(), tail);
    assert!(test.disk.bytes_read() - read_before < 20_000);

    let after = test.log.view();
    assert_eq!(test.log.producers(), &producers);
    assert_eq!(after.epochs(), before.epochs());
    let [expected, stable] = [&before, &after].map(|view| {
        let stable = (0..=33).map(|at| view.last_stable_offset(HighWatermark(Offset(at))));
        stable.collect::<Vec<_>>()
    });
    assert_eq!(stable, expected);

    let aborted = block_on(after.aborted_transactions(Offset(0), Offset(33))).unwrap();
    let firsts: Vec<i64> = aborted
        .iter()
        .map(|entry| entry.first_offset.get())
        .collect();
    assert_eq!(firsts, [4, 10, 16, 22, 28, 31]);
}

#[test]
fn expired_producers_do_not_return_after_a_kill() {
    for is_synced in [true, false] {
        let mut test = Test::new();
        test.append([produced(0, 1, 1000, 7, 0, 0)], 0);
        let live = vec![produced(0, 1, 1000, 8, 0, 0)];
        block_on(test.log.append(live, LeaderEpoch(0), EXPIRY)).unwrap();
        if is_synced {
            test.checkpoint();
        }

        test.log.expire_producers(EXPIRY);
        block_on(test.log.save_resume_point());
        test.append([produced(0, 1, 1000, 9, 0, 0)], 0);

        for _ in 0..2 {
            test.kill_and_open();
            assert_eq!(test.producer_ids(), [8, 9], "synced: {is_synced}");
        }
    }
}

#[test]
fn expired_producers_do_not_return_after_a_power_loss() {
    let mut test = Test::new();
    test.append([produced(0, 1, 1000, 7, 0, 0)], 0);
    test.checkpoint();
    test.log.expire_producers(EXPIRY);
    block_on(test.log.save_resume_point());

    test.disk.power_loss_losing_all();
    test.kill_and_open();
    assert!(test.producer_ids().is_empty());
}

#[test]
fn expired_producers_do_not_return_from_the_snapshot_of_an_empty_segment() {
    let mut test = Test::new();
    test.append([produced(0, 1, 1000, 7, 0, 0)], 0);
    test.checkpoint();
    block_on(
        test.log
            .retain(Offset(1), Timestamp(2 * CONFIG.retention.ms)),
    )
    .unwrap();
    assert_eq!(test.log.segment_bases(), [Offset(1)]);

    test.log.expire_producers(EXPIRY);
    test.checkpoint();
    test.kill_and_open();
    assert!(test.producer_ids().is_empty());
}

#[test]
fn a_corrupted_resume_point_is_removed() {
    let mut test = Test::new();
    test.append([batch(0, 1, 300_000, 1000)], 0);
    test.checkpoint();

    test.disk.tamper(&path(1), |bytes| bytes[50] ^= 1);
    assert_eq!(test.kill_and_open(), test.log.size());
    assert!(test.files().is_empty());
}

#[test]
fn a_resume_point_of_other_records_is_not_used() {
    let mut test = Test::new();
    test.append([produced(0, 1, 1000, 7, 0, 0)], 0);
    test.checkpoint();
    block_on(test.log.write_resume_point()).unwrap();
    let outdated = test.disk.contents(&path(1)).unwrap();

    block_on(test.log.truncate_to(Offset(0))).unwrap();
    assert!(test.files().is_empty());
    test.append([produced(0, 1, 1000, 8, 0, 0)], 0);
    test.checkpoint();

    // Apache Kafka would have left the file there.
    test.disk.tamper(&path(1), |bytes| *bytes = outdated);
    test.kill_and_open();
    assert_eq!(test.producer_ids(), [8]);
}

#[test]
fn an_inspection_knows_no_wrong_epoch_below_the_log_start() {
    let mut test = Test::new();

    // The roll writes a checkpoint that has only the first epoch.
    test.log.set_config(LogConfig {
        segment_bytes: 1000,
        ..CONFIG
    });
    test.append([batch(0, 1, 800, 1000)], 1);
    test.append([batch(1, 1, 200, 1000)], 1);
    assert_eq!(test.log.segment_bases(), [Offset(0), Offset(1)]);

    test.log.set_config(CONFIG);
    for tag in 2..6 {
        test.append([batch(tag, 1, 20, 1000)], 2);
    }
    test.checkpoint();

    let start = Offset(4);
    let end = Offset(6);
    block_on(test.log.raise_start(start, end)).unwrap();
    block_on(test.log.write_resume_point()).unwrap();
    test.disk.kill();

    let disk = test.disk.mount();
    let inspected = block_on(Log::inspect(&disk, DIR, CONFIG, start..end));
    let view = inspected.unwrap().unwrap();
    let served = block_on(view.read(start, 1000, end, true)).unwrap();
    assert!(!served.is_empty());

    test.kill_and_open();
    assert_eq!(view.epochs(), test.log.epochs());
}
