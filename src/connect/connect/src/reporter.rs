//! Keeps the status topic equal to what this worker knows. It compares instead of logging events, so a record
//! from a former owner that arrives late is soon replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::Result;

use crate::assignment::TaskId;
use crate::group::Membership;
use crate::store::Entry;
use crate::store::configs::{Connector, Target};
use crate::store::statuses::{self, Phase, Status, Statuses};
use crate::worker::Inner;

/// The time between two writes that only add to logs.
const LOG_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// What the tasks of this worker report.
#[derive(Default)]
pub(crate) struct Reports {
    tasks: BTreeMap<TaskId, Status>,
    /// The tasks whose log does not yet continue that of their last owner.
    new: BTreeSet<TaskId>,
    /// Topics that a connector uses and the status topic does not list, each with a task that found it.
    pub topics: BTreeMap<(String, String), usize>,
    pub is_urgent: bool,
    has_changed: bool,
}

impl Reports {
    pub fn add(&mut self, id: &TaskId, worker_id: &str) {
        if !self.tasks.contains_key(id) {
            self.tasks.insert(id.clone(), Status { worker_id: worker_id.to_owned(), ..Status::default() });
            self.new.insert(id.clone());
        }
    }

    pub fn retain(&mut self, keep: impl Fn(&TaskId) -> bool) {
        self.tasks.retain(|id, _| keep(id));
        self.new.retain(keep);
    }

    pub fn status(&self, id: &TaskId) -> Option<&Status> {
        self.tasks.get(id)
    }

    pub fn set(&mut self, id: &TaskId, state: Phase, trace: Option<String>) {
        if let Some(status) = self.tasks.get_mut(id) {
            self.is_urgent |= (status.state, &status.trace) != (state, &trace);
            (status.state, status.trace) = (state, trace);
        }
    }

    pub fn log(&mut self, id: &TaskId, time: i64, message: String) {
        if let Some(status) = self.tasks.get_mut(id) {
            status.append(time, message);
            self.has_changed = true;
        }
    }

    /// The records that make `stored` agree with the reports of the tasks that `membership` assigns.
    fn differences(&mut self, stored: &Statuses, membership: &Membership, now: i64) -> Vec<Entry> {
        let mut entries = Vec::new();
        for (id, status) in self.tasks.iter_mut().filter(|(id, _)| membership.own.contains(id)) {
            let stored = stored.tasks.get(id);
            if let Some(stored) = self.new.take(id).and(stored) {
                for line in std::mem::replace(&mut status.log, stored.log.clone()) {
                    status.append(line.time, line.message);
                }
            }
            if stored != Some(status) {
                entries.push(statuses::task(id, Some(status), membership.generation));
            }
        }
        for (pair, task) in std::mem::take(&mut self.topics) {
            if !stored.topics.contains(&pair) {
                entries.push(statuses::topic(&pair.0, &pair.1, Some((task, now))));
            }
        }
        entries
    }
}

pub(crate) async fn run(worker: Arc<Inner>) {
    let mut checked = worker.runtime.clock.now();
    loop {
        let urgent = worker.changed.until(|| worker.local.with_now(|local| local.reports.is_urgent));
        let _ = worker.runtime.timeout(LOG_INTERVAL, urgent).await;
        let has_changed = worker.local.with_now(|local| {
            std::mem::take(&mut local.reports.is_urgent) | std::mem::take(&mut local.reports.has_changed)
        });
        if has_changed || worker.runtime.clock.now().since(checked) >= CHECK_INTERVAL {
            checked = worker.runtime.clock.now();
            if let Err(error) = report(&worker).await {
                tracing::debug!("Connect cannot write its statuses: {error}");
                worker.local.with_now(|local| local.reports.has_changed = true);
            }
        }
    }
}

async fn report(worker: &Inner) -> Result<()> {
    worker.statuses.catch_up().await?;
    let Some(membership) = worker.membership() else { return Ok(()) };
    let now = worker.runtime.clock.wall().get();
    let mut entries = worker
        .statuses
        .with(|stored| worker.local.with_now(|local| local.reports.differences(stored, &membership, now)));
    if membership.is_leader {
        // a connector is created before anything reports on it
        worker.configs.catch_up().await?;
        entries.extend(leader_entries(worker, &membership));
    }
    worker.statuses.write(entries.into_iter().map(|entry| worker.statuses.record(entry)).collect()).await
}

/// The states of connectors, and tombstones for all that no longer exists.
fn leader_entries(worker: &Inner, membership: &Membership) -> Vec<Entry> {
    let (connectors, tasks): (BTreeMap<String, Status>, _) = worker.configs.with(|configs| {
        let status = |(name, connector): (&String, _)| (name.clone(), connector_status(worker, connector));
        (configs.connectors.iter().map(status).collect(), worker.plugins.tasks(configs))
    });
    let generation = membership.generation;
    worker.statuses.with(|stored| {
        let changed = connectors.iter().filter(|(name, status)| stored.connectors.get(*name) != Some(status));
        let changed = changed.map(|(name, status)| statuses::connector(name, Some(status), generation));
        let deleted = stored.connectors.keys().filter(|name| !connectors.contains_key(*name));
        let ended = stored.tasks.keys().filter(|id| !tasks.contains(id));
        let unused = stored.topics.iter().filter(|(name, _)| !connectors.contains_key(name));
        changed
            .chain(deleted.map(|name| statuses::connector(name, None, generation)))
            .chain(ended.map(|id| statuses::task(id, None, generation)))
            .chain(unused.map(|(name, topic)| statuses::topic(name, topic, None)))
            .collect()
    })
}

/// Only tasks run, so the state of a connector follows from its configuration. The leader counts as its worker.
pub(crate) fn connector_status(worker: &Inner, connector: &Connector) -> Status {
    let trace = worker.plugins.of(&connector.config).err().filter(|_| connector.target != Target::Stopped);
    let state = match connector.target {
        _ if trace.is_some() => Phase::Failed,
        Target::Started => Phase::Running,
        Target::Paused => Phase::Paused,
        Target::Stopped => Phase::Stopped,
    };
    let worker_id = worker.membership().map_or(worker.id.clone(), |group| group.assignment.leader.clone());
    Status { state, trace: trace.map(statuses::shorten), worker_id, ..Status::default() }
}
