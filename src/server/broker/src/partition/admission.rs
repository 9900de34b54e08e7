//! Who may write to a partition, and who may read it. [`may_write`] and [`may_read`] decide that from
//! [`Facts`], and are pure. `refusal.rs` has the answers, also to what depends on the batches.

use milena_batch::Batch;
use milena_log::{AppendError, Log};
use milena_probe::{sometimes, verify};
use milena_replica::Acks;
use milena_tiering::METADATA_TOPIC;
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, TopicName};

use crate::partition::copying::{Writers, check_duplicate};
use crate::partition::refusal::Refusal;
use crate::partition::writer::Unavailable;
use crate::partition::{Partition, State};

/// What decides about a client's access to a replica, beside its role.
#[derive(Clone, Copy)]
struct Facts {
    /// The topic begins with records from an object store, and they are not in the log yet.
    awaits_restore: bool,
    /// The restore of a backup is still filling the topic.
    is_half_restored: bool,
    writers: Writers,
}

/// What decides about an append, beside those facts.
#[derive(Clone, Copy)]
struct WriteFacts {
    /// The epoch in which this replica leads, if that is the expected one.
    leads: Result<LeaderEpoch, ErrorCode>,
    /// Whether enough replicas are in sync for the `acks` of the append.
    has_enough_replicas: bool,
    is_disk_full: bool,
}

/// The epoch for an append. The first reason wins, and clients act on it, so the order matters.
fn may_write(facts: Facts, write: WriteFacts) -> Result<LeaderEpoch, Refusal> {
    let leader_epoch = write.leads.map_err(Refusal::NotLeader)?;

    // The producer of a half-restored topic learns below why it cannot write.
    if facts.awaits_restore && !facts.is_half_restored {
        return Err(Refusal::AwaitsRestore);
    }
    if !write.has_enough_replicas {
        return Err(Refusal::TooFewReplicas);
    }
    facts.writers.admit_clients()?;
    if write.is_disk_full {
        sometimes!("a partition was read-only for lack of space");
        return Err(Refusal::DiskFull);
    }
    Ok(leader_epoch)
}

