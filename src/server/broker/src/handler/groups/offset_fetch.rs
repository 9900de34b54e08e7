//! OffsetFetch: the committed offsets of groups. Each group is passed on to its coordinator. Before
//! version 8 a request names one group, whose offsets are at the top of the response.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{ErrorCode, Uuid};
use milena_wire::Str;
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use milena_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};

use super::{ask, refusal};
use crate::broker::Broker;
use crate::coordinators::GroupAnswer;
use crate::handler::undecodable;
use crate::snapshot::Snapshot;

/// The first version with an error code for the whole group.
const GROUP_ERROR_SINCE: i16 = 2;
/// The first version with several groups (KIP-709).
const SEVERAL_GROUPS_SINCE: i16 = 8;
/// The first version that identifies topics by their ids only (KIP-848).
const TOPIC_IDS_SINCE: i16 = 10;

/// A group whose coordinator has not answered yet.
struct Pending<F> {
    group_id: Str,
    /// The answers for topics that are denied or unknown.
    refused: Vec<OffsetFetchResponseTopics>,
    /// The topics to list if the whole group fails. Only versions without an error code for the
    /// group need them.
    named: Vec<OffsetFetchRequestTopics>,
    answer: F,
}

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: OffsetFetchRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let ticket = request.ticket();
    let version = request.version;
    let require_stable = body.require_stable;
    let snapshot = broker.snapshot().await;

    // each group and partition is answered once, so that a small request cannot cause a large
    // response
    let mut seen = BTreeSet::new();
    let mut answers = Vec::new();
    for mut group in groups(body, version) {
        if !seen.insert(group.group_id.clone()) {
            continue;
        }

        let mut refused = Vec::new();
        let mut named = Vec::new();
        if let Some(topics) = &mut group.topics {
            remove_repeated_partitions(topics);
            if version < GROUP_ERROR_SINCE {
                named = topics.clone();
            }
            topics.retain_mut(|topic| resolve(&snapshot, access, topic, version, &mut refused));
        }

        let group_id = group.group_id.clone();
        let fetch = GroupRequest::OffsetFetch {
            group,
            require_stable,
        };
        let answer = ask(broker, access, Operation::Describe, &group_id, fetch).await;
        answers.push(Pending {
            group_id: group_id.detached(),
            refused,
            named,
            answer,
        });
    }

    let broker = broker.clone();
    let access = access.clone();
    Box::pin(async move {
        let mut groups = Vec::new();
        for pending in answers {
            let mut group = group_of(pending.group_id, pending.answer.await);
            if group.error_code == ErrorCode::None.code() {
                // A request for all offsets names no topics that could be checked before.
                group.topics.retain(|topic| {
                    access.allows(Operation::Describe, ResourceType::Topic, &topic.name)
                });
                group.topics.extend(pending.refused);
            } else {
                let code = group.error_code;
                group.topics = pending
                    .named
                    .iter()
                    .map(|topic| answer_with_error(topic, code))
                    .collect();
            }

            groups.push(group);
        }

        if version >= TOPIC_IDS_SINCE {
            add_topic_ids(&*broker.snapshot().await, &mut groups);
        }

        Reply::of(ticket, &response(groups, version))
    })
}

fn remove_repeated_partitions(topics: &mut [OffsetFetchRequestTopics]) {
    let mut seen = BTreeSet::new();
    for topic in topics {
        topic
            .partition_indexes
            .retain(|index| seen.insert((topic.topic_id, topic.name.clone(), *index)));
    }
}

/// The groups of a request of any version.
fn groups(body: OffsetFetchRequest, version: i16) -> Vec<OffsetFetchRequestGroup> {
    if version >= SEVERAL_GROUPS_SINCE {
        return body.groups;
    }

    let topics = body.topics.map(|topics| {
        topics
            .into_iter()
            .map(|topic| OffsetFetchRequestTopics {
                name: topic.name,
                partition_indexes: topic.partition_indexes,
                ..Default::default()
            })
            .collect()
    });

    vec![OffsetFetchRequestGroup {
        group_id: body.group_id,
        topics,
        ..Default::default()
    }]
}

