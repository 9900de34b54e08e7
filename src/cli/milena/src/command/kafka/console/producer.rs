//! `kafka-console-producer`.

use std::collections::VecDeque;
use std::io::{self, IsTerminal};

use clap::Args;
use milena_client::{Delivery, ProduceError, Producer, ProducerProperties};
use milena_host::Host;
use milena_runtime::select;
use milena_terminal::output;

use super::reader::Reader;
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::properties::{self, FormatProperties};
use crate::command::produce::input::LineEnds;
use crate::command::produce::{LINE_FACTOR, UNACKNOWLEDGED_MAX, input};

/// Sends each line of standard input as a record.
#[derive(Args)]
pub struct Produce {
    /// The brokers to connect to first, separated by commas
    #[arg(long, alias = "broker-list", value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The topic
    #[arg(long)]
    topic: String,
    /// A file with properties of the producer
    #[arg(long, visible_alias = "producer.config", value_name = "FILE")]
    command_config: Option<String>,
    /// A property of the producer
    #[arg(long, visible_alias = "producer-property", value_name = "KEY=VALUE")]
    command_property: Vec<String>,
    /// parse.key, key.separator, parse.headers, headers.delimiter, headers.separator,
    /// headers.key.separator, null.marker or ignore.error
    #[arg(long, visible_alias = "property", value_name = "KEY=VALUE")]
    reader_property: Vec<String>,
    /// A file with such properties
    #[arg(long, value_name = "FILE")]
    reader_config: Option<String>,
    /// Wait for each record, and stop at the first that fails
    #[arg(long)]
    sync: bool,
    /// compression.type
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// batch.size
    #[arg(long, alias = "max-partition-memory-bytes", value_name = "BYTES")]
    batch_size: Option<String>,
    /// retries
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<String>,
    /// retry.backoff.ms
    #[arg(long, value_name = "MS")]
    retry_backoff_ms: Option<String>,
    /// linger.ms
    #[arg(long, value_name = "MS")]
    timeout: Option<String>,
    /// acks
    #[arg(long, value_name = "ACKS")]
    request_required_acks: Option<String>,
    /// request.timeout.ms
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<String>,
    /// metadata.max.age.ms
    #[arg(long, value_name = "MS")]
    metadata_expiry_ms: Option<String>,
    /// max.block.ms
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<String>,
    /// buffer.memory
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<String>,
    /// send.buffer.bytes, which has no effect
    #[arg(long, value_name = "BYTES")]
    socket_buffer_size: Option<String>,
}

impl Produce {
    fn properties(&self) -> Outcome<ProducerProperties> {
        let typed = &self.command_property;
        let mut values = properties::of_client(
            Some(&self.bootstrap_server),
            self.command_config.as_ref(),
            typed,
        )?;
        properties::set_default(&mut values, "client.id", "console-producer");

        for (key, flag) in [
            ("compression.type", &self.compression_codec),
            ("batch.size", &self.batch_size),
            ("retries", &self.message_send_max_retries),
            ("retry.backoff.ms", &self.retry_backoff_ms),
            ("linger.ms", &self.timeout),
            ("acks", &self.request_required_acks),
            ("request.timeout.ms", &self.request_timeout_ms),
            ("metadata.max.age.ms", &self.metadata_expiry_ms),
            ("max.block.ms", &self.max_block_ms),
            ("buffer.memory", &self.max_memory_bytes),
            ("send.buffer.bytes", &self.socket_buffer_size),
        ] {
            if let Some(value) = flag {
                values.insert(key.to_owned(), value.clone());
            }
        }
        properties::parse(values, &properties::keys(typed), |values| {
            ProducerProperties::parse(values)
        })
    }
}

pub async fn run(host: &Host, options: Produce) -> Outcome {
    let format =
        FormatProperties::read(options.reader_config.as_deref(), &options.reader_property)?;
    let reader = Reader::new(&options.topic, format)?;
    let properties = options.properties()?;
    let line_bytes_max = LINE_FACTOR * properties.config.max_request_bytes;

    let client = properties.client.load(&host.runtime()).await;
    let client = client.map_err(|error| error.to_string())?;
    let mut sender = Sender {
        producer: Producer::new(&client, properties.config),
        is_synchronous: options.sync,
        waiting: VecDeque::new(),
        lost: 0,
    };

    // People end their input with Ctrl-C, and what they have typed must still arrive.
    let mut signals = host.shutdown_signal().map_err(|error| error.to_string())?;
    let read = select! {
        read = sender.send_input(&reader, line_bytes_max) => read,
        _ = signals.next() => Err(Failure::interrupted()),
    };
    select! {
        delivered = sender.finish() => read.and(delivered),
        _ = signals.next() => Err(Failure::interrupted()),
    }
}

/// Like Kafka's tool, it goes on after a record that fails.
struct Sender {
    producer: Producer,
    is_synchronous: bool,
    /// The records without a result, each with the number of its line.
    waiting: VecDeque<(u64, Delivery)>,
    lost: u64,
}

impl Sender {
    async fn send_input(&mut self, reader: &Reader, line_bytes_max: usize) -> Outcome {
        let mut input = input::start(Vec::new(), LineEnds::AlsoCr, line_bytes_max);
        let mut number = 0;
        prompt();
        loop {
            let lines = select! {
                lines = input.recv() => lines,
                () = self.confirm_oldest(), if !self.waiting.is_empty() => continue,
            };
            let Some(lines) = lines else { return Ok(()) };

            for line in lines? {
                number += 1;
                let record = reader.record(&line);
                let record =
                    record.map_err(|failure| format!("{failure} on line number {number}"))?;
                match self.producer.send(record).await {
                    Ok(delivery) => self.waiting.push_back((number, delivery)),
                    Err(error) => self.report(number, &error),
                }

                if self.is_synchronous || self.waiting.len() > UNACKNOWLEDGED_MAX {
                    self.confirm_oldest().await;
                }
                if self.is_synchronous && self.lost > 0 {
                    return Err(format!("stopped at line {number}").into());
                }
            }
            prompt();
        }
    }

    /// The wait may be cancelled.
    async fn confirm_oldest(&mut self) {
        let Some((number, delivery)) = self.waiting.front_mut() else {
            return;
        };
        let number = *number;

        if let Err(error) = delivery.await {
            self.report(number, &error);
        }
        self.waiting.pop_front();
    }

    fn report(&mut self, number: u64, error: &ProduceError) {
        self.lost += 1;
        output::progress(format_args!("ERROR line {number}: {error}"));
    }

    async fn finish(&mut self) -> Outcome {
        self.producer.close().await;
        while !self.waiting.is_empty() {
            self.confirm_oldest().await;
        }

        match self.lost {
            0 => Ok(()),
            lost => Err(format!("records that were not acknowledged: {lost}").into()),
        }
    }
}

fn prompt() {
    if io::stdin().is_terminal() && io::stdout().is_terminal() {
        output::bytes(&[b">"]);
        output::flush();
    }
}
