//! Crashes at any poll, with or without power loss, again and again. Committed records stay in
//! order at their offsets, epochs rise, offset and epoch together identify one record, and no disk
//! error causes a panic. The appends are random; a ledger outside the node remembers what it
//! promised.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use crate::support::{config, formatted, name, record, replay, start, start_with};
use milena_metalog::{MetaEvent, MetaLog, MetaLogError, MetaSubscription};
use milena_types::{LeaderEpoch, Offset};
use milena_world::{CrashDisk, block_on};

/// What the node has promised.
#[derive(Default)]
struct Ledger {
    committed: BTreeMap<Offset, String>,
    /// All records seen so far.
    records: BTreeMap<(Offset, LeaderEpoch), String>,
    epoch: LeaderEpoch,
    watermark: Offset,
    lost: u64,
}

impl Ledger {
    fn add(&mut self, offset: Offset, epoch: LeaderEpoch, name: &str) {
        let before = self
            .records
            .entry((offset, epoch))
            .or_insert_with(|| name.to_owned());
        assert_eq!(
            before, name,
            "two records have offset {offset} and epoch {epoch}"
        );
    }
}

/// Runs one process: leads, appends, waits for some commits, and reads.
async fn live(metalog: MetaLog, ledger: Arc<Mutex<Ledger>>, incarnation: u64) {
    let leadership = metalog.until_leader().await.unwrap();
    {
        let mut ledger = ledger.lock().unwrap();
        assert!(
            leadership.epoch > ledger.epoch,
            "a node led twice in one epoch: {leadership}"
        );
        ledger.epoch = leadership.epoch;
    }

    let mut tail = metalog.subscribe(Offset::ZERO);
    for i in 0..40 {
        let names: Vec<String> = (0..1 + i % 3)
            .map(|j| format!("{incarnation}.{i}.{j}"))
            .collect();
        let records = names.iter().map(|name| record(name)).collect();
        let last = metalog.append(leadership.epoch, records).await.unwrap();
        let base = Offset(last.get() + 1 - names.len() as i64);
        {
            let mut ledger = ledger.lock().unwrap();
            for (i, name) in names.iter().enumerate() {
                ledger.add(base.plus(i as i64), leadership.epoch, name);
            }
        }

        if i % 4 == 0 {
            metalog.committed_to(last).await.unwrap();
            let mut ledger = ledger.lock().unwrap();
            ledger.watermark = ledger.watermark.max(last.next());
        }

        if i % 7 == 0 {
            follow(&mut tail, &ledger).await;
        }
    }
}

/// Reads one event.
async fn follow(tail: &mut MetaSubscription, ledger: &Arc<Mutex<Ledger>>) {
    if let MetaEvent::Committed {
        base_offset,
        epoch,
        records,
        ..
    } = tail.next().await.unwrap()
    {
        let mut ledger = ledger.lock().unwrap();
        for (i, record) in records.iter().enumerate() {
            let offset = base_offset.plus(i as i64);
            ledger.add(offset, epoch, &name(record));
            let before = ledger
                .committed
                .entry(offset)
                .or_insert_with(|| name(record));
            assert_eq!(*before, name(record), "a committed record changed");
        }
    }
}

fn check(disk: &CrashDisk, ledger: &Arc<Mutex<Ledger>>) {
    block_on(async {
        let metalog = start(disk).await;
        let leadership = metalog.until_leader().await.unwrap();

        let mut all = metalog.subscribe(Offset::ZERO);
        let mut seen = BTreeMap::new();
        loop {
            match all.next().await.unwrap() {
                MetaEvent::Leadership(now) if now == leadership => break,
                MetaEvent::Leadership(_) => {}
                MetaEvent::Snapshot { .. } => panic!("no snapshot was taken"),
                MetaEvent::Committed {
                    base_offset,
                    epoch,
                    records,
                    ..
                } => {
                    for (i, record) in records.iter().enumerate() {
                        let offset = base_offset.plus(i as i64);
                        ledger.lock().unwrap().add(offset, epoch, &name(record));
                        assert_eq!(
                            seen.insert(offset, name(record)),
                            None,
                            "{offset} was repeated"
                        );
                    }
                }
            }
        }

        let mut ledger = ledger.lock().unwrap();
        assert!(leadership.epoch > ledger.epoch);
        ledger.epoch = leadership.epoch;
        let watermark = metalog.high_watermark().unwrap().offset();
        assert!(watermark >= ledger.watermark, "the high watermark fell");
        ledger.watermark = watermark;
        for (offset, name) in &ledger.committed {
            assert_eq!(seen.get(offset), Some(name), "committed at {offset}");
        }

        let lost = ledger
            .records
            .iter()
            .filter(|((offset, _), name)| seen.get(offset) != Some(name))
            .count();
        ledger.lost = lost as u64;
        ledger.committed.extend(seen);
    });

    disk.kill();
}

