//! `kafka-console-consumer`.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::{ArgGroup, Args};
use milena_client::{Client, Consumer, ConsumerProperties, ConsumerRecord, OffsetSpec};
use milena_host::Host;
use milena_runtime::{Runtime, select};
use milena_terminal::output;
use milena_text::pattern::Pattern;
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicName, TopicPartition};

use super::coordinators::CoordinatorFormatter;
use super::formatter::Formatter;
use crate::command::contact;
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::properties::{self, FormatProperties, set_default};

/// Prints the records of topics.
#[derive(Args)]
#[command(group(ArgGroup::new("source").required(true)))]
pub struct Consume {
    /// The brokers to connect to first, separated by commas
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The topic
    #[arg(long, group = "source")]
    topic: Option<String>,
    /// All topics that match
    #[arg(long, alias = "whitelist", group = "source", value_name = "PATTERN")]
    include: Option<String>,
    /// Read only this partition, without a group
    #[arg(long, conflicts_with_all = ["include", "group"])]
    partition: Option<i32>,
    /// Where to start in the partition: a number, earliest or latest
    #[arg(long, requires = "partition", conflicts_with_all = ["from_beginning", "include", "group"])]
    offset: Option<String>,
    /// Start at the first record, unless the group has an offset
    #[arg(long)]
    from_beginning: bool,
    /// Read as a member of this group, and commit
    #[arg(long)]
    group: Option<String>,
    /// End after this many records
    #[arg(long, value_name = "COUNT")]
    max_messages: Option<i64>,
    /// End if no record comes for this long
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<i64>,
    /// read_uncommitted or read_committed
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    /// A file with properties of the consumer
    #[arg(long, visible_alias = "consumer.config", value_name = "FILE")]
    command_config: Option<String>,
    /// A property of the consumer
    #[arg(long, visible_alias = "consumer-property", value_name = "KEY=VALUE")]
    command_property: Vec<String>,
    /// One of Kafka's classes, such as org.apache.kafka.tools.consumer.OffsetsMessageFormatter
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// print.timestamp, print.partition, print.offset, print.headers, print.key, print.value,
    /// key.separator, headers.separator, line.separator or null.literal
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
    /// Go on after a record that cannot be deserialized
    #[arg(long)]
    skip_message_on_error: bool,
}

impl Consume {
    fn properties(&self, runtime: &Runtime) -> Outcome<ConsumerProperties> {
        let typed = &self.command_property;
        let mut values = properties::of_client(
            Some(&self.bootstrap_server),
            self.command_config.as_ref(),
            typed,
        )?;
        for (flag, key, value) in [
            ("--group", "group.id", self.group.as_deref()),
            (
                "--from-beginning",
                "auto.offset.reset",
                self.from_beginning.then_some("earliest"),
            ),
        ] {
            let Some(value) = value else { continue };
            set_default(&mut values, key, value);
            if values[key] != value {
                return Err(format!("{flag} contradicts the property {key}").into());
            }
        }
        if let Some(level) = &self.isolation_level {
            values.insert("isolation.level".to_owned(), level.clone());
        }

        match (values.contains_key("group.id"), self.partition) {
            (true, Some(_)) => return Err("--partition cannot be used with a group".into()),
            (false, None) => {
                let group = format!("console-consumer-{}", runtime.random_below(100_000));
                set_default(&mut values, "group.id", &group);
                set_default(&mut values, "enable.auto.commit", "false");
            }
            _ => {}
        }

        set_default(&mut values, "client.id", "console-consumer");
        set_default(&mut values, "auto.offset.reset", "latest");
        set_default(&mut values, "isolation.level", "read_uncommitted");
        properties::parse(values, &properties::keys(typed), |values| {
            ConsumerProperties::parse(values)
        })
    }

