//! Tests of a data directory that was upgraded from old Kafka versions: segments with messages of
//! formats v0 and v1, written by Kafka's own classes, before segments of format v2. Such a log
//! opens, and reads return the old messages unchanged: Kafka has not converted them since 4.0
//! (KIP-724), and all its clients can read them.
#![allow(
    clippy::disallowed_methods,
    reason = "reads files that Java has written"
)]

use crate::support::{DIR, SMALL, batch, off_lane, raw, runtime};
use milena_batch::{Batch, Limits, Record, StoredBatch};
use milena_log::clean::{CleanRules, KeyMemory, KeySecret, TaskContext, Throttle};
use milena_log::names::join;
use milena_log::{Log, LogConfig, RecoveryReport};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_world::{CrashDisk, block_on};

const ROOMY: LogConfig = LogConfig {
    segment_bytes: 1 << 20,
    ..SMALL
};
/// The timestamp and the offsets of the sample data.
const TIME: i64 = 1_700_000_000_000;
const FIRST: i64 = 100;
const COUNT: i64 = 50;

fn golden(name: &str) -> Vec<u8> {
    let path = format!(
        "{}/../../protocol/batch/tests/golden/java-{name}.bin",
        env!("CARGO_MANIFEST_DIR")
    );
    std::fs::read(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// A log with one old segment of the sample and one of format v2 after it.
fn upgraded(name: &str) -> CrashDisk {
    let disk = CrashDisk::new(5);
    let mounted = disk.mount();
    drop(crate::support::create(&mounted, DIR).expect("an empty log"));
    disk.plant(&join(DIR, "00000000000000000000.log"), &raw(1, 100, 0, 0));
    disk.plant(&join(DIR, "00000000000000000100.log"), &golden(name));
    disk.plant(&join(DIR, "00000000000000000150.log"), &raw(2, 3, 150, 2));
    disk
}

fn open(disk: &CrashDisk) -> (Log, RecoveryReport) {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).expect("no recovery points");
    block_on(Log::open_with(&mounted, &points, DIR, ROOMY, Timestamp(0))).expect("it opens")
}

#[test]
fn segments_of_every_old_format_are_opened_and_read_unchanged() {
    for name in [
        "v0-none",
        "v0-gzip",
        "v0-snappy",
        "v0-lz4",
        "v1-none",
        "v1-gzip",
        "v1-snappy",
        "v1-lz4",
    ] {
        let (mut log, report) = open(&upgraded(name));
        let view = log.view();
        assert_eq!(
            view.log_end_offset.offset(),
            Offset(153),
            "{name}: {report:?}"
        );

        let read = |from: i64| {
            block_on(view.read(Offset(from), 1 << 20, Offset(153), true)).expect("a slice")
        };
        let bytes = golden(name);
        assert_eq!(
            block_on(read(FIRST).bytes()).expect("bytes"),
            bytes,
            "{name}: from its first offset"
        );

        let middle = block_on(read(FIRST + COUNT / 2).bytes()).expect("bytes");
        assert!(
            bytes.ends_with(&middle) && !middle.is_empty(),
            "{name}: complete messages from the middle on"
        );
        assert_eq!(
            middle.len() == bytes.len(),
            !name.ends_with("none"),
            "{name}: a wrapper is always returned completely"
        );

        let next = vec![batch(3, 2, 20, TIME)];
        block_on(log.append(next, LeaderEpoch(3), Timestamp(TIME))).expect("an append");
        assert_eq!(log.view().log_end_offset.offset(), Offset(155), "{name}");
    }
}

#[test]
fn timestamp_lookups_work_for_v1_and_skip_v0() {
    let of = |name: &str, at: i64| {
        let (log, _) = open(&upgraded(name));
        let found = block_on(log.view().offset_for_timestamp(
            &off_lane(),
            Timestamp(at),
            Offset(153),
        ))
        .expect("a search");
        found.map(|(at, offset, _)| (at.get(), offset.get()))
    };

    for name in ["v1-none", "v1-gzip"] {
        // timestamps in the sample are TIME + (37 * index) % 11 - 5, which is TIME + 5 at index 8
        assert_eq!(of(name, TIME + 5), Some((TIME + 5, FIRST + 8)), "{name}");
    }

    assert_eq!(
        of("v1-gzip-append-time", TIME + 500),
        Some((TIME + 500, FIRST))
    );
    assert_eq!(of("v0-gzip", TIME), None, "format v0 has no timestamps");
}

/// Like `upgraded`, but opened and closed cleanly.
fn closed(name: &str) -> CrashDisk {
    let disk = upgraded(name);
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).expect("no recovery points");
    block_on(async {
        let (mut log, _) = Log::open_with(&mounted, &points, DIR, ROOMY, Timestamp(0))
            .await
            .expect("it opens");
        log.append(vec![batch(3, 2, 20, TIME)], LeaderEpoch(3), Timestamp(TIME))
            .await
            .expect("an append");
        log.close().await.expect("it closes");
        points.flush().await.expect("recovery points");
    });

    disk.power_loss();
    disk
}

