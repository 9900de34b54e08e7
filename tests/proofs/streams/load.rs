//! The input, the applications and the check of `kills.py` and `bench.py`. `Load.java` has the same
//! applications.
//!
//! ```text
//! streams_load HOST:PORT fill TOPIC RECORDS KEYS PER_SECOND
//!     numbers from 1, under scattered keys; 0: no limit
//! streams_load HOST:PORT blobs TOPIC RECORDS BYTES
//!     one value for each key
//! streams_load HOST:PORT aggregate [KEY=VALUE…]
//!     numbers → counts, sums; until it is killed
//! streams_load HOST:PORT check RECORDS KEYS
//!     waits for the exact counts and sums
//! streams_load HOST:PORT check-counts TOPIC RECORDS KEYS
//!     the same for one topic of counts
//! streams_load HOST:PORT count APPLICATION RECORDS [KEY=VALUE…]
//!     prints the seconds for that many numbers
//! streams_load HOST:PORT restore APPLICATION [KEY=VALUE…]
//!     prints the seconds to restore the store `blobs`
//! ```
#![allow(clippy::disallowed_macros, reason = "a program prints")]

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use milena_client::{
    Client, ClientConfig, FetchOptions, Isolation, Offset, PartitionIndex, Payload, Producer,
    ProducerConfig, TopicName, TopicPartition, partition_of_key,
};
use milena_host::{Host, HostOptions};
use milena_streams::{Builder, Lookup, Metrics, Serde, Streams, StreamsConfig};
use milena_types::Instant;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// The numbers are summed by their remainder.
const SUMS: i64 = 1000;
/// `check` gives up when the results have not changed for this long.
const PATIENCE: Duration = Duration::from_secs(120);

fn main() -> Outcome {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (server, command) = arguments
        .split_first()
        .ok_or("expected HOST:PORT and a command")?;
    let host = Host::new(HostOptions::default())?;
    let client = Client::new(
        &host.runtime(),
        vec![server.parse()?],
        ClientConfig::default(),
    );

    host.block_on(async {
        match *command {
            ["fill", topic, records, keys, per_second] => {
                let keys = keys.parse()?;
                let record = |n: i64| {
                    (
                        key(key_of(n, keys)),
                        Bytes::copy_from_slice(&n.to_be_bytes()),
                    )
                };

                fill(
                    &client,
                    topic,
                    records.parse()?,
                    per_second.parse()?,
                    record,
                )
                .await
            }
            ["blobs", topic, records, bytes] => {
                let bytes = bytes.parse()?;
                fill(&client, topic, records.parse()?, 0, |n| {
                    (blob_key(n), blob(n, bytes))
                })
                .await
            }
            ["aggregate", ref settings @ ..] => aggregate(&client, settings).await,
            ["check", records, keys] => check(&client, records.parse()?, keys.parse()?).await,
            ["check-counts", topic, records, keys] => {
                check_counts(&client, topic, records.parse()?, keys.parse()?).await
            }
            ["count", application, records, ref settings @ ..] => {
                count(&client, application, records.parse()?, settings).await
            }
            ["restore", application, ref settings @ ..] => {
                restore(&client, application, settings).await
            }
            _ => Err("unknown command".into()),
        }
    })
}

fn scatter(n: i64) -> u64 {
    let mixed = n.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 31)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}

fn key_of(n: i64, keys: u64) -> u64 {
    (scatter(n) >> 16) % keys
}

fn key(number: u64) -> String {
    format!("key-{number}")
}

fn blob_key(n: i64) -> String {
    format!("{:016x}", scatter(n))
}

/// Bytes that do not compress.
fn blob(n: i64, bytes: i64) -> Bytes {
    (0..bytes / 8)
        .flat_map(|word| scatter(n * bytes + word).to_be_bytes())
        .collect()
}

async fn partitions(client: &Client, topic: &TopicName) -> Outcome<i32> {
    Ok(client
        .describe_topics(std::slice::from_ref(topic))
        .await?
        .topics[topic]
        .partitions
        .len()
        .try_into()?)
}

async fn fill(
    client: &Client,
    topic: &str,
    records: i64,
    per_second: u32,
    record: impl Fn(i64) -> (String, Bytes),
) -> Outcome {
    const STEP: i64 = 10_000;

    let topic = TopicName::new(topic)?;
    let runtime = client.runtime();
    let count = partitions(client, &topic).await?;
    let start = runtime.clock.now();

    let producer = Producer::new(
        client,
        ProducerConfig {
            batch_bytes: 128 << 10,
            ..ProducerConfig::default()
        },
    );

    for first in (1..=records).step_by(STEP as usize) {
        let mut batches = BTreeMap::<_, Vec<_>>::new();
        let timestamp = runtime.clock.wall();

        for (key, value) in (first..=records.min(first + STEP - 1)).map(&record) {
            let batch = batches
                .entry(partition_of_key(key.as_bytes(), count))
                .or_default();
            batch.push(Payload {
                timestamp,
                key: Some(key.into()),
                value: Some(value),
                headers: Vec::new(),
            });
        }

        for (partition, batch) in batches {
            producer
                .send_all(
                    &TopicPartition {
                        topic: topic.clone(),
                        partition,
                    },
                    batch,
                )
                .await?;
        }

        let due = Duration::from_secs(first.cast_unsigned())
            .checked_div(per_second)
            .unwrap_or_default();
        runtime.sleep_until(start.after(due)).await;
    }

    Ok(producer.flush_all().await?)
}

