//! Takes a run through its phases: starts the tasks, shows progress until the time is up, waits for
//! the last responses, and lets the readers finish.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Task, select};
use milena_types::{Instant, NodeId, Timestamp};

use crate::load::Load;
use crate::options::{Options, ReadBack};
use crate::report::{Report, Workload, show_count, show_latency};
use crate::{Problem, reader, topic, writer};

/// How often a run looks for failures and for new brokers.
const WATCH_INTERVAL: Duration = Duration::from_millis(100);
const READ_BACK_INTERVAL: Duration = Duration::from_millis(10);
/// If the readers find nothing for this long, what they still lack counts as lost.
const READ_BACK_PATIENCE: Duration = Duration::from_secs(30);
/// Progress takes a line every second, or this many lines in a long run.
const PROGRESS_LINES: u32 = 60;
const PROGRESS_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// What a run gets from the program around it.
#[derive(Clone, Copy)]
pub struct Controls<'a> {
    /// Shows a line of progress.
    pub progress: fn(&str),
    /// The first interrupt ends the writing early, and a second one ends everything.
    pub interrupts: &'a Notify,
    /// Blocks a thread, to keep a fixed rate. The timers of a real runtime are up to two
    /// milliseconds late, which would count as latency. A simulated run takes `None`.
    pub precise_sleep: Option<fn(Duration)>,
}

/// Runs `load` and reads it back.
pub async fn run(
    load: Arc<Load>,
    options: &Options,
    records_per_sync: Option<u64>,
    controls: Controls<'_>,
) -> Result<Report, Problem> {
    let runtime = &load.runtime;
    let workload = describe(&load, options);
    (controls.progress)(&format!("topic {}: {workload}", load.topic));

    let begin = load.measurements.with(|measured| measured.begin).await;
    let now = runtime.now();
    let begin_time = Timestamp(now.wall.get() + begin.since(now.monotonic).as_millis() as i64);

    let mut tasks = Tasks::start(&load, options.read_back, controls);
    let was_interrupted = select! {
        () = controls.interrupts.notified() => true,
        () = watch(&load, &mut tasks, options.duration, controls) => false,
    };

    let now = load.now();
    load.measurements
        .with(|measured| measured.end = measured.end.min(now))
        .await;
    load.stop();

    if was_interrupted {
        (controls.progress)("stopping; interrupt again to skip the check");
    }
    select! {
        () = controls.interrupts.notified() => {
            return Err("interrupted before the records were checked".to_owned());
        }
        finished = finish(&load, &mut tasks, controls) => finished?,
    }

    Ok(Report {
        topic: load.topic.to_string(),
        workload,
        begin_time,
        measured: load.measurements.with(|measured| measured.clone()).await,
        findings: load.ledger.with(|ledger| ledger.findings().clone()).await,
        was_interrupted,
        records_per_sync,
    })
}

fn describe(load: &Load, options: &Options) -> Workload {
    Workload {
        partitions: load.partitions,
        replicas: load.layout().replicas,
        record_size: options.record_size,
        batch_records: load.template.records(),
        request_batches: load.schedule.batches,
        connections: load.schedule.shares.len(),
        in_flight: options.in_flight,
        acks: load.acks,
        rate: options.rate,
        is_read_live: options.read_back == ReadBack::Live,
    }
}

/// The tasks of a run. Dropping this ends them.
struct Tasks {
    load: Arc<Load>,
    is_read_live: bool,
    writers: Vec<Task>,
    readers: BTreeMap<NodeId, Task>,
    leaders: Task,
}

impl Tasks {
    fn start(load: &Arc<Load>, read_back: ReadBack, controls: Controls<'_>) -> Tasks {
        let runtime = &load.runtime;

        let mut writers = Vec::new();
        for index in 0..load.schedule.shares.len() {
            let task = writer::run(load.clone(), index);
            writers.push(runtime.spawn(Lane::Data, "bench-writer", task));
        }

        if let Some(pace) = load.pace {
            let beating = writer::beat(load.clone(), pace, controls.precise_sleep);
            runtime.spawn(Lane::Data, "bench-beat", beating);
        }

        Tasks {
            load: load.clone(),
            is_read_live: read_back == ReadBack::Live,
            writers,
            readers: BTreeMap::new(),
            leaders: runtime.spawn(Lane::Data, "bench-leaders", load.clone().follow_leaders()),
        }
    }

