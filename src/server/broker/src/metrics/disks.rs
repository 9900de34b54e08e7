//! The metrics of log directories: whether they work, their space, and their syncs.

use milena_log::RESERVE_BYTES;
use milena_metrics::{Metric, Report};
use milena_runtime::{Runtime, Space};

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

/// The path of a directory, and the space of its volume.
pub(super) type Spaces = Questions<(String, Space)>;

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

        let disk = directory.disk().clone();
        let question = async move {
            let space = disk.space().await.ok()?;
            Some((disk.path().to_owned(), space))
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

    let mut spaces = spaces.answers().await;
    spaces.sort_by(|(left, _), (right, _)| left.cmp(right));
    for (path, space) in &spaces {
        report.add(&SIZE, &[("directory", path)], space.total);
        report.add(&FREE, &[("directory", path)], space.free);
    }

    for directory in directories.all() {
        let path = directory.disk().path();

        // A failed append leaves the reserve in place, and a released reserve is free space. So
        // neither sign is enough alone.
        let has_no_room = spaces
            .iter()
            .any(|(asked, space)| asked == path && space.free < RESERVE_BYTES);
        let is_read_only = directory.points().reserve().is_released();
        report.add(&FULL, &[("directory", path)], has_no_room || is_read_only);

        if directory.role().partitions {
            report.add(&OFFLINE, &[("logDirectory", path)], directory.has_failed());
            directory.committer().report_metrics(report, "partitions");
            directory.journal().report_metrics(report);
        }
    }
}
