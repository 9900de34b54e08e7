//! The metrics of log directories: whether they work, their space, and their syncs.

use std::sync::Arc;

use milena_log::{RESERVE_BYTES, Reserve};
use milena_metrics::{Metric, Report};
use milena_runtime::{Disk, Runtime, Space};

use super::questions::{Questions, Target, Turns};
use crate::log_directories::LogDirectories;

const OFFLINE_COUNT: Metric = Metric::gauge(
    "kafka_log_logmanager_offlinelogdirectorycount",
    "Log directories that are out of service.",
);
const OFFLINE: Metric = Metric::gauge(
    "kafka_log_logmanager_logdirectoryoffline",
    "Whether a log directory is out of service.",
);
const SIZE: Metric = Metric::gauge(
    "milena_disk_size_bytes",
    "The size of the volume that holds a directory.",
);
const FREE: Metric = Metric::gauge(
    "milena_disk_free_bytes",
    "The free space of the volume that holds a directory.",
);
const FULL: Metric = Metric::gauge(
    "milena_disk_full",
    "Whether a directory has less than 1 MiB free, or its topics are read-only for lack of space.",
);
const INFO: Metric = Metric::gauge(
    "milena_disk_info",
    "The file system that holds a directory, if its type is known.",
);
const RESCUES: Metric = Metric::gauge(
    "milena_set_aside_directories",
    "Directories with committed records that a leader lacked, if there have been any.",
);

/// The volume that holds a directory.
pub(super) struct Volume {
    directory: String,
    space: Space,
    file_system: Option<&'static str>,
    rescues: Option<usize>,
}

impl Volume {
    async fn of(disk: Arc<dyn Disk>) -> Option<Volume> {
        Some(Volume {
            directory: disk.path().to_owned(),
            space: disk.space().await.ok()?,
            file_system: disk.file_system().await,
            rescues: None,
        })
    }

    fn report(&self, report: &mut Report) {
        let directory = ("directory", self.directory.as_str());
        if self.space != Space::UNKNOWN {
            report.add(&SIZE, &[directory], self.space.total);
            report.add(&FREE, &[directory], self.space.free);
        }
        if let Some(rescues) = self.rescues {
            report.add(&RESCUES, &[directory], rescues);
        }
        if let Some(file_system) = self.file_system {
            report.add(&INFO, &[directory, ("file_system", file_system)], 1);
        }
    }
}

/// The disk of a node without a broker. It has the same metrics as a log directory.
pub struct ControllerDisk {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    reserve: Reserve,
    turns: Turns,
}

impl ControllerDisk {
    /// `disk` holds the metadata log and `reserve`.
    pub fn new(runtime: &Runtime, disk: &Arc<dyn Disk>, reserve: &Reserve) -> ControllerDisk {
        ControllerDisk {
            runtime: runtime.clone(),
            disk: disk.clone(),
            reserve: reserve.clone(),
            turns: Turns::new(runtime),
        }
    }

    /// Adds its space, unless it hangs.
    pub async fn report_metrics(&self, report: &mut Report) {
        let spaces = Spaces::new(&self.runtime);
        let question = Volume::of(self.disk.clone());
        spaces.ask(&self.turns, Target::ControllerDisk, Box::pin(question));

        // A released reserve shows as free space.
        let released = if self.reserve.is_released() {
            RESERVE_BYTES
        } else {
            0
        };
        for volume in spaces.answers().await {
            volume.report(report);
            let is_full = volume.space.free < RESERVE_BYTES + released;
            report.add(&FULL, &[("directory", self.disk.path())], is_full);
        }
    }
}

/// The volumes of the directories.
pub(super) type Spaces = Questions<Volume>;

/// Asks the disk of each working directory for its space.
pub(super) fn ask_for_space(
    runtime: &Runtime,
    turns: &Turns,
    directories: &LogDirectories,
) -> Spaces {
    let spaces = Spaces::new(runtime);
    for directory in directories.all() {
        if directory.has_failed() {
            continue;
        }

        let asked = directory.clone();
        let question = async move {
            let volume = Volume::of(asked.disk().clone()).await?;
            let rescues = asked.count_rescues().await;
            Some(Volume { rescues, ..volume })
        };
        spaces.ask(turns, Target::Disk(directory.id()), Box::pin(question));
    }

    spaces
}

pub(super) async fn report(report: &mut Report, directories: &LogDirectories, spaces: Spaces) {
    let offline = directories.offline_at_start().len() + directories.failed_ids().len();
    report.add(&OFFLINE_COUNT, &[], offline);
    for path in directories.offline_at_start() {
        report.add(&OFFLINE, &[("logDirectory", path)], true);
    }

    let mut volumes = spaces.answers().await;
    volumes.sort_by(|left, right| left.directory.cmp(&right.directory));
    for volume in &volumes {
        volume.report(report);
    }

    for directory in directories.all() {
        let path = directory.disk().path();

        // A failed append leaves the reserve in place, and a released reserve is free space. So
        // neither sign is enough alone.
        let has_no_room = volumes
            .iter()
            .any(|volume| volume.directory == path && volume.space.free < RESERVE_BYTES);
        let is_read_only = directory.points().reserve().is_released();
        report.add(&FULL, &[("directory", path)], has_no_room || is_read_only);

        if directory.role().partitions {
            report.add(&OFFLINE, &[("logDirectory", path)], directory.has_failed());
            directory.committer().report_metrics(report, "partitions");
            directory.journal().report_metrics(report);
        }
    }
}
