//! While a node is down, its side files of one kind are removed, garbled, or replaced by older
//! versions. A side file is any file without records, and none may cost a record.
//!
//! `side-file` takes only what the node can rebuild, so all guarantees hold. `lost-side-file` also
//! takes what no other file says. Then a partition may stop, but its records must stay.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_log::checkpoint::{decode_offsets, encode_offsets};
use milena_log::names::{
    CLEANER_OFFSETS, HIGH_WATERMARKS, LEADER_EPOCH_CHECKPOINT, LOG_STARTS, META_PROPERTIES,
    PARTITION_METADATA, RECOVERY_POINTS, parent,
};
use milena_world::DiskControl;

use super::POLL_INTERVAL;
use crate::cluster::{CLEAN_SHUTDOWN, Cluster};
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::{Argument, arguments, words};
use crate::plan::{Args, DataLoss, Plan};

/// The longest wait for a clean stop.
const STOP_MAX: Duration = Duration::from_secs(3);

arguments! {
    struct Loss {
        age_us: Duration,
        down_us: Duration,
        file: SideFile,
        how: Harm,
        end: End,
    }
}

words! {
    /// What happens to the files.
    Harm {
        Removed = "removed",
        Old = "old",
        Garbled = "garbled",
    }
}

words! {
    /// How the node goes down.
    End {
        Stop = "stop",
        Kill = "kill",
    }
}

words! {
    /// A kind of side file. Those from `TopicId` on can never be rebuilt.
    SideFile {
        RecoveryPoints = "recovery-points",
        HighWatermarks = "high-watermarks",
        LogStarts = "log-starts",
        CleanerOffsets = "cleaner-offsets",
        CleanShutdown = "clean-shutdown",
        Epochs = "epochs",
        Index = "index",
        TimeIndex = "time-index",
        AllIndexes = "all-indexes",
        Snapshots = "snapshots",
        JournalMarker = "journal-marker",
        TopicId = "topic-id",
        MetaProperties = "meta-properties",
    }
}

const DERIVED_FILES: &[&str] = SideFile::WORDS.split_at(SideFile::TopicId as usize).0;
const LOST_FILES: &[&str] = &[
    "recovery-points",
    "log-starts",
    "high-watermarks",
    "snapshots",
    "topic-id",
    "meta-properties",
];

/// The family within the promises.
pub(crate) const DERIVED: Family = Family {
    name: "side-file",
    what: "checkpoints, indexes or snapshots that a node can rebuild are removed, old or garbled",
    counter: "did: side-file",
    chance: Chance::Usual,
    draw: |schedule| draw(schedule, "side-file", DERIVED_FILES),
    kinds: &[Kind {
        words: &[
            ("file", DERIVED_FILES),
            ("how", Harm::WORDS),
            ("end", End::WORDS),
        ],
        data_loss: DataLoss::Unclean,
        affects_disk: true,
        ..kind!("side-file", Loss, strike, Reach::Derived)
    }],
};

/// The family beyond the promises.
pub(crate) const ANY: Family = Family {
    name: "lost-side-file",
    what: "side files that a node cannot rebuild are removed, old or garbled",
    counter: "did: lost-side-file",
    chance: Chance::Beyond(1),
    draw: |schedule| draw(schedule, "lost-side-file", LOST_FILES),
    kinds: &[Kind {
        words: &[
            ("file", LOST_FILES),
            ("how", Harm::WORDS),
            ("end", End::WORDS),
        ],
        data_loss: DataLoss::Corruption,
        affects_disk: true,
        ..kind!("lost-side-file", Loss, strike, Reach::Any)
    }],
};

/// What a fault may take from a node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Derived,
    Any,
}

fn draw(schedule: &mut FaultSchedule<'_>, kind: &str, files: &[&str]) {
    for _ in 0..schedule.times() {
        let at = schedule.moment();
        let args = Args::new()
            .with("file", schedule.pick(files))
            .with("how", schedule.pick(Harm::ALL))
            .with("end", schedule.pick(End::ALL))
            .with("age_us", schedule.span(100_000, 4_000_000))
            .with("down_us", schedule.span(1_000, 500_000));
        schedule.add(at, kind, args);
    }
}

