//! `milena produce`: sends each line of standard input as a record. Prints the number of
//! acknowledged records, and fails if a record was not acknowledged.

use std::collections::VecDeque;
use std::io::{self, BufRead};
use std::time::Duration;

use clap::{Args, ValueEnum};
use milena_client::{Acks, Compression, Delivery, Producer, ProducerConfig, ProducerRecord};
use milena_runtime::Runtime;
use milena_types::{PartitionIndex, TopicName};

use super::Bootstrap;
use crate::input::separator::Separator;
use crate::{Problem, output};

/// The maximum number of unacknowledged records. Above it, reading waits for the oldest one.
const UNACKNOWLEDGED_MAX: usize = 10_000;

/// What some editors put at the start of a UTF-8 file. It would become part of the first key.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// Sends each line of standard input as a record.
#[derive(Args)]
#[command(after_help = "\
Examples:
  echo hello | milena produce letters
  milena produce letters --key-separator : --compression zstd < letters.txt")]
pub struct Produce {
    /// The topic; created if it does not exist and the broker allows that
    topic: String,
    /// The partition; by default it depends on the key, or is chosen freely
    #[arg(long, short = 'p')]
    partition: Option<i32>,
    /// The text between key and value in each line; \t is a tab, \xNN any byte
    #[arg(long, short = 'k', value_name = "TEXT")]
    key_separator: Option<Separator>,
    /// The replicas that must have a record: all, 1 (the leader) or 0 (none)
    #[arg(long, default_value = "all")]
    acks: AcksArgument,
    /// The compression of batches
    #[arg(long, short = 'z', default_value = "none")]
    compression: Codec,
    /// Allow retries to append records twice or out of order
    #[arg(long)]
    no_idempotence: bool,
    /// The time limit for the acknowledgement of a record
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    timeout: u64,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum AcksArgument {
    #[value(name = "all", alias = "-1")]
    All,
    #[value(name = "1")]
    Leader,
    #[value(name = "0")]
    None,
}

#[derive(Clone, Copy, ValueEnum)]
enum Codec {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

/// Sends records until standard input ends.
pub async fn run(runtime: &Runtime, produce: Produce) -> Result<(), Problem> {
    let topic = TopicName::new(&produce.topic).map_err(|error| error.to_string())?;
    if let Some(separator) = &produce.key_separator
        && separator.bytes().contains(&b'\n')
    {
        return Err("the key separator contains a line end, so no line can contain it".to_owned());
    }

    let client = produce.bootstrap.client(runtime).await?;
    let producer = Producer::new(&client, config(&produce));

    let mut lines = 0u64;
    let mut without_key = 0u64;
    let mut acknowledged = 0u64;
    let mut waiting = VecDeque::new();
    let mut partial = Vec::new();
    loop {
        let read = runtime
            .blocking(read_some)
            .await
            .map_err(|error| format!("standard input: {error}"))?;
        let ended = read.is_empty();
        partial.extend_from_slice(&read);

        for mut line in whole_lines(&mut partial, ended) {
            lines += 1;
            if lines == 1 && line.starts_with(BYTE_ORDER_MARK) {
                line.drain(..BYTE_ORDER_MARK.len());
            }

            let record = record(&topic, &produce, line);
            if produce.key_separator.is_some() && record.key.is_none() {
                without_key += 1;
                if without_key == 1 {
                    output::problem(format_args!(
                        "warning: line {lines} has no key separator; such lines are sent without a \
                         key"
                    ));
                }
            }

            let delivery = producer
                .send(record)
                .await
                .map_err(|error| unacknowledged(acknowledged, &error))?;
            waiting.push_back(delivery);
            while waiting.len() > UNACKNOWLEDGED_MAX {
                acknowledged += await_oldest(&mut waiting, acknowledged).await?;
            }
        }

        if ended {
            break;
        }
    }

    producer.close().await;
    while !waiting.is_empty() {
        acknowledged += await_oldest(&mut waiting, acknowledged).await?;
    }

    let records = if acknowledged == 1 {
        "record"
    } else {
        "records"
    };
    match without_key {
        0 => output::problem(format_args!("{acknowledged} {records} acknowledged")),
        _ => output::problem(format_args!(
            "{acknowledged} {records} acknowledged, {without_key} without a key"
        )),
    }
    Ok(())
}

fn config(produce: &Produce) -> ProducerConfig {
    let acks = match produce.acks {
        AcksArgument::All => Acks::All,
        AcksArgument::Leader => Acks::Leader,
        AcksArgument::None => Acks::None,
    };

    let idempotent = acks == Acks::All && !produce.no_idempotence;
    let timeout = Duration::from_secs(produce.timeout);
    let defaults = ProducerConfig::default();
    ProducerConfig {
        acks,
        idempotent,
        // without sequences, records keep their order in a retry only with one request at a time
        max_in_flight: if idempotent { 5 } else { 1 },
        compression: match produce.compression {
            Codec::None => Compression::None,
            Codec::Gzip => Compression::Gzip,
            Codec::Snappy => Compression::Snappy,
            Codec::Lz4 => Compression::Lz4,
            Codec::Zstd => Compression::Zstd,
        },
        delivery_timeout: timeout,
        max_block: timeout,
        // requests after the delivery timeout are useless
        request_timeout: defaults.request_timeout.min(timeout),
        ..defaults
    }
}

fn record(topic: &TopicName, produce: &Produce, line: Vec<u8>) -> ProducerRecord {
    let split = produce
        .key_separator
        .as_ref()
        .and_then(|separator| separator.split(&line));
    let mut record = match split {
        Some((key, value)) => ProducerRecord::new(topic.clone(), value.to_vec()).key(key.to_vec()),
        None => ProducerRecord::new(topic.clone(), line),
    };
    record.partition = produce.partition.map(PartitionIndex);
    record
}

/// Reads the available data from standard input; empty at its end.
fn read_some() -> io::Result<Vec<u8>> {
    let mut input = io::stdin().lock();
    let read = input.fill_buf()?.to_vec();
    input.consume(read.len());
    Ok(read)
}

/// Removes the complete lines from `buffer`, without line ends. At the end of the input, the rest
/// counts as a line.
fn whole_lines(buffer: &mut Vec<u8>, ended: bool) -> Vec<Vec<u8>> {
    let end = if ended {
        buffer.len()
    } else {
        let last_line_end = buffer.iter().rposition(|byte| *byte == b'\n');
        last_line_end.map_or(0, |position| position + 1)
    };
    if end == 0 {
        return Vec::new();
    }

    let whole: Vec<u8> = buffer.drain(..end).collect();
    let whole = whole.strip_suffix(b"\n").unwrap_or(&whole);
    whole
        .split(|byte| *byte == b'\n')
        .map(|line| line.strip_suffix(b"\r").unwrap_or(line).to_vec())
        .collect()
}

/// Waits for the oldest record. Returns 1 if it was acknowledged.
async fn await_oldest(waiting: &mut VecDeque<Delivery>, before: u64) -> Result<u64, Problem> {
    let Some(delivery) = waiting.pop_front() else {
        return Ok(0);
    };

    delivery
        .await
        .map(|_| 1)
        .map_err(|error| unacknowledged(before, &error))
}

fn unacknowledged(acknowledged: u64, error: &impl std::fmt::Display) -> Problem {
    format!("a record was not acknowledged, after {acknowledged} others: {error}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_at_line_ends() {
        let mut buffer = b"one\ntwo\r\nthr".to_vec();
        assert_eq!(
            whole_lines(&mut buffer, false),
            [b"one".to_vec(), b"two".to_vec()]
        );
        buffer.extend_from_slice(b"ee");
        assert_eq!(whole_lines(&mut buffer, false), Vec::<Vec<u8>>::new());
        assert_eq!(whole_lines(&mut buffer, true), [b"three".to_vec()]);
        assert_eq!(whole_lines(&mut buffer, true), Vec::<Vec<u8>>::new());

        let mut empty_lines = b"\n\n".to_vec();
        assert_eq!(
            whole_lines(&mut empty_lines, false),
            [b"".to_vec(), b"".to_vec()]
        );
    }
}