    fn format(&self) -> Outcome<Format> {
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

    fn subscribe(&self, consumer: &Consumer) -> Outcome {
        if let Some(source) = &self.include {
            return subscribe_matching(consumer, source);
        }

        let topic = self.topic.as_deref().expect("the parser demands a source");
        let Some(index) = self.partition else {
            return Ok(consumer.subscribe([topic])?);
        };
        let partition = TopicPartition {
            topic: TopicName::new(topic).map_err(|error| error.to_string())?,
            partition: PartitionIndex(index),
        };
        consumer.assign([partition.clone()])?;

        let default = if self.from_beginning {
            "earliest"
        } else {
            "latest"
        };
        match self
            .offset
            .as_deref()
            .unwrap_or(default)
            .to_lowercase()
            .as_str()
        {
            "earliest" => consumer.seek_to(&partition, OffsetSpec::Earliest)?,
            "latest" => consumer.seek_to(&partition, OffsetSpec::Latest)?,
            number => match number.parse::<i64>() {
                Ok(offset @ 0..) => consumer.seek(&partition, Offset(offset))?,
                _ => return Err("--offset takes earliest, latest or a number from 0".into()),
            },
        }
        Ok(())
    }
}

pub fn subscribe_matching(consumer: &Consumer, source: &str) -> Outcome {
    let pattern = Pattern::new(source).map_err(|error| format!("--include: {error}"))?;
    Ok(consumer.subscribe_matching(move |topic| {
        pattern.matches(topic.as_str()).unwrap_or_else(|error| {
            output::progress(format_args!("WARN: {topic} is left out: {error}"));
            false
        })
    })?)
}

pub async fn run(host: &Host, options: Consume) -> Outcome {
    let runtime = host.runtime();
    let format = options.format()?;
    let properties = options.properties(&runtime)?;
    let client = properties
        .client
        .load(&runtime)
        .await
        .map_err(|error| error.to_string())?;
    let consumer = Consumer::with_protocol(&client, properties.config, properties.protocol);
    options.subscribe(&consumer)?;

    let mut printer = Printer {
        client,
        consumer,
        format,
        timestamp_types: BTreeMap::new(),
        unprinted: None,
        count: 0,
    };
    let mut signals = host.shutdown_signal().map_err(|error| error.to_string())?;
    let printed = select! {
        printed = printer.print_all(&options) => printed,
        _ = signals.next() => Err(Failure::interrupted()),
    };
    output::progress(format_args!(
        "Processed a total of {} messages",
        printer.count
    ));

    // Closing commits, and the group must get a record again that nobody has seen.
    if let Some((partition, offset)) = &printer.unprinted {
        printer.consumer.seek(partition, *offset)?;
    }
    let closed = printer.consumer.close().await;
    printed.and(closed.map_err(Failure::from))
}

enum Format {
    Default(Formatter),
    Coordinator(CoordinatorFormatter),
    Nothing,
}

struct Printer {
    client: Client,
    consumer: Consumer,
    format: Format,
    timestamp_types: BTreeMap<TopicName, String>,
    /// The record that was taken from the consumer, until it is printed or skipped.
    unprinted: Option<(TopicPartition, Offset)>,
    count: i64,
}

impl Printer {
    async fn print_all(&mut self, options: &Consume) -> Outcome {
        let runtime = self.client.runtime().clone();
        // A negative number means no limit.
        let patience = options
            .timeout_ms
            .and_then(|millis| u32::try_from(millis).ok());
        let patience = patience.map(|millis| Duration::from_millis(millis.into()));

        while Some(self.count) != options.max_messages {
            let next = match patience {
                Some(patience) => runtime.timeout(patience, self.next()).await,
                None => Ok(self.next().await),
            };
            let Ok(record) = next else {
                // Scripts read a topic to its end like this, so it is no failure.
                let message = "no record came within --timeout-ms".to_owned();
                output::progress(Failure::refused(ErrorCode::RequestTimedOut, Some(message)));
                break;
            };

            let record = record?;
            self.unprinted = Some((record.topic_partition(), record.offset));
            match self.line(&record).await {
                Ok(line) if output::data(&line)? && output::flush_data()? => {}
                Ok(_) => break,
                Err(failure) if options.skip_message_on_error => output::progress(failure),
                Err(failure) => return Err(failure),
            }
            self.unprinted = None;
            self.count += 1;
        }
        Ok(())
    }

    async fn next(&mut self) -> Outcome<ConsumerRecord> {
        loop {
            match self.consumer.next().await {
                Err(error) if error.is_retriable() => tracing::warn!("{error}"),
                record => return Ok(record?),
            }
            self.client.runtime().sleep(contact::PAUSE).await;
        }
    }

    async fn line(&mut self, record: &ConsumerRecord) -> Outcome<Vec<u8>> {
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
            Format::Default(formatter) => formatter.line(record, kind),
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
