//! Decides when a snapshot is due and which snapshots are deleted (KIP-630). Pure.

use std::time::Duration;

use milena_quorum::SnapshotId;
use milena_types::{Instant, Timestamp};

/// When snapshots are taken, and how many are retained.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotConfig {
    /// `metadata.log.max.record.bytes.between.snapshots`: a snapshot is due after this many
    /// committed bytes.
    pub bytes_between: u64,
    /// `metadata.log.max.snapshot.interval.ms`: a snapshot is due after this time if anything was
    /// committed. `None` disables the interval.
    pub interval: Option<Duration>,
    /// `metadata.max.retention.bytes`: the maximum size of log and snapshots together. `None` means
    /// no limit.
    pub retention_bytes: Option<u64>,
    /// `metadata.max.retention.ms`: the maximum age of the newest record that a snapshot covers.
    /// `None` means no limit.
    pub retention_ms: Option<i64>,
}

impl SnapshotConfig {
    /// Kafka's defaults.
    pub const DEFAULT: SnapshotConfig = SnapshotConfig {
        bytes_between: 20 << 20,
        interval: Some(Duration::from_secs(3600)),
        retention_bytes: Some(100 << 20),
        retention_ms: Some(7 * 24 * 3600 * 1000),
    };
}

/// A snapshot on the disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StoredSnapshot {
    pub(crate) id: SnapshotId,
    /// The size of the file.
    pub(crate) bytes: u64,
    /// When the last record covered was appended.
    pub(crate) newest: Timestamp,
}

/// Tracks what was committed since the last snapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotTrigger {
    bytes: u64,
    since: Instant,
}

impl SnapshotTrigger {
    /// `bytes` were committed since the newest snapshot.
    pub(crate) fn new(bytes: u64, now: Instant) -> SnapshotTrigger {
        SnapshotTrigger { bytes, since: now }
    }

    /// Counts committed bytes.
    pub(crate) fn committed(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes as u64);
    }

    /// Whether a snapshot is due. Checked after each commit, as in Kafka.
    pub(crate) fn is_due(&self, config: &SnapshotConfig, now: Instant) -> bool {
        let is_late = config
            .interval
            .is_some_and(|interval| now.since(self.since) >= interval);
        self.bytes >= config.bytes_between || (is_late && self.bytes > 0)
    }
}

/// Whether the oldest of `snapshots` should be deleted, so that the log starts at the end of the
/// next one. The newest is never deleted.
pub(crate) fn should_delete_oldest(
    snapshots: &[StoredSnapshot],
    log_bytes: u64,
    config: &SnapshotConfig,
    now: Timestamp,
) -> bool {
    let [oldest, _, ..] = snapshots else {
        return false;
    };

    let mut total_bytes = log_bytes;
    for snapshot in snapshots {
        total_bytes = total_bytes.saturating_add(snapshot.bytes);
    }
    let age_ms = now.get().saturating_sub(oldest.newest.get());

    let is_too_large = config.retention_bytes.is_some_and(|max| total_bytes > max);
    let is_too_old = config.retention_ms.is_some_and(|max| age_ms > max);
    is_too_large || is_too_old
}

#[cfg(test)]
mod tests {
    use milena_types::{LeaderEpoch, Offset};

    use super::*;

    fn at(secs: u64) -> Instant {
        Instant(0).after(Duration::from_secs(secs))
    }

    #[test]
    fn a_snapshot_is_due_by_bytes_or_by_time_after_a_commit() {
        let config = SnapshotConfig {
            bytes_between: 100,
            ..SnapshotConfig::DEFAULT
        };
        let mut trigger = SnapshotTrigger::new(0, at(10));
        assert!(
            !trigger.is_due(&config, at(10_000)),
            "nothing was committed"
        );
        trigger.committed(99);
        assert!(!trigger.is_due(&config, at(11)) && trigger.is_due(&config, at(3610)));

        assert!(!trigger.is_due(
            &SnapshotConfig {
                interval: None,
                ..config
            },
            at(10_000)
        ));

        trigger.committed(1);
        assert!(trigger.is_due(&config, at(11)));
    }

    #[test]
    fn the_oldest_snapshot_is_deleted_by_size_or_age_but_never_the_newest() {
        let snapshot = |end: i64, newest: i64| StoredSnapshot {
            id: SnapshotId {
                end: Offset(end),
                epoch: LeaderEpoch(1),
            },
            bytes: 10,
            newest: Timestamp(newest),
        };

        let config = SnapshotConfig {
            retention_bytes: Some(100),
            retention_ms: Some(1000),
            ..SnapshotConfig::DEFAULT
        };
        let two = [snapshot(5, 0), snapshot(9, 500)];
        assert!(!should_delete_oldest(&two, 80, &config, Timestamp(1000)));
        assert!(should_delete_oldest(&two, 81, &config, Timestamp(1000)));
        assert!(should_delete_oldest(&two, 0, &config, Timestamp(1001)));
        assert!(
            !should_delete_oldest(&two[1..], 1000, &config, Timestamp(9000)),
            "the newest stays"
        );

        let unlimited = SnapshotConfig {
            retention_bytes: None,
            retention_ms: None,
            ..config
        };
        assert!(!should_delete_oldest(
            &two,
            u64::MAX,
            &unlimited,
            Timestamp(i64::MAX)
        ));
    }
}
