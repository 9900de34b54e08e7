//! OffsetForLeaderEpoch (KIP-101, 279, 320): the end of a leader epoch in the log of the leader.
//! Consumers send it after a failover, and so do old followers. Only the leader answers it.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, LeaderEpoch, Offset};
use milena_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition,
};
use milena_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};

use super::undecodable;
use crate::broker::Broker;
use crate::partition::Partition;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: OffsetForLeaderEpochRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let snapshot = broker.snapshot().await;
    let mut response = OffsetForLeaderEpochResponse::default();

    // brokers need no permission for each topic
    let access = if access.allows_cluster(Operation::ClusterAction) {
        &Access::OPEN
    } else {
        access
    };

    let mut seen = BTreeSet::new();
    for topic in &body.topics {
        let mut answers = OffsetForLeaderTopicResult {
            topic: topic.topic.clone(),
            ..Default::default()
        };
        let allowed = snapshot.allowed_topic_named(access, Operation::Describe, &topic.topic);

        for partition in &topic.partitions {
            // each partition once, so that a small request cannot cause a large response
            if !seen.insert((topic.topic.as_str(), partition.partition)) {
                continue;
            }

            let found =
                match allowed.and_then(|topic| snapshot.partition_of(topic, partition.partition)) {
                    Ok((hosted, _)) => find(&hosted, partition).await,
                    Err(code) => Err(code),
                };
            answers.partitions.push(respond(partition.partition, found));
        }

        response.topics.push(answers);
    }

    Reply::of(&request, &response).ready()
}

async fn find(
    partition: &Partition,
    query: &OffsetForLeaderPartition,
) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
    let readable = partition
        .readable(LeaderEpoch(query.current_leader_epoch))
        .await?;
    let epoch = LeaderEpoch(query.leader_epoch);
    Ok(readable.view.end_offset_for_epoch(epoch))
}

fn respond(
    partition: i32,
    found: Result<Option<(LeaderEpoch, Offset)>, ErrorCode>,
) -> EpochEndOffset {
    let (code, known) = match found {
        Ok(known) => (ErrorCode::None, known),
        Err(code) => (code, None),
    };

    // An unknown epoch is answered like an error, but without an error code.
    let (epoch, end) = known.unwrap_or((LeaderEpoch::UNKNOWN, Offset(-1)));
    EpochEndOffset {
        error_code: code.code(),
        partition,
        leader_epoch: epoch.get(),
        end_offset: end.get(),
        ..Default::default()
    }
}
