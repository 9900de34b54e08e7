//! Starts and stops tasks, until those run that the assignment and the configurations ask for.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_probe::always;
use milena_runtime::Lane;

use crate::assignment::TaskId;
use crate::inner::Inner;
use crate::local::{Local, Running, Stop, TaskCounters};
use crate::store::configs::{Configs, Restart};
use crate::store::statuses::Phase;
use crate::task::Task;

/// Runs until the worker stops.
pub(crate) async fn run(worker: Arc<Inner>) {
    worker.changed.until(|| step(&worker)).await;
}

/// Stops the tasks that must change or end, and starts those that are missing. Returns whether the
/// worker stops.
fn step(worker: &Arc<Inner>) -> bool {
    let (starting, is_stopping) = worker.configs.with(|configs| {
        worker
            .local
            .with_now(|local| (reconcile(worker, configs, local), local.is_stopping))
    });

    for task in starting {
        worker
            .runtime
            .spawn(Lane::Data, "connect task", async move {
                task.run().await;
                task.worker.update(|local| {
                    let entry = local.running.remove(&task.id);
                    always!(entry.is_some(), "only its own end removes a running task");
                });
            });
    }

    is_stopping
}

/// Asks tasks to stop, and returns those to start.
fn reconcile(worker: &Arc<Inner>, configs: &mut Configs, local: &mut Local) -> Vec<Task> {
    let Local {
        running,
        reports,
        is_stopping,
        membership,
        ..
    } = local;
    let restarts = std::mem::take(&mut configs.restarts);

    let mut wanted = BTreeMap::new();
    for id in membership.iter().flat_map(|membership| &membership.own) {
        if let Some(connector) = configs.connectors.get(&id.connector)
            && id.task < worker.plugins.task_count(connector)
        {
            wanted.insert(id, connector);
        }
    }
    reports.retain(|id| wanted.contains_key(id) || running.contains_key(id));

    // A task that must change is only asked to stop here. A later step starts it again, once it
    // has ended.
    for (id, task) in running.iter() {
        let is_wanted = wanted
            .get(id)
            .is_some_and(|new| new.version == task.version && new.target == task.target);
        let has_failed = reports
            .status(id)
            .is_some_and(|status| status.state == Phase::Failed);
        let must_restart = restarts
            .iter()
            .any(|restart| concerns(restart, id, has_failed));
        if *is_stopping || !is_wanted || must_restart {
            task.stop.request();
            reports.set(id, Phase::Restarting, None);
        }
    }

    if *is_stopping {
        return Vec::new();
    }

    let mut starting = Vec::new();
    for (id, connector) in wanted {
        if running.contains_key(id) {
            continue;
        }

        let stop = Stop::new(&worker.runtime);
        let counters = Arc::new(TaskCounters::default());
        let entry = Running {
            version: connector.version,
            target: connector.target,
            stop: stop.clone(),
            counters: counters.clone(),
            measurements: Vec::new(),
        };
        running.insert(id.clone(), entry);
        reports.add(id, &worker.id);
        let task = Task::new(
            worker.clone(),
            id.clone(),
            connector.clone(),
            stop,
            counters,
        );
        starting.push(task);
    }

    starting
}

/// Whether `restart` asks for this task.
pub(crate) fn concerns(restart: &Restart, id: &TaskId, has_failed: bool) -> bool {
    restart.connector == id.connector
        && restart.task.is_none_or(|task| task == id.task)
        && (has_failed || !restart.only_failed)
}
