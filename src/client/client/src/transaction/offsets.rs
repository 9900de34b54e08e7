//! Sends the offsets of a transaction to the coordinator of their group.

use milena_types::{ErrorCode, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use crate::groups::check;
use crate::producer::Identity;
use crate::{
    Client, ClientError, CommittedOffset, CommittedOffsets, GroupMetadata, TransactionError,
};

/// The maximum number of partitions in a request, for which the coordinator writes one batch.
const PARTITIONS_PER_REQUEST: usize = 1_000;

type Entry<'o> = (&'o TopicPartition, &'o CommittedOffset);

/// The requests that commit `offsets`.
pub(super) fn requests(
    id: &Str,
    (producer_id, producer_epoch): Identity,
    member: &GroupMetadata,
    offsets: &CommittedOffsets,
) -> Vec<TxnOffsetCommitRequest> {
    let entries: Vec<Entry> = offsets.iter().collect();
    let requests = entries
        .chunks(PARTITIONS_PER_REQUEST)
        .map(|chunk| TxnOffsetCommitRequest {
            transactional_id: id.clone(),
            group_id: Str::copy_from(&member.group),
            producer_id: producer_id.get(),
            producer_epoch: producer_epoch.get(),
            generation_id_or_member_epoch: member.generation,
            member_id: Str::copy_from(&member.member_id),
            group_instance_id: member.instance.as_deref().map(Str::copy_from),
            topics: by_topic(chunk),
            ..Default::default()
        });
    requests.collect()
}

fn by_topic(entries: &[Entry]) -> Vec<TxnOffsetCommitRequestTopic> {
    let mut topics = Vec::new();
    for of_topic in entries.chunk_by(|(left, _), (right, _)| left.topic == right.topic) {
        let (first, _) = of_topic[0];
        let partitions =
            of_topic
                .iter()
                .map(|(partition, offset)| TxnOffsetCommitRequestPartition {
                    partition_index: partition.partition.get(),
                    committed_offset: offset.offset.get(),
                    committed_leader_epoch: offset.leader_epoch.get(),
                    committed_metadata: Some(Str::copy_from(&offset.metadata)),
                    ..Default::default()
                });
        topics.push(TxnOffsetCommitRequestTopic {
            name: Str::from(&first.topic),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    topics
}

/// Sends `request` in a version up to `newest`, until it succeeds or fails permanently.
pub(super) async fn send(
    client: &Client,
    request: &TxnOffsetCommitRequest,
    newest: i16,
) -> Result<(), TransactionError> {
    use ErrorCode::{IllegalGeneration, RebalanceInProgress, StaleMemberEpoch, UnknownMemberId};

    let what = format!(
        "adding offsets of group {:?} to the transaction",
        &*request.group_id
    );

    let mut retry = client.retry(what.clone());
    while let Err(error) = attempt(client, request, newest, &what).await {
        if let Some(IllegalGeneration | RebalanceInProgress | StaleMemberEpoch | UnknownMemberId) =
            error.code()
        {
            return Err(TransactionError::Rebalanced);
        }

        client.coordinator_failed(&request.group_id, &error).await;
        retry.after(error, None).await?;
    }

    Ok(())
}

async fn attempt(
    client: &Client,
    request: &TxnOffsetCommitRequest,
    newest: i16,
    what: &str,
) -> Result<(), ClientError> {
    let connection = client.coordinator(&request.group_id).await?;
    let version = connection
        .versions()
        .pick_up_to::<TxnOffsetCommitRequest>(newest)?;
    let reply = connection.call_at(version, request).await?;

    let mut answered = 0;
    for answer in reply.topics.iter().flat_map(|topic| &topic.partitions) {
        check(|| what.to_owned(), answer.error_code, None)?;
        answered += 1;
    }

    let requested: usize = request
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();
    if answered < requested {
        return Err(ClientError::Incomplete(what.to_owned()));
    }

    Ok(())
}