#[test]
fn a_cleanly_closed_log_is_opened_without_reading_it() {
    for name in ["v0-none", "v0-gzip", "v1-none", "v1-gzip", "v1-lz4"] {
        let disk = closed(name);
        let (log, report) = open(&disk);
        assert_eq!(report.log_end_offset.offset(), Offset(155), "{name}");
        assert_eq!(report.segments_adopted, 3, "{name}: {report:?}");
        assert!(
            report.bytes_scanned < 200,
            "{name}: only the active segment was read: {report:?}"
        );

        let slice =
            block_on(log.view().read(Offset(FIRST), 1 << 20, Offset(155), true)).expect("a slice");
        assert_eq!(
            block_on(slice.bytes()).expect("bytes"),
            golden(name),
            "{name}"
        );

        // also without the index, from the messages
        disk.vanish(&join(DIR, "00000000000000000100.index"));
        let (_, report) = open(&disk);
        assert_eq!(report.log_end_offset.offset(), Offset(155), "{name}");
        assert_eq!(
            (report.segments_adopted, report.indexes_rebuilt),
            (1, 1),
            "{name}: {report:?}"
        );
    }
}

#[test]
fn an_incomplete_old_message_is_truncated_and_new_records_have_the_new_format() {
    for (name, whole) in [
        ("v0-none", COUNT - 1),
        ("v1-none", COUNT - 1),
        ("v0-gzip", 0),
        ("v1-gzip", 0),
    ] {
        let disk = upgraded(name);
        disk.vanish(&join(DIR, "00000000000000000150.log"));
        let bytes = golden(name);
        disk.plant(
            &join(DIR, "00000000000000000100.log"),
            &bytes[..bytes.len() - 3],
        );

        let (mut log, report) = open(&disk);
        let end = FIRST + whole;
        assert_eq!(
            report.log_end_offset.offset(),
            Offset(end),
            "{name}: {report:?}"
        );
        assert!(
            report.cut_reason.is_some() && report.bytes_cut > 0,
            "{name}: {report:?}"
        );

        let next = vec![batch(3, 2, 20, TIME)];
        block_on(log.append(next, LeaderEpoch(3), Timestamp(TIME))).expect("an append");
        drop(log);
        let (log, report) = open(&disk);
        assert_eq!(
            (report.log_end_offset.offset(), report.bytes_cut),
            (Offset(end + 2), 0),
            "{name}"
        );

        let slice = block_on(log.view().read(Offset(end), 1 << 20, Offset(end + 2), true))
            .expect("a slice");
        assert_eq!(
            block_on(slice.bytes()).expect("bytes")[16],
            2,
            "{name}: new records have format v2"
        );
    }
}

