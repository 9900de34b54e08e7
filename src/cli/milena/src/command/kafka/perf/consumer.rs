//! `kafka-consumer-perf-test`.

use std::time::Duration;

use clap::{ArgGroup, Args, value_parser};
use milena_client::{Consumer, ConsumerEvent, ConsumerProperties};
use milena_runtime::{Runtime, select};
use milena_terminal::output;
use milena_text::date::DatePattern;
use milena_types::Instant;

use super::volume::Volume;
use crate::command::contact;
use crate::command::kafka::console::consumer::subscribe_matching;
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::properties::{self, set_default};

const COLUMNS: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, \
                       rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec";

/// Reads records, and prints their rate.
#[derive(Args)]
#[command(group(ArgGroup::new("source").required(true)))]
pub struct ConsumerTest {
    /// The brokers to connect to first, separated by commas
    #[arg(long, alias = "broker-list", value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The topic
    #[arg(long, group = "source")]
    topic: Option<String>,
    /// All topics that match
    #[arg(long, group = "source", value_name = "PATTERN")]
    include: Option<String>,
    /// Read at least this many records
    #[arg(long, visible_alias = "messages", value_name = "COUNT")]
    num_records: u64,
    /// The group, whose offsets are committed [default: a new one]
    #[arg(long)]
    group: Option<String>,
    /// Start at the end, unless the group has an offset
    #[arg(long)]
    from_latest: bool,
    /// End if no record comes for this long
    #[arg(long, value_name = "MS", default_value_t = 10_000)]
    timeout: u32,
    /// max.partition.fetch.bytes
    #[arg(long, value_name = "BYTES", default_value = "1048576")]
    fetch_size: String,
    /// A file with properties of the consumer
    #[arg(long, visible_alias = "consumer.config", value_name = "FILE")]
    command_config: Option<String>,
    /// A property of the consumer
    #[arg(long, value_name = "KEY=VALUE")]
    command_property: Vec<String>,
    /// Print a line for each interval, in place of the summary
    #[arg(long)]
    show_detailed_stats: bool,
    /// The length of those intervals
    #[arg(long, value_name = "MS", default_value_t = 5000)]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// The form of times, which are in UTC
    #[arg(
        long,
        value_name = "PATTERN",
        default_value = "yyyy-MM-dd HH:mm:ss:SSS"
    )]
    date_format: String,
    /// Do not print the names of the columns
    #[arg(long)]
    hide_header: bool,
    /// Has no effect: there are no metrics of Java's client
    #[arg(long)]
    print_metrics: bool,
    /// Has no effect: the system chooses the size
    #[arg(long, value_name = "BYTES")]
    socket_buffer_size: Option<i32>,
    /// Has no effect, as in Kafka 3
    #[arg(long, alias = "num-fetch-threads", value_name = "COUNT")]
    threads: Vec<u32>,
}

pub async fn run(runtime: &Runtime, options: ConsumerTest) -> Outcome {
    for (flag, is_given) in [
        ("--print-metrics", options.print_metrics),
        ("--socket-buffer-size", options.socket_buffer_size.is_some()),
        ("--threads", !options.threads.is_empty()),
    ] {
        if is_given {
            output::progress(format_args!("WARN: {flag} is ignored"));
        }
    }

    let dates = DatePattern::new(&options.date_format)
        .map_err(|error| format!("--date-format: {error}"))?;
    let properties = options.properties(runtime)?;
    let client = properties
        .client
        .load(runtime)
        .await
        .map_err(|error| error.to_string())?;
    let mut consumer = Consumer::with_protocol(&client, properties.config, properties.protocol);
    match &options.include {
        Some(pattern) => subscribe_matching(&consumer, pattern)?,
        None => consumer.subscribe(&options.topic)?,
    }

    if !options.hide_header {
        let first = if options.show_detailed_stats {
            "time, threadId"
        } else {
            "start.time, end.time"
        };
        output::line(format_args!("{first}, {COLUMNS}"));
    }
    let measured = measure(runtime, &mut consumer, &options, &dates).await;
    let closed = consumer.close().await;
    measured.and(closed.map_err(Failure::from))
}

