//! The metrics of a worker. Names that start with `kafka_` are those of Kafka Connect under
//! Strimzi's rules for the JMX exporter, so its dashboards and alerts work.
//!
//! A task is reported by the worker that runs it, and a connector by the leader of the group. So a
//! sum over all workers counts each once.

use std::collections::BTreeMap;

use milena_connect_api::Measurement;
use milena_metrics::{Metric, Report};

use crate::assignment::TaskId;
use crate::inner::Inner;
use crate::local::{Local, TaskCounters};
use crate::plugins::TASKS_MAX;
use crate::reporter::connector_status;
use crate::store::configs::Connector;
use crate::store::statuses::Phase;

const READY: Metric = Metric::gauge(
    "milena_connect_ready",
    "1 while the worker has read its topics and is a member of its group.",
);
const REBALANCING: Metric = Metric::gauge(
    "kafka_connect_worker_rebalance_rebalancing",
    "1 while the worker joins its group.",
);
const REBALANCES: Metric = Metric::counter(
    "kafka_connect_worker_rebalance_completed_rebalances_total",
    "Rebalances that the worker has completed.",
);
const GENERATION: Metric = Metric::gauge(
    "kafka_connect_worker_rebalance_epoch",
    "The generation of the worker's group.",
);
const CONNECTORS: Metric = Metric::gauge(
    "kafka_connect_worker_connector_count",
    "Connectors of this worker. The leader of the group has all of them.",
);
const TASKS: Metric = Metric::gauge(
    "kafka_connect_worker_task_count",
    "Tasks that this worker has started and not ended.",
);
const ASSIGNED_CONNECTORS: Metric = Metric::gauge(
    "kafka_connect_coordinator_assigned_connectors",
    "Connectors that the group has given to this worker.",
);
const ASSIGNED_TASKS: Metric = Metric::gauge(
    "kafka_connect_coordinator_assigned_tasks",
    "Tasks that the group has given to this worker.",
);

const CONNECTOR_STATUS: Metric = Metric::gauge(
    "kafka_connect_connector_status",
    "Always 1; a label has the state of the connector.",
);
const CONNECTOR_CLASS: Metric = Metric::gauge(
    "kafka_connect_connector_connector_class",
    "Always 1; a label has the class of the connector.",
);
const CONNECTOR_TYPE: Metric = Metric::gauge(
    "kafka_connect_connector_connector_type",
    "Always 1; a label says whether the connector is a source or a sink.",
);
const CONNECTOR_VERSION: Metric = Metric::gauge(
    "kafka_connect_connector_connector_version",
    "Always 1; a label has the version of the connector.",
);
/// The name continues with a state or with `total`, and then with `_task_count`.
const TASK_COUNT: Metric = Metric::gauge(
    "kafka_connect_worker_connector_",
    "Tasks of the connector on this worker: all, or those in one state.",
);

const TASK_STATUS: Metric = Metric::gauge(
    "kafka_connect_connector_task_status",
    "Always 1; a label has the state of the task.",
);
const SOURCE_READ: Metric = Metric::counter(
    "kafka_connect_source_task_source_record_poll_total",
    "Records that the source has returned.",
);
const SOURCE_WRITTEN: Metric = Metric::counter(
    "kafka_connect_source_task_source_record_write_total",
    "Records of the source that are committed in Kafka.",
);
const SINK_READ: Metric = Metric::counter(
    "kafka_connect_sink_task_sink_record_read_total",
    "Records that the task has read from Kafka.",
);
const SINK_WRITTEN: Metric = Metric::counter(
    "kafka_connect_sink_task_sink_record_send_total",
    "Records that the sink has taken.",
);
const ERRORS: Metric = Metric::counter(
    "kafka_connect_task_error_total_record_errors",
    "Records that a converter, a transform or the sink has finally refused.",
);
const FAILURES: Metric = Metric::counter(
    "kafka_connect_task_error_total_record_failures",
    "Failed attempts to process a record, also those that were repeated.",
);
const SKIPPED: Metric = Metric::counter(
    "kafka_connect_task_error_total_records_skipped",
    "Records that were skipped because of errors.tolerance=all.",
);
const RETRIES: Metric = Metric::counter(
    "kafka_connect_task_error_total_retries",
    "Attempts of a converter that were repeated.",
);
const DEAD_LETTERS: Metric = Metric::counter(
    "kafka_connect_task_error_deadletterqueue_produce_requests",
    "Records that were sent to the dead-letter topic.",
);
const RESTARTS: Metric = Metric::counter(
    "milena_connect_task_restarts_total",
    "Temporary failures after which the task has opened again.",
);

/// The states that a task can have.
const TASK_PHASES: [Phase; 5] = [
    Phase::Unassigned,
    Phase::Running,
    Phase::Paused,
    Phase::Failed,
    Phase::Restarting,
];

