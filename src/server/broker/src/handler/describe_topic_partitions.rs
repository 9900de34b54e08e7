//! DescribeTopicPartitions (KIP-966): topics with the eligible leaders of their partitions, in
//! pages. The next page starts at a topic name and a partition index, and skips topics that were
//! deleted meanwhile.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_metadata::{Image, Partition, Topic};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, PartitionIndex, TopicName};
use milena_wire::Str;
use milena_wire::messages::describe_topic_partitions_request::DescribeTopicPartitionsRequest;
use milena_wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};

use super::metadata::{NOT_REQUESTED, ids, leader, offline_replicas};
use super::undecodable;
use crate::broker::Broker;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeTopicPartitionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let limit = broker.config.server.max_partitions_described;
    let snapshot = broker.snapshot().await;
    let listener = &request.connection.listener;
    let page = page(&snapshot.image, access, &body, listener, limit);

    let mut response = page.unwrap_or_else(|code| reject(&body, code));
    for topic in &mut response.topics {
        if topic.error_code != ErrorCode::TopicAuthorizationFailed.code() {
            let name = topic.name.as_deref().unwrap_or_default();
            topic.topic_authorized_operations =
                access.authorized_operations(ResourceType::Topic, name);
        }
    }

    Reply::of(&request, &response).ready()
}

/// The response has no error code of its own, so each topic gets it, as in Kafka.
fn reject(
    body: &DescribeTopicPartitionsRequest,
    code: ErrorCode,
) -> DescribeTopicPartitionsResponse {
    let names: BTreeSet<&str> = body.topics.iter().map(|topic| &*topic.name).collect();
    let rejected = names.into_iter().map(|name| error_for(name, code));
    DescribeTopicPartitionsResponse {
        topics: rejected.collect(),
        ..Default::default()
    }
}

fn error_for(name: &str, code: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        error_code: code.code(),
        name: Some(Str::copy_from(name)),
        is_internal: code != ErrorCode::TopicAuthorizationFailed && is_internal(name),
        topic_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    }
}

/// The page from the cursor on, with at most `limit` partitions.
fn page(
    image: &Image,
    access: &Access,
    body: &DescribeTopicPartitionsRequest,
    listener: &str,
    limit: usize,
) -> Result<DescribeTopicPartitionsResponse, ErrorCode> {
    let (first_topic, first_partition) = match &body.cursor {
        Some(cursor) => (cursor.topic_name.as_str(), cursor.partition_index),
        None => ("", 0),
    };
    let mut names = names(image, body, first_topic);
    let is_cursor_outside =
        !body.topics.is_empty() && body.cursor.is_some() && !names.contains(first_topic);
    if first_partition < 0 || is_cursor_outside {
        return Err(ErrorCode::InvalidRequest);
    }

    let mut room = usize::try_from(body.response_partition_limit)
        .unwrap_or(0)
        .min(limit)
        .max(1);
    let mut answer = DescribeTopicPartitionsResponse::default();

    // Denied topics take no room, so they can never be in a cursor. They get an error only if the
    // request names them.
    names.retain(|name| {
        if body.topics.is_empty() {
            return access.allows(Operation::Describe, ResourceType::Topic, name);
        }

        let allowed = access.check(Operation::Describe, ResourceType::Topic, name);
        if let Err(code) = allowed {
            answer.topics.push(error_for(name, code));
        }
        allowed.is_ok()
    });

    for name in names {
        if room == 0 {
            answer.next_cursor = Some(cursor(name, PartitionIndex(0)));
            break;
        }

        let Some(topic) = image.topic(name) else {
            let code = match TopicName::new(name) {
                Ok(_) => ErrorCode::UnknownTopicOrPartition,
                Err(_) => ErrorCode::InvalidTopicException,
            };
            answer.topics.push(error_for(name, code));
            continue;
        };

        let start = if name == first_topic {
            first_partition
        } else {
            0
        };
        let mut rest = topic.partitions.range_from(&PartitionIndex(start));
        let mut shown = Vec::new();
        for (index, partition) in rest.by_ref().take(room) {
            shown.push(describe(image, *index, partition, listener));
        }
        room -= shown.len();
        answer.topics.push(topic_with(topic, shown));

        if let Some((next, _)) = rest.next() {
            answer.next_cursor = Some(cursor(name, *next));
            break;
        }
    }

    Ok(answer)
}

/// The requested topics from `first` on; all if the request names none.
fn names<'a>(
    image: &'a Image,
    body: &'a DescribeTopicPartitionsRequest,
    first: &str,
) -> BTreeSet<&'a str> {
    let is_on_page = |name: &&str| *name >= first;
    if body.topics.is_empty() {
        let all = image.topics().map(|topic| topic.name.as_str());
        all.filter(is_on_page).collect()
    } else {
        let named = body.topics.iter().map(|topic| topic.name.as_str());
        named.filter(is_on_page).collect()
    }
}

fn cursor(topic: &str, partition: PartitionIndex) -> Cursor {
    Cursor {
        topic_name: Str::copy_from(topic),
        partition_index: partition.get(),
        ..Default::default()
    }
}

fn topic_with(
    topic: &Topic,
    partitions: Vec<DescribeTopicPartitionsResponsePartition>,
) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        name: Some(Str::copy_from(topic.name.as_str())),
        topic_id: topic.id,
        is_internal: is_internal(topic.name.as_str()),
        partitions,
        ..Default::default()
    }
}

fn describe(
    image: &Image,
    index: PartitionIndex,
    partition: &Partition,
    listener: &str,
) -> DescribeTopicPartitionsResponsePartition {
    DescribeTopicPartitionsResponsePartition {
        partition_index: index.get(),
        leader_id: leader(image, partition, listener).get(),
        leader_epoch: partition.leader_epoch.get(),
        replica_nodes: ids(&partition.replicas),
        isr_nodes: ids(&partition.isr),
        eligible_leader_replicas: Some(ids(&partition.elr)),
        last_known_elr: Some(ids(partition.last_leader().as_slice())),
        offline_replicas: offline_replicas(image, partition, listener),
        ..Default::default()
    }
}
