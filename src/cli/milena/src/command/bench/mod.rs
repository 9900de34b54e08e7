//! `milena bench`: writes to any Kafka cluster, measures rate and latency, and checks what it reads
//! back.
//!
//! The command often shares its cores with the brokers, so it does no work for a single record. It
//! sends one prepared batch again and again, each time with another stamp ([`batches`]). A task for
//! each connection writes ([`writer`]), and a task for each broker reads ([`reader`]). Both tell
//! the [`ledger`] what they see, and it finds what was lost, repeated, reordered or damaged.

mod batches;
mod conduct;
mod histogram;
mod ledger;
mod load;
mod measurements;
mod options;
mod plot;
mod reader;
mod report;
mod schedule;
mod topic;
mod writer;

use clap::Args;
use milena_client::Client;
use milena_host::{Host, HostOptions, ShutdownSignals};
use milena_rpc::RpcConfig;
use milena_runtime::select;

use self::batches::Template;
use self::load::Load;
use self::options::Options;
use self::topic::Topic;
use super::Bootstrap;
use crate::{Problem, output};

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
    options: Options,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Bench {
    /// The threads that the command wants.
    pub fn host_options(&self) -> HostOptions {
        HostOptions {
            data_threads: self.options.threads.map(usize::from),
        }
    }
}

/// Creates the topic, measures, and deletes the topic whatever the result.
pub async fn run(host: &Host, bench: Bench) -> Result<(), Problem> {
    let Bench { options, bootstrap } = bench;
    let runtime = host.runtime();

    let run_id = runtime.entropy.next_u64() as u32;
    let template = Template::new(run_id, options.record_size, options.batch_limit())?;
    options.check(&template)?;

    let (client, config) = bootstrap.client_and_config(&runtime).await?;
    let topic = Topic::choose(&client, &options, run_id).await?;
    let rpc = RpcConfig {
        request_timeout: config.request_timeout,
        max_in_flight: usize::from(options.in_flight),
        ..RpcConfig::new(&config.client_id)
    };

    // Until here Ctrl-C ends the process, which leaves nothing behind.
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot handle signals: {error}"))?;
    topic.create(&client).await?;

    let measured = measure(&client, rpc, &topic, template, &options, &mut signals).await;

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

async fn measure(
    client: &Client,
    rpc: RpcConfig,
    topic: &Topic,
    template: Template,
    options: &Options,
    signals: &mut ShutdownSignals,
) -> Result<(), Problem> {
    let ready = select! {
        ready = topic.until_ready(client) => ready?,
        _ = signals.next() => return Err("interrupted".to_owned()),
    };

    let load = Load::new(client, rpc, topic, ready, template, options);
    let report = conduct::run(load, options, signals).await?;

    if options.json {
        output::line(report.to_json());
    } else {
        report.print();
    }

    let plotted = match &options.plot {
        Some(path) => plot::write(path, &report),
        None => Ok(()),
    };
    report.verdict().and(plotted)
}
