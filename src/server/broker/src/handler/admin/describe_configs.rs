//! DescribeConfigs: the settings in effect for topics, and for this broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_history::Question;
use milena_metadata::{ConfigResource, check_config, describe_configs};
use milena_mirror::BrokerReport;
use milena_mirror::backup::Hold;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_wire::messages::describe_configs_request::DescribeConfigsRequest;
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResponse, DescribeConfigsResult,
};

use super::questions;
use crate::broker::Broker;
use crate::handler::transactions::hold;
use crate::handler::undecodable;
use crate::listings::Listing;

/// What `request` lists. Questions and the steps of a hold take no turn: they may wait for other
/// nodes, and commits wait for the end of a hold.
pub(crate) fn listing(request: &Request) -> Option<Listing> {
    let body: DescribeConfigsRequest = request.decode().ok()?;
    let is_listing = Question::from_request(&body).is_none() && Hold::from_request(&body).is_none();
    is_listing.then_some(Listing::Settings)
}

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let mut body: DescribeConfigsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    if let Some(question) = Question::from_request(&body) {
        return questions::handle(broker, access, request, question).await;
    }

    if BrokerReport::is_requested(&body) {
        return Reply::of(&request, &describe_mirrors(broker, access)).ready();
    }

    if let Some(step) = Hold::from_request(&body) {
        let response = hold::handle(broker, access, step).await;
        return Reply::of(&request, &response).ready();
    }

    // each denied resource once, so that a small request cannot cause a large response
    let mut denied = BTreeMap::new();
    body.resources.retain(|resource| {
        let kind = resource.resource_type;
        let name = &resource.resource_name;
        match check_config(access, Operation::DescribeConfigs, kind, name) {
            Ok(()) => true,
            Err(error) => {
                denied.insert((kind, name.detached()), error);
                false
            }
        }
    });

    let server = &broker.config.server;
    let this_node = (server.node_id, &server.settings);
    let loggers = &*broker.config.loggers;
    let mut response = describe_configs(&broker.snapshot().await.image, this_node, loggers, &body);
    for ((resource_type, resource_name), error) in denied {
        response.results.push(DescribeConfigsResult {
            error_code: error.code.code(),
            error_message: Some(error.message.into()),
            resource_type,
            resource_name,
            ..Default::default()
        });
    }

    Reply::of(&request, &response).ready()
}

fn describe_mirrors(broker: &Broker, access: &Access) -> DescribeConfigsResponse {
    let mut result = DescribeConfigsResult {
        resource_type: ConfigResource::MIRROR,
        error_message: None,
        ..Default::default()
    };
    if let Err(code) = access.check_cluster(Operation::Describe) {
        result.error_code = code.code();
    } else if let Some(mirrors) = broker.mirrors.with_now(|slot| slot.clone()) {
        result.configs = mirrors.report(&broker.snapshot_now()).to_entries();
    }

    DescribeConfigsResponse {
        results: vec![result],
        ..Default::default()
    }
}
