//! DescribeShareGroupOffsets: the start offsets of share groups, and their lag (KIP-932, KIP-1226).
//! The group coordinator knows the partitions, share coordinators know the offsets, and the leaders
//! know where the partitions end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_share::state::{StateError, StoredState};
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicId};
use milena_wire::Str;
use milena_wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use milena_wire::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup as GroupOffsets,
    DescribeShareGroupOffsetsResponsePartition as PartitionOffset,
    DescribeShareGroupOffsetsResponseTopic as TopicOffsets,
};

use super::{ask, check_share_group, denial_message};
use crate::broker::Broker;
use crate::coordinators::end_offsets::{self, Ends, Wanted};
use crate::coordinators::share_groups;
use crate::handler::undecodable;
use crate::snapshot::Snapshot;

/// How long a leader may take to say where its partitions end. After that, the lag is unknown.
const END_OFFSETS_TIMEOUT: Duration = Duration::from_secs(5);

/// The value of a start offset or a lag that is unknown.
const UNKNOWN: i64 = -1;

/// The indexes of partitions for each topic name.
type Partitions = BTreeMap<Str, BTreeSet<i32>>;

/// What the share coordinators say about the partitions of one group.
type States = BTreeMap<(TopicId, PartitionIndex), Result<StoredState, StateError>>;

/// Answers. Each group is described once, so that a small request cannot cause a large response.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeShareGroupOffsetsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let ticket = request.ticket();
    let broker = broker.clone();
    let access = access.clone();
    Box::pin(async move {
        let mut response = DescribeShareGroupOffsetsResponse::default();
        let mut seen = BTreeSet::new();
        for group in body.groups {
            let group_id = group.group_id.clone();
            if !seen.insert(group_id.clone()) {
                continue;
            }

            let result = describe(&broker, &access, group).await;
            response.groups.push(GroupOffsets {
                group_id,
                error_code: result.as_ref().err().map_or(0, |code| code.code()),
                topics: result.unwrap_or_default(),
                ..Default::default()
            });
        }
        Reply::of(ticket, &response)
    })
}

async fn describe(
    broker: &Broker,
    access: &Access,
    group: DescribeShareGroupOffsetsRequestGroup,
) -> Result<Vec<TopicOffsets>, ErrorCode> {
    let snapshot = broker.snapshot().await;
    let group_id = &group.group_id;
    check_share_group(&snapshot, access, Operation::Describe, group_id)?;

    let mut allowed = Partitions::new();
    let mut topics = Vec::new();
    match group.topics {
        None => allowed = consumed_partitions(broker, &snapshot, access, group_id).await?,
        Some(named) => {
            for topic in named {
                let name = topic.topic_name;
                match access.check(Operation::Describe, ResourceType::Topic, &name) {
                    Ok(()) => allowed.entry(name).or_default().extend(topic.partitions),
                    Err(code) => topics.push(without_offsets(name, topic.partitions, code)),
                }
            }
        }
    }

    let states = states(broker, &snapshot, group_id, &allowed).await;
    let ends = ends(broker, &snapshot, &states).await;

    // As in OffsetFetch, a partition that does not exist has no offset, and no error.
    for (name, indexes) in allowed {
        let mut described = without_offsets(name, indexes, ErrorCode::None);
        if let Some(topic) = snapshot.image.topic(&described.topic_name) {
            described.topic_id = topic.id;
            for partition in &mut described.partitions {
                let key = (topic.id, PartitionIndex(partition.partition_index));
                if let Some(state) = states.get(&key) {
                    fill(partition, state, ends.get(&key).copied());
                }
            }
        }
        topics.push(described);
    }
    Ok(topics)
}

/// The partitions for which the group has share state, as far as the client may describe them.
async fn consumed_partitions(
    broker: &Broker,
    snapshot: &Snapshot,
    access: &Access,
    group_id: &Str,
) -> Result<Partitions, ErrorCode> {
    let list = GroupRequest::SharePartitions(group_id.clone());
    let answer = ask(broker, access, Operation::Describe, group_id, list).await;
    let GroupReply::SharePartitions(topics) = answer.await? else {
        return Err(ErrorCode::UnknownServerError);
    };

    let mut partitions = Partitions::new();
    for (topic_id, indexes) in topics {
        if let Some(topic) = snapshot.image.topic_by_id(topic_id)
            && access.allows(
                Operation::Describe,
                ResourceType::Topic,
                topic.name.as_str(),
            )
        {
            partitions.insert(Str::from(&topic.name), indexes.into_iter().collect());
        }
    }
    Ok(partitions)
}

/// The share state of those `partitions` that exist.
async fn states(
    broker: &Broker,
    snapshot: &Snapshot,
    group_id: &Str,
    partitions: &Partitions,
) -> States {
    let mut keys = Vec::new();
    for (name, indexes) in partitions {
        if let Some(topic) = snapshot.image.topic(name) {
            let exists = |index: &i32| topic.partition(PartitionIndex(*index)).is_some();
            let indexes = indexes.iter().copied().filter(exists);
            keys.extend(share_groups::keys(group_id, topic.id, indexes));
        }
    }

    let summaries = share_groups::summaries(&broker.coordinators.persister, keys).await;
    summaries
        .into_iter()
        .map(|(key, state)| ((key.topic_id, key.partition), state))
        .collect()
}

/// The ends of the partitions that can have a lag, as far as their leaders answer.
async fn ends(broker: &Broker, snapshot: &Snapshot, states: &States) -> Ends {
    let mut wanted = Wanted::new(snapshot, broker.config.server.node_id);
    for ((topic_id, index), state) in states {
        let has_position = matches!(state, Ok(state) if share_groups::position(state).is_some());
        if has_position && let Some(topic) = snapshot.image.topic_by_id(*topic_id) {
            wanted.add(topic, *index).await;
        }
    }

    let connections = &broker.coordinators.lag_connections;
    let questions = wanted.by_leader.iter().map(|(leader, topics)| {
        let question = end_offsets::ask(connections, *leader, topics);
        broker.runtime.timeout(END_OFFSETS_TIMEOUT, question)
    });
    let answers = join_all(questions).await;

    for answer in answers {
        if let Ok(Ok(ends)) = answer {
            ends.into_iter().for_each(|end| wanted.answer(end));
        }
    }
    wanted.ends
}

fn fill(
    partition: &mut PartitionOffset,
    state: &Result<StoredState, StateError>,
    end: Option<Offset>,
) {
    match state {
        Ok(state) => {
            partition.start_offset = state.start_offset;
            partition.leader_epoch = state.leader_epoch;

            // As in Kafka, a start offset beyond the end gives a negative lag.
            if let (Some(position), Some(end)) = (share_groups::position(state), end) {
                partition.lag = end.get() - position.get();
            }
        }
        Err(error) => {
            partition.error_code = error.code.code();
            partition.error_message = error.message.clone();
        }
    }
}

fn without_offsets(
    topic_name: Str,
    indexes: impl IntoIterator<Item = i32>,
    code: ErrorCode,
) -> TopicOffsets {
    let partitions = indexes.into_iter().map(|partition_index| PartitionOffset {
        partition_index,
        start_offset: UNKNOWN,
        lag: UNKNOWN,
        error_code: code.code(),
        error_message: denial_message(code.code()),
        ..Default::default()
    });

    TopicOffsets {
        topic_name,
        partitions: partitions.collect(),
        ..Default::default()
    }
}
