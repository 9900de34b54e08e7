//! A ConfigMap with what has happened to a release. Helm does not know it, so no rollback undoes it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::api::{Api, CONFIG_MAP, SERVICE};
use super::error::Error;
use super::release::Release;

/// Exists in a node's pod once the cluster has run.
pub const FOUNDED_FILE: &str = "/etc/milena-state/founded";

/// Something that the values can add to a cluster, and take away again.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase")]
pub enum Item {
    User(String),
    /// Its principal, permission, operation, resource type, pattern type, name and host.
    Acl(Vec<String>),
    Setting {
        topic: String,
        key: String,
    },
}

pub async fn is_founded(api: &Api, release: &Release) -> Result<bool, Error> {
    Ok(api.get(CONFIG_MAP, &name(release)).await?.is_some())
}

/// Notes that the cluster has run. From now on, empty volumes mean a loss.
pub async fn set_founded(api: &Api, release: &Release) -> Result<(), Error> {
    if !is_founded(api, release).await? {
        let object =
            json!({ "metadata": { "name": name(release) }, "data": { "founded": "true" } });
        api.create(CONFIG_MAP, object).await?;
    }

    // Kubernetes deletes the ConfigMap when Helm uninstalls its owner. At an install over kept
    // volumes, only the second Job finds that owner.
    let Some(service) = api.get(SERVICE, &release.name).await? else {
        return Ok(());
    };
    let owner = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "name": release.name,
        "uid": service["metadata"]["uid"],
    });
    let change = json!({ "metadata": { "ownerReferences": [owner] } });
    api.patch(CONFIG_MAP, &name(release), change).await
}

/// What the cluster did not have before the chart asked for it.
pub async fn created(api: &Api, release: &Release) -> Result<BTreeSet<Item>, Error> {
    let object = api.require(CONFIG_MAP, &name(release)).await?;
    serde_json::from_str(object["data"]["created"].as_str().unwrap_or("[]")).map_err(|cause| {
        Error::InvalidState {
            name: name(release),
            cause,
        }
    })
}

pub async fn set_created(
    api: &Api,
    release: &Release,
    items: &BTreeSet<Item>,
) -> Result<(), Error> {
    let change = json!({ "data": { "created": json!(items).to_string() } });
    api.patch(CONFIG_MAP, &name(release), change).await
}

fn name(release: &Release) -> String {
    format!("{}-state", release.name)
}
