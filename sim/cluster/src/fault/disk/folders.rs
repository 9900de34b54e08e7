//! An operator moves or removes the folder of a log while its node is down. After a kill, the last
//! records of that log are only in the journal of the directory that it has left.

use std::time::Duration;

use milena_log::checkpoint::{decode_offsets, encode_offsets};
use milena_log::journal::is_marker;
use milena_log::names::{
    CLEANER_OFFSETS, HIGH_WATERMARKS, LOG_STARTS, META_PROPERTIES, PARTITION_METADATA,
    RECOVERY_POINTS,
};
use milena_world::DiskControl;

use super::side_file::{End, end_process};
use crate::cluster::Cluster;
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss, PlanPartition};

const MOVED_NAME: &str = "moved-folder";
/// The kind that removes a folder.
pub const REMOVED_NAME: &str = "removed-folder";

/// More than the checkpoints of a run can grow by.
const CHECKPOINT_BYTES: u64 = 4096;

/// Nothing acknowledged may be lost, also on a single node.
pub(crate) const MOVED: Family = Family {
    name: MOVED_NAME,
    what: "a node is down, and the folder of a log is moved to another of its disks",
    counter: "did: moved-folder",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            add(schedule, at, MOVED_NAME);
        }
    },
    kinds: &[Kind {
        data_loss: DataLoss::Unclean,
        ..kind!(MOVED_NAME, Handling, move_folder)
    }],
};

/// The other replicas have the records, so nothing acknowledged may be lost.
pub(crate) const REMOVED: Family = Family {
    name: REMOVED_NAME,
    what: "one of several nodes is down, and the folder of a log is removed",
    counter: "did: removed-folder",
    chance: Chance::Beyond(2),
    draw: |schedule| {
        // leave enough time before and after the fault
        let at = schedule.duration_us / 4 + schedule.random.below(schedule.duration_us / 2 + 1);
        add(schedule, at, REMOVED_NAME);
    },
    kinds: &[Kind {
        data_loss: DataLoss::Corruption,
        affects_disk: true,
        ..kind!(REMOVED_NAME, Handling, remove_folder)
    }],
};

arguments! {
    struct Handling {
        which: u64,
        down_us: Duration,
        end: End,
    }
}

fn add(schedule: &mut FaultSchedule<'_>, at: u64, kind: &str) {
    let args = Args::new()
        .with("which", schedule.random.below(1_000))
        .with("down_us", schedule.span(1_000, 500_000))
        .with("end", schedule.pick(&[End::Kill, End::Kill, End::Stop]));
    schedule.add(at, kind, args);
}

async fn move_folder(cluster: Cluster, args: Handling) {
    if cluster.disks().count() < 2 || !end_process(&cluster, args.end, args.down_us).await {
        return;
    }
    let Some(Folder { tp, disk: from, .. }) = choose(&cluster, args.which) else {
        return;
    };

    // An operator uses a disk that the node has formatted, and that has no copy of the log.
    let dir = tp.to_string();
    let is_fit =
        |disk: &DiskControl| disk.contents(META_PROPERTIES).is_some() && !disk.is_populated(&dir);
    let Some(to) = cluster.disks().find(is_fit) else {
        return;
    };
    if !to.has_room_for(from.used()) || !from.has_room_for(CHECKPOINT_BYTES) {
        return;
    }

    for (path, bytes) in from.take_folder(&dir) {
        to.write_durable(&path, &bytes);
    }

    // Without these two lines, deleted records would come back, as in Kafka.
    let mut checkpoints = vec![LOG_STARTS, CLEANER_OFFSETS];

    // Without its recovery point, a log takes corruption for a torn end, as in Kafka.
    let is_corrupted = cluster.excuses.now().is_corrupted(Some(&dir));
    if args.which % 2 == 1 || is_corrupted {
        checkpoints.extend([RECOVERY_POINTS, HIGH_WATERMARKS]);
    }
    for checkpoint in checkpoints {
        move_line(checkpoint, &dir, &from, &to);
    }
    cluster.note_moved_folder(tp);
    cluster.did(MOVED_NAME);
}

/// Moves the line of the log `dir` in a `checkpoint`, as Kafka's runbooks say.
fn move_line(checkpoint: &str, dir: &str, from: &DiskControl, to: &DiskControl) {
    let read = |disk: &DiskControl| {
        let text = String::from_utf8(disk.contents(checkpoint)?).ok()?;
        decode_offsets(&text).ok()
    };
    let mut old = read(from).unwrap_or_default();
    let mut new = read(to).unwrap_or_default();

    let stale = new.remove(dir);
    let offset = old.remove(dir);
    if let Some(offset) = offset {
        new.insert(dir.to_owned(), offset);
        from.write_durable(checkpoint, encode_offsets(&old).as_bytes());
    }
    if stale != offset {
        to.write_durable(checkpoint, encode_offsets(&new).as_bytes());
    }
}

async fn remove_folder(cluster: Cluster, args: Handling) {
    if !end_process(&cluster, args.end, args.down_us).await {
        return;
    }
    let Some(Folder { tp, disk, .. }) = choose(&cluster, args.which) else {
        return;
    };

    for (path, _) in disk.take_folder(&tp.to_string()) {
        disk.note_destroyed(&path);
    }
    cluster.observe(&Observation::Rotted {
        tp: Some(tp),
        rot: Rot::Anywhere,
    });
    cluster.did(REMOVED_NAME);
}

struct Folder {
    tp: PlanPartition,
    disk: DiskControl,
    uses_journal: bool,
}

/// The folder of one of the plan's partitions. One that uses the journal comes first.
fn choose(cluster: &Cluster, which: u64) -> Option<Folder> {
    let mut folders = Vec::new();
    for tp in cluster.plan().partitions() {
        let disk = cluster.disk_of(tp);
        let prefix = format!("{tp}/");
        if disk
            .contents(&format!("{prefix}{PARTITION_METADATA}"))
            .is_some()
        {
            let is_own_marker = |path: &String| path.starts_with(&prefix) && is_marker(path);
            let uses_journal = disk.files().iter().any(is_own_marker);
            folders.push(Folder {
                tp,
                disk,
                uses_journal,
            });
        }
    }

    if folders.iter().any(|folder| folder.uses_journal) {
        folders.retain(|folder| folder.uses_journal);
    }
    let index = (which as usize).checked_rem(folders.len())?;
    Some(folders.swap_remove(index))
}
