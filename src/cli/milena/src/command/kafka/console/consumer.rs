//! `kafka-console-consumer`.

use clap::{ArgGroup, Args};
use milena_client::{Consumer, ConsumerProperties, ConsumerRecord, OffsetSpec};
use milena_host::Host;
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_text::pattern::Pattern;
use milena_types::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::printer::{FormatOptions, Limits, Printer, report_count, until_signal};
use crate::command::contact;
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::properties::{self, set_default};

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
    #[command(flatten)]
    limits: Limits,
    /// read_uncommitted or read_committed
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    /// A file with properties of the consumer
    #[arg(long, visible_alias = "consumer.config", value_name = "FILE")]
    command_config: Option<String>,
    /// A property of the consumer
    #[arg(long, visible_alias = "consumer-property", value_name = "KEY=VALUE")]
    command_property: Vec<String>,
    #[command(flatten)]
    format: FormatOptions,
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
    let format = options.format.read()?;
    let properties = options.properties(&runtime)?;
    let client = properties
        .client
        .load(&runtime)
        .await
        .map_err(|error| error.to_string())?;
    let consumer = Consumer::with_protocol(&client, properties.config, properties.protocol);
    options.subscribe(&consumer)?;

    let mut reader = Reader {
        consumer,
        printer: Printer::new(client, format),
        unprinted: None,
        count: 0,
    };
    let printed = until_signal(host, reader.print_all(&runtime, &options)).await;
    report_count(reader.count);

    // Closing commits, and the group must get a record again that nobody has seen.
    if let Some((partition, offset)) = &reader.unprinted {
        reader.consumer.seek(partition, *offset)?;
    }
    let closed = reader.consumer.close().await;
    printed.and(closed.map_err(Failure::from))
}

struct Reader {
    consumer: Consumer,
    printer: Printer,
    /// The record that was taken from the consumer, until it is printed or skipped.
    unprinted: Option<(TopicPartition, Offset)>,
    count: usize,
}

impl Reader {
    async fn print_all(&mut self, runtime: &Runtime, options: &Consume) -> Outcome {
        let limits = &options.limits;
        while limits.left_after(self.count) > 0 {
            let Some(record) = limits.wait_for(runtime, self.next(runtime)).await else {
                break;
            };

            let record = record?;
            self.unprinted = Some((record.topic_partition(), record.offset));
            match self.printer.line(&record, None).await {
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

    async fn next(&mut self, runtime: &Runtime) -> Outcome<ConsumerRecord> {
        loop {
            match self.consumer.next().await {
                Err(error) if error.is_retriable() => tracing::warn!("{error}"),
                record => return Ok(record?),
            }
            runtime.sleep(contact::PAUSE).await;
        }
    }
}
