//! The converters and transforms of a task, and what `errors.*` says about a record that they
//! refuse.

use std::time::Duration;

use bytes::Bytes;
use milena_connect_api::{Config, Data, Error, Header, Headers, Origin, Record, Result};
use milena_connect_convert::{Converter, HeaderConverter, Transforms};
use milena_types::Instant;

use super::Task;
use crate::settings::is;

/// The error of a step on the way of a record.
pub(super) struct Rejection {
    /// As Kafka Connect names it in the headers of dead letters.
    pub stage: &'static str,
    pub class: String,
    pub error: Error,
}

impl Rejection {
    pub fn new(stage: &'static str, class: &str, error: Error) -> Rejection {
        Rejection {
            stage,
            class: class.to_owned(),
            error,
        }
    }
}

type Step<T> = std::result::Result<T, Rejection>;

/// The key, value and headers of a record in Kafka.
pub(super) struct Encoded {
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<milena_client::Header>,
}

/// The parts of a record that have a converter of their own.
#[derive(Clone, Copy)]
enum Part {
    Key,
    Value,
}

pub(super) struct Codec<'t> {
    task: &'t Task,
    key: Converter,
    value: Converter,
    headers: HeaderConverter,
    /// The last headers with their bytes. Many sources give all records the same ones.
    last_headers: (Headers, Vec<milena_client::Header>),
    transforms: Transforms,
    /// `errors.retry.timeout`. With `None` there is no limit.
    retry_timeout: Option<Duration>,
    /// `errors.tolerance=all`.
    pub tolerates: bool,
    /// `errors.log.enable`.
    logs: bool,
    skipped: u64,
}

/// The failed attempts to convert one key or value.
#[derive(Default)]
struct Attempts {
    count: u32,
    first: Option<Instant>,
}

