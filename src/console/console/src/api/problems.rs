//! The problems on the front page: those that `milena doctor` finds.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use milena_access::{Need, Operation};
use milena_admin::connectors::tasks_not_working;
use milena_diagnose::{
    Finding, OLDER_THAN, doctor_for, failed_connector, failing_query, stalled_connector,
    unreachable_service,
};
use milena_http::StatusCode;
use serde_json::{Value as Json, json};

use super::explain::{User, error_of};
use crate::call::Call;
use crate::companions::{self, Companion, items};
use crate::error::{Error, Result};

/// How long a request waits for the checks of other requests.
const TURN_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a service may take to answer.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(10);

/// What only a service itself knows.
#[derive(Default)]
struct ServiceCheck {
    findings: Vec<Finding>,
    unknown: Vec<String>,
}

pub async fn list(call: &Call<'_>) -> Result<Json> {
    // A cause can name any broker or client.
    call.caller
        .require(&[Need::cluster(Operation::Describe)])
        .await?;

    let turn = call.context.checkups.acquire();
    let Ok(_turn) = call.client().runtime().timeout(TURN_TIMEOUT, turn).await else {
        return Err(Error::unavailable("Too many checks are under way."));
    };

    let user = Arc::new(User(call.caller.clone()));
    let services = [Companion::Registry, Companion::Connect, Companion::Sql];
    let asking = join_all(services.map(|companion| check(call, companion)));
    let (checkup, of_services) = join(doctor_for(user, call.client(), OLDER_THAN), asking).await;

    let mut checkup = checkup.map_err(error_of)?;
    for ServiceCheck {
        mut findings,
        unknown,
    } in of_services
    {
        findings.retain(|finding| !checkup.findings.contains(finding));
        checkup.findings.extend(findings);
        checkup.unknown.extend(unknown);
    }
    checkup.findings.sort_by_key(|finding| finding.severity);
    Ok(json!(checkup))
}

async fn check(call: &Call<'_>, companion: Companion) -> ServiceCheck {
    let mut check = ServiceCheck::default();
    if companion.url(call).is_none() {
        return check;
    }

    let asking = async {
        match companion {
            Companion::Connect => connectors(call, &mut check.unknown).await,
            Companion::Sql => queries(call).await,
            Companion::Registry => {
                companions::get(&companion.client(call).await?, "/schemas/types").await?;
                Ok(Vec::new())
            }
        }
    };
    let answer = call
        .client()
        .runtime()
        .timeout(SERVICE_TIMEOUT, asking)
        .await;

    let title = companion.title();
    match answer
        .unwrap_or_else(|_| Err(Error::new(StatusCode::BAD_GATEWAY, "the request timed out")))
    {
        Ok(findings) => check.findings = findings,
        Err(error) if error.status == StatusCode::BAD_GATEWAY => {
            check
                .findings
                .push(unreachable_service(title, error.message));
        }
        Err(error) => check
            .unknown
            .push(format!("the {title}: {}", error.message)),
    }
    check
}

async fn queries(call: &Call<'_>) -> Result<Vec<Finding>> {
    let server = Companion::Sql.client(call).await?;
    let answer = companions::post(&server, "/ksql", &json!({ "ksql": "SHOW QUERIES;" })).await?;

    let mut findings = Vec::new();
    for query in items(&answer[0]["queries"]) {
        if query["statusCount"]["ERROR"].as_u64() > Some(0) {
            findings.extend(query["id"].as_str().map(failing_query));
        }
    }
    Ok(findings)
}

/// The doctor reads Connect's status topic only if it has a usual name and the user may see it.
async fn connectors(call: &Call<'_>, unknown: &mut Vec<String>) -> Result<Vec<Finding>> {
    let now = call.client().runtime().clock.wall();
    let connect = Companion::Connect.client(call).await?;
    let all = companions::get(&connect, "/connectors?expand=status").await?;

    let mut findings = Vec::new();
    for (name, connector) in all.as_object().into_iter().flatten() {
        let status = &connector["status"];
        let known = findings.len();
        for part in items(&status["tasks"]).iter().chain([&status["connector"]]) {
            let task = part["id"].as_u64().and_then(|id| id.try_into().ok());
            if part["state"] == "FAILED" {
                findings.push(failed_connector(name, task));
            } else if let (Some(task), Some(since)) = (task, part["failing_since"].as_i64()) {
                findings.extend(stalled_connector(name, task, since, now, OLDER_THAN));
            }
        }
        if findings.len() == known && tasks_not_working(status).next().is_some() {
            unknown.push(format!(
                "whether connector {name} recovers: a task is not working now"
            ));
        }
    }
    Ok(findings)
}
