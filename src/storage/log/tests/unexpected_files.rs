//! Tests of unexpected files in a log's directory: segments below the log start or after the log
//! end, and files with unknown names. They do not affect the rest of the log, and no data is
//! deleted because of a single corrupted number.

use std::collections::BTreeMap;

use crate::support::{DIR, SMALL, batch};
use milena_log::names::{SegmentFile, join, segment_file};
use milena_log::{Log, LogConfig, LogError, RecoveryReport, Retention};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

const STARTS: &str = "log-start-offset-checkpoint";
const POINTS: &str = "recovery-point-offset-checkpoint";

fn path(base: i64, file: SegmentFile) -> String {
    join(DIR, &segment_file(Offset(base), file))
}

/// A cleanly closed log with eight batches of 4 records, 3 batches per segment (at 0, 12 and 24).
fn closed() -> CrashDisk {
    let disk = CrashDisk::new(1);
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    block_on(async {
        let mut log = Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)
            .await
            .unwrap();
        for n in 0..8 {
            log.append(vec![batch(n, 4, 114, 1000)], LeaderEpoch(3), Timestamp(0))
                .await
                .unwrap();
        }

        log.close().await.unwrap();
        points.flush().await.unwrap();
    });

    disk.power_loss_losing_all();
    disk
}

fn open(disk: &CrashDisk, is_clean: bool) -> Result<(Log, RecoveryReport), LogError> {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted)?;
    if is_clean {
        points.trust_clean_shutdown();
    }
    block_on(Log::open_with(&mounted, &points, DIR, SMALL, Timestamp(0)))
}

fn plant_offset(disk: &CrashDisk, file: &str, offset: i64) {
    disk.plant(file, format!("0\n1\norders 0 {offset}\n").as_bytes());
}

fn bounds(log: &Log) -> (i64, i64) {
    (
        log.log_start_offset().offset().get(),
        log.log_end_offset().offset().get(),
    )
}

/// The number of bytes that a reader gets from `from` to the end of the log.
fn served(log: &Log, from: i64) -> usize {
    let view = log.view();
    let end = log.log_end_offset().offset();
    let mut from = Offset(from);
    let mut bytes = 0;
    while from < end {
        let slice = block_on(view.read(from, 1 << 20, end, true)).unwrap();
        bytes += slice.len;
        from = slice.next_offset;
    }
    bytes
}

fn contents(disk: &CrashDisk) -> BTreeMap<String, Option<Vec<u8>>> {
    disk.paths()
        .into_iter()
        .map(|path| (path.clone(), disk.contents(&path)))
        .collect()
}

#[test]
fn a_cleanly_closed_log_with_a_start_above_its_end_is_not_changed() {
    // one digit of the log start offset is corrupted
    for start in [33, 92, 5_000] {
        let disk = closed();
        plant_offset(&disk, STARTS, start);
        let before = contents(&disk);

        let error = open(&disk, true).unwrap_err();
        assert!(
            matches!(
                error,
                LogError::Damaged {
                    offset: Offset(32),
                    ..
                }
            ),
            "{error}"
        );

        assert!(error.to_string().contains(STARTS), "{error}");
        assert!(contents(&disk) == before, "nothing was changed");
        plant_offset(&disk, STARTS, 12);
        assert_eq!(bounds(&open(&disk, true).unwrap().0), (12, 32));
    }
}

#[test]
fn segments_below_a_start_above_the_log_end_are_set_aside_after_a_crash() {
    let disk = closed();
    plant_offset(&disk, STARTS, 92);
    let before = contents(&disk);
    let (mut log, _) = open(&disk, false).unwrap();
    assert_eq!(bounds(&log), (92, 92));
    block_on(log.append(vec![batch(9, 1, 20, 0)], LeaderEpoch(3), Timestamp(0))).unwrap();
    block_on(log.close()).unwrap();

    for _ in 0..2 {
        disk.power_loss_losing_all();
        for base in [0, 12, 24] {
            let batches = path(base, SegmentFile::Log);
            assert!(
                disk.contents(&format!("{batches}.aside")) == before[&batches],
                "{base}"
            );
            assert!(disk.contents(&batches).is_none());
            assert_eq!(disk.contents(&path(base, SegmentFile::Index)), None);
        }

        assert_eq!(
            bounds(&open(&disk, false).unwrap().0),
            (92, 93),
            "set-aside data is not part of the log"
        );
    }
}

