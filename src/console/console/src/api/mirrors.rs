//! The mirrors on the page of the cluster.

use std::time::Duration;

use milena_client::{Client, Cluster};
use milena_mirror_requests::control;
use serde_json::{Value as Json, json};

/// A broker that hangs must not hold up the page.
const TIMEOUT: Duration = Duration::from_secs(1);

/// `None` if the brokers do not tell.
pub async fn list(client: &Client, cluster: &Cluster) -> Option<Vec<Json>> {
    let call = control::list_if_used(client, *cluster.brokers.keys().next()?);
    let mirrors = client.runtime().timeout(TIMEOUT, call).await.ok()?.ok()?;

    let mut all = Vec::new();
    for (name, report) in mirrors {
        let partitions = report.partitions().into_iter();
        let errors = partitions.filter_map(|(_, _, led)| {
            led.filter(|led| !led.is_writable())?
                .progress
                .error
                .as_ref()
        });
        let problems = report.problems.len() + errors.count();
        all.push(json!({
            "name": name,
            "source": report.mirror.source.servers.join(","),
            "phase": report.mirror.phase.name(),
            "topics": report.topics.len(),
            "lag": report.lag(),
            "lag_ms": report.lag_ms(),
            "problems": problems,
        }));
    }
    Some(all)
}
