//! Snapshots of the metadata (KIP-630): a reader that starts with one knows the same as a reader of
//! the whole log, through crashes at any operation, on a single node and on a follower that fetched
//! the snapshot.

use std::time::Duration;

use crate::support::state::{Facts, KEYS, Reader, Truth, follow, frequent_snapshots, put};
use crate::support::{formatted, start_with};
use milena_metalog::MetaLog;
use milena_types::Offset;
use milena_world::{CrashDisk, block_on};

/// Appends the values `from..to` and waits until each is committed.
async fn write(metalog: MetaLog, truth: Truth, from: u64, to: u64) {
    let leadership = metalog.until_leader().await.unwrap();
    for value in from..to {
        let key = format!("key{}", value % KEYS);
        let Ok(last) = metalog
            .append(leadership.epoch, vec![put(&key, value)])
            .await
        else {
            return;
        };

        if metalog.committed_to(last).await.is_ok() {
            truth.acknowledge(&key, value);
        }
    }
}

/// Waits until `reader` has read all committed records.
async fn caught_up(disk: &CrashDisk, metalog: &MetaLog, reader: &Reader) -> Facts {
    loop {
        let committed = metalog
            .high_watermark()
            .map_or(Offset::ZERO, |watermark| watermark.offset());
        let (end, facts) = reader.known();
        if committed > Offset::ZERO && end >= committed {
            return facts;
        }
        disk.runtime().sleep(Duration::from_millis(5)).await;
    }
}

fn snapshots_on(disk: &CrashDisk) -> Vec<String> {
    let all = disk.paths().into_iter();
    all.filter(|path| path.ends_with(".checkpoint") && !path.contains("-0000000000.check"))
        .collect()
}

#[test]
fn snapshots_bound_the_log_and_replace_it_for_new_readers() {
    let disk = formatted(7);
    let truth = Truth::default();
    let metalog = block_on(start_with(&disk, frequent_snapshots())).unwrap();
    let reader = follow(&disk, &metalog, &truth);
    block_on(write(metalog.clone(), truth.clone(), 0, 200));

    let before = block_on(caught_up(&disk, &metalog, &reader));
    block_on(disk.runtime().sleep(Duration::from_secs(1)));
    let newest = metalog.newest_snapshot().expect("snapshots were taken");
    let start = metalog.log_start_offset();
    assert!(
        start > Offset(100) && start <= newest.end,
        "{start} {newest:?}"
    );

    let segments: Vec<String> = disk
        .paths()
        .into_iter()
        .filter(|path| path.ends_with(".log"))
        .collect();
    assert!(segments.len() <= 4, "{segments:?}");
    assert!(snapshots_on(&disk).len() <= 3, "{:?}", snapshots_on(&disk));

    // a new reader starts with a snapshot
    let second = follow(&disk, &metalog, &truth);
    assert_eq!(block_on(caught_up(&disk, &metalog, &second)), before);
    assert_eq!(truth.compared(), 1);
    block_on(metalog.shutdown()).unwrap();
    disk.kill();

    let metalog = block_on(start_with(&disk, frequent_snapshots())).unwrap();
    assert_eq!(metalog.log_start_offset(), start);
    let reader = follow(&disk, &metalog, &truth);
    block_on(write(metalog.clone(), truth.clone(), 200, 210));

    let after = block_on(caught_up(&disk, &metalog, &reader));
    assert_eq!(truth.compared(), 2);
    assert_eq!(after.values().max(), Some(&209));
    assert_eq!(after, truth.state_at(reader.known().0));
}

#[test]
fn snapshot_and_log_match_the_full_history_after_any_crash() {
    let mut crashes = 0;
    let mut compared = 0;
    for seed in 0..60u64 {
        let disk = formatted(1000 + seed);
        let truth = Truth::default();

        let mut written = 0;
        for round in 0..5u64 {
            let metalog = block_on(start_with(&disk, frequent_snapshots())).unwrap();
            let reader = follow(&disk, &metalog, &truth);
            let writing = write(metalog.clone(), truth.clone(), written, written + 60);
            disk.world
                .kill_within(150 + 37 * ((seed * 7 + round * 3) % 40), writing);
            written += 60;
            drop(reader);
            disk.power_loss();
            crashes += 1;
        }

        let metalog = block_on(start_with(&disk, frequent_snapshots())).unwrap();
        let reader = follow(&disk, &metalog, &truth);
        block_on(metalog.until_leader()).unwrap();
        let state = block_on(caught_up(&disk, &metalog, &reader));
        assert_eq!(state, truth.state_at(reader.known().0), "seed {seed}");

        for (key, value) in &truth.0.lock().unwrap().acknowledged {
            assert!(
                state.get(key).is_some_and(|now| now >= value),
                "seed {seed}: {key}={value} was acknowledged"
            );
        }

        // a snapshot may still be in progress
        block_on(disk.runtime().sleep(Duration::from_secs(1)));
        let unfinished: Vec<String> = disk
            .paths()
            .into_iter()
            .filter(|path| path.ends_with(".part"))
            .collect();
        assert_eq!(unfinished, Vec::<String>::new(), "seed {seed}");
        compared += truth.compared();
    }

    assert!(
        crashes == 300 && compared > 60,
        "the test is too weak: {compared} snapshots were read after {crashes} crashes"
    );
}

#[test]
fn a_corrupted_snapshot_is_skipped_only_if_the_log_covers_it() {
    for (retention_bytes, is_covered) in [(None, true), (Some(1), false)] {
        let disk = formatted(3);
        let truth = Truth::default();
        let mut config = frequent_snapshots();
        config.snapshots.retention_bytes = retention_bytes;

        let metalog = block_on(start_with(&disk, config.clone())).unwrap();
        let reader = follow(&disk, &metalog, &truth);
        block_on(write(metalog.clone(), truth.clone(), 0, 60));
        let before = block_on(caught_up(&disk, &metalog, &reader));
        block_on(disk.runtime().sleep(Duration::from_secs(1)));
        block_on(metalog.shutdown()).unwrap();
        disk.kill();
        for path in snapshots_on(&disk) {
            disk.tamper(&path, |bytes| *bytes.last_mut().unwrap() ^= 1);
        }

        match block_on(start_with(&disk, config)) {
            Ok(metalog) => {
                assert!(is_covered);
                let reader = follow(&disk, &metalog, &truth);
                assert_eq!(block_on(caught_up(&disk, &metalog, &reader)), before);
                assert_eq!(truth.compared(), 0, "the whole log was read");
            }
            Err(error) => {
                assert!(!is_covered, "{error}");
                assert!(
                    error
                        .to_string()
                        .contains("no snapshot of the earlier records can be read"),
                    "{error}"
                );
            }
        }
    }
}
