//! The questions for the active controller, which a broker forwards: its history of a topic or a
//! broker, and the status of healing.

use milena_history::{Answer, Question};
use milena_rpc::Request;
use milena_security::acl::Access;
use milena_types::{ErrorCode, NodeId, Timestamp};
use milena_wire::ApiKey;
use milena_wire::messages::describe_configs_response::DescribeConfigsResponse;

use crate::Controller;
use crate::healing::Healing;

/// The question in `request`, if it is one for the controller.
pub(crate) fn question_in(request: &Request) -> Option<Question> {
    if request.key != ApiKey::DescribeConfigs {
        return None;
    }

    let question = Question::from_request(&request.decode().ok()?)?;
    matches!(question, Question::ControllerHistory(_) | Question::Healing).then_some(question)
}

/// Answers for `node` at `time`.
pub(crate) fn answer(
    controller: &Controller,
    healing: &Healing,
    node: NodeId,
    time: Timestamp,
    access: &Access,
    question: &Question,
) -> DescribeConfigsResponse {
    if let Err(code) = question.check(access) {
        return Question::refusal(code, None);
    }

    if let Question::ControllerHistory(subject) = question {
        let items = controller
            .history
            .with_now(|history| history.events(subject));
        return Answer { node, time, items }.to_response();
    }

    let Some(status) = healing.status() else {
        return Question::refusal(ErrorCode::NotController, None);
    };
    let items = status.into_items();
    Answer { node, time, items }.to_response()
}
