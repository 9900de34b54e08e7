//! The problems on the front page: those that `milena doctor` finds.

use std::sync::Arc;
use std::time::Duration;

use milena_access::{Need, Operation};
use milena_diagnose::{Finding, OLDER_THAN, doctor_for, failed_connector};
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

    // The doctor reads Connect's status topic only if it has a usual name and the user may see it.
    if call.context.settings.connect.is_some() {
        match failed_connectors(call).await {
            Ok(mut found) => {
                found.retain(|finding| !checkup.findings.contains(finding));
                checkup.findings.extend(found);
                checkup.findings.sort_by_key(|finding| finding.severity);
            }
            Err(error) => checkup
                .unknown
                .push(format!("the connectors: {}", error.message)),
        }
    }
    Ok(json!(checkup))
}

async fn failed_connectors(call: &Call<'_>) -> Result<Vec<Finding>> {
    let connect = Companion::Connect.client(call).await?;
    let all = companions::get(&connect, "/connectors?expand=status").await?;

    let mut findings = Vec::new();
    for (name, connector) in all.as_object().into_iter().flatten() {
        let status = &connector["status"];
        for part in items(&status["tasks"]).iter().chain([&status["connector"]]) {
            if part["state"] == "FAILED" {
                let task = part["id"].as_u64().and_then(|id| id.try_into().ok());
                findings.push(failed_connector(name, task));
            }
        }
    }
    Ok(findings)
}
