//! DescribeAcls and DescribeUserScramCredentials at a controller (KIP-919), from its committed
//! metadata.

use milena_metadata::{Image, acls_disabled, describe_acls, describe_scram_credentials};
use milena_rpc::{Reply, Request};
use milena_wire::ApiKey;

use super::undecodable;
use crate::Controller;
use crate::service_config::ServiceConfig;

/// Answers one of these requests, which was authorized.
pub(crate) async fn answer(
    config: &ServiceConfig,
    controller: &Controller,
    request: &Request,
) -> Reply {
    // The image is cloned, because a large answer must not delay the readers that authorize
    // heartbeats.
    let image = controller.read_summary(Image::clone).await;

    let reply = match request.key {
        ApiKey::DescribeAcls if config.authorizer.is_none() => {
            Ok(Reply::of(request, &acls_disabled()))
        }
        ApiKey::DescribeAcls => request
            .decode()
            .map(|body| Reply::of(request, &describe_acls(&image, &body))),
        _ => request
            .decode()
            .map(|body| Reply::of(request, &describe_scram_credentials(&image, &body))),
    };
    reply.unwrap_or_else(undecodable)
}