#[test]
fn a_crash_at_any_poll_breaks_no_promise() {
    let mut lost = 0;
    let mut kept = 0;
    for seed in 0..150 {
        let disk = formatted(seed);
        let ledger = Arc::new(Mutex::new(Ledger::default()));

        for incarnation in 0..6 {
            let polls = 37 * (seed + 1) * (incarnation + 3) % 1500;
            let shared = ledger.clone();
            disk.world.kill_within(polls, async {
                live(start(&disk).await, shared, incarnation).await
            });

            match (seed + incarnation) % 4 {
                0 => {} // the page cache survives
                1 => disk.power_loss_losing_all(),
                _ => disk.power_loss(),
            }
            check(&disk, &ledger);
        }

        let ledger = ledger.lock().unwrap();
        lost += ledger.lost;
        kept += ledger.committed.len();
    }

    assert!(
        lost > 100 && kept > 10_000,
        "the test is too weak: {lost} records lost, {kept} kept"
    );
}

#[test]
fn a_crash_during_startup_never_repeats_an_epoch() {
    let mut led = 0;
    for polls in 0..160 {
        let disk = formatted(polls);
        let ledger = Arc::new(Mutex::new(Ledger::default()));

        for incarnation in 0..3 {
            let before = ledger.lock().unwrap().epoch;
            let shared = ledger.clone();
            disk.world.kill_within(polls, async {
                live(start(&disk).await, shared, incarnation).await
            });
            disk.power_loss_losing_all();
            led += u64::from(ledger.lock().unwrap().epoch > before);
        }

        check(&disk, &ledger);
    }

    assert!(led > 100, "the test is too weak: led {led} times");
}

#[test]
fn an_unsynced_append_may_be_lost_and_is_not_exposed() {
    let disk = formatted(9);
    block_on(async {
        let metalog = start(&disk).await;
        metalog.until_leader().await.unwrap();
        let last = metalog
            .append(LeaderEpoch(1), vec![record("kept")])
            .await
            .unwrap();
        metalog.committed_to(last).await.unwrap();
        metalog
            .append(LeaderEpoch(1), vec![record("lost")])
            .await
            .unwrap();
        assert!(metalog.high_watermark().unwrap().offset() <= Offset(5));
    });

    disk.power_loss_losing_all();
    block_on(async {
        let metalog = start(&disk).await;
        let epoch = metalog.until_leader().await.unwrap().epoch;
        assert_eq!(epoch, LeaderEpoch(2));
        let last = metalog.append(epoch, vec![record("next")]).await.unwrap();
        let seen = replay(&mut metalog.subscribe(Offset::ZERO), last).await;
        let names: Vec<&str> = seen.iter().map(|(_, name)| name.as_str()).collect();
        assert!(
            names == ["kept", "next"] || names == ["kept", "lost", "next"],
            "{names:?}"
        );
    });
}

#[test]
fn after_a_disk_error_the_log_reports_it_and_promises_nothing() {
    let mut runs = (0, 0);
    for failing in 0..220 {
        let disk = formatted(failing);
        disk.fail_in(failing);

        let promised = Arc::new(Mutex::new(Vec::new()));
        let shared = promised.clone();
        let cause: Option<MetaLogError> = block_on(async {
            let metalog = match start_with(&disk, config()).await {
                Ok(metalog) => metalog,
                Err(cause) => return Some(cause),
            };

            for i in 0..80 {
                let name = format!("n{i}");
                let Ok(leadership) = metalog.until_leader().await else {
                    return Some(metalog.failed().await);
                };
                let Ok(last) = metalog.append(leadership.epoch, vec![record(&name)]).await else {
                    return Some(metalog.failed().await);
                };

                if metalog.committed_to(last).await.is_err() {
                    let cause = metalog.failed().await;
                    assert!(
                        metalog
                            .append(leadership.epoch, vec![record("late")])
                            .await
                            .is_err()
                    );
                    assert_eq!(metalog.subscribe(Offset::ZERO).next().await, None);
                    assert_eq!(metalog.shutdown().await, Err(cause.clone()));
                    assert!(!metalog.leadership().is_self);
                    return Some(cause);
                }

                shared.lock().unwrap().push((last, name));
            }

            None
        });

        let failures = disk.heal();
        assert_eq!(cause.is_some(), failures > 0, "{cause:?}");

        match cause {
            Some(cause) => {
                runs.0 += 1;
                assert!(
                    cause.to_string().contains("disk") || cause.to_string().contains("Restore"),
                    "{cause}"
                );
            }
            None => runs.1 += 1,
        }

        disk.power_loss();
        block_on(async {
            let metalog = start(&disk).await;
            metalog.until_leader().await.unwrap();

            let promised = promised.lock().unwrap().clone();
            if let Some((last, _)) = promised.last() {
                let seen = replay(&mut metalog.subscribe(Offset::ZERO), *last).await;
                assert_eq!(seen[..], promised[..]);
            }
        });
    }

    assert!(
        runs.0 > 100,
        "the test is too weak: {} runs with a failure, {} without",
        runs.0,
        runs.1
    );
}
