//! The requests of a member of a group.

use bytes::Bytes;
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;
use milena_wire::messages::sync_group_request::SyncGroupRequest;

use super::logs::Partition;

/// A member as its requests name it.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) group: Str,
    pub(crate) id: Str,
    /// Only a static member has one.
    pub(crate) instance: Option<Str>,
    /// Its member epoch, or the generation of a classic group.
    pub(crate) epoch: i32,
}

impl Identity {
    /// A client that is no member of `group`.
    pub(crate) fn outside(group: Str) -> Identity {
        Identity {
            group,
            id: Str::new(),
            instance: None,
            epoch: -1,
        }
    }

    /// Offers the `protocols`, each with the same `metadata`. The caller sets the timeouts.
    pub(crate) fn join(
        self,
        protocol_type: &'static str,
        protocols: &[&'static str],
        metadata: &Bytes,
    ) -> JoinGroupRequest {
        let protocol = |name: &&'static str| JoinGroupRequestProtocol {
            name: Str::from(*name),
            metadata: metadata.clone(),
            ..Default::default()
        };
        JoinGroupRequest {
            group_id: self.group,
            member_id: self.id,
            group_instance_id: self.instance,
            protocol_type: protocol_type.into(),
            protocols: protocols.iter().map(protocol).collect(),
            ..Default::default()
        }
    }

    pub(crate) fn sync(self) -> SyncGroupRequest {
        SyncGroupRequest {
            group_id: self.group,
            generation_id: self.epoch,
            member_id: self.id,
            group_instance_id: self.instance,
            ..Default::default()
        }
    }

    pub(crate) fn classic_heartbeat(self) -> HeartbeatRequest {
        HeartbeatRequest {
            group_id: self.group,
            generation_id: self.epoch,
            member_id: self.id,
            group_instance_id: self.instance,
            ..Default::default()
        }
    }

    /// Subscribes to `topics`, and owns nothing.
    pub(crate) fn consumer_heartbeat(
        self,
        topics: Vec<Str>,
        rebalance_timeout_ms: i32,
    ) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.group,
            member_id: self.id,
            member_epoch: self.epoch,
            instance_id: self.instance,
            rebalance_timeout_ms,
            subscribed_topic_names: Some(topics),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        }
    }

    pub(crate) fn commit(
        self,
        partition: Partition,
        offset: i64,
        text: Str,
    ) -> OffsetCommitRequest {
        OffsetCommitRequest {
            group_id: self.group,
            generation_id_or_member_epoch: self.epoch,
            member_id: self.id,
            group_instance_id: self.instance,
            topics: vec![OffsetCommitRequestTopic {
                name: partition.topic,
                partitions: vec![OffsetCommitRequestPartition {
                    partition_index: partition.index,
                    committed_offset: offset,
                    committed_metadata: Some(text),
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }
    }
}

/// The error code in the answer to [`Identity::commit`].
pub(crate) fn committed(mut response: OffsetCommitResponse) -> Option<i16> {
    Some(response.topics.pop()?.partitions.pop()?.error_code)
}