/// Sets the name and the id of `topic`, and returns whether the coordinator is asked about it. A
/// topic that is denied or only has an unknown id is added to `refused`; one with an unknown name
/// has no offsets, as in Kafka.
fn resolve(
    snapshot: &Snapshot,
    access: &Access,
    topic: &mut OffsetFetchRequestTopics,
    version: i16,
    refused: &mut Vec<OffsetFetchResponseTopics>,
) -> bool {
    if version < TOPIC_IDS_SINCE {
        if let Err(code) = access.check(Operation::Describe, ResourceType::Topic, &topic.name) {
            refused.push(answer_with_error(topic, code.code()));
            return false;
        }

        topic.topic_id = snapshot
            .topic_named(&topic.name)
            .map_or(Uuid::ZERO, |known| known.id);
        return true;
    }

    match snapshot.allowed_topic_of_id(access, Operation::Describe, topic.topic_id) {
        Ok(known) => {
            topic.name = Str::from(&known.name);
            true
        }
        Err(code) => {
            refused.push(answer_with_error(topic, code.code()));
            false
        }
    }
}

/// The answer with the same error code for all partitions.
fn answer_with_error(
    topic: &OffsetFetchRequestTopics,
    error_code: i16,
) -> OffsetFetchResponseTopics {
    let partition = |partition_index: &i32| OffsetFetchResponsePartitions {
        partition_index: *partition_index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some(Str::new()),
        error_code,
        ..Default::default()
    };

    OffsetFetchResponseTopics {
        name: topic.name.detached(),
        topic_id: topic.topic_id,
        partitions: topic.partition_indexes.iter().map(partition).collect(),
        ..Default::default()
    }
}

fn group_of(group_id: Str, answer: GroupAnswer) -> OffsetFetchResponseGroup {
    let error_code = match answer {
        Ok(GroupReply::OffsetFetch(group)) => return group,
        // consumers before Kafka 3.9 do not try again after COORDINATOR_NOT_AVAILABLE
        Err(ErrorCode::CoordinatorNotAvailable) => ErrorCode::NotCoordinator.code(),
        other => refusal(other),
    };
    OffsetFetchResponseGroup {
        group_id,
        error_code,
        ..Default::default()
    }
}

/// Sets the ids of topics whose offsets were committed without one. Topics that do not exist any
/// more have none, and cannot be in the response.
fn add_topic_ids(snapshot: &Snapshot, groups: &mut [OffsetFetchResponseGroup]) {
    for group in groups {
        group.topics.retain_mut(|topic| {
            if topic.topic_id.is_zero() {
                topic.topic_id = snapshot
                    .topic_named(&topic.name)
                    .map_or(Uuid::ZERO, |known| known.id);
            }
            !topic.topic_id.is_zero()
        });
    }
}

fn response(mut groups: Vec<OffsetFetchResponseGroup>, version: i16) -> OffsetFetchResponse {
    if version >= SEVERAL_GROUPS_SINCE {
        return OffsetFetchResponse {
            groups,
            ..Default::default()
        };
    }

    let group = groups.pop().unwrap_or_default();

    let topics = group
        .topics
        .into_iter()
        .map(|topic| OffsetFetchResponseTopic {
            name: topic.name,
            partitions: topic.partitions.into_iter().map(old_partition).collect(),
            ..Default::default()
        });
    OffsetFetchResponse {
        topics: topics.collect(),
        error_code: group.error_code,
        ..Default::default()
    }
}

/// `partition` in the form of the versions with one group.
fn old_partition(partition: OffsetFetchResponsePartitions) -> OffsetFetchResponsePartition {
    OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
        ..Default::default()
    }
}
