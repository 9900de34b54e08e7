//! What a group coordinator is asked, and its replies.

use std::ops::RangeInclusive;
use std::time::Duration;

use milena_types::{ErrorCode, TopicId, TopicName};
use milena_wire::Str;
use milena_wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequest;
use milena_wire::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponse;
use milena_wire::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use milena_wire::messages::create_topics_request::CreatableTopic;
use milena_wire::messages::delete_groups_response::DeletableGroupResult;
use milena_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest;
use milena_wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponse;
use milena_wire::messages::describe_groups_response::DescribedGroup;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::heartbeat_response::HeartbeatResponse;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::leave_group_response::LeaveGroupResponse;
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::list_groups_response::ListedGroup;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_delete_response::OffsetDeleteResponse;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use milena_wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use milena_wire::messages::share_group_describe_response::DescribedGroup as DescribedShareGroup;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::share_group_heartbeat_response::ShareGroupHeartbeatResponse;
use milena_wire::messages::streams_group_describe_response::DescribedGroup as DescribedStreamsGroup;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::sync_group_response::SyncGroupResponse;

use crate::classic::millis;
use crate::record::Transaction;
use crate::share::StateReport;

/// The client that sent a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Caller {
    /// The version of the request. Rules differ between versions.
    pub version: i16,
    /// The client id; empty if it has none.
    pub client_id: Str,
    /// Its address, in Kafka's form: `/10.0.0.1`.
    pub client_host: Str,
    /// For the heartbeat of a consumer group, if the cluster has an authorizer.
    pub client: Option<crate::Client>,
}

/// A request about one group, or about all groups of the partition.
///
/// In requests about offsets, the shell has set both the name and the id of each topic, and answers
/// itself for topics that do not exist.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// Joins a group. Answered when the group has all its members.
    JoinGroup {
        /// The client.
        caller: Caller,
        /// Randomness for the id of a new member.
        entropy: [u64; 2],
        /// The request.
        request: JoinGroupRequest,
    },
    /// Sends or receives the assignment. Answered when the group's leader has sent it.
    SyncGroup(SyncGroupRequest),
    /// Keeps a member alive.
    Heartbeat(HeartbeatRequest),
    /// Removes members.
    LeaveGroup {
        /// The version of the request.
        version: i16,
        /// The request.
        request: LeaveGroupRequest,
    },
    /// Joins, stays in or leaves a consumer group (KIP-848).
    ConsumerHeartbeat {
        /// The client.
        caller: Caller,
        /// Randomness for the id of a new member.
        entropy: [u64; 2],
        /// The request.
        request: ConsumerGroupHeartbeatRequest,
    },
    /// Describes one consumer group.
    DescribeConsumer(Str),
    /// Commits offsets.
    OffsetCommit {
        /// The version of the request.
        version: i16,
        /// The request.
        request: OffsetCommitRequest,
    },
    /// Commits offsets as a part of a transaction, which the shell has verified with its
    /// coordinator (KIP-447).
    TransactionalCommit {
        /// The version of TxnOffsetCommit.
        version: i16,
        /// The transaction.
        transaction: Transaction,
        /// The request, in the form of an ordinary commit.
        request: OffsetCommitRequest,
    },
    /// Ends a transaction. Its marker is a record like all others, so that the reply comes when it
    /// is committed.
    EndTransaction {
        /// The transaction, with the epoch of the marker.
        transaction: Transaction,
        /// Whether its offsets take effect.
        is_committed: bool,
        /// The epoch of the transaction coordinator.
        coordinator_epoch: i32,
    },
    /// Reads committed offsets.
    OffsetFetch {
        /// The group and its partitions.
        group: OffsetFetchRequestGroup,
        /// Whether offsets of open transactions are an error (KIP-447).
        require_stable: bool,
    },
    /// Deletes committed offsets.
    OffsetDelete(OffsetDeleteRequest),
    /// Describes one group.
    DescribeGroup {
        /// The version of the request.
        version: i16,
        /// The group.
        group_id: Str,
    },
    /// Joins a streams group, stays in it, or leaves it.
    StreamsHeartbeat {
        /// The client.
        caller: Caller,
        /// The request.
        request: Box<StreamsGroupHeartbeatRequest>,
    },
    /// Describes one streams group.
    StreamsDescribe(Str),
    /// Joins a share group, stays in it, or leaves it.
    ShareHeartbeat {
        /// The client.
        caller: Caller,
        /// The request.
        request: ShareGroupHeartbeatRequest,
    },
    /// Describes one share group.
    DescribeShare(Str),
    /// Lists the partitions for which a group has share state.
    SharePartitions(Str),
    /// Sets the start offsets of a share group. Answered when its share state is changed.
    AlterShareOffsets(AlterShareGroupOffsetsRequest),
    /// Deletes the share state of some topics. Answered when that is done.
    DeleteShareOffsets(DeleteShareGroupOffsetsRequest),
    /// Deletes all share state of a group, and then the group. Answered when both are gone.
    DeleteShareGroup(Str),
    /// Reports the result of [`Job::ChangeShareState`](crate::Job::ChangeShareState).
    ShareStateChanged(StateReport),
    /// Lists the groups that the filters select.
    ListGroups(ListGroupsRequest),
    /// Deletes one group.
    DeleteGroup(Str),
    /// Deletes the offsets of topics that were deleted. The ids keep the offsets of topics that
    /// were created again under the same names.
    TopicsDeleted(Vec<(TopicName, TopicId)>),
    /// Another request with its sender. See [`Request::sent_by`].
    FromUser {
        /// The principal.
        user: Str,
        /// The request.
        request: Box<Request>,
    },
}

