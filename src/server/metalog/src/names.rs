//! Names of the metadata log's directory and files: Kafka's names.

use milena_quorum::SnapshotId;
use milena_types::{LeaderEpoch, Offset, TopicId, Uuid};

/// The topic of the metadata log.
pub const TOPIC: &str = milena_types::internal_topics::CLUSTER_METADATA;
/// Its topic id, fixed by Kafka.
pub const TOPIC_ID: TopicId = Uuid::ONE;
/// The directory of its only partition.
pub const DIR: &str = "__cluster_metadata-0";
/// Where a recovered log is written before it takes the place of [`DIR`].
pub(crate) const RECOVERED_DIR: &str = "__cluster_metadata-0.recovered";
/// The records with which the first controller starts the log, in the root of the log directory.
pub const BOOTSTRAP_RECORDS: &str = "bootstrap.checkpoint";
/// The file of the election state.
pub const QUORUM_STATE: &str = "__cluster_metadata-0/quorum-state";

/// The path of the snapshot that covers everything below `end`. `epoch` is that of the last covered
/// record.
pub fn checkpoint(end: Offset, epoch: LeaderEpoch) -> String {
    format!("{DIR}/{:020}-{:010}.checkpoint", end.get(), epoch.get())
}

/// The suffix of unfinished snapshots. Kafka deletes such files too.
pub(crate) const PARTIAL_SUFFIX: &str = ".checkpoint.part";

/// The path under which the snapshot `id` is written. `source` distinguishes two writes of the same
/// snapshot.
pub(crate) fn partial(id: SnapshotId, source: &str) -> String {
    format!(
        "{DIR}/{:020}-{:010}-{source}{PARTIAL_SUFFIX}",
        id.end.get(),
        id.epoch.get()
    )
}

/// The id of the snapshot in the file `name`; `None` if it is not a snapshot.
pub(crate) fn checkpoint_of(name: &str) -> Option<SnapshotId> {
    let (end, epoch) = name.strip_suffix(".checkpoint")?.split_once('-')?;
    let is_number =
        |digits: &str, count| digits.len() == count && digits.bytes().all(|b| b.is_ascii_digit());
    if !is_number(end, 20) || !is_number(epoch, 10) {
        return None;
    }

    Some(SnapshotId {
        end: Offset(end.parse().ok()?),
        epoch: LeaderEpoch(epoch.parse().ok()?),
    })
}

/// The path of the checkpoint that formatting writes. It covers no records of the log.
pub fn bootstrap_checkpoint() -> String {
    checkpoint(Offset::ZERO, LeaderEpoch(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_kafka() {
        assert_eq!(
            bootstrap_checkpoint(),
            "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"
        );
        assert_eq!(
            checkpoint(Offset(1234), LeaderEpoch(56)),
            "__cluster_metadata-0/00000000000000001234-0000000056.checkpoint"
        );

        let id = SnapshotId {
            end: Offset(1234),
            epoch: LeaderEpoch(56),
        };
        assert_eq!(
            checkpoint_of("00000000000000001234-0000000056.checkpoint"),
            Some(id)
        );

        let partial = partial(id, "taken");
        assert_eq!(
            partial,
            "__cluster_metadata-0/00000000000000001234-0000000056-taken.checkpoint.part"
        );

        for other in [
            &partial[DIR.len() + 1..],
            "1234-56.checkpoint",
            "+0000000000000001234-0000000056.checkpoint",
        ] {
            assert_eq!(checkpoint_of(other), None, "{other}");
        }

        assert_eq!(TOPIC_ID.to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");
    }
}
