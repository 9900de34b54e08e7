//! A member of a group of any type, as the simulator sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::TopicId;
use milena_wire::Str;

/// How a group, or one of its members, gets its work.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Protocol {
    /// JoinGroup, SyncGroup and Heartbeat.
    #[default]
    Classic,
    /// ConsumerGroupHeartbeat.
    Consumer,
    /// ShareGroupHeartbeat.
    Share,
    /// StreamsGroupHeartbeat.
    Streams,
}

/// A member of a group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MemberView {
    /// The protocol that it speaks. A consumer group can have classic members.
    pub protocol: Protocol,
    /// The instance id of a static member.
    pub instance_id: Option<Str>,
    /// Its epoch, or the generation of its classic group.
    pub epoch: i32,
    /// The epoch that it still has if the last response was lost.
    pub previous_epoch: i32,
    /// Only classic members choose their session timeout.
    pub session_timeout: Option<Duration>,
    /// How long it may take to join, to sync or to give up work.
    pub rebalance_timeout: Duration,
    /// Whether it must give up some of its work.
    pub is_revoking: bool,
    /// The assignors that the member of a classic group supports.
    pub assignors: Vec<Str>,
    /// The partitions that the member of a consumer group owns, each with the epoch since which it does.
    pub partitions: BTreeMap<(TopicId, i32), i32>,
    /// The partitions that it is to own.
    pub target: BTreeSet<(TopicId, i32)>,
}
