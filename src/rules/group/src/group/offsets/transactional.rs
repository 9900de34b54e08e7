//! Offsets that are committed as a part of a transaction (KIP-447).

use milena_types::ErrorCode;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;

use super::commit::{commit, storable};
use crate::decision::Decision;
use crate::group::Group;
use crate::membership::CommitKind;
use crate::{Record, Transaction};

/// The first version in which producers know `GROUP_ID_NOT_FOUND` and `STALE_MEMBER_EPOCH`
/// (KIP-1319). Earlier ones get `ILLEGAL_GENERATION` for both.
const EXACT_ERRORS_SINCE: i16 = 6;

/// The error for a commit to a group that does not exist. Producers outside of groups create it.
pub(crate) fn check_new_group(
    request: &OffsetCommitRequest,
    version: i16,
) -> Result<(), ErrorCode> {
    match request.generation_id_or_member_epoch {
        ..0 => Ok(()),
        _ if version >= EXACT_ERRORS_SINCE => Err(ErrorCode::GroupIdNotFound),
        _ => Err(ErrorCode::IllegalGeneration),
    }
}

impl Group {
    /// Checks whether the producer may commit offsets. It sends the member and the generation that
    /// read the records, so that a member that was replaced is fenced. Older producers send
    /// neither.
    pub(crate) fn check_transactional_commit(
        &self,
        decision: &Decision<'_>,
        request: &OffsetCommitRequest,
        version: i16,
    ) -> Result<(), ErrorCode> {
        let generation = request.generation_id_or_member_epoch;
        if self.is_share() {
            return Err(ErrorCode::GroupIdNotFound);
        }

        let names_member =
            !request.member_id.as_bytes().is_empty() || request.group_instance_id.is_some();
        let is_empty = match &self.typed {
            Some(typed) => !typed.has_members(),
            None => self.classic.is_empty(),
        };
        if generation < 0 && (is_empty || !names_member) {
            return Ok(());
        }

        if let Some(typed) = &self.typed {
            return match typed.check_commit(&storable(decision, request), CommitKind::Transactional)
            {
                Err(ErrorCode::StaleMemberEpoch) if version < EXACT_ERRORS_SINCE => {
                    Err(ErrorCode::IllegalGeneration)
                }
                other => other,
            };
        }

        self.classic
            .check_member(&request.member_id, request.group_instance_id.as_ref())?;

        if generation == self.classic.generation {
            Ok(())
        } else {
            Err(ErrorCode::IllegalGeneration)
        }
    }
}

/// The records and the answer of a commit that was checked. The offsets take effect when the
/// transaction commits.
pub(crate) fn commit_in_transaction(
    decision: &mut Decision<'_>,
    transaction: Transaction,
    request: &OffsetCommitRequest,
) -> OffsetCommitResponse {
    let earlier = decision.outcome.records.len();
    let response = commit(decision, request);

    for record in &mut decision.outcome.records[earlier..] {
        if let Record::Plain(offset) = record {
            *record = Record::Transactional(transaction, offset.clone());
        }
    }
    response
}
