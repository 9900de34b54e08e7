//! The requests with which a broker copies the offsets of groups and queues. They are ordinary ones,
//! but valid only while their topics follow: after a promotion, a late one would take a group back.

use std::sync::Arc;

use milena_metadata::Topic;
use milena_mirror_rules::Phase;
use milena_mirror_rules::protocol::COPIER_CLIENT_ID;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::Access;
use milena_types::ErrorCode;
use milena_wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequest;
use milena_wire::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponse;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_delete_response::OffsetDeleteResponse;
use milena_wire::{ApiKey, DecodeError};

use crate::broker::Broker;
use crate::handler::groups::{alter_share_group_offsets, offset_commit, offset_delete};

const LATE: ErrorCode = ErrorCode::PolicyViolation;

pub(crate) enum CopiedOffsets {
    Commit(OffsetCommitRequest),
    Delete(OffsetDeleteRequest),
    Queue(AlterShareGroupOffsetsRequest),
}

impl CopiedOffsets {
    pub(super) fn decode(request: &Request) -> Result<Option<CopiedOffsets>, DecodeError> {
        let client_id = request.client_id.as_deref().unwrap_or_default();
        Ok(match request.key {
            _ if !client_id.ends_with(COPIER_CLIENT_ID) => None,
            ApiKey::OffsetCommit => Some(CopiedOffsets::Commit(request.decode()?)),
            ApiKey::OffsetDelete => Some(CopiedOffsets::Delete(request.decode()?)),
            ApiKey::AlterShareGroupOffsets => Some(CopiedOffsets::Queue(request.decode()?)),
            _ => None,
        })
    }

    pub(super) async fn handle(
        self,
        broker: &Arc<Broker>,
        access: &Access,
        request: Request,
    ) -> ReplyFuture {
        let snapshot = broker.snapshot().await;
        let image = &snapshot.image;
        let follows = |topic: Option<&Topic>| {
            topic.and_then(|topic| image.copy_phase(topic.id)) == Some(Phase::Following)
        };

        match self {
            CopiedOffsets::Commit(body) => {
                let mut topics = body.topics.iter();
                if topics.all(|topic| {
                    follows(
                        image
                            .topic_by_id(topic.topic_id)
                            .or(image.topic(&topic.name)),
                    )
                }) {
                    return offset_commit::handle(broker, access, request).await;
                }
                Reply::of(&request, &offset_commit::all_refused(&body, LATE)).ready()
            }
            CopiedOffsets::Delete(body) => {
                if body
                    .topics
                    .iter()
                    .all(|topic| follows(image.topic(&topic.name)))
                {
                    return offset_delete::handle(broker, access, request).await;
                }
                let response = OffsetDeleteResponse {
                    error_code: LATE.code(),
                    ..Default::default()
                };
                Reply::of(&request, &response).ready()
            }
            CopiedOffsets::Queue(body) => {
                if body
                    .topics
                    .iter()
                    .all(|topic| follows(image.topic(&topic.topic_name)))
                {
                    return alter_share_group_offsets::handle(broker, access, request).await;
                }
                let response = AlterShareGroupOffsetsResponse {
                    error_code: LATE.code(),
                    ..Default::default()
                };
                Reply::of(&request, &response).ready()
            }
        }
    }
}