    /// Gives each broker a reader, also one that has joined during the run.
    fn start_readers(&mut self) {
        let load = &self.load;
        for broker in load.layout().brokers.keys() {
            self.readers.entry(*broker).or_insert_with(|| {
                let task = reader::run(load.clone(), *broker, self.is_read_live);
                load.runtime.spawn(Lane::Data, "bench-reader", task)
            });
        }
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.load.stop();
        self.leaders.abort();
        self.readers.values().for_each(Task::abort);
    }
}

/// Shows progress until the time is up, or the run has failed.
async fn watch(load: &Load, tasks: &mut Tasks, duration: Duration, controls: Controls<'_>) {
    let end = load.measurements.with(|measured| measured.end).await;
    let interval = (duration / PROGRESS_LINES).max(PROGRESS_INTERVAL_MIN);
    let mut progress = Progress::new(load, interval);

    while load.now() < end && !load.is_stopped() {
        if tasks.is_read_live {
            tasks.start_readers();
        }

        let wake = load.now().after(WATCH_INTERVAL).min(progress.next).min(end);
        load.runtime.sleep_until(wake).await;
        if load.now() >= progress.next {
            (controls.progress)(&progress.next_line(load));
        }
    }
}

/// Waits for the writers, and then until everything is read.
async fn finish(load: &Load, tasks: &mut Tasks, controls: Controls<'_>) -> Result<(), Problem> {
    load.check()?;
    while let Some(writer) = tasks.writers.pop() {
        writer.join().await;
    }
    load.check()?;

    tasks.start_readers();
    let mut ends = None;
    let mut accounted = 0;
    let mut last_news = load.now();
    let mut next_line = last_news.after(PROGRESS_INTERVAL_MIN);
    loop {
        // This fails while a leader is being elected.
        if ends.is_none() {
            ends = topic::end_offsets(&load.client, &load.topic, load.partitions)
                .await
                .ok();
        }

        let (is_done, findings) = load
            .ledger
            .with(|ledger| {
                let is_done = ends.as_ref().is_some_and(|ends| ledger.has_read_to(ends));
                (is_done, ledger.findings().clone())
            })
            .await;
        load.check()?;
        if is_done {
            return Ok(());
        }

        let now = load.now();
        if findings.checked + findings.skipped > accounted {
            accounted = findings.checked + findings.skipped;
            last_news = now;
        }
        if now.since(last_news) > READ_BACK_PATIENCE {
            load.ledger.with(|ledger| ledger.give_up()).await;
            return Ok(());
        }

        if now >= next_line {
            let percent = 100 * accounted / findings.acknowledged.max(1);
            (controls.progress)(&format!("reading back: {percent} %"));
            next_line = now.after(PROGRESS_INTERVAL_MIN);
        }

        load.runtime.sleep(READ_BACK_INTERVAL).await;
        tasks.start_readers();
    }
}

/// Tells the rate since its last line.
struct Progress {
    interval: Duration,
    start: Instant,
    next: Instant,
    last_time: Instant,
    last_acknowledged: u64,
    last_error: Option<String>,
}

impl Progress {
    fn new(load: &Load, interval: Duration) -> Progress {
        let now = load.now();
        Progress {
            interval,
            start: now,
            next: now.after(PROGRESS_INTERVAL_MIN),
            last_time: now,
            last_acknowledged: 0,
            last_error: None,
        }
    }

    fn next_line(&mut self, load: &Load) -> String {
        let now = load.now();
        let acknowledged = load
            .ledger
            .with_now(|ledger| ledger.findings().acknowledged);
        let (begin, end, p99, error) = load.measurements.with_now(|measured| {
            let p99 = measured.acknowledgement.quantile(0.99);
            (
                measured.begin,
                measured.end,
                p99,
                measured.last_error.clone(),
            )
        });

        let records = (acknowledged - self.last_acknowledged) * load.template.records();
        let rate = records as f64 / now.since(self.last_time).as_secs_f64();
        let seconds = now.since(self.start).as_secs_f64();
        let total = end.since(self.start).as_secs_f64();
        let mut line = format!(
            "{seconds:>4.0} of {total:.0} s {:>12} records/s, ",
            show_count(rate as u64)
        );
        if now < begin.after(WATCH_INTERVAL) {
            line += "warming up";
        } else {
            line += &format!("p99 so far {}", show_latency(p99));
        }
        if let Some(text) = &error
            && error != self.last_error
        {
            line += &format!("; {text}");
        }

        self.next = now.after(self.interval);
        self.last_time = now;
        self.last_acknowledged = acknowledged;
        self.last_error = error;
        line
    }
}
