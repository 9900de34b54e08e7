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
    identity: Identity,
    member: &GroupMetadata,
    offsets: &CommittedOffsets,
) -> Vec<TxnOffsetCommitRequest> {
    let partition = |(at, offset): &Entry| TxnOffsetCommitRequestPartition {
        partition_index: at.partition.get(),
        committed_offset: offset.offset.get(),
        committed_leader_epoch: offset.leader_epoch.get(),
        committed_metadata: Some(Str::copy_from(&offset.metadata)),
        ..Default::default()
    };

    let topic = |of: &[Entry]| TxnOffsetCommitRequestTopic {
        name: Str::from(&of[0].0.topic),
        partitions: of.iter().map(partition).collect(),
        ..Default::default()
    };

    let request = |some: &[Entry]| TxnOffsetCommitRequest {
        transactional_id: id.clone(),
        group_id: Str::copy_from(&member.group),
        producer_id: identity.0.get(),
        producer_epoch: identity.1.get(),
        generation_id_or_member_epoch: member.generation,
        member_id: Str::copy_from(&member.member_id),
        group_instance_id: member.instance.as_deref().map(Str::copy_from),
        topics: some
            .chunk_by(|(one, _), (next, _)| one.topic == next.topic)
            .map(topic)
            .collect(),
        ..Default::default()
    };

    offsets
        .iter()
        .collect::<Vec<_>>()
        .chunks(PARTITIONS_PER_REQUEST)
        .map(request)
        .collect()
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
    let answers = || reply.topics.iter().flat_map(|topic| &topic.partitions);
    answers().try_for_each(|answer| check(|| what.to_owned(), answer.error_code, None))?;

    let asked: usize = request
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();

    if answers().count() < asked {
        Err(ClientError::Incomplete(what.to_owned()))
    } else {
        Ok(())
    }
}
