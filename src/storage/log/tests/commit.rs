//! Tests of the group commit on a scripted disk: which submissions share a sync, the order of their
//! results, and that after a failure no success is reported.

#![allow(
    clippy::disallowed_types,
    reason = "results are shared with synchronous callbacks"
)]

use std::sync::{Arc, Mutex};

use crate::support::{SMALL, batch, begin_sync, paused_committer, settle};
use milena_log::{Committer, Log, RecoveryPoints, SyncFailed};
use milena_runtime::Disk;
use milena_types::{LeaderEpoch, LogEndOffset, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

type Heard = Arc<Mutex<Vec<(u32, Result<LogEndOffset, SyncFailed>)>>>;

struct Test {
    disk: CrashDisk,
    committer: Committer,
    points: RecoveryPoints,
    logs: Vec<Log>,
    heard: Heard,
    next: u32,
}

impl Test {
    fn new() -> Test {
        let disk = CrashDisk::new(1);
        let mounted: Arc<dyn Disk> = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        let create =
            |dir| block_on(Log::create_with(&mounted, &points, dir, Uuid::ONE, SMALL)).unwrap();
        let logs = vec![create("a-0"), create("b-0")];
        let committer = paused_committer(&disk);
        Test {
            disk,
            committer,
            points,
            logs,
            heard: Heard::default(),
            next: 0,
        }
    }

    fn append(&mut self, log: usize, size: usize) {
        let log = &mut self.logs[log];
        block_on(log.append(
            vec![batch(self.next, 1, size, 1000)],
            LeaderEpoch(0),
            Timestamp(0),
        ))
        .unwrap();

        let heard = self.heard.clone();
        let number = self.next;
        let work = log.take_unsynced().unwrap();
        self.committer.submit(
            work,
            Box::new(move |result| heard.lock().unwrap().push((number, result))),
        );
        self.next += 1;
    }

    fn heard(&self) -> Vec<(u32, Result<i64, ()>)> {
        let heard = self.heard.lock().unwrap();
        heard
            .iter()
            .map(|(n, result)| {
                (
                    *n,
                    result
                        .as_ref()
                        .map(|end| end.offset().get())
                        .map_err(|_| ()),
                )
            })
            .collect()
    }
}

#[test]
fn pending_submissions_share_one_sync_and_complete_in_order() {
    let mut test = Test::new();
    let before = test.disk.sync_calls().len();
    for log in [0, 1, 0, 0, 1] {
        test.append(log, 50);
    }

    settle(&test.disk);
    assert_eq!(
        test.disk.sync_calls()[before..],
        [2],
        "two files, once each, for five submissions"
    );
    assert_eq!(
        test.heard(),
        [(0, Ok(1)), (1, Ok(1)), (2, Ok(2)), (3, Ok(3)), (4, Ok(2))]
    );
    assert_eq!(test.points.get("a-0"), Offset(3));
    test.disk.power_loss_losing_all();
    let (log, _) = crate::support::open(&test.disk.mount(), "a-0").unwrap();
    assert_eq!(log.log_end_offset().offset(), Offset(3));
}

#[test]
fn the_next_group_accumulates_during_a_sync() {
    let mut test = Test::new();
    let before = test.disk.sync_calls().len();
    test.append(0, 50);
    begin_sync(&test.disk);
    test.append(0, 50);
    test.append(1, 50);
    assert!(test.heard().is_empty());
    settle(&test.disk);
    assert_eq!(test.disk.sync_calls()[before..], [1, 2]);
    assert_eq!(test.heard().len(), 3);
}

#[test]
fn the_directory_of_a_new_segment_is_synced_before_its_records_count_as_durable() {
    // KAFKA-3968
    let mut test = Test::new();
    let before = test.disk.synced_dirs().len();

    for _ in 0..4 {
        test.append(0, 900);
        settle(&test.disk);
    }

    assert!(test.logs[0].segment_bases().len() > 1);
    let synced = &test.disk.synced_dirs()[before..];
    assert_eq!(
        synced,
        ["a-0", "a-0"],
        "once for the leader epoch checkpoint, once for the segment"
    );
    test.disk.power_loss_losing_all();
    let (log, _) = crate::support::open(&test.disk.mount(), "a-0").unwrap();
    assert_eq!(log.log_end_offset().offset(), Offset(4));
}

#[test]
fn after_a_failed_sync_every_commit_fails_without_a_retry() {
    let mut test = Test::new();
    test.append(0, 50);
    settle(&test.disk);
    test.append(0, 50);
    test.append(1, 50);
    test.disk.fail_in(0);
    settle(&test.disk);

    let calls = test.disk.sync_calls().len();
    test.append(1, 50);
    settle(&test.disk);
    assert_eq!(
        test.heard(),
        [(0, Ok(1)), (1, Err(())), (2, Err(())), (3, Err(()))]
    );
    assert_eq!(
        test.disk.sync_calls().len(),
        calls,
        "a failed sync is not retried"
    );
    assert_eq!(test.points.get("a-0"), Offset(1));
    block_on(test.logs[0].append(vec![batch(9, 1, 50, 1000)], LeaderEpoch(0), Timestamp(0)))
        .unwrap();

    let work = test.logs[0].take_unsynced().unwrap();
    test.disk.node.resume();
    let error = block_on(test.committer.commit(work));
    assert!(error.unwrap_err().to_string().contains("fenced"));
}

#[test]
fn the_task_finishes_its_work_and_ends_with_the_last_handle() {
    let mut test = Test::new();
    test.append(0, 50);
    let other = test.committer.clone();
    let Test {
        disk,
        committer,
        heard,
        ..
    } = test;
    drop(committer);
    settle(&disk);
    assert_eq!((heard.lock().unwrap().len(), disk.tasks()), (1, 1));
    drop(other);
    settle(&disk);
    assert_eq!(disk.tasks(), 0);
}
