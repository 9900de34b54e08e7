//! The problems on the front page: those that `milena doctor` finds.

use std::sync::Arc;
use std::time::Duration;

use milena_access::{Need, Operation};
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
    let mut checkup = doctor_for(user, call.client(), OLDER_THAN)
        .await
        .map_err(error_of)?;

    for companion in [Companion::Registry, Companion::Connect, Companion::Sql] {
        if companion.url(call).is_none() {
            continue;
        }

        let title = companion.title();
        match ask(call, companion).await {
            Ok(mut found) => {
                found.retain(|finding| !checkup.findings.contains(finding));
                checkup.findings.extend(found);
            }
            Err(error) if error.status == StatusCode::BAD_GATEWAY => {
                checkup
                    .findings
                    .push(unreachable_service(title, error.message));
            }
            Err(error) => checkup
                .unknown
                .push(format!("the {title}: {}", error.message)),
        }
    }

    checkup.findings.sort_by_key(|finding| finding.severity);
    Ok(json!(checkup))
}

/// The problems that only the service itself knows of.
async fn ask(call: &Call<'_>, companion: Companion) -> Result<Vec<Finding>> {
    match companion {
        Companion::Connect => connectors(call).await,
        Companion::Sql => queries(call).await,
        Companion::Registry => {
            companions::get(&companion.client(call).await?, "/schemas/types").await?;
            Ok(Vec::new())
        }
    }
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
async fn connectors(call: &Call<'_>) -> Result<Vec<Finding>> {
    let now = call.client().runtime().clock.wall();
    let connect = Companion::Connect.client(call).await?;
    let all = companions::get(&connect, "/connectors?expand=status").await?;

    let mut findings = Vec::new();
    for (name, connector) in all.as_object().into_iter().flatten() {
        let status = &connector["status"];
        for part in items(&status["tasks"]).iter().chain([&status["connector"]]) {
            let task = part["id"].as_u64().and_then(|id| id.try_into().ok());
            if part["state"] == "FAILED" {
                findings.push(failed_connector(name, task));
            } else if let (Some(task), Some(since)) = (task, part["failing_since"].as_i64()) {
                findings.extend(stalled_connector(name, task, since, now, OLDER_THAN));
            }
        }
    }
    Ok(findings)
}