async fn start(client: &Client, builder: &Builder, settings: &[&str]) -> Outcome<Streams> {
    let mut config = StreamsConfig::default();
    for setting in settings {
        let (key, value) = setting.split_once('=').ok_or("expected KEY=VALUE")?;
        config.set(key, value)?;
    }
    Ok(Streams::start(client, builder.build()?, config).await?)
}

async fn aggregate(client: &Client, settings: &[&str]) -> Outcome {
    let builder = Builder::new("aggregate");
    let numbers = builder.stream("numbers", Serde::string(), Serde::long());
    numbers
        .group_by_key()
        .count("counts")
        .to_stream()
        .to("counts");

    let by_remainder = numbers.group_by(|_, n| key((n % SUMS).cast_unsigned()));
    by_remainder
        .reduce(|sum, n| sum + n, "sums")
        .to_stream()
        .to("sums");
    Ok(start(client, &builder, settings)
        .await?
        .until_stopped()
        .await?)
}

async fn check_counts(client: &Client, topic: &str, records: i64, keys: u64) -> Outcome {
    let mut counts = vec![0; keys.try_into()?];
    (1..=records).for_each(|n| counts[key_of(n, keys) as usize] += 1);
    check_topic(client, &TopicName::new(topic)?, &counts).await
}

async fn check(client: &Client, records: i64, keys: u64) -> Outcome {
    check_counts(client, "counts", records, keys).await?;
    let mut sums = vec![0; SUMS as usize];
    (1..=records).for_each(|n| sums[(n % SUMS) as usize] += n);
    check_topic(client, &TopicName::new("sums")?, &sums).await
}

/// Reads until each key has its expected value, and nothing more follows. Each update must be above
/// the last.
async fn check_topic(client: &Client, topic: &TopicName, expected: &[i64]) -> Outcome {
    let reader = |partition| client.reader(topic, PartitionIndex(partition), Offset::ZERO);
    let mut readers: Vec<_> = (0..partitions(client, topic).await?).map(reader).collect();
    let options = FetchOptions {
        isolation: Isolation::ReadCommitted,
        ..FetchOptions::default()
    };

    let mut seen = vec![0; expected.len()];
    let mut updates = 0;
    let clock = &client.runtime().clock;
    let mut last_update = clock.now();
    loop {
        let mut is_at_end = true;
        for reader in &mut readers {
            let fetched = reader.next(&options).await?;
            is_at_end &= fetched.next_offset >= fetched.last_stable_offset.offset();

            for record in fetched.records {
                let key: usize = str::from_utf8(&record.key.ok_or("no key")?)?
                    .trim_start_matches("key-")
                    .parse()?;
                let value = i64::from_be_bytes(record.value.ok_or("no value")?[..].try_into()?);
                if value <= seen[key] || value > expected[key] {
                    return Err(format!(
                        "{topic}: key {key} has {value} after {}, and must end at {}",
                        seen[key], expected[key]
                    )
                    .into());
                }

                seen[key] = value;
                updates += 1;
                last_update = clock.now();
            }
        }

        let wrong = seen
            .iter()
            .zip(expected)
            .filter(|(seen, expected)| seen != expected)
            .count();

        if is_at_end && wrong == 0 {
            println!(
                "{topic} has {updates} updates, and the exact result for {} keys",
                expected.len()
            );
            return Ok(());
        }

        if clock.now().since(last_update) > PATIENCE {
            return Err(format!("{topic}: {wrong} keys stay below their result").into());
        }
    }
}

/// The time at which `condition` holds.
async fn when(
    client: &Client,
    streams: &Streams,
    condition: impl Fn(&Metrics) -> bool,
) -> Outcome<Instant> {
    while !condition(&streams.metrics()) {
        if let Ok(outcome) = client
            .runtime()
            .timeout(Duration::from_millis(10), streams.until_stopped())
            .await
        {
            outcome?;
        }
    }

    Ok(client.runtime().clock.now())
}

async fn count(client: &Client, application: &str, records: u64, settings: &[&str]) -> Outcome {
    let builder = Builder::new(application);
    let counts = builder
        .stream("numbers", Serde::string(), Serde::long())
        .group_by_key()
        .count("counts");
    counts.to_stream().to(&format!("{application}-out"));

    let streams = start(client, &builder, settings).await?;
    streams.until_running().await?;
    let start = client.runtime().clock.now();
    let end = when(client, &streams, |metrics| {
        metrics.records.processed >= records
    })
    .await?;
    streams.close().await?;
    println!("{}", end.since(start).as_secs_f64());
    Ok(())
}

async fn restore(client: &Client, application: &str, settings: &[&str]) -> Outcome {
    let builder = Builder::new(application);
    builder.table("blobs", Serde::string(), Serde::bytes(), "blobs");
    let streams = start(client, &builder, settings).await?;
    let start = when(client, &streams, |metrics| !metrics.tasks.is_empty()).await?;
    streams.until_running().await?;

    let seconds = client.runtime().clock.now().since(start).as_secs_f64();
    let records = streams.metrics().restored;
    let view = streams
        .topology()
        .key_value_view::<String, Bytes>("blobs")?;

    for n in (1..=records.cast_signed()).step_by(997) {
        let found = streams.get(&view, &blob_key(n)).await?;
        let is_restored = match &found {
            Lookup::Local {
                value: Some(value), ..
            } => *value == blob(n, value.len() as i64),
            _ => false,
        };
        if !is_restored {
            return Err(format!("blob {n} was not restored").into());
        }
    }

    streams.close().await?;
    println!("{seconds} {records}");
    Ok(())
}
