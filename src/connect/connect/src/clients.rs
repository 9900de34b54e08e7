//! The settings of the producers and consumers of tasks, by Kafka's keys.

use std::time::Duration;

use milena_client::{
    Acks, Assignor, ClientConfig, Compression, ConsumerConfig, Isolation, OffsetReset,
    ProducerConfig, SecuritySettings,
};
use milena_connect_api::{Config, Problem};

/// The most requests in flight for which a broker can recognise a repeated batch.
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;

/// The settings of the clients of one task.
#[derive(Clone)]
pub(crate) struct ClientSettings {
    pub producer_client: ClientConfig,
    pub producer: ProducerConfig,
    pub transaction_timeout: Duration,
    pub consumer_client: ClientConfig,
    pub consumer: ConsumerConfig,
}

/// The keys that `ClientSettings::apply` could not use.
#[derive(Default)]
pub(crate) struct Refused {
    pub invalid: Vec<Problem>,
    pub unsupported: Vec<String>,
}

impl Default for ClientSettings {
    fn default() -> ClientSettings {
        // Metadata expires early: a leader that is cut off does not say that it was replaced, and
        // `topics.regex` should find new topics soon.
        let client = ClientConfig {
            metadata_max_age: Duration::from_secs(10),
            ..ClientConfig::default()
        };

        ClientSettings {
            producer_client: client.clone(),
            producer: ProducerConfig {
                batch_bytes: 128 * 1024,
                ..ProducerConfig::default()
            },
            transaction_timeout: Duration::from_secs(60),
            // A sink would create its topics before the source can do so with the right settings.
            consumer_client: ClientConfig {
                allow_auto_create_topics: false,
                ..client
            },
            consumer: ConsumerConfig {
                offset_reset: OffsetReset::Earliest,
                // Sources write in transactions.
                isolation: Isolation::ReadCommitted,
                auto_commit: None,
                max_batch_records: 2000,
                buffer_bytes: 8 * 1024 * 1024,
                ..ConsumerConfig::default()
            },
        }
    }
}

/// Whether a key such as `producer.linger.ms` has an effect.
pub(crate) fn is_supported(key: &str) -> bool {
    let is_client_key = ["producer.", "consumer.", "admin."]
        .iter()
        .any(|prefix| key.starts_with(prefix));
    if !is_client_key {
        return false;
    }

    let config: Config = [(key, "")].into_iter().collect();
    let refused = ClientSettings::default().apply(&config, "");
    refused.unsupported.is_empty()
}

/// Why a key was not applied.
enum Refusal {
    Invalid(&'static str),
    Unsupported,
}

impl ClientSettings {
    /// Applies the keys that start with `producer.`, `consumer.` or `admin.`, and then with
    /// `infix`.
    pub fn apply(&mut self, config: &Config, infix: &str) -> Refused {
        let mut refused = Refused::default();
        for (key, value) in &config.0 {
            let Some((client, rest)) = key.split_once('.') else {
                continue;
            };
            let Some(name) = rest.strip_prefix(infix) else {
                continue;
            };
            let value = value.trim();

            let result = match client {
                // `security::problems` checks these, without showing their values.
                "producer" | "consumer" | "admin" if SecuritySettings::is_key(name) => Ok(()),
                "producer" => self.set_producer(name, value),
                "consumer" => self.set_consumer(name, value),
                "admin" => Err(Refusal::Unsupported),
                _ => continue,
            };

            match result {
                Ok(()) => {}
                Err(Refusal::Invalid(reason)) => {
                    refused.invalid.push(Problem::invalid(key, value, reason))
                }
                Err(Refusal::Unsupported) => refused.unsupported.push(key.clone()),
            }
        }

        refused
    }

    fn set_producer(&mut self, name: &str, value: &str) -> Result<(), Refusal> {
        let producer = &mut self.producer;
        match name {
            "acks" => {
                let all = [
                    ("all", Acks::All),
                    ("-1", Acks::All),
                    ("1", Acks::Leader),
                    ("0", Acks::None),
                ];
                producer.acks = choice(value, &all, "String must be one of: all, -1, 0, 1")?;
            }
            "enable.idempotence" => producer.idempotent = flag(value)?,
            "compression.type" => {
                let reason = "String must be one of: none, gzip, snappy, lz4, zstd";
                producer.compression =
                    Compression::from_name(value).ok_or(Refusal::Invalid(reason))?;
            }
            "max.in.flight.requests.per.connection" => producer.max_in_flight = positive(value)?,
            "batch.size" => producer.batch_bytes = number(value)? as usize,
            "linger.ms" => producer.linger = millis(value)?,
            "max.request.size" => producer.max_request_bytes = positive(value)?,
            "buffer.memory" => producer.buffer_bytes = positive(value)?,
            "max.block.ms" => producer.max_block = millis(value)?,
            "delivery.timeout.ms" => producer.delivery_timeout = millis(value)?,
            "retries" => producer.retries = number(value)? as u32,
            "retry.backoff.ms" => producer.retry_backoff = millis(value)?,
            "transaction.timeout.ms" => self.transaction_timeout = millis(value)?,
            "request.timeout.ms" => {
                producer.request_timeout = millis(value)?;
                set_client(&mut self.producer_client, name, value)?;
            }
            _ => set_client(&mut self.producer_client, name, value)?,
        }

        Ok(())
    }

