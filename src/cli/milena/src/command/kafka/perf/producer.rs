//! `kafka-producer-perf-test`.

use std::time::Duration;

use clap::{Args, value_parser};
use milena_client::{
    Producer, ProducerProperties, ProducerRecord, TransactionConfig, TransactionError,
    TransactionalProducer,
};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::Instant;

use super::meter::{Meter, Sent};
use super::records::{RecordOptions, Records};
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::properties::{self, Values, set_default};

const TRANSACTION_MS: u32 = 3000;

/// Sends records, and prints their rate and latency.
#[derive(Args)]
pub struct ProducerTest {
    /// The brokers to connect to first [default: the property bootstrap.servers]
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_server: Option<String>,
    /// A file with properties of the producer
    #[arg(long, visible_alias = "producer.config", value_name = "FILE")]
    command_config: Option<String>,
    /// Properties of the producer
    #[arg(long, visible_alias = "producer-props", value_name = "KEY=VALUE", num_args = 1..)]
    command_property: Vec<String>,
    /// Send in transactions, with this id
    #[arg(long, value_name = "ID")]
    transactional_id: Option<String>,
    /// Send in transactions of this length [default with an id: 3000]
    #[arg(long, value_name = "MS", value_parser = value_parser!(u32).range(1..))]
    transaction_duration_ms: Option<u32>,
    /// Has no effect: there are no metrics of Java's client
    #[arg(long)]
    print_metrics: bool,
    #[command(flatten)]
    schedule: Schedule,
    #[command(flatten)]
    records: RecordOptions,
}

#[derive(Args, Clone, Copy)]
struct Schedule {
    /// How many records to send
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u64).range(1..))]
    num_records: u64,
    /// The most records per second, or -1 for no limit
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    throughput: f64,
    /// Print a second summary, without this many records at the start
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    warmup_records: u64,
    /// The time between two lines of progress
    #[arg(long, value_name = "MS", default_value_t = 5000)]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    reporting_interval: u64,
}

pub async fn run(runtime: &Runtime, options: ProducerTest) -> Outcome {
    let schedule = options.schedule;
    if schedule.warmup_records >= schedule.num_records {
        return Err("--warmup-records must be less than --num-records".into());
    }
    if options.print_metrics {
        output::progress("WARN: --print-metrics is ignored");
    }

    let mut values = options.values()?;
    let transactions = options.take_transactions(runtime, &mut values)?;
    let keys = Vec::from_iter(values.keys().cloned());
    let properties = properties::parse(values, &keys, |values| ProducerProperties::parse(values))?;
    let client = properties
        .client
        .load(runtime)
        .await
        .map_err(|error| error.to_string())?;
    let records = Records::new(options.records)?;

    let Some(mut config) = transactions else {
        let producer = Producer::new(&client, properties.config);
        return Load::start(runtime, schedule, records)
            .send(&producer)
            .await;
    };

    config.producer = properties.config;
    let length = Duration::from_millis(
        options
            .transaction_duration_ms
            .unwrap_or(TRANSACTION_MS)
            .into(),
    );
    let mut producer = TransactionalProducer::init(&client, config)
        .await
        .map_err(|error| error.to_string())?;

    let mut load = Load::start(runtime, schedule, records);
    let sent = load.send_in_transactions(&mut producer, length).await;
    // After a failure, this aborts the open transaction, for which consumers would wait.
    let closed = producer.close().await;
    sent.and(closed).map_err(|error| error.to_string())?;
    load.meter.finish().await
}

impl ProducerTest {
    fn values(&self) -> Outcome<Values> {
        let typed = &self.command_property;
        if typed.iter().any(|property| !property.contains('=')) {
            return Err("a property must have the form KEY=VALUE".into());
        }

        let mut values = properties::of_client(
            self.bootstrap_server.as_deref(),
            self.command_config.as_ref(),
            typed,
        )?;
        set_default(&mut values, "client.id", "perf-producer-client");
        // The defaults of Java's producer, so that the figures of both tools can be compared.
        set_default(&mut values, "batch.size", "16384");
        set_default(&mut values, "linger.ms", "5");
        Ok(values)
    }