#[test]
fn segments_below_the_start_are_removed_only_if_the_log_is_valid() {
    // an old copy of the log with the current checkpoints
    let disk = closed();
    plant_offset(&disk, STARTS, 5_000);
    plant_offset(&disk, POINTS, 9_000);
    let before = contents(&disk);
    assert!(matches!(
        open(&disk, false).unwrap_err(),
        LogError::Damaged { .. }
    ));
    assert!(contents(&disk) == before, "nothing was changed");

    let disk = closed();
    plant_offset(&disk, STARTS, 14);
    disk.tamper(&path(24, SegmentFile::Log), |bytes| bytes.truncate(100));
    let before = contents(&disk);
    assert!(matches!(
        open(&disk, false).unwrap_err(),
        LogError::Damaged { .. }
    ));
    assert!(contents(&disk) == before, "nothing was changed");
}

/// A kind of damage.
type Harm = fn(&CrashDisk);

#[test]
fn damage_below_the_log_start_does_not_affect_the_log() {
    // interrupted deletions left gaps, and one of the segments is corrupted
    let harms: [(&str, Harm); 4] = [
        ("a gap", |disk| disk.vanish(&path(12, SegmentFile::Log))),
        ("an incomplete one", |disk| {
            disk.tamper(&path(12, SegmentFile::Log), |bytes| bytes.truncate(700))
        }),
        ("a corrupted one", |disk| {
            disk.tamper(&path(0, SegmentFile::Log), |bytes| bytes[3] ^= 64)
        }),
        ("one of an unknown version", |disk| {
            disk.tamper(&path(0, SegmentFile::Log), |bytes| bytes[16] = 9)
        }),
    ];

    for (what, harm) in harms {
        for point in [0, 24, 32] {
            for snapshot in [b"rot".as_slice(), b""] {
                let disk = closed();
                plant_offset(&disk, STARTS, 24);
                plant_offset(&disk, POINTS, point);
                disk.plant(&path(24, SegmentFile::Snapshot), snapshot);
                disk.vanish(&path(0, SegmentFile::Index));
                harm(&disk);

                let (log, report) =
                    open(&disk, false).unwrap_or_else(|error| panic!("{what} {point}: {error}"));
                assert_eq!(
                    (bounds(&log), report.bytes_cut),
                    ((24, 32), 0),
                    "{what} {point}"
                );
                assert_eq!(served(&log, 24), 2 * 553);
                assert!(
                    disk.contents(&path(0, SegmentFile::Log)).is_none(),
                    "{what} {point}"
                );
            }
        }
    }
}

#[test]
fn a_failed_deletion_is_finished_before_the_next_one() {
    let mut finished = 0;
    for step in 0..40 {
        let disk = closed();
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();

        let config = LogConfig {
            retention: Retention {
                delete: true,
                ms: -1,
                bytes: 1700,
            },
            ..SMALL
        };
        let (mut log, _) =
            block_on(Log::open_with(&mounted, &points, DIR, config, Timestamp(0))).unwrap();
        disk.fail_in(step);

        let failed = block_on(log.retain(Offset(32), Timestamp(0)));
        let has_failed = disk.heal() > 0;
        let is_left = disk.contents(&path(0, SegmentFile::Log)).is_some();
        if log.fenced().is_some() {
            continue;
        }

        for n in 0..6 {
            block_on(log.append(vec![batch(n, 4, 114, 1000)], LeaderEpoch(3), Timestamp(0)))
                .unwrap();
        }

        block_on(log.retain(Offset(32), Timestamp(0))).unwrap();
        assert!(
            disk.contents(&path(0, SegmentFile::Log)).is_none(),
            "step {step}: {failed:?}"
        );

        let start = bounds(&log).0;
        assert!(start == 24, "step {step}: {start}");
        finished += u32::from(has_failed && is_left && failed.is_ok());
    }

    assert!(finished > 0);
}

#[test]
fn a_restarted_log_is_valid_even_if_its_old_segments_come_back() {
    for seed in 0..60 {
        let disk = CrashDisk::new(seed);
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        drop(block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap());

        let old: Vec<u8> = (0..5)
            .flat_map(|n| crate::support::raw(n, 4, i64::from(n) * 4, 1).to_vec())
            .collect();
        disk.plant(&path(0, SegmentFile::Log), &old);
        plant_offset(&disk, STARTS, 50);

        // the recovery points are not written
        let (mut log, _) = open(&disk, false).unwrap();
        assert_eq!(bounds(&log), (50, 50));
        block_on(log.append(vec![batch(9, 10, 20, 0)], LeaderEpoch(3), Timestamp(0))).unwrap();

        let work = log.take_unsynced().unwrap();
        let mounted = disk.mount();
        block_on(async {
            for result in mounted.sync_many(&work.files).await {
                result.unwrap();
            }
            for dir in &work.dirs {
                mounted.sync_dir(dir).await.unwrap();
            }
        });

        drop((work, log));

        // the disk brings removed files back
        for comes_back in [false, true] {
            if comes_back {
                disk.plant(&path(0, SegmentFile::Log), &old);
            }
            disk.power_loss();
            let (log, _) = open(&disk, false).unwrap();
            assert_eq!(bounds(&log), (50, 60), "seed {seed} {comes_back}");
        }
    }
}

