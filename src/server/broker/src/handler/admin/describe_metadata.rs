//! ListConfigResources, DescribeAcls, DescribeClientQuotas and DescribeUserScramCredentials:
//! answered from the metadata of this broker. Each needs a permission on the cluster.

use std::sync::Arc;

use milena_metadata::{
    Image, acls_disabled, describe_acls, describe_client_quotas, describe_scram_credentials,
    list_config_resources,
};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_wire::messages::describe_acls_response::DescribeAclsResponse;
use milena_wire::messages::describe_client_quotas_response::DescribeClientQuotasResponse;
use milena_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use milena_wire::messages::describe_user_scram_credentials_response::{
    DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
};
use milena_wire::messages::list_config_resources_response::ListConfigResourcesResponse;
use milena_wire::{ApiKey, DecodeError, Str};

use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let image = &broker.snapshot().await.image;
    let reply = match request.key {
        ApiKey::DescribeAcls => acls(image, access, &request),
        ApiKey::DescribeClientQuotas => quotas(image, access, &request),
        ApiKey::DescribeUserScramCredentials => credentials(image, access, &request),
        _ => config_resources(image, access, &request),
    };
    reply.map_or_else(|error| undecodable(&error), Reply::ready)
}

fn acls(image: &Image, access: &Access, request: &Request) -> Result<Reply, DecodeError> {
    let response = match access.check_cluster(Operation::Describe) {
        Ok(()) if access.is_open() => acls_disabled(),
        Ok(()) => describe_acls(image, &request.decode()?),
        Err(code) => DescribeAclsResponse {
            error_code: code.code(),
            error_message: Some(Str::from("Request DescribeAcls needs DESCRIBE permission.")),
            ..Default::default()
        },
    };
    Ok(Reply::of(request, &response))
}

fn quotas(image: &Image, access: &Access, request: &Request) -> Result<Reply, DecodeError> {
    let body = request.decode()?;
    let response = match access.check_cluster(Operation::DescribeConfigs) {
        Ok(()) => describe_client_quotas(image, &body),
        Err(code) => DescribeClientQuotasResponse {
            error_code: code.code(),
            error_message: None,
            entries: None,
            ..Default::default()
        },
    };
    Ok(Reply::of(request, &response))
}

fn credentials(image: &Image, access: &Access, request: &Request) -> Result<Reply, DecodeError> {
    let body: DescribeUserScramCredentialsRequest = request.decode()?;
    let response = match access.check_cluster(Operation::Describe) {
        Ok(()) => describe_scram_credentials(image, &body),
        Err(code) => {
            let error_code = code.code();
            let result = DescribeUserScramCredentialsResult {
                error_code,
                error_message: None,
                ..Default::default()
            };
            let results = vec![result; body.users.as_ref().map_or(0, Vec::len)];
            DescribeUserScramCredentialsResponse {
                error_code,
                error_message: None,
                results,
                ..Default::default()
            }
        }
    };
    Ok(Reply::of(request, &response))
}

fn config_resources(
    image: &Image,
    access: &Access,
    request: &Request,
) -> Result<Reply, DecodeError> {
    let body = request.decode()?;
    let response = match access.check_cluster(Operation::DescribeConfigs) {
        Ok(()) => {
            list_config_resources(image, &request.connection.listener, request.version, &body)
        }
        Err(code) => ListConfigResourcesResponse {
            error_code: code.code(),
            ..Default::default()
        },
    };
    Ok(Reply::of(request, &response))
}