async fn strike(cluster: Cluster, args: Loss, reach: Reach) {
    let disk = cluster.disk();
    let old = contents(&disk, args.file);
    cluster.world.sleep(args.age_us).await;

    if !end_process(&cluster, args.end, args.down_us).await {
        return;
    }

    let mut files = contents(&disk, args.file);
    if reach == Reach::Derived {
        files.retain(|path, _| can_be_rebuilt(cluster.plan(), &disk, path));
    }

    if files.is_empty() {
        return;
    }

    // Nothing can be planted on a full disk.
    let may_be_full = cluster
        .plan()
        .faults
        .iter()
        .any(|fault| fault.kind == "full-disk");
    for (path, current) in &files {
        let replacement = match (args.how, old.get(path)) {
            (Harm::Garbled, _) => Some(vec![0xff; 7]),
            (Harm::Old, Some(old)) if reach == Reach::Derived => {
                lower_offsets(old, current).or_else(|| Some(old.clone()))
            }
            (Harm::Old, old) => old.cloned(),
            (Harm::Removed, _) => None,
        };
        match replacement {
            Some(bytes) if !may_be_full => disk.write_durable(path, &bytes),
            _ => {
                disk.remove_durable(path);

                // An acknowledgement may be on its way, and only the next start syncs its record.
                if args.file == SideFile::JournalMarker {
                    cluster.note_lost_marker(parent(path));
                }
            }
        }
    }

    match reach {
        Reach::Derived => cluster.did("side-file"),
        Reach::Any => {
            files.keys().for_each(|path| disk.note_destroyed(path));
            cluster.observe(&Observation::Rotted {
                tp: None,
                rot: Rot::Vouched,
            });
            cluster.did("lost-side-file");
        }
    }
}

/// Takes the node `down`. Returns false if it is too early or too late to change its files.
pub(super) async fn end_process(cluster: &Cluster, end: End, down: Duration) -> bool {
    if end == End::Stop && !cluster.is_healed() && cluster.stop(STOP_MAX) {
        let until = cluster.world.now() + STOP_MAX;
        while cluster.node.is_up() && cluster.world.now() < until {
            cluster.world.sleep(POLL_INTERVAL).await;
        }
    }
    if cluster.is_healed() || !cluster.has_run() {
        return false;
    }

    cluster.kill(down);
    true
}

/// The files of one kind, by path.
fn contents(disk: &DiskControl, file: SideFile) -> BTreeMap<String, Vec<u8>> {
    let ending = match file {
        SideFile::RecoveryPoints => RECOVERY_POINTS,
        SideFile::HighWatermarks => HIGH_WATERMARKS,
        SideFile::LogStarts => LOG_STARTS,
        SideFile::CleanerOffsets => CLEANER_OFFSETS,
        SideFile::CleanShutdown => CLEAN_SHUTDOWN,
        SideFile::Epochs => LEADER_EPOCH_CHECKPOINT,
        SideFile::Index => ".index",
        SideFile::TimeIndex => ".timeindex",
        SideFile::AllIndexes => "index",
        SideFile::Snapshots => ".snapshot",
        SideFile::JournalMarker => ".journal.deleted",
        SideFile::TopicId => PARTITION_METADATA,
        SideFile::MetaProperties => META_PROPERTIES,
    };

    let mut found = BTreeMap::new();
    for path in disk.files() {
        if path.ends_with(ending)
            && let Some(bytes) = disk.contents(&path)
        {
            found.insert(path, bytes);
        }
    }
    found
}

/// Whether other files say all that the file at `path` does.
fn can_be_rebuilt(plan: &Plan, disk: &DiskControl, path: &str) -> bool {
    let may_lose = |loss: DataLoss| plan.faults.iter().any(|fault| fault.data_loss() >= loss);
    match path {
        // Only this file tells damage from a torn end.
        RECOVERY_POINTS => !may_lose(DataLoss::Corruption),
        // Only this file knows a start inside a segment, or below the first one.
        LOG_STARTS => !plan.has_tiering() && logs_start_with_their_files(disk),
        // Without its marker, a log gets no records back from the journal.
        _ if path.ends_with(".journal.deleted") => !may_lose(DataLoss::Unsynced),
        // Only snapshots know the producers of deleted records.
        _ if path.ends_with(".snapshot") => {
            let dir = parent(path);
            let has_first_segment = disk.contents(&format!("{dir}/{:020}.log", 0)).is_some();
            has_first_segment && !plan.may_have_holes(dir)
        }
        _ => true,
    }
}

fn logs_start_with_their_files(disk: &DiskControl) -> bool {
    let text = disk.contents(LOG_STARTS).unwrap_or_default();
    let starts = decode_offsets(&String::from_utf8_lossy(&text)).unwrap_or_default();
    let files = disk.files();

    starts.iter().all(|(dir, start)| {
        let first = format!("{dir}/{:020}.log", start.get());
        let mut segments = files
            .iter()
            .filter(|path| parent(path) == dir && path.ends_with(".log"));
        segments.all(|path| *path >= first)
    })
}

/// The `old` version of an offset checkpoint, without the offsets that a truncation or a deletion
/// has lowered since. Those would claim records that are gone. `None` for any other file.
fn lower_offsets(old: &[u8], current: &[u8]) -> Option<Vec<u8>> {
    let decode = |bytes: &[u8]| decode_offsets(&String::from_utf8_lossy(bytes)).ok();
    let mut offsets = decode(old)?;
    let current = decode(current).unwrap_or_default();

    offsets.retain(|dir, offset| current.get(dir).is_some_and(|now| *offset <= *now));
    Some(encode_offsets(&offsets).into_bytes())
}
