//! DescribeProducers (KIP-664): the idempotent and transactional producers of a partition. Every
//! replica answers it.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_log::producers::ProducerEntry;
use milena_metadata::check_topic_name;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{ErrorCode, Offset, ProducerId};
use milena_wire::Str;
use milena_wire::messages::describe_producers_request::DescribeProducersRequest;
use milena_wire::messages::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};

use crate::broker::Broker;
use crate::handler::undecodable;
use crate::snapshot::Snapshot;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeProducersRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let snapshot = broker.snapshot().await;

    // each partition once, so that a small request cannot cause a large response
    let mut seen = BTreeSet::new();
    let mut response = DescribeProducersResponse::default();
    for topic in &body.topics {
        let mut partitions = Vec::new();
        let allowed = check(access, &topic.name);
        for index in &topic.partition_indexes {
            if seen.insert((topic.name.as_str(), *index)) {
                partitions.push(describe(&snapshot, &topic.name, *index, allowed.clone()).await);
            }
        }

        response.topics.push(TopicResponse {
            name: topic.name.detached(),
            partitions,
            ..Default::default()
        });
    }

    Reply::of(&request, &response).ready()
}

/// An error code, and its message if it has one.
type Failure = (ErrorCode, Option<String>);

/// The name first and then the permission, as in Kafka.
fn check(access: &Access, topic: &str) -> Result<(), Failure> {
    check_topic_name(topic).map_err(|refusal| (refusal.code, Some(refusal.message)))?;
    let denied = |code| (code, Some("Topic authorization failed.".to_owned()));
    access
        .check(Operation::Read, ResourceType::Topic, topic)
        .map_err(denied)
}

async fn describe(
    snapshot: &Snapshot,
    topic: &str,
    partition_index: i32,
    allowed: Result<(), Failure>,
) -> PartitionResponse {
    let found = match allowed {
        Ok(()) => producers(snapshot, topic, partition_index).await,
        Err(failure) => Err(failure),
    };
    let (code, message, active_producers) = match found {
        Ok(producers) => (ErrorCode::None, None, producers),
        Err((code, message)) => (code, message, Vec::new()),
    };

    PartitionResponse {
        partition_index,
        error_code: code.code(),
        error_message: message.map(Str::from),
        active_producers,
        ..Default::default()
    }
}

async fn producers(
    snapshot: &Snapshot,
    topic: &str,
    index: i32,
) -> Result<Vec<ProducerState>, Failure> {
    let (partition, _) = snapshot
        .by_name(topic, index)
        .map_err(|code| (code, None))?;
    let known = partition
        .producers(|all| all.entries().map(|(id, entry)| state(id, entry)).collect())
        .await;
    known.map_err(|unavailable| (unavailable.into(), None))
}

fn state(id: ProducerId, entry: &ProducerEntry) -> ProducerState {
    ProducerState {
        producer_id: id.get(),
        producer_epoch: entry.epoch().get().into(),
        last_sequence: entry.last_sequence().get(),
        last_timestamp: entry.last_timestamp().get(),
        coordinator_epoch: entry.coordinator_epoch(),
        current_txn_start_offset: entry.transaction_start().map_or(-1, Offset::get),
        ..Default::default()
    }
}