#[test]
fn a_corrupted_old_message_above_the_recovery_point_is_truncated() {
    for name in ["v0-none", "v0-gzip", "v1-none", "v1-snappy"] {
        let disk = upgraded(name);
        disk.vanish(&join(DIR, "00000000000000000150.log"));
        disk.tamper(&join(DIR, "00000000000000000100.log"), |bytes| {
            *bytes.last_mut().expect("bytes") ^= 1
        });

        let (_, report) = open(&disk);
        let reason = report.cut_reason.expect("the log was truncated");
        assert!(
            reason.to_lowercase().contains("crc") || reason.contains("checksum"),
            "{name}: {reason}"
        );
    }
}

#[test]
fn a_batch_without_a_leader_epoch_does_not_hide_that_the_epoch_falls() {
    for (epochs, end) in [([2, -1, 2], 3), ([2, -1, 1], 2), ([-1, 2, 1], 2)] {
        let disk = CrashDisk::new(5);
        drop(crate::support::create(&disk.mount(), DIR).expect("an empty log"));
        let mut segment = Vec::new();
        for (offset, epoch) in (0..).zip(epochs) {
            segment.extend(raw(1, 1, offset, epoch));
        }
        disk.plant(&join(DIR, "00000000000000000000.log"), &segment);

        let (log, _) = open(&disk);
        assert_eq!(log.log_end_offset().offset(), Offset(end), "{epochs:?}");
    }
}

#[test]
fn compaction_converts_old_messages_also_behind_batches_with_a_leader_epoch() {
    for name in ["v0-none", "v0-lz4", "v1-none", "v1-gzip"] {
        let disk = upgraded(name);
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).expect("no recovery points");
        let config = LogConfig {
            compacted: true,
            ..ROOMY
        };
        let (mut log, _) = block_on(Log::open_with(&mounted, &points, DIR, config, Timestamp(0)))
            .expect("it opens");
        let rules = CleanRules {
            min_dirty_ratio: 0.0,
            min_lag_ms: 0,
            max_lag_ms: i64::MAX,
            delete_retention_ms: 0,
        };
        let runtime = runtime();
        let throttle = Throttle::new(&runtime, f64::MAX);
        let context = TaskContext {
            runtime: &runtime,
            throttle: &throttle,
            is_stopped: &|| false,
        };
        let memory = KeyMemory {
            bytes: 1 << 16,
            load_factor: 0.9,
            secret: KeySecret([1, 2]),
        };
        let end = Offset(153);
        let dirt = log.dirty_section(None, end, &rules, Timestamp(TIME));
        let mut cleaning = log.begin_cleaning(dirt, end, rules, Timestamp(TIME));
        block_on(cleaning.prepare(&context, memory)).unwrap();
        while let Some(new) = block_on(cleaning.next_group(&context)).unwrap() {
            block_on(log.swap_in(new)).unwrap();
        }
        drop((cleaning, log));

        // Without its index, the segment is checked batch by batch.
        disk.vanish(&join(DIR, "00000000000000000000.index"));
        let (log, _) =
            block_on(Log::open_with(&mounted, &points, DIR, config, Timestamp(0))).unwrap();
        assert_eq!(log.log_end_offset().offset(), end, "{name}");

        let slice = block_on(
            log.view()
                .read(Offset(FIRST), 1 << 20, Offset(FIRST + COUNT), true),
        );
        let mut bytes = block_on(slice.unwrap().bytes()).unwrap();
        let mut kept = Vec::new();
        while let Some(batch) = Batch::split_first(&mut bytes).expect("format v2") {
            kept.extend(
                batch
                    .records(&Limits::default())
                    .unwrap()
                    .map(Result::unwrap),
            );
        }
        assert_eq!(kept, newest_of_each_key(name), "{name}");
    }
}

fn newest_of_each_key(name: &str) -> Vec<Record> {
    let mut bytes = golden(name).into();
    let mut newest: Vec<Record> = Vec::new();
    while let Some(StoredBatch::Legacy(message)) = StoredBatch::split_first(&mut bytes).unwrap() {
        for record in message
            .records(&Limits::default())
            .unwrap()
            .map(Result::unwrap)
        {
            newest.retain(|earlier| earlier.key != record.key);
            newest.push(record);
        }
    }

    newest.retain(|record| record.key.is_some());
    newest
}
