//! The questions of a follower about its leader's log: ListOffsets and OffsetForLeaderEpoch.

use milena_replica::{EpochEnd, NextFetch};
use milena_rpc::{RpcClient, RpcError};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

/// ListOffsets: the end of the log.
pub(crate) const LATEST: i64 = -1;
/// The start of the log.
pub(crate) const EARLIEST: i64 = -2;
/// The first offset on the leader's disk (KIP-405).
pub(crate) const EARLIEST_LOCAL: i64 = -4;
/// The last offset in the object store (KIP-1005).
pub(crate) const LATEST_TIERED: i64 = -5;

/// Asks a leader about one partition. An answer is `None` if the leader returns an error.
pub(crate) struct LeaderOffsets<'a> {
    pub follower: NodeId,
    pub client: &'a RpcClient,
    pub partition: &'a TopicPartition,
    /// The fetch that raised the questions. The leader must still be in its epoch.
    pub fetch: NextFetch,
}

impl LeaderOffsets<'_> {
    /// The start and the end of the leader's log.
    pub(crate) async fn log_bounds(&self) -> Result<Option<(Offset, Offset)>, RpcError> {
        let start = self.list(EARLIEST).await?.map(|(offset, _)| offset);
        let end = self.list(LATEST).await?.map(|(offset, _)| offset);
        Ok(start.zip(end))
    }

    /// The offset for `timestamp`, and its leader epoch.
    pub(crate) async fn list(
        &self,
        timestamp: i64,
    ) -> Result<Option<(Offset, LeaderEpoch)>, RpcError> {
        let query = ListOffsetsPartition {
            partition_index: self.partition.partition.get(),
            current_leader_epoch: self.fetch.leader_epoch.get(),
            timestamp,
            ..Default::default()
        };
        let topic = ListOffsetsTopic {
            name: Str::copy_from(self.partition.topic.as_str()),
            partitions: vec![query],
            ..Default::default()
        };
        let request = ListOffsetsRequest {
            replica_id: self.follower.get(),
            topics: vec![topic],
            ..Default::default()
        };

        let response = self.client.call(&request).await?;
        let topic = response.topics.first();
        let answer = topic.and_then(|topic| topic.partitions.first());
        Ok(answer
            .filter(|answer| answer.error_code == ErrorCode::None.code() && answer.offset >= 0)
            .map(|answer| (Offset(answer.offset), LeaderEpoch(answer.leader_epoch))))
    }

    /// The leader's largest epoch up to `epoch`, and where it ends.
    pub(crate) async fn epoch_end(&self, epoch: LeaderEpoch) -> Result<Option<EpochEnd>, RpcError> {
        let query = OffsetForLeaderPartition {
            partition: self.partition.partition.get(),
            current_leader_epoch: self.fetch.leader_epoch.get(),
            leader_epoch: epoch.get(),
            ..Default::default()
        };
        let topic = OffsetForLeaderTopic {
            topic: Str::copy_from(self.partition.topic.as_str()),
            partitions: vec![query],
            ..Default::default()
        };
        let request = OffsetForLeaderEpochRequest {
            replica_id: self.follower.get(),
            topics: vec![topic],
            ..Default::default()
        };

        let response = self.client.call(&request).await?;
        let topic = response.topics.first();
        let answer = topic.and_then(|topic| topic.partitions.first());
        Ok(answer
            .filter(|answer| answer.error_code == ErrorCode::None.code() && answer.end_offset >= 0)
            .map(|answer| EpochEnd {
                epoch: LeaderEpoch(answer.leader_epoch),
                end: Offset(answer.end_offset),
            }))
    }
}
