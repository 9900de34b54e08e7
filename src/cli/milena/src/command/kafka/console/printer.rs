//! What the two console consumers share: when they end, and how they show a record.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use milena_client::{Client, ConsumerRecord};
use milena_host::Host;
use milena_runtime::{Runtime, select};
use milena_terminal::output;
use milena_types::{ErrorCode, TopicName};

use super::coordinators::CoordinatorFormatter;
use super::formatter::Formatter;
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::properties::{FormatProperties, set_default};

/// A negative number means no limit.
#[derive(Args)]
pub struct Limits {
    /// End after this many records
    #[arg(long, value_name = "COUNT")]
    max_messages: Option<i64>,
    /// End if no record comes for this long
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<i64>,
}

impl Limits {
    /// How many records may follow the first `count`.
    pub fn left_after(&self, count: usize) -> usize {
        let max = self.max_messages.and_then(|max| usize::try_from(max).ok());
        max.unwrap_or(usize::MAX).saturating_sub(count)
    }

    /// `None` if `next` takes too long. Scripts read a topic to its end like this, so it is no
    /// failure.
    pub async fn wait_for<T>(&self, runtime: &Runtime, next: impl Future<Output = T>) -> Option<T> {
        let Some(millis) = self
            .timeout_ms
            .and_then(|millis| u32::try_from(millis).ok())
        else {
            return Some(next.await);
        };

        let waited = runtime
            .timeout(Duration::from_millis(millis.into()), next)
            .await;
        if waited.is_err() {
            let message = "no record came within --timeout-ms".to_owned();
            output::progress(Failure::refused(ErrorCode::RequestTimedOut, Some(message)));
        }
        waited.ok()
    }
}

pub async fn until_signal(host: &Host, work: impl Future<Output = Outcome>) -> Outcome {
    let mut signals = host.shutdown_signal().map_err(|error| error.to_string())?;
    select! {
        outcome = work => outcome,
        _ = signals.next() => Err(Failure::interrupted()),
    }
}

pub fn report_count(count: usize) {
    output::progress(format_args!("Processed a total of {count} messages"));
}

#[derive(Args)]
pub struct FormatOptions {
    /// One of Kafka's classes, such as org.apache.kafka.tools.consumer.OffsetsMessageFormatter
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// print.timestamp, print.partition, print.offset, print.headers, print.key, print.value,
    /// key.separator, headers.separator, line.separator or null.literal; in a share group, print.delivery
    #[arg(long, visible_alias = "property", value_name = "KEY=VALUE")]
    formatter_property: Vec<String>,
    /// A file with such properties
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<String>,
    /// One of Kafka's classes for strings and numbers
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// The same for values
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
}

impl FormatOptions {
    pub fn read(&self) -> Outcome<Format> {
        let Some(class) = &self.formatter else {
            return self.default_format();
        };

        // The classes have moved between Kafka's packages, and some were inner classes.
        let is_of_kafka = class
            .trim_start_matches("org.apache.")
            .starts_with("kafka.");
        match class.rsplit(['.', '$']).next().filter(|_| is_of_kafka) {
            Some("DefaultMessageFormatter") => self.default_format(),
            Some("NoOpMessageFormatter") => Ok(Format::Nothing),
            name => match name.and_then(|name| CoordinatorFormatter::named(class, name)) {
                Some(formatter) => Ok(Format::Coordinator(formatter)),
                None => Err(format!("--formatter {class} is not supported").into()),
            },
        }
    }

    fn default_format(&self) -> Outcome<Format> {
        let mut format =
            FormatProperties::read(self.formatter_config.as_deref(), &self.formatter_property)?;
        for (key, flag) in [
            ("key.deserializer", &self.key_deserializer),
            ("value.deserializer", &self.value_deserializer),
        ] {
            if let Some(class) = flag {
                set_default(&mut format.0, key, class);
            }
        }
        Formatter::new(format).map(Format::Default)
    }
}

pub enum Format {
    Default(Formatter),
    Coordinator(CoordinatorFormatter),
    Nothing,
}

pub struct Printer {
    client: Client,
    format: Format,
    timestamp_types: BTreeMap<TopicName, String>,
}

impl Printer {
    pub fn new(client: Client, format: Format) -> Printer {
        Printer {
            client,
            format,
            timestamp_types: BTreeMap::new(),
        }
    }

    pub async fn line(
        &mut self,
        record: &ConsumerRecord,
        delivery_count: Option<u16>,
    ) -> Outcome<Vec<u8>> {
        let topic = &record.topic;
        if let Format::Default(formatter) = &self.format
            && formatter.prints_timestamps()
            && !self.timestamp_types.contains_key(topic)
        {
            let kind = self.timestamp_type(topic).await;
            self.timestamp_types.insert(
                topic.clone(),
                kind.unwrap_or_else(|| "CreateTime".to_owned()),
            );
        }

        let kind = self.timestamp_types.get(topic).map_or("", String::as_str);
        let line = match &self.format {
            Format::Default(formatter) => formatter.line(record, kind, delivery_count),
            Format::Coordinator(formatter) => formatter.line(record),
            Format::Nothing => Ok(Vec::new()),
        };
        line.map_err(|failure| {
            let partition = record.topic_partition();
            format!("offset {} of {partition}: {failure}", record.offset).into()
        })
    }

    /// The client's records do not tell the type of their timestamp, so the topic's setting stands
    /// in for it. `None` if the user may not read that.
    async fn timestamp_type(&self, topic: &TopicName) -> Option<String> {
        let topics = std::slice::from_ref(topic);
        let settings = self
            .client
            .topic_settings(topics, &["message.timestamp.type"])
            .await;
        settings.ok()?.remove(topic)?.pop()?.value
    }
}