impl Request {
    /// Lets a group that this request creates count for `user`, so that one user's groups do not
    /// take the room of all others.
    #[must_use]
    pub fn sent_by(self, user: &str) -> Request {
        Request::FromUser {
            user: Str::copy_from(user),
            request: Box::new(self),
        }
    }

    /// Finds the mistakes that any broker can name, also one that is not the coordinator. The shell
    /// sends no request that fails here. `sessions` are the allowed timeouts of classic members.
    pub fn check(&self, sessions: RangeInclusive<Duration>) -> Result<(), ErrorCode> {
        match self {
            Request::FromUser { request, .. } => request.check(sessions),
            Request::JoinGroup { request, .. } => check_join(request, sessions),
            Request::SyncGroup(request) => check_group_id(&request.group_id),
            Request::Heartbeat(request) => check_group_id(&request.group_id),
            Request::LeaveGroup { request, .. } => check_group_id(&request.group_id),
            Request::OffsetDelete(request) => check_group_id(&request.group_id),
            Request::DescribeConsumer(id) | Request::StreamsDescribe(id) => check_group_id(id),
            // Old clients commit offsets with the empty group id, and heartbeats of the newer
            // protocols have errors of their own.
            _ => Ok(()),
        }
    }
}

pub(crate) fn check_join(
    request: &JoinGroupRequest,
    sessions: RangeInclusive<Duration>,
) -> Result<(), ErrorCode> {
    check_group_id(&request.group_id)?;
    if !sessions.contains(&millis(request.session_timeout_ms)) {
        return Err(ErrorCode::InvalidSessionTimeout);
    }
    Ok(())
}

fn check_group_id(group_id: &str) -> Result<(), ErrorCode> {
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    Ok(())
}

/// The reply to the request of the same name.
#[derive(Clone, PartialEq, Debug)]
pub enum Reply {
    /// To [`Request::JoinGroup`].
    JoinGroup(JoinGroupResponse),
    /// To [`Request::SyncGroup`].
    SyncGroup(SyncGroupResponse),
    /// To [`Request::Heartbeat`].
    Heartbeat(HeartbeatResponse),
    /// To [`Request::LeaveGroup`].
    LeaveGroup(LeaveGroupResponse),
    /// To [`Request::ConsumerHeartbeat`].
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    /// To [`Request::DescribeConsumer`].
    DescribeConsumer(DescribedConsumerGroup),
    /// To [`Request::OffsetCommit`] and [`Request::TransactionalCommit`].
    OffsetCommit(OffsetCommitResponse),
    /// To [`Request::OffsetFetch`].
    OffsetFetch(OffsetFetchResponseGroup),
    /// To [`Request::OffsetDelete`].
    OffsetDelete(OffsetDeleteResponse),
    /// To [`Request::DescribeGroup`].
    DescribeGroup(DescribedGroup),
    /// To [`Request::StreamsHeartbeat`].
    StreamsHeartbeat(StreamsHeartbeatReply),
    /// To [`Request::StreamsDescribe`].
    StreamsDescribe(Box<DescribedStreamsGroup>),
    /// To [`Request::ShareHeartbeat`].
    ShareHeartbeat(ShareGroupHeartbeatResponse),
    /// To [`Request::DescribeShare`].
    DescribeShare(DescribedShareGroup),
    /// To [`Request::SharePartitions`]: the indexes for each topic.
    SharePartitions(Vec<(TopicId, Vec<i32>)>),
    /// To [`Request::AlterShareOffsets`].
    AlterShareOffsets(AlterShareGroupOffsetsResponse),
    /// To [`Request::DeleteShareOffsets`].
    DeleteShareOffsets(DeleteShareGroupOffsetsResponse),
    /// To [`Request::ShareStateChanged`].
    ShareStateChanged,
    /// To [`Request::ListGroups`].
    ListGroups(Vec<ListedGroup>),
    /// To [`Request::DeleteGroup`] and [`Request::DeleteShareGroup`].
    DeleteGroup(DeletableGroupResult),
    /// To [`Request::DeleteGroup`], which only writes, and so cannot wait for share coordinators:
    /// the group needs [`Request::DeleteShareGroup`].
    HasShareState,
    /// To [`Request::EndTransaction`].
    EndTransaction,
    /// To [`Request::TopicsDeleted`].
    TopicsDeleted,
}

/// The reply to a heartbeat of a streams group.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct StreamsHeartbeatReply {
    /// For the member.
    pub response: StreamsGroupHeartbeatResponse,
    /// The internal topics of the topology that the shell must create.
    pub missing_topics: Vec<CreatableTopic>,
}
