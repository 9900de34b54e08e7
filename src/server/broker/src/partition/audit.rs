//! What a partition shows the simulator with `audit!`, beside its id. None of this runs in production.

use std::time::Duration;

use milena_batch::BatchHeader;
use milena_log::producers::ProducerEntry;
use milena_probe::audit;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};

use super::State;

/// A step of a replica.
#[derive(Debug)]
pub enum PartitionStep {
    /// It has opened its log, which has this name, on this node.
    Opens(TopicPartition, NodeId),
    /// It has raised its high watermark as the leader of this ISR.
    Commits(Vec<NodeId>),
    /// It answers from this state from now on.
    Stands(ReplicaView),
    /// It knows that some records of its log are damaged.
    KnowsDamage,
    /// It is about to delete the records below this offset on request.
    Deletes(Offset),
    /// It may be about to delete its local records below this offset, since the store has them.
    Offloads(Offset),
    /// It has opened its log at this offset, because its topic has given up its remote records.
    DropsRemote(Offset),
    /// It is about to check the batch of a client.
    Produces {
        /// The header of the batch.
        header: BatchHeader,
        /// What the log knows about the producer.
        known: Option<ProducerEntry>,
    },
    /// It has given that batch this offset, or has refused it.
    Answers(Result<Offset, ErrorCode>),
}

/// A `buggify!` site holds up the opening, creation or deletion of a log for this long. It is shown
/// beside the name of the log.
#[derive(Clone, Copy, Debug)]
pub struct LogDelay(pub Duration);

/// The state from which a replica answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaView {
    /// The newest leader epoch that it knows.
    pub leader_epoch: LeaderEpoch,
    /// Whether it leads in that epoch.
    pub is_leader: bool,
    /// The start of its log.
    pub log_start: Offset,
    /// The end of the records that it knows to be committed.
    pub high_watermark: Offset,
    /// The leader epoch of the last such record, unless that is deleted.
    pub committed_epoch: Option<LeaderEpoch>,
    /// The end of its log.
    pub log_end: Offset,
    /// The leader epoch of its last record, unless that is deleted.
    pub last_epoch: Option<LeaderEpoch>,
}

impl State {
    /// Shows the simulator from which state this replica answers.
    pub(super) fn show_view(&self) {
        audit!(
            &self.fetcher.partition,
            PartitionStep::Stands(self.replica_view())
        );
        if self.view.is_damaged() {
            audit!(&self.fetcher.partition, PartitionStep::KnowsDamage);
        }
    }

    fn replica_view(&self) -> ReplicaView {
        let high_watermark = self.replica.high_watermark().offset();
        let log_end = self.view.log_end_offset.offset();
        ReplicaView {
            leader_epoch: self.replica.leader_epoch(),
            is_leader: self.replica.is_leader(),
            log_start: self.view.log_start_offset.offset(),
            high_watermark,
            committed_epoch: self.view.epoch_at(high_watermark.plus(-1)),
            log_end,
            last_epoch: self.view.epoch_at(log_end.plus(-1)),
        }
    }
}