#[test]
fn segments_after_the_end_are_removed_after_a_crash_and_set_aside_otherwise() {
    let stray = path(9_999, SegmentFile::Log);
    let aside = format!("{stray}.aside");
    let whole = crate::support::raw(1, 3, 9_999, 2).to_vec();
    let mut unknown = whole.clone();
    unknown[16] = 3;

    for (content, is_clean, is_kept) in [
        (whole.as_slice(), false, false),
        (&whole, true, true),
        (&unknown, false, true),
        (&unknown, true, true),
        (&[0; 700], true, false),
        (&[], true, false),
    ] {
        let disk = closed();
        disk.plant(&stray, content);
        let (log, _) = open(&disk, is_clean).unwrap();
        assert_eq!(bounds(&log), (0, 32));
        disk.power_loss_losing_all();
        assert_eq!(disk.contents(&stray), None);
        assert_eq!(disk.contents(&aside).as_deref(), is_kept.then_some(content));

        // another one with the same name does not replace the first
        disk.plant(&stray, content);
        drop(open(&disk, is_clean).unwrap());
        disk.power_loss_losing_all();
        let second = disk.contents(&format!("{stray}.2.aside"));
        assert_eq!(second.as_deref(), is_kept.then_some(content));
    }
}

#[test]
fn an_overlapping_segment_is_set_aside() {
    let disk = closed();
    disk.vanish(POINTS);
    let stray = path(30, SegmentFile::Log);
    let content = crate::support::raw(1, 9, 30, 3).to_vec();
    disk.plant(&stray, &content);

    let (log, _) = open(&disk, false).unwrap();
    assert_eq!(bounds(&log), (0, 32));
    assert_eq!(disk.contents(&format!("{stray}.aside")), Some(content));
}

#[test]
fn a_copy_of_a_segment_at_the_log_end_is_set_aside() {
    for (point, is_clean) in [(0, false), (32, false), (32, true)] {
        let disk = closed();
        plant_offset(&disk, POINTS, point);
        let copy = disk.contents(&path(12, SegmentFile::Log)).unwrap();
        disk.plant(&path(32, SegmentFile::Log), &copy);

        let (log, _) = open(&disk, is_clean).unwrap();
        assert_eq!(bounds(&log), (0, 32), "{point}");
        disk.power_loss_losing_all();
        assert_eq!(
            disk.contents(&format!("{}.aside", path(32, SegmentFile::Log))),
            Some(copy),
            "{point}"
        );
        assert_eq!(bounds(&open(&disk, false).unwrap().0), (0, 32), "{point}");
    }
}

#[test]
fn a_copy_of_a_segment_with_an_overlapping_name_is_set_aside() {
    // 18 is in a rolled segment, and 26 in the active one
    for (base, is_clean) in [(18, false), (18, true), (26, false), (26, true)] {
        let disk = closed();
        let copy = disk.contents(&path(12, SegmentFile::Log)).unwrap();
        disk.plant(&path(base, SegmentFile::Log), &copy);
        let (log, _) = open(&disk, is_clean).unwrap();
        assert_eq!((bounds(&log), served(&log, 0)), ((0, 32), 8 * 553));
        disk.power_loss_losing_all();
        assert_eq!(
            disk.contents(&format!("{}.aside", path(base, SegmentFile::Log))),
            Some(copy)
        );
    }
}

#[test]
fn segments_after_a_gap_are_set_aside_if_there_is_no_recovery_point() {
    let disk = closed();
    disk.vanish(POINTS);
    disk.vanish(&path(12, SegmentFile::Log));
    let last = disk.contents(&path(24, SegmentFile::Log));
    assert_eq!(bounds(&open(&disk, false).unwrap().0), (0, 12));
    assert_eq!(
        disk.contents(&format!("{}.aside", path(24, SegmentFile::Log))),
        last
    );
}

/// No checksum covers a base offset.
#[test]
fn a_segment_with_a_corrupted_first_offset_is_rejected_and_not_emptied() {
    for (is_clean, base) in [(false, 12), (true, 12), (false, 24), (true, 24)] {
        let disk = closed();
        let mut batches = disk.contents(&path(base, SegmentFile::Log)).unwrap();
        batches[..8].copy_from_slice(&0_i64.to_be_bytes());
        disk.plant(&path(base, SegmentFile::Log), &batches);

        // so that the segment is read and not adopted
        disk.vanish(&path(base, SegmentFile::Index));
        let error = open(&disk, is_clean).unwrap_err();
        assert!(
            error.to_string().contains("its first bytes are corrupted"),
            "{error}"
        );
        assert_eq!(disk.contents(&path(base, SegmentFile::Log)), Some(batches));
    }
}

