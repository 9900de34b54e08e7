//! Starts the `metrics://` listeners of a node, with the metrics of its process and its children.

use std::sync::Arc;
use std::time::Duration;

use milena_config::ServerConfig;
use milena_host::{Usage, UsageReader};
use milena_metrics::{Metric, Report, Window};
use milena_node::Monitor;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::Instant;

use crate::supervisor::Companions;

const STARTED: Metric = Metric::gauge(
    "process_start_time_seconds",
    "When the process started, in seconds since 1970.",
);
const CPU_TIME: Metric = Metric::counter("process_cpu_seconds_total", "Time on a CPU.");
const RESIDENT: Metric = Metric::gauge("process_resident_memory_bytes", "Resident memory.");
const VIRTUAL: Metric = Metric::gauge("process_virtual_memory_bytes", "Virtual memory.");
const THREADS: Metric = Metric::gauge("process_threads", "Threads.");
const OPEN_FDS: Metric = Metric::gauge("process_open_fds", "Open files and sockets.");
const MAX_FDS: Metric = Metric::gauge("process_max_fds", "The limit of open files and sockets.");
const DISK_READ: Metric = Metric::counter(
    "kafka_server_kafkaserver_linux_disk_read_bytes",
    "Bytes that the process has read from disks, and not from the page cache.",
);
const DISK_WRITE: Metric = Metric::counter(
    "kafka_server_kafkaserver_linux_disk_write_bytes",
    "Bytes that the process has sent to disks.",
);

/// Kafka has one pool of threads for sockets and one for requests. Here the same workers do both.
const IDLE: [Metric; 2] = [
    Metric::gauge(
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "The recent share of time, from 0 to 1, in which the workers had nothing to do.",
    ),
    Metric::gauge(
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        "The recent share of time, from 0 to 1, in which the workers had nothing to do.",
    ),
];

/// Starts the monitor of the node with `config`, and prints its addresses.
pub async fn start(
    runtime: &Runtime,
    reader: UsageReader,
    config: &ServerConfig,
    companions: &Companions,
) -> Result<Monitor, Problem> {
    let children = companions.metrics();
    let clock = runtime.clock.clone();
    let busy_times = runtime.shared(Window::new(Duration::ZERO, Duration::ZERO));

    let report_process = move |report: &mut Report| {
        let usage = reader.read();
        report_usage(&usage, report);

        // The clock starts with the host, as the busy time does.
        let uptime = clock.now().since(Instant::default());
        let busy = usage.worker_busy_time;
        let (age, earlier) = busy_times.with_now(|window| window.advance(uptime, busy));
        let busy_share = busy.saturating_sub(earlier).div_duration_f64(age);
        for metric in &IDLE {
            report.add(metric, &[], 1.0 - busy_share.min(1.0));
        }

        for child in &children {
            child.report_metrics(report);
        }
    };

    let monitor = Monitor::start(runtime, config, Arc::new(report_process)).await;
    let monitor = monitor.map_err(|error| error.to_string())?;
    for address in monitor.addresses() {
        let scheme = monitor.scheme();
        output::line(format_args!("milena: metrics at {scheme}://{address}"));
    }

    output::flush();
    Ok(monitor)
}

fn report_usage(usage: &Usage, report: &mut Report) {
    report.add(&STARTED, &[], usage.started.as_secs_f64());
    if let Some(time) = usage.cpu_time {
        report.add(&CPU_TIME, &[], time.as_secs_f64());
    }

    for (metric, value) in [
        (RESIDENT, usage.resident_bytes),
        (VIRTUAL, usage.virtual_bytes),
        (THREADS, usage.threads),
        (OPEN_FDS, usage.open_descriptors),
        (MAX_FDS, usage.max_descriptors),
        (DISK_READ, usage.disk_read_bytes),
        (DISK_WRITE, usage.disk_write_bytes),
    ] {
        if let Some(value) = value {
            report.add(&metric, &[], value);
        }
    }
}