    /// Removes the properties of transactions from `values`. `None` if nothing asks for them.
    fn take_transactions(
        &self,
        runtime: &Runtime,
        values: &mut Values,
    ) -> Outcome<Option<TransactionConfig>> {
        let property = values.remove("transactional.id");
        let id = match self.transactional_id.clone().or(property) {
            Some(id) => id,
            None if self.transaction_duration_ms.is_none() => return Ok(None),
            None => format!("performance-producer-{}", runtime.random_below(u64::MAX)),
        };

        let mut config = TransactionConfig::new(&id);
        if let Some(text) = values.remove("transaction.timeout.ms") {
            let millis = text
                .trim()
                .parse()
                .map_err(|_| "transaction.timeout.ms must be a number")?;
            config.timeout = Duration::from_millis(millis);
        }
        Ok(Some(config))
    }
}

struct Load<'r> {
    runtime: &'r Runtime,
    schedule: Schedule,
    records: Records,
    meter: Meter,
    start: Instant,
    /// The number of records so far.
    count: u64,
}

impl<'r> Load<'r> {
    fn start(runtime: &'r Runtime, schedule: Schedule, records: Records) -> Load<'r> {
        if schedule.warmup_records > 0 {
            output::line(format_args!(
                "Warmup first {} records. Steady state results will print after the complete test \
                 summary.",
                schedule.warmup_records
            ));
        }
        Load {
            runtime,
            schedule,
            records,
            meter: Meter::start(runtime, Duration::from_millis(schedule.reporting_interval)),
            start: runtime.clock.now(),
            count: 0,
        }
    }

    async fn send(mut self, producer: &Producer) -> Outcome {
        let mut queued = Ok(());
        while queued.is_ok()
            && let Some((record, sent)) = self.next().await
        {
            let delivery = self.meter.during(producer.send(record)).await;
            queued = delivery.map(|delivery| self.meter.watch(sent, delivery));
        }

        self.meter.during(producer.close()).await;
        let delivered = self.meter.finish().await;
        queued.map_err(|error| format!("stopped at record {}: {error}", self.count))?;
        delivered
    }

    async fn send_in_transactions(
        &mut self,
        producer: &mut TransactionalProducer,
        length: Duration,
    ) -> Result<(), TransactionError> {
        while self.count < self.schedule.num_records {
            let mut transaction = self.meter.during(producer.begin()).await?;
            let end = self.runtime.clock.now().after(length);

            while let Some((record, sent)) = self.next().await {
                let delivery = self.meter.during(transaction.send(record)).await?;
                self.meter.watch(sent, delivery);
                if self.runtime.clock.now() >= end {
                    break;
                }
            }
            self.meter.during(transaction.commit()).await?;
        }
        Ok(())
    }

    /// Waits until the next record is due.
    async fn next(&mut self) -> Option<(ProducerRecord, Sent)> {
        let Schedule {
            num_records,
            throughput,
            warmup_records,
            ..
        } = self.schedule;
        if self.count == num_records {
            return None;
        }

        if throughput > 0.0 {
            let due = self
                .start
                .after(Duration::from_secs_f64(self.count as f64 / throughput));
            if due > self.runtime.clock.now() {
                self.meter.during(self.runtime.sleep_until(due)).await;
            }
        }

        let record = self.records.make(self.count);
        let sent = Sent {
            at: self.runtime.clock.now(),
            bytes: record.value.as_ref().map_or(0, |value| value.len()),
            is_steady: warmup_records > 0 && self.count >= warmup_records,
        };
        self.count += 1;
        Some((record, sent))
    }
}

fn parse_rate(text: &str) -> Result<f64, &'static str> {
    match text.parse::<f64>() {
        Ok(rate @ (..0.0 | 0.000_001..)) => Ok(rate),
        _ => Err("expected -1, or at least 0.000001"),
    }
}
