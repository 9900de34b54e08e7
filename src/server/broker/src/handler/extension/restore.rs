//! The Produce requests of `milena backup restore`, whose batches keep their offsets. The command
//! reads the store itself, so no client can make a broker open a file or a URL.
//!
//! A request may be repeated, or arrive late: batches below the end of the log are left out.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use milena_batch::Batch;
use milena_mirror_rules::backup::Placement;
use milena_mirror_rules::{Gate, Phase};
use milena_replica::{AckWait, Acks};
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, Instant, LogEndOffset, PartitionIndex, TopicId};
use milena_wire::messages::produce_request::{PartitionProduceData, ProduceRequest};
use milena_wire::messages::produce_response::ProduceResponse;

use crate::broker::Broker;
use crate::handler::produce::answer::{self, MessageBudget};
use crate::handler::produce::{records_of, timeout_of};
use crate::partition::copying::Expected;
use crate::partition::refused::Refused;

const NOT_RESTORING: &str = "The topic is not being restored.";
const LOST_RECORDS: &str = "The partition lacks records that were restored before.";

/// The most partitions in one request. They are appended at the same time.
const PARTITIONS_MAX: usize = 1_000;

pub(super) fn is_requested(produce: &ProduceRequest) -> bool {
    let first = produce
        .topic_data
        .first()
        .and_then(|topic| topic.partition_data.first());
    first.is_some_and(|data| Placement::from_tags(&data.unknown_tagged_fields).is_some())
}

/// Answers when the batches are committed.
pub(super) async fn handle(
    broker: &Broker,
    access: &Access,
    produce: &ProduceRequest,
) -> ProduceResponse {
    // The batches are taken on trust, like those of a mirror, which needs the same permission.
    if let Err(code) = access.check_cluster(Operation::Alter) {
        return answer::all_rejected(produce, code);
    }

    let deadline = broker.runtime.clock.now().after(timeout_of(produce));
    let mut named = BTreeSet::new();
    let mut appends = Vec::new();
    for topic in &produce.topic_data {
        for data in &topic.partition_data {
            if !named.insert((topic.topic_id, data.index)) || named.len() > PARTITIONS_MAX {
                return answer::all_rejected(produce, ErrorCode::InvalidRequest);
            }
            appends.push(append(broker, access, topic.topic_id, data, deadline));
        }
    }
    let results = join_all(appends).await;

    let mut response = answer::all_rejected(produce, ErrorCode::None);
    let mut messages = MessageBudget::new();
    let answers = response
        .responses
        .iter_mut()
        .flat_map(|topic| &mut topic.partition_responses);
    for (answer, result) in answers.zip(results) {
        if let Err(refused) = result {
            *answer = answer::rejected(answer.index, &refused, &mut messages);
        }
    }
    response
}

async fn append(
    broker: &Broker,
    access: &Access,
    topic_id: TopicId,
    data: &PartitionProduceData,
    deadline: Instant,
) -> Result<(), Refused> {
    let snapshot = broker.snapshot().await;
    let topic = snapshot.allowed_topic_of_id(access, Operation::Write, topic_id)?;
    let mirror = snapshot.image.mirror_of(topic_id);
    if mirror.is_none_or(|mirror| mirror.phase != Phase::Restoring) {
        return Err(Refused::because(ErrorCode::PolicyViolation, NOT_RESTORING));
    }

    let (partition, _) = snapshot.partition_of(topic, data.index)?;
    let registered = topic.partition(PartitionIndex(data.index));
    let epoch = registered
        .ok_or(ErrorCode::UnknownTopicOrPartition)?
        .leader_epoch;
    let placement = Placement::from_tags(&data.unknown_tagged_fields);
    let Placement { start, after } = placement.ok_or(ErrorCode::InvalidRequest)?;
    let mut batches = batches_of(data)?;

    let gate = Gate::Copying;
    let mut end = partition.copy_position(epoch, gate)?.end;
    if end < after {
        if after > start {
            return Err(Refused::because(ErrorCode::OffsetOutOfRange, LOST_RECORDS));
        }
        partition
            .start_copy_at(Expected { epoch, gate, end }, after)
            .await?;
        end = after;
    }

    // An append ends before a reset of the producers, until all in front of the reset is committed.
    loop {
        batches.retain(|batch| batch.header.next_offset() > end);
        if !batches.is_empty() {
            partition
                .append_copied(Expected { epoch, gate, end }, &batches)
                .await?;
            end = partition.copy_position(epoch, gate)?.end;
        }

        let wait = AckWait {
            acks: Acks::All,
            leader_epoch: epoch,
            required: LogEndOffset(end),
        };
        match partition.until_acknowledged(wait, deadline).await {
            Ok(ErrorCode::None) if batches.is_empty() => break,
            Ok(ErrorCode::None) => {}
            failed => return Err(failed.unwrap_or(ErrorCode::RequestTimedOut).into()),
        }
    }

    let raised = partition.raise_start_in_epoch(epoch, start.min(end)).await;
    raised.map_err(|error| Refused::because(ErrorCode::NotLeaderOrFollower, error.to_string()))
}

fn batches_of(data: &PartitionProduceData) -> Result<Vec<Batch>, Refused> {
    let mut rest = records_of(data)?;
    let mut batches = Vec::new();
    while !rest.is_empty() {
        batches.push(Batch::split_first(&mut rest)?.ok_or(ErrorCode::InvalidRecord)?);
    }
    Ok(batches)
}
