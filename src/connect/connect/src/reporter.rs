//! Keeps the status topic equal to what this worker knows. It compares instead of logging events,
//! so a record from a former owner that arrives late is soon replaced.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::Result;

use crate::inner::Inner;
use crate::local::Membership;
use crate::store::Entry;
use crate::store::configs::{Connector, Target};
use crate::store::statuses::{self, Phase, Status};

/// The time between two writes that only add to logs.
const LOG_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) async fn run(worker: Arc<Inner>) {
    let mut checked = worker.runtime.clock.now();
    loop {
        let urgent = worker
            .changed
            .until(|| worker.local.with_now(|local| local.reports.is_urgent));
        let _ = worker.runtime.timeout(LOG_INTERVAL, urgent).await;
        let has_changed = worker.local.with_now(|local| {
            std::mem::take(&mut local.reports.is_urgent)
                | std::mem::take(&mut local.reports.has_changed)
        });

        if has_changed || worker.runtime.clock.now().since(checked) >= CHECK_INTERVAL {
            checked = worker.runtime.clock.now();
            if let Err(error) = report(&worker).await {
                tracing::debug!("Connect cannot write its statuses: {error}");
                worker
                    .local
                    .with_now(|local| local.reports.has_changed = true);
            }
        }
    }
}

async fn report(worker: &Inner) -> Result<()> {
    worker.statuses.catch_up().await?;
    let Some(membership) = worker.membership() else {
        return Ok(());
    };

    let now = worker.runtime.clock.wall().get();
    let mut entries = worker.statuses.with(|stored| {
        worker
            .local
            .with_now(|local| local.reports.differences(stored, &membership, now))
    });

    if membership.is_leader {
        // a connector is created before anything reports on it
        worker.configs.catch_up().await?;
        entries.extend(leader_entries(worker, &membership));
    }

    worker
        .statuses
        .write(
            entries
                .into_iter()
                .map(|entry| worker.statuses.record(entry))
                .collect(),
        )
        .await
}

/// The states of connectors, and tombstones for all that no longer exists.
fn leader_entries(worker: &Inner, membership: &Membership) -> Vec<Entry> {
    let (connectors, tasks): (BTreeMap<String, Status>, _) = worker.configs.with(|configs| {
        let status =
            |(name, connector): (&String, _)| (name.clone(), connector_status(worker, connector));
        (
            configs.connectors.iter().map(status).collect(),
            worker.plugins.tasks(configs),
        )
    });

    let generation = membership.generation;
    worker.statuses.with(|stored| {
        let changed = connectors
            .iter()
            .filter(|(name, status)| stored.connectors.get(*name) != Some(status));
        let changed =
            changed.map(|(name, status)| statuses::connector(name, Some(status), generation));
        let deleted = stored
            .connectors
            .keys()
            .filter(|name| !connectors.contains_key(*name));
        let ended = stored.tasks.keys().filter(|id| !tasks.contains(id));
        let unused = stored
            .topics
            .iter()
            .filter(|(name, _)| !connectors.contains_key(name));
        changed
            .chain(deleted.map(|name| statuses::connector(name, None, generation)))
            .chain(ended.map(|id| statuses::task(id, None, generation)))
            .chain(unused.map(|(name, topic)| statuses::topic(name, topic, None)))
            .collect()
    })
}

/// Only tasks run, so the state of a connector follows from its configuration. The leader counts as
/// its worker.
pub(crate) fn connector_status(worker: &Inner, connector: &Connector) -> Status {
    let trace = worker
        .plugins
        .of(&connector.config)
        .err()
        .filter(|_| connector.target != Target::Stopped);
    let state = match connector.target {
        _ if trace.is_some() => Phase::Failed,
        Target::Started => Phase::Running,
        Target::Paused => Phase::Paused,
        Target::Stopped => Phase::Stopped,
    };
    let worker_id = worker
        .membership()
        .map_or(worker.id.clone(), |group| group.assignment.leader.clone());
    Status {
        state,
        trace: trace.map(statuses::shorten),
        worker_id,
        ..Status::default()
    }
}
