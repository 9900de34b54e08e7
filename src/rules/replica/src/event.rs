//! The events and actions between the core and its shell.

use std::sync::Arc;
use std::time::Duration;

use milena_types::{
    BrokerEpoch, ErrorCode, HighWatermark, LeaderEpoch, LogEndOffset, LogStartOffset, NodeId,
    Offset, PartitionEpoch,
};

use crate::eligible::ActiveBrokers;

/// The topic settings that this core needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaConfig {
    /// `min.insync.replicas`, at least 1. Capped at the number of replicas (KIP-966).
    pub min_insync_replicas: u32,
    /// Whether only durable offsets count: true if `flush.messages` is 1, and always for internal
    /// topics.
    pub durable_acks: bool,
    /// `replica.lag.time.max.ms`: a follower that has not been caught up for longer leaves the ISR.
    pub lag_time_max: Duration,
}

/// The state of the log when it was opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenedLog {
    /// The log end offset. Everything below is durable, because recovery syncs the log.
    pub log_end: LogEndOffset,
    /// The last known high watermark (Kafka's `replication-offset-checkpoint`), or zero. Capped at
    /// the log end offset.
    pub high_watermark: HighWatermark,
}

/// The partition's registration while this node leads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leadership {
    /// The leader epoch. Never falls.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch. Within a leader epoch, a higher one is newer.
    pub partition_epoch: PartitionEpoch,
    /// All replicas, including this node, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The ISR according to the controller, including this node.
    pub isr: Vec<NodeId>,
}

/// The replica state that a follower's fetch reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerFetch {
    /// The follower.
    pub replica: NodeId,
    /// Its broker epoch; -1 when unknown.
    pub broker_epoch: BrokerEpoch,
    /// Its fetch offset: the end of the records that it acknowledges. If acknowledgements are
    /// durable, everything below is on its disk.
    pub log_end: LogEndOffset,
    /// The end of the records that it has received, including those that it is still syncing.
    pub received_end: LogEndOffset,
    /// Its log start offset, which can differ from the leader's; -1 when unknown.
    pub log_start: LogStartOffset,
}

/// The controller's answer to an [`Alteration`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Altered {
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The new partition epoch.
    pub partition_epoch: PartitionEpoch,
    /// The new ISR.
    pub isr: Vec<NodeId>,
}

/// An event for the replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// According to the metadata, this node leads the partition, or the registration that it leads
    /// under has changed.
    BecomeLeader(Leadership),
    /// According to the metadata, this node does not lead in this epoch, or the partition is being
    /// deleted.
    Follow {
        /// The leader epoch.
        leader_epoch: LeaderEpoch,
        /// The leader to follow; `None` when there is no leader.
        leader: Option<NodeId>,
    },
    /// Records were appended to the log. They are not durable yet.
    Appended {
        /// The new log end offset.
        log_end: LogEndOffset,
    },
    /// The log is durable up to this offset.
    Durable {
        /// The end of the durable part, at most the log end offset.
        log_end: LogEndOffset,
    },
    /// The log was durably truncated because it diverged from the leader's. No sync of truncated
    /// records is in progress.
    Truncated {
        /// The new log end offset.
        log_end: LogEndOffset,
    },
    /// The log was emptied and restarts at the leader's log start offset.
    LogReset {
        /// The new log start and log end offset.
        at: Offset,
    },
    /// The leader's empty log now continues after records that were restored from an object store.
    Restored {
        /// Its new end offset.
        at: Offset,
    },
    /// All records of a fetch response were appended. This is the high watermark from the same
    /// response.
    LeaderHighWatermark {
        /// The leader epoch of the fetch.
        leader_epoch: LeaderEpoch,
        /// The leader's high watermark.
        high_watermark: HighWatermark,
    },
    /// A follower fetched.
    Fetched(FollowerFetch),
    /// A follower fetched that the controller keeps out of ISRs, because it is sick.
    SidelinedFetched(FollowerFetch),
    /// The controller answered an AlterPartition request.
    Altered {
        /// The partition epoch of the request.
        asked_on: PartitionEpoch,
        /// The new registration, or the error.
        outcome: Result<Altered, ErrorCode>,
    },
    /// The set of active brokers changed.
    BrokersChanged(Arc<ActiveBrokers>),
    /// Check for followers that lag. Must be sent a few times per `replica.lag.time.max.ms`.
    CheckFollowerLag,
    /// This leader is sick, and has long waited to hand over. It can once the ISR has these records.
    HandoverIsStuck {
        /// The end of the records.
        end: Offset,
        /// A follower that lacks them has stopped if its log has not grown for so long.
        patience: Duration,
    },
    /// The topic settings changed.
    ConfigChanged(ReplicaConfig),
}

/// A new ISR, to be requested from the controller with AlterPartition. Until the request is
/// settled, the leader assumes the larger of the old and the new ISR (KIP-497).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Alteration {
    /// The leader epoch of the sender.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the change is based on.
    pub partition_epoch: PartitionEpoch,
    /// The members of the new ISR with the broker epochs that the leader knows; -1 matches any
    /// (KIP-903).
    pub isr: Vec<(NodeId, BrokerEpoch)>,
}

/// An action for the shell.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    /// Record in the log's epoch cache that `leader_epoch` starts at `start`, before any record of
    /// that epoch is appended. Otherwise a follower may get a wrong truncation point (KAFKA-7415).
    AssignEpochStart {
        /// The new epoch.
        leader_epoch: LeaderEpoch,
        /// The offset of its first record.
        start: LogEndOffset,
    },
    /// The high watermark rose: publish it to readers, and wake the fetches that wait for it.
    AdvanceHighWatermark {
        /// The current leader epoch.
        leader_epoch: LeaderEpoch,
        /// The new high watermark, higher than all earlier ones.
        high_watermark: HighWatermark,
    },
    /// Waiting produce requests may be complete: check each of them again.
    ReviewWaiters,
    /// Send this AlterPartition request and report the answer. Only one per partition is in
    /// progress; when this action is repeated, it repeats the same request.
    AlterPartition(Alteration),
    /// The result of [`crate::Replica::next_fetch`] has changed.
    ReviewFetch,
}