#[test]
fn a_log_whose_only_segment_is_misnamed_is_rejected_and_not_emptied() {
    let disk = closed();
    for file in [POINTS, STARTS] {
        if disk.contents(file).is_some() {
            disk.vanish(file);
        }
    }

    for base in [12, 24] {
        disk.vanish(&path(base, SegmentFile::Log));
    }

    let batches = disk.contents(&path(0, SegmentFile::Log)).unwrap();
    disk.plant(&path(500, SegmentFile::Log), &batches);
    disk.vanish(&path(0, SegmentFile::Log));
    let before = contents(&disk);
    let error = open(&disk, false).unwrap_err();
    assert!(error.to_string().contains("renamed, or copied"), "{error}");
    assert!(contents(&disk) == before, "nothing was changed");
}

/// Opens a log of a compacted topic.
fn open_compacted(disk: &CrashDisk) -> Result<Log, LogError> {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted)?;
    let config = LogConfig {
        compacted: true,
        ..SMALL
    };
    block_on(Log::open_with(&mounted, &points, DIR, config, Timestamp(0))).map(|(log, _)| log)
}

#[test]
fn a_swap_file_that_no_cleaning_made_replaces_nothing() {
    let swap = |base| format!("{}.swap", path(base, SegmentFile::Log));
    let whole = closed();
    let of = |base| whole.contents(&path(base, SegmentFile::Log)).unwrap();
    let foreign = crate::support::raw(77, 3, 0, 2).to_vec();
    let torn = of(0)[..700].to_vec();
    let all: Vec<u8> = [of(0), of(12), of(24)].concat();
    for (what, base, content, said) in [
        ("an empty file", 0, Vec::new(), "has no batches"),
        ("another log's batches", 0, foreign, "is not in the segment"),
        ("the active segment", 24, of(24), "never cleaned"),
        ("all of the log", 0, all, "never cleaned"),
        (
            "no segment there",
            3,
            crate::support::raw(1, 3, 3, 3).to_vec(),
            "no segment at 3",
        ),
        ("incomplete", 0, torn, "is incomplete"),
        ("not a batch", 0, b"x".repeat(90), "is incomplete"),
    ] {
        let disk = closed();
        disk.plant(&swap(base), &content);

        // files of an unfinished cleaning are kept too
        disk.plant(&format!("{}.cleaned", path(12, SegmentFile::Log)), &of(12));
        let before = contents(&disk);
        let error = open_compacted(&disk).map(|_| ()).unwrap_err().to_string();
        assert!(
            error.contains(said) && error.contains("move it away"),
            "{what}: {error}"
        );
        assert!(contents(&disk) == before, "{what}: nothing was changed");
    }
}

#[test]
fn a_swap_in_a_log_that_was_never_compacted_is_rejected() {
    let disk = closed();
    let first = disk.contents(&path(0, SegmentFile::Log)).unwrap();
    disk.plant(
        &format!("{}.swap", path(0, SegmentFile::Log)),
        &first[..553],
    );
    let before = contents(&disk);
    let error = open(&disk, false).unwrap_err().to_string();
    assert!(error.contains("never compacted"), "{error}");
    assert!(contents(&disk) == before, "nothing was changed");

    // in a compacted log, a cleaning of the first two segments may have left the same file
    disk.plant(
        &format!("{}.swap", path(0, SegmentFile::Log)),
        &first[..553],
    );
    let log = open_compacted(&disk).unwrap();
    assert_eq!(bounds(&log), (0, 32));
    assert_eq!(
        disk.contents(&path(0, SegmentFile::Log)).as_deref(),
        Some(&first[..553])
    );
    assert!(
        disk.contents(&path(12, SegmentFile::Log)).is_some(),
        "the swap ends before this segment"
    );
}

#[test]
fn deleted_files_are_removed_only_if_the_log_is_valid() {
    let disk = closed();
    let deleted = format!("{}.deleted", path(0, SegmentFile::Log));
    disk.plant(&deleted, b"deleted data");
    disk.vanish(&path(12, SegmentFile::Log));
    assert!(matches!(
        open(&disk, false).unwrap_err(),
        LogError::Damaged { .. }
    ));
    assert!(disk.contents(&deleted).is_some(), "nothing was changed");
}
