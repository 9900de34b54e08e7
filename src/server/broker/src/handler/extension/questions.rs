//! The questions of `milena explain` and `milena doctor`, which arrive as DescribeConfigs.

use milena_history::{Answer, Question, Sample};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::Access;
use milena_types::ErrorCode;

use crate::broker::Broker;

/// The metrics that a client can ask for. None of them names a group or a client. The reason of a
/// failure may name a partition, as DescribeLogDirs does with the same permission.
const OFFERED: &[&str] = &[
    "milena_limit_used",
    "milena_limit_max",
    "milena_companion_up",
    "milena_companion_last_failure_timestamp_seconds",
    "milena_share_failed_dead_letter_writes_total",
    "milena_share_failed_state_writes_total",
    "milena_connections_turned_away_total",
    "milena_certificate_expiry_timestamp_seconds",
    "milena_disk_full",
    "milena_disk_info",
    "milena_producer_state_client_entries",
    "milena_remote_store_failing",
    "milena_remote_stalled_partitions",
    "milena_remote_damaged_downloads_total",
    "milena_remote_metadata_skipped_records_total",
];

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
        Question::ControllerHistory(_) => match broker.controller.pass_on(request.clone()).await {
            Ok(reply) => return reply.ready(),
            Err(_) => {
                let message = "no active controller answered".to_owned();
                Question::refusal(ErrorCode::RequestTimedOut, Some(message))
            }
        },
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
    let collect = broker.node_metrics.with_now(|collect| collect.clone());
    let collect = collect.ok_or("the node is still starting")?;
    let report = collect().await?;

    let mut samples = Vec::new();
    for &name in OFFERED {
        for (labels, value) in report.numbers(name) {
            let labels = labels
                .iter()
                .map(|(label, text)| ((*label).to_owned(), text.clone()));
            samples.push(Sample {
                name: name.to_owned(),
                labels: labels.collect(),
                value,
            });
        }
    }
    Ok(samples)
}
