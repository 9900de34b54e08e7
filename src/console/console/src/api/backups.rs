//! The backups on the page of the cluster.

use milena_access::{Need, Operation};
use milena_mirror_requests::backups;
use milena_types::TopicName;
use serde_json::{Value as Json, json};

use crate::call::Call;
use crate::error::Result;
use crate::page::Page;
use crate::permissions;

/// Empty for a user who may not read their topic. The list of problems says so.
pub async fn list(call: &Call<'_>) -> Result<Json> {
    let topic = TopicName::new(backups::TOPIC).expect("the name is valid");
    let mut all = Vec::new();
    if permissions::allows(&call.caller, Need::topic(Operation::Read, &topic)).await? {
        all = backups::list(call.client()).await?;
    }

    let now = call.client().runtime().clock.wall();
    Ok(Page::FIRST.json(&all, |status| {
        let mut json = json!(status);
        json["is_overdue"] = status.is_overdue(now).into();
        json
    }))
}