impl<'t> Codec<'t> {
    pub fn new(task: &'t Task, config: &Config, keeps_nulls: bool) -> Result<Codec<'t>> {
        // A connector that names a converter inherits none of the worker's keys for it. Kafka
        // Connect does the same, so a connector that is taken over keeps its format.
        let settings = |key: &str| {
            let prefix = format!("{key}.");
            let from = if config.get(key).is_some() {
                config
            } else {
                &task.worker.config.values
            };
            (from.get(key).unwrap_or_default(), from.under(&prefix))
        };
        let (key_class, key_config) = settings("key.converter");
        let (value_class, mut value_config) = settings("value.converter");
        let (header_class, header_config) = settings("header.converter");
        if keeps_nulls {
            for (key, value) in [
                ("replace.null.with.default", "false"),
                ("ignore.default.for.nullables", "true"),
            ] {
                value_config
                    .0
                    .entry(key.to_owned())
                    .or_insert_with(|| value.to_owned());
            }
        }

        Ok(Codec {
            task,
            key: Converter::new(task.runtime(), key_class, &key_config, true)?,
            value: Converter::new(task.runtime(), value_class, &value_config, false)?,
            headers: HeaderConverter::new(header_class, &header_config)?,
            last_headers: Default::default(),
            transforms: Transforms::new(config)?,
            retry_timeout: config
                .parse("errors.retry.timeout")
                .ok()
                .map(Duration::from_millis),
            tolerates: is(config, "errors.tolerance", "all"),
            logs: config.flag("errors.log.enable"),
            skipped: 0,
        })
    }

    /// `None` if a transform drops the record.
    pub fn transform(&mut self, record: Record, origin: Option<&Origin>) -> Step<Option<Record>> {
        self.transforms.apply(record, origin).map_err(|error| {
            Rejection::new(
                "TRANSFORMATION",
                &error.class,
                Error::Data(error.to_string()),
            )
        })
    }

    pub async fn encode(&mut self, record: &Record) -> Step<Encoded> {
        if !record.headers.is_shared_with(&self.last_headers.0) {
            let mut headers = Vec::with_capacity(record.headers.len());
            for Header { name, value } in record.headers.iter() {
                let value = self
                    .headers
                    .encode(value)
                    .map_err(|error| self.header_rejection(error))?;
                headers.push(milena_client::Header {
                    key: name.clone().into(),
                    value,
                });
            }

            self.last_headers = (record.headers.clone(), headers);
        }

        let headers = self.last_headers.1.clone();
        let key = self
            .encode_part(Part::Key, &record.topic, &record.key)
            .await?;
        let value = self
            .encode_part(Part::Value, &record.topic, &record.value)
            .await?;
        Ok(Encoded {
            key,
            value,
            headers,
        })
    }

    pub async fn decode(&mut self, origin: &Origin, raw: &milena_client::Record) -> Step<Record> {
        let mut headers = Vec::with_capacity(raw.headers.len());
        for milena_client::Header { key, value } in &raw.headers {
            let value = self
                .headers
                .decode(value.clone())
                .map_err(|error| self.header_rejection(error))?;
            headers.push(Header {
                name: String::from_utf8_lossy(key).into_owned(),
                value,
            });
        }

        Ok(Record {
            topic: origin.topic.clone(),
            partition: Some(origin.partition),
            timestamp: Some(raw.timestamp.get()).filter(|timestamp| *timestamp >= 0),
            key: self.decode_part(Part::Key, &origin.topic, &raw.key).await?,
            value: self
                .decode_part(Part::Value, &origin.topic, &raw.value)
                .await?,
            headers: headers.into(),
        })
    }

    fn converter(&mut self, part: Part) -> &mut Converter {
        match part {
            Part::Key => &mut self.key,
            Part::Value => &mut self.value,
        }
    }

    async fn encode_part(&mut self, part: Part, topic: &str, data: &Data) -> Step<Option<Bytes>> {
        let mut attempts = Attempts::default();
        loop {
            match self.converter(part).encode(topic, data).await {
                Ok(bytes) => {
                    self.note_success(&attempts);
                    return Ok(bytes);
                }
                Err(error) => self.wait_after(part, error, &mut attempts).await?,
            }
        }
    }

    async fn decode_part(&mut self, part: Part, topic: &str, bytes: &Option<Bytes>) -> Step<Data> {
        let mut attempts = Attempts::default();
        loop {
            match self.converter(part).decode(topic, bytes.clone()).await {
                Ok(data) => {
                    self.note_success(&attempts);
                    return Ok(data);
                }
                Err(error) => self.wait_after(part, error, &mut attempts).await?,
            }
        }
    }

    fn note_success(&self, attempts: &Attempts) {
        if attempts.count > 0 {
            self.task.works_again();
        }
    }

    /// Waits for the next attempt of a converter after `error`. Fails if there will be none.
    async fn wait_after(&mut self, part: Part, error: Error, attempts: &mut Attempts) -> Step<()> {
        let runtime = self.task.runtime();
        let now = runtime.clock.now();
        let first_failure = *attempts.first.get_or_insert(runtime.clock.now());
        let waited = now.since(first_failure);

        let has_timed_out = self.retry_timeout.is_some_and(|timeout| waited >= timeout);
        if !matches!(error, Error::Retriable(_)) || has_timed_out {
            let stage = match part {
                Part::Key => "KEY_CONVERTER",
                Part::Value => "VALUE_CONVERTER",
            };
            return Err(Rejection::new(stage, self.converter(part).class(), error));
        }

        self.task.retries();
        self.task.counters.retries.inc();
        attempts.count = attempts.count.saturating_add(1);
        self.task.warn(&format!(
            "{error} (failure {} of a converter)",
            attempts.count
        ));
        runtime.sleep(self.task.delay(attempts.count)).await;
        Ok(())
    }

    fn header_rejection(&self, error: Error) -> Rejection {
        Rejection::new("HEADER_CONVERTER", self.headers.class(), error)
    }

    /// `Ok` if the task goes on without the record that `what` describes. Only unusable records are
    /// skipped, never those that met an unavailable system.
    pub fn tolerate(&mut self, rejection: Rejection, what: &str) -> Result<()> {
        self.task.counters.errors.inc();

        let stage = rejection.stage;
        let Error::Data(reason) = rejection.error else {
            return Err(rejection.error);
        };

        if !self.tolerates {
            return Err(Error::Fatal(format!(
                "Tolerance exceeded in {stage} for {what}: {reason}"
            )));
        }

        self.task.counters.skipped.inc();
        self.skipped += 1;
        if self.logs {
            self.task
                .warn(&format!("skipped in {stage}: {what}: {reason}"));
        } else if self.skipped.is_power_of_two() {
            self.task.log(&format!(
                "records skipped so far: {}; errors.log.enable shows why",
                self.skipped
            ));
        }

        Ok(())
    }
}
