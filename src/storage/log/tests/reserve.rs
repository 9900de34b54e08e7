//! Tests of the reserved disk space: it exists from the start, is released once, and is created
//! again when there is space.

use crate::support::{DIR, SMALL, batch, commit};
use milena_log::{Log, RESERVE, RESERVE_BYTES};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, DiskEffect, DiskFault, DiskOp, block_on};

#[test]
fn the_reserve_has_real_data_is_released_once_and_created_again() {
    let disk = CrashDisk::new(1);
    let reserve = crate::support::points(&disk.mount())
        .unwrap()
        .reserve()
        .clone();
    assert!(
        !reserve.is_released() && !block_on(reserve.release()),
        "there is nothing to release"
    );
    assert!(block_on(reserve.fill()).unwrap());
    assert_eq!(
        disk.contents(RESERVE).map(|bytes| bytes.len() as u64),
        Some(RESERVE_BYTES)
    );
    assert!(block_on(reserve.release()) && !block_on(reserve.release()));
    assert!(reserve.is_released() && disk.contents(RESERVE).is_none());
    assert!(block_on(reserve.fill()).unwrap() && !reserve.is_released());
    disk.kill();

    let again = crate::support::points(&disk.mount())
        .unwrap()
        .reserve()
        .clone();
    assert!(block_on(again.fill()).unwrap(), "an existing file is used");
}

#[test]
fn the_space_of_a_released_reserve_is_free_at_once() {
    let disk = CrashDisk::new(1);
    let points = crate::support::points(&disk.mount()).unwrap();
    assert!(block_on(points.reserve().fill()).unwrap());
    let used = disk.control.used();

    assert!(block_on(points.reserve().release()));
    assert_eq!(used - disk.control.used(), RESERVE_BYTES);
}

#[test]
fn a_disk_that_is_full_before_the_reserve_is_complete_is_read_only() {
    let disk = CrashDisk::new(1);
    let reserve = crate::support::points(&disk.mount())
        .unwrap()
        .reserve()
        .clone();
    disk.full_in(5);
    assert!(!block_on(reserve.fill()).unwrap());
    assert!(reserve.is_released() && disk.contents(RESERVE).is_none());
    disk.heal();
    assert!(block_on(reserve.fill()).unwrap() && !reserve.is_released());
}

#[test]
fn an_incomplete_reserve_is_created_again() {
    let disk = CrashDisk::new(1);
    disk.plant(RESERVE, b"half");
    let reserve = crate::support::points(&disk.mount())
        .unwrap()
        .reserve()
        .clone();
    assert!(block_on(reserve.fill()).unwrap());
    assert_eq!(
        disk.contents(RESERVE).map(|bytes| bytes.len() as u64),
        Some(RESERVE_BYTES)
    );
}

#[test]
fn a_removal_of_records_that_finds_no_space_releases_the_reserve_and_tries_again() {
    let removals: [fn(&mut Log); 3] = [
        |log| _ = block_on(log.truncate_to(Offset(4))).unwrap(),
        |log| _ = block_on(log.raise_start(Offset(4), Offset(8))).unwrap(),
        |log| block_on(log.restart_at(Offset(50))).unwrap(),
    ];
    for remove in removals {
        let disk = CrashDisk::new(1);
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        let mut log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
        for tag in 0..2 {
            block_on(log.append(vec![batch(tag, 4, 20, 0)], LeaderEpoch(3), Timestamp(0))).unwrap();
        }
        commit(&mut log, &mounted);
        block_on(points.flush()).unwrap();

        assert!(block_on(points.reserve().fill()).unwrap());
        let full = DiskFault::once(DiskOp::Write, DiskEffect::Enospc);
        disk.control.inject(full);
        remove(&mut log);
        assert!(points.reserve().is_released());
    }
}
