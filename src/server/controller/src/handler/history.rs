//! The controller's history of a topic or a broker, for a client whose question a broker forwards.

use milena_history::{Answer, Question, Subject};
use milena_rpc::{Reply, Request};
use milena_security::acl::Access;
use milena_types::{NodeId, Timestamp};
use milena_wire::ApiKey;

use crate::Controller;

/// The subject, if `request` asks for the controller's history.
pub(crate) fn subject_of(request: &Request) -> Option<Subject> {
    if request.key != ApiKey::DescribeConfigs {
        return None;
    }

    match Question::from_request(&request.decode().ok()?)? {
        Question::ControllerHistory(subject) => Some(subject),
        _ => None,
    }
}

/// Answers for `node` at `time`.
pub(crate) fn answer(
    controller: &Controller,
    node: NodeId,
    time: Timestamp,
    access: &Access,
    request: &Request,
    subject: &Subject,
) -> Reply {
    if let Err(code) = Question::ControllerHistory(subject.clone()).check(access) {
        return Reply::of(request, &Question::refusal(code, None));
    }

    let items = controller
        .history
        .with_now(|history| history.events(subject));
    Reply::of(request, &Answer { node, time, items }.to_response())
}
