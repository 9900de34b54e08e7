//! The metrics of a controller that is no broker, for a client whose question a broker forwards.

use milena_history::{Answer, NodeMetrics, Question};
use milena_rpc::{Reply, Request};
use milena_runtime::Runtime;
use milena_security::acl::Access;
use milena_types::{ErrorCode, NodeId};
use milena_wire::ApiKey;

/// The controller whose metrics `request` asks for.
pub(crate) fn addressee(request: &Request) -> Option<NodeId> {
    if request.key != ApiKey::DescribeConfigs {
        return None;
    }

    match Question::from_request(&request.decode().ok()?)? {
        Question::ControllerMetrics(id) => Some(id),
        _ => None,
    }
}

/// Answers for `node`, whether it is the active controller or not.
pub(crate) async fn answer(
    runtime: &Runtime,
    node: NodeId,
    collect: Option<NodeMetrics>,
    access: &Access,
    request: &Request,
) -> Reply {
    if let Err(code) = Question::ControllerMetrics(node).check(access) {
        return Reply::of(request, &Question::refusal(code, None));
    }

    let collected = match collect {
        Some(collect) => collect().await,
        None => Err("the node is still starting, or is a broker".to_owned()),
    };
    match collected {
        Ok(items) => {
            let time = runtime.clock.wall();
            Reply::of(request, &Answer { node, time, items }.to_response())
        }
        Err(reason) => unanswered(request, reason),
    }
}

pub(crate) fn unanswered(request: &Request, reason: String) -> Reply {
    Reply::of(
        request,
        &Question::refusal(ErrorCode::BrokerNotAvailable, Some(reason)),
    )
}