/// Sends consumers away until the restored records are there. They would take the log for empty, and
/// after a failover they would lose their position.
fn may_read(facts: Facts) -> Result<(), ErrorCode> {
    if facts.awaits_restore || facts.is_half_restored {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(())
}

/// The leave for one append. It holds for as long as the writer stays locked.
pub(super) struct Admitted {
    pub(super) leader_epoch: LeaderEpoch,
    /// The batch, if its producer id may also be that of another cluster's producer. It then counts as
    /// a duplicate only if it has the same records.
    ambiguous: Option<Box<Batch>>,
}

impl Partition {
    /// Admits an append in the leader epoch `expected`, or in any if it is unknown. The caller has
    /// the writer.
    pub(super) async fn admit(
        &self,
        batches: &[Batch],
        acks: Acks,
        expected: LeaderEpoch,
    ) -> Result<Admitted, Refusal> {
        let is_disk_full = self.is_read_only();
        let admit = |state: &mut State| {
            let leads = self.in_service(state, |state| state.replica.check_leader(expected));
            let write = WriteFacts {
                leads,
                has_enough_replicas: leads.is_ok() && state.replica.check_append(acks).is_ok(),
                is_disk_full,
            };
            Ok(Admitted {
                leader_epoch: may_write(state.facts(), write)?,
                ambiguous: state.copy.with_ambiguous_producer(batches),
            })
        };
        self.state.with(admit).await
    }

    /// Checks that `log` has the `original` of an admitted batch that came a second time.
    pub(super) async fn check_original(
        &self,
        log: &Log,
        original: &milena_log::Appended,
        admitted: Admitted,
    ) -> Result<(), Refusal> {
        // Its offsets may come from a producer snapshot.
        let log_end = log.log_end_offset();
        let check = |_: &mut State| {
            verify!(
                original.last_offset < log_end.offset(),
                "the log has the original of a duplicate: {original:?}"
            );
            Ok(())
        };
        let checked = self.state.with(|state| self.in_service(state, check));
        checked.await.map_err(|_| Unavailable::Stopped)?;

        if let Some(batch) = admitted.ambiguous {
            Box::pin(check_duplicate(&log.view(), &batch, original.base_offset)).await?;
        }
        sometimes!("a batch came a second time and was answered with its first offset");
        Ok(())
    }

    /// Fails while nothing can be written because the disk is full.
    pub(crate) fn check_space(&self) -> Result<(), Refusal> {
        if self.is_read_only() {
            return Err(Refusal::DiskFull);
        }
        Ok(())
    }

    /// Fails with a retriable error while consumers are sent away.
    pub(crate) fn check_restored(&self) -> Result<(), ErrorCode> {
        self.state.with_now(|state| may_read(state.facts()))
    }

    /// Whether the disk is full, and its reserve is not for this partition.
    pub(crate) fn is_read_only(&self) -> bool {
        self.directory().points().reserve().is_released() && !may_use_reserve(&self.name.topic)
    }

    /// Notes if `error` is a lack of space, and makes room for the retry if this partition may.
    pub(super) async fn release_reserve_for(&self, error: Option<&AppendError>) {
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
    fn facts(&self) -> Facts {
        Facts {
            awaits_restore: self.restore.is_awaited(&self.view),
            is_half_restored: self.copy.rules.is_half_restored,
            writers: self.copy.writers(&self.view),
        }
    }

    /// Admits a consumer that names `current` as the leader epoch, on a leader or a follower.
    pub(super) fn may_read(&self, current: LeaderEpoch) -> Result<(), ErrorCode> {
        self.replica.check_reader(current, true)?;
        may_read(self.facts())
    }

    /// The end of the log as a client may be told it.
    pub(super) fn latest_for_client(&self) -> Result<HighWatermark, ErrorCode> {
        may_read(self.facts())?;
        self.replica.latest_for_client()
    }
}

/// Whether the logs of `topic` may use the reserve of a full disk. Tiering frees the disk, but each
/// copy first needs a record in its metadata topic.
pub(crate) fn may_use_reserve(topic: &TopicName) -> bool {
    topic.as_str() == METADATA_TOPIC
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The decisions about a write and a read, if all that `troubles` names is the case.
    fn decide(troubles: &str) -> String {
        let has = |trouble| troubles.split(' ').any(|word| word == trouble);
        let writers = if has("copy") {
            Writers::Mirror
        } else if has("cut-over") {
            Writers::Nobody
        } else {
            Writers::Clients
        };
        let facts = Facts {
            awaits_restore: has("awaits-restore"),
            is_half_restored: has("half-restored"),
            writers,
        };
        let write = WriteFacts {
            leads: match has("follower") {
                true => Err(ErrorCode::NotLeaderOrFollower),
                false => Ok(LeaderEpoch(3)),
            },
            has_enough_replicas: !has("few-replicas"),
            is_disk_full: has("full"),
        };

        let written = match may_write(facts, write) {
            Ok(epoch) => format!("epoch {epoch}"),
            Err(refusal) => format!("{refusal:?}"),
        };
        let read = may_read(facts).map_or("no reads", |()| "reads");
        format!("{written}, {read}")
    }

    #[test]
    fn the_first_reason_wins() {
        for (troubles, decision) in [
            ("", "epoch 3, reads"),
            ("full", "DiskFull, reads"),
            ("cut-over full", "CuttingOver, reads"),
            ("copy full", "ReadOnlyCopy, reads"),
            ("few-replicas copy full", "TooFewReplicas, reads"),
            ("awaits-restore few-replicas", "AwaitsRestore, no reads"),
            (
                "awaits-restore half-restored copy",
                "ReadOnlyCopy, no reads",
            ),
            ("half-restored copy", "ReadOnlyCopy, no reads"),
            (
                "follower few-replicas copy full",
                "NotLeader(NotLeaderOrFollower), reads",
            ),
        ] {
            assert_eq!(decide(troubles), decision, "{troubles}");
        }
    }
}
