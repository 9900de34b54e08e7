//! Keeps the status topic equal to what this worker knows. It compares instead of logging events,
//! so a record from a former owner that arrives late is soon replaced.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::Result;
use milena_runtime::select;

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
        let is_urgent = || worker.local.with_now(|local| local.reports.is_urgent);
        select! {
            () = worker.changed.until(is_urgent) => {}
            () = worker.reported.until(is_urgent) => {}
            () = worker.runtime.sleep(LOG_INTERVAL) => {}
        }

        let has_changed = worker
            .local
            .with(|local| {
                local.reports.finish_recoveries(worker.runtime.clock.now());
                let was_urgent = std::mem::take(&mut local.reports.is_urgent);
                let had_changed = std::mem::take(&mut local.reports.has_changed);
                was_urgent || had_changed
            })
            .await;

        if has_changed || worker.runtime.clock.now().since(checked) >= CHECK_INTERVAL {
            checked = worker.runtime.clock.now();
            if let Err(error) = report(&worker).await {
                tracing::debug!("Connect cannot write its statuses: {error}");
                worker
                    .local
                    .with(|local| local.reports.has_changed = true)
                    .await;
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
        // Read the configurations after the statuses. Otherwise the status of a connector that was
        // just created would look like that of a deleted one.
        worker.configs.catch_up().await?;
        entries.extend(leader_entries(worker, &membership));
    }

    let store = &worker.statuses;
    let records = entries.into_iter().map(|entry| store.record(entry));
    store.write(records.collect()).await
}

/// The states of connectors, and tombstones for all that no longer exists.
fn leader_entries(worker: &Inner, membership: &Membership) -> Vec<Entry> {
    let (connectors, tasks) = worker.configs.with(|configs| {
        let mut connectors = BTreeMap::new();
        for (name, connector) in &configs.connectors {
            connectors.insert(name.clone(), connector_status(worker, connector));
        }
        (connectors, worker.plugins.tasks(configs))
    });

    let generation = membership.generation;
    worker.statuses.with(|stored| {
        let mut entries = Vec::new();
        for (name, status) in &connectors {
            if stored.connectors.get(name) != Some(status) {
                entries.push(statuses::connector(name, Some(status), generation));
            }
        }

        for name in stored.connectors.keys() {
            if !connectors.contains_key(name) {
                entries.push(statuses::connector(name, None, generation));
            }
        }
        for id in stored.tasks.keys() {
            if !tasks.contains(id) {
                entries.push(statuses::task(id, None, generation));
            }
        }
        for (name, topic) in &stored.topics {
            if !connectors.contains_key(name) {
                entries.push(statuses::topic(name, topic, None));
            }
        }

        entries
    })
}

/// Only tasks run, so the state of a connector follows from its configuration. The leader counts as
/// its worker.
pub(crate) fn connector_status(worker: &Inner, connector: &Connector) -> Status {
    let trace = match connector.target {
        Target::Stopped => None,
        Target::Started | Target::Paused => worker.plugins.of(&connector.config).err(),
    };
    let state = match connector.target {
        _ if trace.is_some() => Phase::Failed,
        Target::Started => Phase::Running,
        Target::Paused => Phase::Paused,
        Target::Stopped => Phase::Stopped,
    };
    let worker_id = match worker.membership() {
        Some(membership) => membership.assignment.leader.clone(),
        None => worker.id.clone(),
    };

    Status {
        state,
        trace: trace.map(statuses::shorten),
        worker_id,
        ..Status::default()
    }
}
