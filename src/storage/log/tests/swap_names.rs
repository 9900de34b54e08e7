//! A cleaning is interrupted by a power loss on a file system without a journal, which persists
//! file names in any order. The log must be the old one or the new one, without duplicate records.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::support::{DIR, SMALL, runtime};
use milena_batch::{Batch, BatchBuilder, Compression, Limits};
use milena_log::clean::{CleanError, CleanRules, KeyMemory, KeySecret, TaskContext, Throttle};
use milena_log::{Log, LogConfig};
use milena_runtime::Disk;
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

const CONFIG: LogConfig = LogConfig {
    compacted: true,
    ..SMALL
};
/// Settings for filling the log, so that a cleaning merges several segments.
const SMALLER: LogConfig = LogConfig {
    segment_bytes: 400,
    ..CONFIG
};
const RULES: CleanRules = CleanRules {
    min_dirty_ratio: 0.0,
    min_lag_ms: 0,
    max_lag_ms: i64::MAX,
    delete_retention_ms: 100,
};
/// The number of keys, which the records use in turn. The value is the number of the record.
const KEYS: u8 = 3;
const RECORDS: u8 = 24;

/// A log with several segments, completely synced.
fn filled(disk: &CrashDisk) -> Log {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    block_on(async {
        let mut log = Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALLER)
            .await
            .unwrap();
        for number in 0..RECORDS {
            let mut builder = BatchBuilder::new(Compression::None);
            builder.append(
                Timestamp(1000),
                Some(&[number % KEYS]),
                Some(&[number; 30]),
                &[],
            );

            let batch = Batch::parse(builder.build(Offset::ZERO)).unwrap();
            log.append(vec![batch], LeaderEpoch(1), Timestamp(0))
                .await
                .unwrap();
        }

        log.close().await.unwrap();
        points.flush().await.unwrap();
    });

    open(&mounted)
}

fn open(mounted: &Arc<dyn Disk>) -> Log {
    let points = crate::support::points(mounted).unwrap();
    block_on(Log::open_with(mounted, &points, DIR, CONFIG, Timestamp(0)))
        .unwrap()
        .0
}

fn clean(log: &mut Log) -> Result<(), CleanError> {
    let runtime = runtime();
    let throttle = Throttle::new(&runtime, f64::MAX);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| false,
    };
    let memory = KeyMemory {
        bytes: 1 << 20,
        load_factor: 0.9,
        secret: KeySecret([1, 2]),
    };

    let stable = log.log_end_offset().offset();
    let dirt = log.dirty_section(None, stable, &RULES, Timestamp(1000));
    block_on(async {
        let mut cleaning = log.begin_cleaning(dirt, stable, RULES, Timestamp(1000));
        cleaning.prepare(&context, memory).await?;
        while let Some(new) = cleaning.next_group(&context).await? {
            log.swap_in(new).await?;
        }
        Ok(())
    })
}

/// The number in each record, by offset. Fails if an offset occurs twice.
fn records(log: &Log) -> BTreeMap<Offset, u8> {
    let view = log.view();
    let end = log.log_end_offset().offset();
    let mut from = Offset::ZERO;
    let mut records = BTreeMap::new();
    while from < end {
        let slice = block_on(view.read(from, usize::MAX, end, true)).unwrap();
        let mut bytes = block_on(slice.bytes()).unwrap();
        while let Some(batch) = Batch::split_first(&mut bytes).unwrap() {
            for record in batch.records(&Limits::default()).unwrap() {
                let record = record.unwrap();
                let number = record.value.unwrap()[0];
                assert_eq!(
                    records.insert(record.offset, number),
                    None,
                    "record {number} exists twice"
                );
            }
        }

        from = slice.next_offset;
    }

    records
}

#[test]
fn no_order_of_name_changes_leaves_both_old_and_new_segments() {
    let mut interrupted = 0;
    for step in 0.. {
        for seed in 0..40u64 {
            let disk = CrashDisk::new(seed);
            let mut log = filled(&disk);
            let segments = log.segment_bases().len();
            disk.fail_in(step);
            let cleaned = clean(&mut log);

            if disk.heal() == 0 {
                cleaned.unwrap();
                assert!(
                    interrupted > 500 && log.segment_bases().len() < segments,
                    "{interrupted}"
                );
                return;
            }

            interrupted += 1;
            drop(log);
            disk.power_loss_keeping(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20);
            let found = records(&open(&disk.mount()));

            for key in 0..KEYS {
                let newest = RECORDS - KEYS + key;
                assert_eq!(
                    found.get(&Offset(newest.into())),
                    Some(&newest),
                    "step {step} seed {seed}"
                );
            }

            assert!(
                found
                    .iter()
                    .all(|(offset, number)| offset.get() == i64::from(*number))
            );
        }
    }
}
