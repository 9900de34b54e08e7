//! ListGroups: the groups whose coordinators are on this broker.

use std::sync::Arc;

use futures_util::future::join_all;
use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::list_groups_response::ListGroupsResponse;

use super::refusal;
use crate::broker::Broker;
use crate::handler::undecodable;
use crate::listings::Listing;

/// Answers. One partition that is not loaded yet is an error, because its groups would be missing.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: ListGroupsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let ticket = request.ticket();
    let broker = broker.clone();
    let access = access.clone();
    Box::pin(async move {
        let all = broker.coordinators.groups.all().await;
        let asking = async {
            let calls: Vec<_> = all
                .iter()
                .map(|coordinator| coordinator.call(GroupRequest::ListGroups(body.clone())))
                .collect();
            join_all(calls).await
        };
        let answers = broker.listings.ask(Listing::Groups, asking).await;

        let mut response = ListGroupsResponse::default();
        for answer in answers {
            match answer {
                Ok(GroupReply::ListGroups(groups)) => response.groups.extend(groups),
                // another broker lists them
                Err(ErrorCode::NotCoordinator) => {}
                other => {
                    response = ListGroupsResponse {
                        error_code: refusal(other),
                        ..Default::default()
                    };
                    break;
                }
            }
        }

        if !access.allows_cluster(Operation::Describe) {
            response.groups.retain(|group| {
                access.allows(Operation::Describe, ResourceType::Group, &group.group_id)
            });
        }

        Reply::of(ticket, &response)
    })
}
