//! `milena bench`: runs a [`Benchmark`], and prints its report.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line may use threads and write files"
)]

mod flags;

use clap::Args;
use milena_bench::{Benchmark, Controls, Report};
use milena_host::{Host, HostOptions, ShutdownSignals};
use milena_runtime::select;
use milena_runtime::sync::Notify;
use milena_terminal::{Problem, output};

use self::flags::Flags;
use super::Bootstrap;

/// Measure the rate and latency of any Kafka cluster.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena bench                                 as fast as possible, in a topic of its own
  milena bench -b kafka:9092 --rate 100000 --plot latency.svg
  milena bench --batch-records 1 --connections 1 --in-flight 1     one record at a time
  milena bench --read-back after --duration 5m --set retention.bytes=1000000000

It fails if an acknowledged record is lost, repeated, out of order or damaged.")]
pub struct Bench {
    #[command(flatten)]
    flags: Flags,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Bench {
    /// The threads that the command wants.
    pub fn host_options(&self) -> HostOptions {
        HostOptions {
            data_threads: self.flags.threads.map(usize::from),
        }
    }
}

/// Creates the topic, measures, and deletes the topic whatever the result.
pub async fn run(host: &Host, bench: Bench) -> Result<(), Problem> {
    let Bench { flags, bootstrap } = bench;
    let runtime = host.runtime();

    let benchmark = Benchmark::new(&runtime, flags.options()?)?;
    flags.check_plot()?;

    let (client, config) = bootstrap.client_and_config(&runtime).await?;
    let topic = benchmark.choose_topic(&client).await?;

    // Until here Ctrl-C ends the process, which leaves nothing behind.
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot handle signals: {error}"))?;
    topic.create(&client).await?;

    let interrupts = Notify::new();
    let controls = Controls {
        progress: |line| output::progress(line),
        interrupts: &interrupts,
        precise_sleep: Some(std::thread::sleep),
    };
    let report = select! {
        report = benchmark.measure(&client, &config, &topic, controls) => report,
        () = forward(&mut signals, &interrupts) => unreachable!("forwarding never ends"),
    };
    let measured = report.and_then(|report| publish(&report, &flags));

    if topic.stays() {
        output::progress(format_args!("the records stay in topic {}", topic.name));
        return measured;
    }

    let deleted = select! {
        deleted = topic.delete(&client) => deleted,
        _ = signals.next() => Err("interrupted".to_owned()),
    };
    let deleted = deleted.map_err(|problem| format!("topic {} may remain: {problem}", topic.name));
    if let (Err(_), Err(problem)) = (&measured, &deleted) {
        output::problem(problem);
    }
    measured.and(deleted)
}

async fn forward(signals: &mut ShutdownSignals, interrupts: &Notify) {
    loop {
        signals.next().await;
        interrupts.notify_one();
    }
}

/// Prints and plots the report. Fails if the run has not passed.
fn publish(report: &Report, flags: &Flags) -> Result<(), Problem> {
    if flags.json {
        output::line(report.to_json());
    } else {
        print(report);
    }

    let plotted = match &flags.plot {
        Some(path) => std::fs::write(path, milena_bench::plot(report))
            .map_err(|error| format!("{}: {error}", path.display())),
        None => Ok(()),
    };
    report.verdict().and(plotted)
}

fn print(report: &Report) {
    output::line(format_args!("\n{}\n", report.headline()));

    let rows = report.latency_rows();
    if !rows.is_empty() {
        output::table(&["LATENCY", "P50", "P99", "P99.9", "MAX"], &rows);
        output::line("");
    }

    for note in report.notes() {
        output::line(output::printable(&note));
    }
}
