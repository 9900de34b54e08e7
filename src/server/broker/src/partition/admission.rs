//! Who may write to a partition, and who may read it. [`Partition::may_write`] has every refusal of
//! an append that does not depend on its batches. Those that do come from `transactions.rs`,
//! `producer_memory.rs` and the log.

use milena_batch::Batch;
use milena_log::AppendError;
use milena_probe::sometimes;
use milena_replica::Acks;
use milena_tiering::METADATA_TOPIC;
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, TopicName};

use crate::partition::refused::Refused;
use crate::partition::{Partition, State};

/// The message to producers while the disk is full.
const DISK_FULL: &str =
    "The disk is full: topics can be read and not written until there is space again.";

/// The leave for one append. It holds for as long as the writer stays locked.
pub(super) struct Admitted {
    pub(super) leader_epoch: LeaderEpoch,
    /// The batch, if its producer id may also be that of another cluster's producer. It then counts as
    /// a duplicate only if it has the same records.
    pub(super) ambiguous: Option<Box<Batch>>,
}

impl Partition {
    /// Admits an append in the leader epoch `expected`, or in any if it is unknown. The caller has
    /// locked the writer. The first reason wins, and clients act on it, so the order matters.
    pub(super) async fn may_write(
        &self,
        batches: &[Batch],
        acks: Acks,
        expected: LeaderEpoch,
    ) -> Result<Admitted, Refused> {
        if self.directory().has_failed() {
            return Err(ErrorCode::KafkaStorageError.into());
        }

        let admit = |state: &mut State| -> Result<Admitted, Refused> {
            self.in_service(state, |state| state.replica.check_leader(expected))?;

            // The gate below tells a producer why a half-restored topic takes no write.
            if !state.copy.is_half_restored {
                state.check_restored()?;
            }

            // This refuses if too few replicas are in sync for `acks`.
            let leader_epoch = state.replica.check_append(acks)?;

            // Only its mirror writes to a copy.
            state.check_gate()?;

            Ok(Admitted {
                leader_epoch,
                ambiguous: Partition::with_ambiguous_producer(state, batches),
            })
        };
        let admitted = self.state.with(admit).await?;

        self.check_space()?;
        Ok(admitted)
    }

    /// Fails while nothing can be written because the disk is full.
    pub(crate) fn check_space(&self) -> Result<(), Refused> {
        if self.is_read_only() {
            sometimes!("a partition was read-only for lack of space");
            return Err(Refused::because(ErrorCode::KafkaStorageError, DISK_FULL));
        }
        Ok(())
    }

    /// Whether the disk is full, and its reserve is not for this partition.
    pub(crate) fn is_read_only(&self) -> bool {
        self.directory().points().reserve().is_released() && !may_use_reserve(&self.name.topic)
    }

    /// Notes if `error` is a lack of space, and makes room for the retry if this partition may.
    pub(crate) async fn release_reserve_for(&self, error: Option<&AppendError>) {
        if !matches!(error, Some(AppendError::NoSpace { .. })) {
            return;
        }

        let directory = self.directory();
        directory.note_lack_of_space();
        if may_use_reserve(&self.name.topic) {
            Box::pin(directory.points().reserve().release()).await;
        }
    }
}

impl State {
    /// Admits a consumer that names `current` as the leader epoch, on a leader or a follower.
    pub(super) fn may_read(&self, current: LeaderEpoch) -> Result<(), ErrorCode> {
        self.replica.check_reader(current, true)?;
        self.check_restored()
    }

    /// The end of the log as a client may be told it.
    pub(super) fn latest_for_client(&self) -> Result<HighWatermark, ErrorCode> {
        self.check_restored()?;
        self.replica.latest_for_client()
    }

    /// Whether restored records may still have to go in front of the first append.
    pub(super) fn awaits_restore(&self) -> bool {
        let is_empty = self.view.log_start_offset.offset() == self.view.log_end_offset.offset();
        self.is_restored && is_empty && !self.has_nothing_to_restore
    }

    /// Sends clients away until the restored records are there. A consumer would take the log for
    /// empty, and after a failover it would lose its position.
    pub(super) fn check_restored(&self) -> Result<(), ErrorCode> {
        if self.awaits_restore() || self.copy.is_half_restored {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(())
    }
}

/// Whether the logs of `topic` may use the reserve of a full disk. Tiering frees the disk, but each
/// copy first needs a record in its metadata topic.
pub(crate) fn may_use_reserve(topic: &TopicName) -> bool {
    topic.as_str() == METADATA_TOPIC
}
