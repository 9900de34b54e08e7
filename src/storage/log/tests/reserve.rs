//! Tests of the reserved disk space: it exists from the start, is released once, and is created
//! again when there is space.

use milena_log::{RESERVE, RESERVE_BYTES};
use milena_world::{CrashDisk, block_on};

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
