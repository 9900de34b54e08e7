//! The metrics that `milena explain` and `milena doctor` get from a node.

use milena_history::Sample;
use milena_metrics::Report;

/// The metrics that a client can ask for. None of them names a group, and only a client that causes
/// trouble is named. The reason of a failure may name a partition, as DescribeLogDirs does with the
/// same permission.
const OFFERED: &[&str] = &[
    "milena_limit_used",
    "milena_limit_max",
    "milena_companion_up",
    "milena_companion_last_failure_timestamp_seconds",
    "milena_share_failed_dead_letter_writes_total",
    "milena_share_failed_state_writes_total",
    "milena_connections_turned_away_total",
    "milena_certificate_expiry_timestamp_seconds",
    "milena_disk_full",
    "milena_disk_info",
    "milena_disk_free_bytes",
    "milena_disk_size_bytes",
    "milena_disk_probe_seconds",
    "milena_fsync_recent_seconds",
    "milena_fsync_running_seconds",
    "milena_set_aside_directories",
    "milena_set_aside_records_total",
    "milena_cleaner_failing_partitions",
    "kafka_log_logcleanermanager_uncleanable_partitions_count",
    "milena_remote_copy_wait_seconds",
    "milena_producer_state_client_entries",
    "milena_refused_version_timestamp_seconds",
    "milena_remote_store_failing",
    "milena_remote_stalled_partitions",
    "milena_remote_damaged_downloads_total",
    "milena_remote_metadata_skipped_records_total",
];

pub(super) fn samples(report: &Report) -> Vec<Sample> {
    let mut samples = Vec::new();
    for &name in OFFERED {
        for (labels, value) in report.numbers(name) {
            let labels = labels
                .iter()
                .map(|(label, text)| ((*label).to_owned(), text.clone()));
            samples.push(Sample {
                name: name.to_owned(),
                labels: labels.collect(),
                value,
            });
        }
    }
    samples
}
