//! A ConfigMap with what has happened to a release. Helm does not know it, so no rollback undoes it.

use milena_terminal::Problem;
use serde_json::json;

use super::api::{Api, CONFIG_MAP, SERVICE, text};
use super::release::{Declared, Release};

/// Exists in a node's pod once the cluster has run.
pub const FOUNDED_FILE: &str = "/etc/milena-state/founded";

pub async fn is_founded(api: &Api, release: &Release) -> Result<bool, Problem> {
    Ok(api.get(CONFIG_MAP, &name(release)).await?.is_some())
}

/// Notes that the cluster has run. From now on, empty volumes mean a loss.
pub async fn set_founded(api: &Api, release: &Release) -> Result<(), Problem> {
    if is_founded(api, release).await? {
        return Ok(());
    }

    // Kubernetes deletes the ConfigMap when Helm uninstalls its owner.
    let service = api.require(SERVICE, &release.name).await?;
    let owner = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "name": release.name,
        "uid": service["metadata"]["uid"],
    });
    let object = json!({
        "metadata": { "name": name(release), "ownerReferences": [owner] },
        "data": { "founded": "true", "declared": json!(Declared::default()).to_string() },
    });
    api.create(CONFIG_MAP, object).await
}

/// What the chart may have created in the cluster.
pub async fn declared(api: &Api, release: &Release) -> Result<Declared, Problem> {
    let object = api.require(CONFIG_MAP, &name(release)).await?;
    serde_json::from_str(&text(&object["data"]["declared"]))
        .map_err(|error| format!("the ConfigMap {}: {error}", name(release)))
}

pub async fn set_declared(api: &Api, release: &Release) -> Result<(), Problem> {
    let change = json!({ "data": { "declared": json!(release.declared).to_string() } });
    api.patch(CONFIG_MAP, &name(release), change).await
}

fn name(release: &Release) -> String {
    format!("{}-state", release.name)
}
