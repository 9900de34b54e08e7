//! Operators that emit much at once read their stores in pages, from stores that make them wait.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use milena_streams_core::*;

use crate::support::{block_on, ms, process, record, send, stream, table, task, topology};

const KEYS: usize = 700;

/// Gives `KEYS` keys one record each, and then lets time jump. Each key must have one result, in
/// small portions.
fn each_key_leaves_once(build: fn(&Builder)) {
    let (mut task, probe) = task(
        &topology(build),
        TaskOptions {
            output_bytes: 2000,
            ..TaskOptions::default()
        },
    );
    (0..KEYS).for_each(|key| process(&mut task, 0, record(&key.to_string(), "v", 100)).unwrap());
    assert_eq!(task.drain().count(), 0);
    probe.scanned.store(0, Ordering::Relaxed);
    process(&mut task, 0, record("last", "v", 1 << 50)).unwrap();
    assert!(task.is_busy() && probe.scanned.load(Ordering::Relaxed) < KEYS / 2);

    let mut keys = Vec::new();
    while task.is_busy() {
        assert!(task.drain().map(|output| keys.push(output.key)).count() < 20);
        block_on(task.resume()).unwrap();
    }

    keys.extend(task.drain().map(|output| output.key));
    assert_eq!((keys.len(), BTreeSet::from_iter(&keys).len()), (KEYS, KEYS));
}

fn closing<W: Windowing<Key<String> = Windowed<String>>>(builder: &Builder, windows: W) {
    stream(builder, "a")
        .group_by_key()
        .windowed_by(windows)
        .emit_on_close()
        .count("n")
        .to_stream()
        .to("out");
}

#[test]
fn closed_windows_are_emitted_however_far_time_jumps() {
    each_key_leaves_once(|b| closing(b, TimeWindows::tumbling(ms(10))));
    each_key_leaves_once(|b| closing(b, SlidingWindows::of(ms(10))));
    each_key_leaves_once(|b| closing(b, SessionWindows::with_gap(ms(10))));
}

#[test]
fn buffered_updates_and_unjoined_records_are_all_emitted() {
    each_key_leaves_once(|b| {
        table(b, "a")
            .suppress_for(ms(10), "held")
            .to_stream()
            .to("out")
    });
    each_key_leaves_once(|b| {
        stream(b, "a")
            .left_join(&stream(b, "b"), JoinWindows::of(ms(10)), |_, _| 1)
            .to("out")
    });
    each_key_leaves_once(|b| {
        stream(b, "a")
            .outer_join(&stream(b, "b"), JoinWindows::of(ms(10)), |_, _| 1)
            .to("out")
    });
}

#[test]
fn a_large_buffer_is_restored() {
    let mut driver = TestDriver::new(&topology(|b| {
        table(b, "a")
            .suppress_for(ms(10), "held")
            .to_stream()
            .to("out")
    }));
    (0..KEYS).for_each(|key| send(&mut driver, "a", &key.to_string(), "v", 1));
    driver.restart().unwrap();
    send(&mut driver, "a", "last", "v", 11);
    assert_eq!(driver.read_raw("out").len(), KEYS);
}

#[test]
fn one_key_joins_any_number_of_records() {
    let mut driver = TestDriver::new(&topology(|b| {
        let a = stream(b, "a");
        let right = table(b, "b");
        a.to_table("left")
            .join_on(&right, |_, v| Some(v.clone()), |_, v| v.clone(), "link")
            .to_stream()
            .to("rows");

        let rekeyed = a.select_key(|_, value| value.cloned());
        rekeyed
            .join(&right.to_stream(), JoinWindows::of(ms(10)), |_, v| {
                v.clone()
            })
            .to("pairs");
    }));
    (0..KEYS).for_each(|key| send(&mut driver, "a", &key.to_string(), "foreign", 1));
    send(&mut driver, "a", "other", "foreigm", 1);
    send(&mut driver, "a", "another", "foreigo", 1);
    send(&mut driver, "b", "foreign", "v", 2);

    assert_eq!(
        [
            driver.read_raw("rows").len(),
            driver.read_raw("pairs").len()
        ],
        [KEYS; 2]
    );
}
