//! StreamsGroupDescribe: the topology, the members and the tasks of streams groups.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use milena_wire::messages::streams_group_describe_response::{DescribedGroup, StreamsGroupDescribeResponse};

use super::groups::{GROUP_OPERATIONS, ask, is_enabled, refusal};
use super::undecodable;
use crate::broker::Broker;

/// Kafka keeps the processors of a topology only in a plugin (KIP-1331). This is the status without a description.
const DESCRIPTION_NOT_STORED: i8 = 1;

/// Answers. Each group is described once, so that a small request cannot cause a large response.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let asked: StreamsGroupDescribeRequest = match request.decode() {
        Ok(asked) => asked,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let refused = |group_id, error_code| DescribedGroup { group_id, error_code, ..Default::default() };
    let is_enabled = is_enabled(broker, "streams", "streams.version").await;
    let (mut seen, mut answers, mut groups) = (BTreeSet::new(), Vec::new(), Vec::new());
    for group_id in asked.group_ids.iter().filter(|group_id| seen.insert(group_id.as_bytes().clone())) {
        if is_enabled {
            let describe = GroupRequest::StreamsDescribe(group_id.clone());
            answers.push((group_id.clone(), ask(broker, group_id, describe).await));
        } else {
            groups.push(refused(group_id.clone(), ErrorCode::UnsupportedVersion.code()));
        }
    }
    let (with_operations, with_description) =
        (asked.include_authorized_operations, asked.include_topology_description);
    Box::pin(async move {
        for (group_id, answer) in answers {
            let mut group = match answer.await {
                Ok(GroupReply::StreamsDescribe(group)) => *group,
                other => refused(group_id, refusal(other)),
            };
            let is_found = group.error_code == ErrorCode::None.code();
            if is_found && with_operations {
                group.authorized_operations = GROUP_OPERATIONS;
            }
            if is_found && with_description {
                group.topology_description_status = DESCRIPTION_NOT_STORED;
            }
            groups.push(group);
        }
        Reply::of(ticket, &StreamsGroupDescribeResponse { groups, ..Default::default() })
    })
}