/// Adds the metrics of `worker`, which is `None` while it waits for its topics.
pub(crate) fn report_metrics(worker: Option<&Inner>, report: &mut Report) {
    let membership = worker.and_then(Inner::membership);
    report.add(&READY, &[], membership.is_some());
    let Some(worker) = worker else {
        return;
    };

    // The configurations are copied, so that they are not locked together with `local`.
    let connectors = worker.configs.with(|configs| configs.connectors.clone());

    let mut own_connectors = 0;
    let mut own_tasks = 0;
    if let Some(membership) = &membership {
        report.add(&GENERATION, &[], membership.generation);
        own_tasks = membership.own.len();

        if membership.is_leader {
            own_connectors = connectors.len();
            report_connectors(worker, &connectors, report);
        }
    }
    report.add(&CONNECTORS, &[], own_connectors);
    report.add(&ASSIGNED_CONNECTORS, &[], own_connectors);
    report.add(&ASSIGNED_TASKS, &[], own_tasks);

    worker.local.with_now(|local| {
        report.add(&REBALANCING, &[], local.is_rebalancing);
        report.add(&REBALANCES, &[], local.rebalances);
        report.add(&TASKS, &[], local.running.len());
        report_task_states(local, report);

        for (id, running) in &local.running {
            let connector = connectors.get(&id.connector);
            let kind = connector.map(|connector| worker.plugins.kind(&connector.config));
            report_records(id, kind, &running.counters, report);
            report_measurements(id, &running.measurements, report);
        }
    });
}

fn report_connectors(
    worker: &Inner,
    connectors: &BTreeMap<String, Connector>,
    report: &mut Report,
) {
    // Failed connectors come first, in case the report has no room for all.
    let mut states = Vec::new();
    for (name, connector) in connectors {
        states.push((name, connector, connector_status(worker, connector).state));
    }
    states.sort_by_key(|(.., state)| *state != Phase::Failed);

    let mut tasks = 0;
    for (name, Connector { config, .. }, state) in states {
        let class = match worker.plugins.of(config) {
            Ok(plugin) => plugin.class,
            Err(_) => config.get("connector.class").unwrap_or_default(),
        };

        for (metric, label, value) in [
            (&CONNECTOR_STATUS, "status", state.label()),
            (&CONNECTOR_CLASS, "connector_class", class),
            (
                &CONNECTOR_TYPE,
                "connector_type",
                worker.plugins.kind(config),
            ),
            (&CONNECTOR_VERSION, "connector_version", crate::VERSION),
        ] {
            report.add(metric, &[("connector", name), (label, value)], 1);
        }
        tasks += worker.plugins.capacity(config);
    }

    report.add_limit("connect.tasks", tasks, TASKS_MAX);
}

fn report_task_states(local: &Local, report: &mut Report) {
    let mut by_connector: BTreeMap<&str, Vec<Phase>> = BTreeMap::new();
    for id in local.running.keys() {
        let status = local.reports.status(id);
        let state = status.map_or(Phase::Unassigned, |status| status.state);
        by_connector.entry(&id.connector).or_default().push(state);

        let task = id.task.to_string();
        let labels = [
            ("connector", id.connector.as_str()),
            ("task", &task),
            ("status", state.label()),
        ];
        report.add(&TASK_STATUS, &labels, 1);
    }

    let task_count = |of: &str| TASK_COUNT.with_suffix(&format!("{of}_task_count"));
    for (connector, states) in by_connector {
        let labels = [("connector", connector)];
        report.add(&task_count("total"), &labels, states.len());

        for phase in TASK_PHASES {
            let count = states.iter().filter(|state| **state == phase).count();
            report.add(&task_count(phase.label()), &labels, count);
        }
    }
}

/// `kind` is `None` for a task that is ending because its connector was deleted.
fn report_records(id: &TaskId, kind: Option<&str>, counters: &TaskCounters, report: &mut Report) {
    let (read, written) = match kind {
        Some("source") => (&SOURCE_READ, &SOURCE_WRITTEN),
        Some("sink") => (&SINK_READ, &SINK_WRITTEN),
        _ => return,
    };

    let task = id.task.to_string();
    let labels = [("connector", id.connector.as_str()), ("task", &task)];
    for (metric, count) in [
        (read, counters.read.get()),
        (written, counters.written.get()),
        (&ERRORS, counters.errors.get()),
        (&FAILURES, counters.errors.get() + counters.retries.get()),
        (&SKIPPED, counters.skipped.get()),
        (&RETRIES, counters.retries.get()),
        (&DEAD_LETTERS, counters.dead_letters.get()),
        (&RESTARTS, counters.restarts.get()),
    ] {
        report.add(metric, &labels, count);
    }
}

fn report_measurements(id: &TaskId, measurements: &[Measurement], report: &mut Report) {
    let task = id.task.to_string();
    let labels = [("connector", id.connector.as_str()), ("task", &task)];
    for measurement in measurements {
        let metric = Metric::gauge("milena_connect_", measurement.help);
        let metric = metric.with_suffix(measurement.name);
        report.add(&metric, &labels, measurement.value);
    }
}
