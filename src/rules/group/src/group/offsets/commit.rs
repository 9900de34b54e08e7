//! OffsetCommit: which clients may commit, and the records.

use std::borrow::Cow;

use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition,
};
use milena_wire::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use milena_wire::messages::offset_commit_value::OffsetCommitValue;

use crate::classic::Phase;
use crate::decision::Decision;
use crate::group::Group;
use crate::membership::CommitKind;

/// The first version in which clients know `GROUP_ID_NOT_FOUND`.
const GROUP_ID_NOT_FOUND_SINCE: i16 = 9;

/// The error for a commit to a group that does not exist. Clients outside of groups create it.
pub(crate) fn check_new_group(
    request: &OffsetCommitRequest,
    version: i16,
) -> Result<(), ErrorCode> {
    match request.generation_id_or_member_epoch {
        ..0 => Ok(()),
        _ if version >= GROUP_ID_NOT_FOUND_SINCE => Err(ErrorCode::GroupIdNotFound),
        _ => Err(ErrorCode::IllegalGeneration),
    }
}

impl Group {
    /// Checks whether the client may commit offsets. A commit of a member counts as a heartbeat.
    pub(crate) fn check_commit(
        &mut self,
        decision: &Decision<'_>,
        request: &OffsetCommitRequest,
        version: i16,
    ) -> Result<(), ErrorCode> {
        let generation = request.generation_id_or_member_epoch;
        match &self.typed {
            Some(_) if self.is_share() => return Err(ErrorCode::GroupIdNotFound),
            Some(typed) if generation < 0 && !typed.has_members() => return Ok(()),
            Some(typed) => {
                return typed
                    .check_commit(&storable(decision, request), CommitKind::Plain { version });
            }
            None => {}
        }

        let group = &mut self.classic;

        // Consumers outside of groups, and administrators, have no generation.
        if generation < 0 && group.is_empty() {
            return Ok(());
        }

        group.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        if generation != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if let Phase::Completing { .. } = group.phase {
            return Err(ErrorCode::RebalanceInProgress);
        }

        group.renew_session(&request.member_id, decision.time());
        Ok(())
    }
}

/// The records and the answer of a commit that was checked.
pub(crate) fn commit(
    decision: &mut Decision<'_>,
    request: &OffsetCommitRequest,
) -> OffsetCommitResponse {
    let now = decision.now.wall.get();
    let expires_at = match request.retention_time_ms {
        -1 => -1,
        retention => now.saturating_add(retention),
    };

    let metadata_max = decision.settings.offset_metadata_max_bytes;
    answer(request, |topic, topic_id, partition| {
        if is_too_long(partition, metadata_max) {
            return Some(ErrorCode::OffsetMetadataTooLarge);
        }

        let value = OffsetCommitValue {
            offset: partition.committed_offset,
            leader_epoch: partition.committed_leader_epoch,
            metadata: partition.committed_metadata.clone().unwrap_or_default(),
            commit_timestamp: now,
            expire_timestamp: expires_at,
            // The version of the record that has a time of expiry has no topic id.
            topic_id: if expires_at == -1 {
                topic_id
            } else {
                Default::default()
            },
            ..OffsetCommitValue::default()
        };

        let key = super::key(&request.group_id, topic, partition.partition_index);
        decision.write_offset(key, Some(value));
        None
    })
}

/// The answer to a commit that is refused as a whole.
pub(crate) fn refused_commit(
    request: &OffsetCommitRequest,
    code: ErrorCode,
) -> OffsetCommitResponse {
    answer(request, |_, _, _| Some(code))
}

/// Answers for each partition with the error that `commit` returns.
fn answer(
    request: &OffsetCommitRequest,
    mut commit: impl FnMut(&Str, TopicId, &OffsetCommitRequestPartition) -> Option<ErrorCode>,
) -> OffsetCommitResponse {
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let error = commit(&topic.name, topic.topic_id, partition);
            partitions.push(OffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: error.map_or(0, |code| code as i16),
                ..OffsetCommitResponsePartition::default()
            });
        }

        topics.push(OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions,
            ..OffsetCommitResponseTopic::default()
        });
    }

    OffsetCommitResponse {
        topics,
        ..OffsetCommitResponse::default()
    }
}

/// `request` without the offsets that are refused for their metadata, whoever owns the partition.
pub(super) fn storable<'a>(
    decision: &Decision<'_>,
    request: &'a OffsetCommitRequest,
) -> Cow<'a, OffsetCommitRequest> {
    let max = decision.settings.offset_metadata_max_bytes;
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    if !partitions.any(|partition| is_too_long(partition, max)) {
        return Cow::Borrowed(request);
    }

    let mut request = request.clone();
    for topic in &mut request.topics {
        topic
            .partitions
            .retain(|partition| !is_too_long(partition, max));
    }
    Cow::Owned(request)
}

/// Kafka counts the length of metadata in UTF-16 units, although its setting speaks of bytes.
fn is_too_long(partition: &OffsetCommitRequestPartition, max: usize) -> bool {
    let metadata = partition.committed_metadata.as_ref();
    metadata.is_some_and(|text| text.as_bytes().len() > max && text.encode_utf16().count() > max)
}
