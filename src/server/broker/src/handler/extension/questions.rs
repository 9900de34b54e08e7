//! The questions of `milena explain` and `milena doctor`, which arrive as DescribeConfigs.

use milena_history::{Answer, Question, Sample};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::Access;
use milena_types::ErrorCode;

use crate::broker::Broker;

/// Answers.
pub(super) async fn handle(
    broker: &Broker,
    access: &Access,
    request: Request,
    question: Question,
) -> ReplyFuture {
    if let Err(code) = question.check(access) {
        return Reply::of(&request, &Question::refusal(code, None)).ready();
    }

    let node = broker.config.server.node_id;
    let response = match question {
        Question::BrokerHistory(subject) => {
            let items = broker.recorder.events(&subject);
            let time = broker.runtime.clock.wall();
            Answer { node, time, items }.to_response()
        }
        Question::Conditions => {
            let items = broker.sickness.conditions();
            let time = broker.runtime.clock.wall();
            Answer { node, time, items }.to_response()
        }
        Question::ControllerHistory(_) | Question::ControllerMetrics(_) | Question::Healing => {
            match broker.controller.pass_on(request.clone()).await {
                Ok(reply) => return reply.ready(),
                Err(_) => {
                    let message = "no active controller answered".to_owned();
                    Question::refusal(ErrorCode::RequestTimedOut, Some(message))
                }
            }
        }
        Question::Metrics => match samples(broker).await {
            Ok(items) => {
                let time = broker.runtime.clock.wall();
                Answer { node, time, items }.to_response()
            }
            Err(message) => Question::refusal(ErrorCode::RequestTimedOut, Some(message)),
        },
    };

    Reply::of(&request, &response).ready()
}

async fn samples(broker: &Broker) -> Result<Vec<Sample>, String> {
    let collect = broker.node_metrics.with(|collect| collect.clone()).await;
    let collect = collect.ok_or("the node is still starting")?;
    collect().await
}
