//! Asks the active controller what healing plans and does, and gives it an operator's orders. An
//! order is a change of dynamic settings, so it is authorized, audited and stored like any other.

use milena_client::{ClientError, RpcClient};
use milena_config::{HealingConfig, HealingHold};
pub use milena_healing_rules::{MoveStatus, Problem, Status};
use milena_history::{Answer, Question};
use milena_metadata::ConfigResource;
use milena_runtime::Runtime;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use crate::moves::POLL_INTERVAL;

/// What to say if [`status`] finds no healing.
pub const UNSUPPORTED: &str =
    "this broker knows no healing: it is Apache Kafka, or an earlier Milena";

/// How often [`status_after`] asks.
const LOOKS_MAX: usize = 20;

/// Kafka's operations on a setting.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// What an operator wants.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Order {
    /// Repair what these [approvals](Status::approvals) name, and end a pause.
    Apply(Vec<String>),
    /// Start no moves.
    Pause,
    /// End a pause.
    Resume,
    /// Cancel the moves in progress, withdraw all approvals, and pause.
    Cancel,
}

/// The status from the latest round of the active controller. `None` if the broker knows no healing.
pub async fn status(connection: &RpcClient) -> Result<Option<Status>, ClientError> {
    const WHAT: &str = "asking the active controller about healing";
    let incomplete = || ClientError::Incomplete(WHAT.to_owned());

    let response = connection.call(&Question::Healing.to_request()).await?;
    let result = response.results.first().ok_or_else(incomplete)?;
    check(WHAT, result.error_code, result.error_message.as_deref())?;

    let answer = Answer::from_result(result).map_err(|_| incomplete())?;
    Ok(answer.map(|answer| Status::from_items(answer.items)))
}

/// Stores `order`. The controller follows it in its next round.
pub async fn give(connection: &RpcClient, order: &Order) -> Result<(), ClientError> {
    const WHAT: &str = "changing the settings of healing";

    let hold = |hold: Option<HealingHold>| change(HealingConfig::HOLD, hold.map(HealingHold::name));
    let configs = match order {
        Order::Apply(ids) => vec![
            hold(None),
            change(HealingConfig::APPROVED, Some(&ids.join(","))),
        ],
        Order::Pause => vec![hold(Some(HealingHold::Pause))],
        Order::Resume => vec![hold(None)],
        Order::Cancel => vec![
            hold(Some(HealingHold::Cancel)),
            change(HealingConfig::APPROVED, None),
        ],
    };
    let resource = AlterConfigsResource {
        resource_type: ConfigResource::BROKER,
        configs,
        ..Default::default()
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    };

    let response = connection.call(&request).await?;
    let Some(result) = response.responses.first() else {
        return Err(ClientError::Incomplete(WHAT.to_owned()));
    };
    check(WHAT, result.error_code, result.error_message.as_deref())
}

/// The first status that shows the effect of `order`, or the latest one after some seconds.
pub async fn status_after(
    runtime: &Runtime,
    connection: &RpcClient,
    order: &Order,
) -> Result<Option<Status>, ClientError> {
    for _ in 1..LOOKS_MAX {
        runtime.sleep(POLL_INTERVAL).await;
        let latest = status(connection).await?;
        if latest.as_ref().is_none_or(|status| shows(status, order)) {
            return Ok(latest);
        }
    }
    status(connection).await
}

fn shows(status: &Status, order: &Order) -> bool {
    let mut problems = status.problems.iter();
    match order {
        Order::Apply(words) => {
            !status.is_paused()
                && problems.all(|problem| {
                    problem.is_approved || problem.planned == 0 || !words.contains(&problem.id)
                })
        }
        Order::Pause => status.is_paused(),
        Order::Resume => !status.is_paused(),
        Order::Cancel => status.is_paused() && problems.all(|problem| problem.moving == 0),
    }
}

fn change(key: &'static str, value: Option<&str>) -> AlterableConfig {
    AlterableConfig {
        name: Str::from(key),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.map(Str::copy_from),
        ..Default::default()
    }
}

fn check(what: &str, code: i16, message: Option<&str>) -> Result<(), ClientError> {
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Api {
            what: what.to_owned(),
            code,
            message: message.map(str::to_owned),
        }),
    }
}
