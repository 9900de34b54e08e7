//! Starts and stops tasks, until those run that the assignment and the configurations ask for.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_runtime::Lane;

use crate::assignment::TaskId;
use crate::inner::Inner;
use crate::local::{Local, Running, Stop};
use crate::store::configs::{Connector, Restart};
use crate::store::statuses::Phase;
use crate::task::Task;

/// Runs until the worker stops.
pub(crate) async fn run(worker: Arc<Inner>) {
    worker.changed.until(|| step(&worker)).await;
}

/// Returns whether the worker stops.
fn step(worker: &Arc<Inner>) -> bool {
    let membership = worker.membership();
    let (wanted, restarts) = worker.configs.with(|configs| {
        let own = membership.iter().flat_map(|membership| &membership.own);
        let with_connector =
            own.filter_map(|id| Some((id, configs.connectors.get(&id.connector)?)));
        let existing =
            with_connector.filter(|(id, connector)| id.task < worker.plugins.task_count(connector));
        let wanted: BTreeMap<&TaskId, Connector> =
            existing.map(|(id, one)| (id, one.clone())).collect();
        (wanted, std::mem::take(&mut configs.restarts))
    });

    let (starting, is_stopping) = worker.local.with_now(|local| {
        let Local {
            running,
            reports,
            is_stopping,
            membership: current,
            ..
        } = local;

        let mut starting = Vec::new();
        let is_current = current.as_ref().map(Arc::as_ptr) == membership.as_ref().map(Arc::as_ptr);
        reports.retain(|id| wanted.contains_key(id) || running.contains_key(id));

        for (id, task) in running.iter() {
            let is_wanted = wanted
                .get(id)
                .is_some_and(|new| (new.version, new.target) == (task.version, task.target));
            let has_failed = reports
                .status(id)
                .is_some_and(|status| status.state == Phase::Failed);
            if *is_stopping
                || !is_wanted
                || restarts
                    .iter()
                    .any(|restart| concerns(restart, id, has_failed))
            {
                task.stop.request();
                reports.set(id, Phase::Restarting, None);
            }
        }

        for (id, connector) in wanted.into_iter().filter(|_| is_current && !*is_stopping) {
            if !running.contains_key(id) {
                let stop = Stop::new(&worker.runtime);
                let Connector {
                    version, target, ..
                } = &connector;
                running.insert(
                    id.clone(),
                    Running {
                        version: *version,
                        target: *target,
                        stop: stop.clone(),
                    },
                );

                reports.add(id, &worker.id);
                starting.push(Task::new(worker.clone(), id.clone(), connector, stop));
            }
        }

        (starting, *is_stopping)
    });

    for task in starting {
        worker
            .runtime
            .spawn(Lane::Data, "connect task", async move {
                task.run().await;
                task.worker
                    .update(|local| _ = local.running.remove(&task.id));
            });
    }

    is_stopping
}

/// Whether `restart` asks for this task.
pub(crate) fn concerns(restart: &Restart, id: &TaskId, has_failed: bool) -> bool {
    restart.connector == id.connector
        && restart.task.is_none_or(|task| task == id.task)
        && (has_failed || !restart.only_failed)
}
