//! OffsetCommit: a group commits offsets. Partitions that do not exist are rejected here, the
//! others are passed on to the group's coordinator.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{ErrorCode, PartitionIndex, Uuid};
use milena_wire::Str;
use milena_wire::messages::offset_commit_request::{OffsetCommitRequest, OffsetCommitRequestTopic};
use milena_wire::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};

use super::{ask, refusal, user};
use crate::broker::Broker;
use crate::handler::undecodable;
use crate::snapshot::Snapshot;

/// The first version that identifies topics by their ids only (KIP-848).
const TOPIC_IDS_SINCE: i16 = 10;

/// Commits, and answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let mut body: OffsetCommitRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let ticket = request.ticket();
    let version = request.version;
    if let Err(code) = access.check(Operation::Read, ResourceType::Group, &body.group_id) {
        return Reply::of(ticket, &all_refused(&body, code)).ready();
    }

    let mut builder = ResponseBuilder::default();
    let snapshot = broker.snapshot().await;
    let has_ids = version >= TOPIC_IDS_SINCE;
    body.topics
        .retain_mut(|topic| resolve(&snapshot, access, topic, has_ids, &mut builder));
    if body.topics.is_empty() {
        return Reply::of(ticket, &builder.response).ready();
    }

    let named: Vec<TopicPartitions> = body.topics.iter().map(TopicPartitions::of).collect();
    let group = body.group_id.clone();
    let commit = GroupRequest::OffsetCommit {
        version,
        request: body,
    };
    let commit = commit.sent_by(user(&request));
    let answer = ask(broker, access, Operation::Read, &group, commit).await;

    Box::pin(async move {
        match answer.await {
            Ok(GroupReply::OffsetCommit(response)) => {
                for topic in response.topics {
                    builder.add(topic);
                }
            }
            other => {
                let code = refusal(other);
                for topic in named {
                    builder.add(topic.answer_with_error(code));
                }
            }
        }

        Reply::of(ticket, &builder.response)
    })
}

/// The response with the same error for all partitions.
pub(crate) fn all_refused(body: &OffsetCommitRequest, code: ErrorCode) -> OffsetCommitResponse {
    let topics = body
        .topics
        .iter()
        .map(|topic| TopicPartitions::of(topic).answer_with_error(code.code()));
    OffsetCommitResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

/// Sets the name and the id of `topic`, and moves unknown and denied partitions to the answers.
/// Returns whether any are left.
pub(super) fn resolve(
    snapshot: &Snapshot,
    access: &Access,
    topic: &mut OffsetCommitRequestTopic,
    has_ids: bool,
    builder: &mut ResponseBuilder,
) -> bool {
    let known = if has_ids {
        snapshot.allowed_topic_of_id(access, Operation::Read, topic.topic_id)
    } else {
        snapshot.allowed_topic_named(access, Operation::Read, &topic.name)
    };
    let known = match known {
        Ok(known) => known,
        Err(code) => {
            builder.add(TopicPartitions::of(topic).answer_with_error(code.code()));
            return false;
        }
    };

    topic.topic_id = known.id;
    if has_ids {
        topic.name = Str::from(&known.name);
    }

    let mut unknown = TopicPartitions {
        name: topic.name.detached(),
        topic_id: topic.topic_id,
        partitions: Vec::new(),
    };

    topic.partitions.retain(|partition| {
        let exists = known
            .partition(PartitionIndex(partition.partition_index))
            .is_some();
        if !exists {
            unknown.partitions.push(partition.partition_index);
        }
        exists
    });

    if !unknown.partitions.is_empty() {
        builder.add(unknown.answer_with_error(ErrorCode::UnknownTopicOrPartition.code()));
    }

    !topic.partitions.is_empty()
}

/// Some partitions of a topic. It does not keep the request in memory.
pub(super) struct TopicPartitions {
    name: Str,
    topic_id: Uuid,
    partitions: Vec<i32>,
}

impl TopicPartitions {
    pub(super) fn of(topic: &OffsetCommitRequestTopic) -> TopicPartitions {
        let partitions = topic
            .partitions
            .iter()
            .map(|partition| partition.partition_index)
            .collect();
        TopicPartitions {
            name: topic.name.detached(),
            topic_id: topic.topic_id,
            partitions,
        }
    }

    /// The answer with the same error code for all partitions.
    pub(super) fn answer_with_error(self, error_code: i16) -> OffsetCommitResponseTopic {
        let partition = |partition_index| OffsetCommitResponsePartition {
            partition_index,
            error_code,
            ..Default::default()
        };
        OffsetCommitResponseTopic {
            name: self.name,
            topic_id: self.topic_id,
            partitions: self.partitions.into_iter().map(partition).collect(),
            ..Default::default()
        }
    }
}

/// The response so far, with each topic once.
#[derive(Default)]
pub(super) struct ResponseBuilder {
    pub(super) response: OffsetCommitResponse,
    /// The index of each topic in the response.
    places: BTreeMap<(Uuid, Str), usize>,
}

impl ResponseBuilder {
    pub(super) fn add(&mut self, topic: OffsetCommitResponseTopic) {
        let topics = &mut self.response.topics;
        let key = (topic.topic_id, topic.name.clone());
        match self.places.entry(key) {
            Entry::Occupied(place) => topics[*place.get()].partitions.extend(topic.partitions),
            Entry::Vacant(place) => {
                place.insert(topics.len());
                topics.push(topic);
            }
        }
    }
}