    fn set_consumer(&mut self, name: &str, value: &str) -> Result<(), Refusal> {
        let consumer = &mut self.consumer;
        match name {
            "group.id" if value.is_empty() => {
                return Err(Refusal::Invalid("String may not be empty"));
            }
            "group.id" => consumer.group = Some(value.to_owned()),
            "auto.offset.reset" => {
                use OffsetReset::{Earliest, Latest};

                let all = [
                    ("earliest", Earliest),
                    ("latest", Latest),
                    ("none", OffsetReset::None),
                ];
                consumer.offset_reset =
                    choice(value, &all, "String must be one of: earliest, latest, none")?;
            }
            "isolation.level" => {
                use Isolation::{ReadCommitted, ReadUncommitted};

                let all = [
                    ("read_committed", ReadCommitted),
                    ("read_uncommitted", ReadUncommitted),
                ];
                let reason = "String must be one of: read_committed, read_uncommitted";
                consumer.isolation = choice(value, &all, reason)?;
            }
            "partition.assignment.strategy" => {
                consumer.assignors = value.split(',').map(assignor).collect::<Result<_, _>>()?;
            }
            "max.poll.records" => consumer.max_batch_records = positive(value)?,
            "max.poll.interval.ms" => consumer.max_poll_interval = millis(value)?,
            "session.timeout.ms" => consumer.session_timeout = millis(value)?,
            "heartbeat.interval.ms" => consumer.heartbeat_interval = millis(value)?,
            "fetch.min.bytes" => consumer.fetch_min_bytes = number(value)?,
            "fetch.max.wait.ms" => consumer.fetch_max_wait = millis(value)?,
            "fetch.max.bytes" => consumer.fetch_max_bytes = number(value)?,
            "max.partition.fetch.bytes" => consumer.partition_max_bytes = number(value)?,
            "allow.auto.create.topics" => {
                self.consumer_client.allow_auto_create_topics = flag(value)?
            }
            "client.rack" => self.consumer_client.rack = Some(value.to_owned()),
            _ => set_client(&mut self.consumer_client, name, value)?,
        }

        Ok(())
    }

    /// Makes the producer's settings agree with each other. Transactions win over `acks`.
    pub fn reconcile(&mut self, is_transactional: bool) {
        let producer = &mut self.producer;
        if is_transactional {
            producer.idempotent = true;
            producer.acks = Acks::All;
        }

        if producer.acks != Acks::All {
            producer.idempotent = false;
        }

        let in_flight_max = if producer.idempotent {
            IDEMPOTENT_IN_FLIGHT_MAX
        } else {
            1
        };
        producer.max_in_flight = producer.max_in_flight.min(in_flight_max);
        producer.buffer_bytes = producer.buffer_bytes.max(producer.max_request_bytes);
    }
}

fn set_client(client: &mut ClientConfig, name: &str, value: &str) -> Result<(), Refusal> {
    match name {
        "client.id" if value.len() > 1000 => {
            return Err(Refusal::Invalid("String must have at most 1000 bytes"));
        }
        "client.id" => client.client_id = value.to_owned(),
        "request.timeout.ms" => client.request_timeout = millis(value)?,
        "metadata.max.age.ms" => client.metadata_max_age = millis(value)?,
        "retry.backoff.ms" => client.retry_backoff = millis(value)?,
        _ => return Err(Refusal::Unsupported),
    }

    Ok(())
}

fn assignor(class: &str) -> Result<Assignor, Refusal> {
    let all = [
        ("RangeAssignor", Assignor::Range),
        ("RoundRobinAssignor", Assignor::RoundRobin),
        ("CooperativeStickyAssignor", Assignor::CooperativeSticky),
    ];
    let name = class
        .trim()
        .trim_start_matches("org.apache.kafka.clients.consumer.");
    choice(
        name,
        &all,
        "only RangeAssignor, RoundRobinAssignor and CooperativeStickyAssignor are supported",
    )
}

fn choice<T: Copy>(value: &str, all: &[(&str, T)], reason: &'static str) -> Result<T, Refusal> {
    all.iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(value))
        .map(|(_, choice)| *choice)
        .ok_or(Refusal::Invalid(reason))
}

fn flag(value: &str) -> Result<bool, Refusal> {
    choice(
        value,
        &[("true", true), ("false", false)],
        "Expected value to be either true or false",
    )
}

/// Larger numbers, which configurations use for "no limit", count as the largest `i32`.
fn number(value: &str) -> Result<i32, Refusal> {
    let Ok(number) = value.parse::<u64>() else {
        return Err(Refusal::Invalid("Not a number of at least 0"));
    };
    Ok(i32::try_from(number).unwrap_or(i32::MAX))
}

fn positive(value: &str) -> Result<usize, Refusal> {
    match number(value) {
        Ok(number) if number > 0 => Ok(number as usize),
        _ => Err(Refusal::Invalid("Not a number of at least 1")),
    }
}

fn millis(value: &str) -> Result<Duration, Refusal> {
    number(value).map(|number| Duration::from_millis(number as u64))
}