impl ConsumerTest {
    fn properties(&self, runtime: &Runtime) -> Outcome<ConsumerProperties> {
        let typed = &self.command_property;
        let mut values = properties::of_client(
            Some(&self.bootstrap_server),
            self.command_config.as_ref(),
            typed,
        )?;
        set_default(&mut values, "client.id", "perf-consumer-client");
        set_default(&mut values, "isolation.level", "read_uncommitted");

        // The file may be that of an application, whose group must keep its offsets.
        let new_group = format!("perf-consumer-{}", runtime.random_below(u64::MAX));
        let start = if self.from_latest {
            "latest"
        } else {
            "earliest"
        };
        for (key, value) in [
            ("group.id", self.group.clone().unwrap_or(new_group)),
            ("auto.offset.reset", start.to_owned()),
            ("max.partition.fetch.bytes", self.fetch_size.clone()),
        ] {
            values.insert(key.to_owned(), value);
        }

        // The file may be shared with a producer.
        values.remove("transactional.id");
        values.remove("partitioner.class");
        let keys = Vec::from_iter(values.keys().cloned());
        properties::parse(values, &keys, |values| ConsumerProperties::parse(values))
    }
}

async fn measure(
    runtime: &Runtime,
    consumer: &mut Consumer,
    options: &ConsumerTest,
    dates: &DatePattern,
) -> Outcome {
    let date = || dates.format(runtime.now().wall.get());
    let timeout = Duration::from_millis(options.timeout.into());
    let interval = Duration::from_millis(options.reporting_interval);

    let start_date = date();
    let start = runtime.clock.now();
    let mut total = Volume::default();
    let mut period = Period::new(start);
    let mut joining_since = Some(start);
    let mut deadline = start.after(timeout);

    while total.records < options.num_records {
        let event = select! {
            event = next_event(runtime, consumer) => event?,
            () = runtime.sleep_until(deadline) => break,
        };

        let now = runtime.clock.now();
        match event {
            ConsumerEvent::Revoked(_) | ConsumerEvent::Lost(_) => joining_since = Some(now),
            ConsumerEvent::Assigned(_) => {
                period.joining += now.since(joining_since.take().unwrap_or(now))
            }
            ConsumerEvent::Records(batch) => {
                deadline = now.after(timeout);
                for record in &batch.records {
                    let bytes = record
                        .key
                        .iter()
                        .chain(&record.value)
                        .map(|part| part.len())
                        .sum();
                    total.add(bytes);
                    period.volume.add(bytes);
                }

                if options.show_detailed_stats && now.since(period.start) >= interval {
                    output::line(format_args!(
                        "{}, 0, {}",
                        date(),
                        period.columns(total, now)
                    ));
                    period = Period::new(now);
                }
            }
        }
    }

    if total.records < options.num_records {
        output::line(format_args!(
            "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) \
             exceeded. You can use the --timeout option to increase the timeout.",
            options.timeout
        ));
    }
    if !options.show_detailed_stats {
        let columns = period.columns(total, runtime.clock.now());
        output::line(format_args!("{start_date}, {}, {columns}", date()));
    }
    Ok(())
}

async fn next_event(runtime: &Runtime, consumer: &mut Consumer) -> Outcome<ConsumerEvent> {
    loop {
        match consumer.next_event().await {
            Err(error) if error.is_retriable() => tracing::warn!("{error}"),
            event => return Ok(event?),
        }
        runtime.sleep(contact::PAUSE).await;
    }
}

/// The time that one line covers.
struct Period {
    start: Instant,
    volume: Volume,
    /// How long the consumer has waited for partitions.
    joining: Duration,
}

impl Period {
    fn new(start: Instant) -> Period {
        Period {
            start,
            volume: Volume::default(),
            joining: Duration::ZERO,
        }
    }

    fn columns(&self, total: Volume, now: Instant) -> String {
        let elapsed = now.since(self.start);
        let fetching = elapsed.saturating_sub(self.joining);
        let (records, mebibytes) = self.volume.rates(elapsed);
        let (fetched_records, fetched_mebibytes) = self.volume.rates(fetching);
        format!(
            "{:.4}, {mebibytes:.4}, {}, {records:.4}, {}, {}, {fetched_mebibytes:.4}, \
             {fetched_records:.4}",
            total.mebibytes(),
            total.records,
            self.joining.as_millis(),
            fetching.as_millis(),
        )
    }
}
