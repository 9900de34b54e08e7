//! `kafka-console-share-consumer`.

use clap::Args;
use milena_client::{ShareConsumer, ShareConsumerProperties, ShareRecord};
use milena_host::Host;
use milena_runtime::Runtime;
use milena_terminal::output;

use super::printer::{FormatOptions, Limits, Printer, report_count, until_signal};
use crate::command::contact;
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::properties::{self, set_default};

/// The default of the group and of the client id.
const NAME: &str = "console-share-consumer";

/// Properties of consumers that Kafka's share consumer refuses. The group decides most of these.
const REFUSED: [&str; 9] = [
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "group.protocol",
    "group.remote.assignor",
    "heartbeat.interval.ms",
    "isolation.level",
    "partition.assignment.strategy",
    "session.timeout.ms",
];

/// Prints the records of a topic as a member of a share group, and accepts them.
#[derive(Args)]
pub struct ShareConsume {
    /// The brokers to connect to first, separated by commas
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The topic
    #[arg(long)]
    topic: String,
    /// The share group [default: console-share-consumer]
    #[arg(long)]
    group: Option<String>,
    #[command(flatten)]
    limits: Limits,
    /// Reject the records
    #[arg(long)]
    reject: bool,
    /// Release the records, so that the group delivers them again
    #[arg(long, conflicts_with = "reject")]
    release: bool,
    /// A file with properties of the consumer
    #[arg(long, visible_alias = "consumer-config", value_name = "FILE")]
    command_config: Option<String>,
    /// A property of the consumer
    #[arg(long, visible_alias = "consumer-property", value_name = "KEY=VALUE")]
    command_property: Vec<String>,
    #[command(flatten)]
    format: FormatOptions,
    /// Reject a record that cannot be deserialized, and go on
    #[arg(long)]
    reject_message_on_error: bool,
}

impl ShareConsume {
    fn properties(&self) -> Outcome<ShareConsumerProperties> {
        let typed = &self.command_property;
        let mut values = properties::of_client(
            Some(&self.bootstrap_server),
            self.command_config.as_ref(),
            typed,
        )?;
        if let Some(key) = REFUSED.iter().find(|key| values.contains_key(**key)) {
            return Err(format!("`{key}` cannot be set for a member of a share group").into());
        }

        set_default(
            &mut values,
            "group.id",
            self.group.as_deref().unwrap_or(NAME),
        );
        if self
            .group
            .as_ref()
            .is_some_and(|group| *group != values["group.id"])
        {
            return Err("--group contradicts the property group.id".into());
        }

        set_default(&mut values, "client.id", NAME);
        properties::parse(values, &properties::keys(typed), |values| {
            ShareConsumerProperties::parse(values)
        })
    }

    /// Closing the consumer waits for the broker's answer.
    fn acknowledge(&self, record: ShareRecord) {
        if self.reject {
            record.reject();
        } else if self.release {
            record.release();
        } else {
            record.accept();
        }
    }
}

pub async fn run(host: &Host, options: ShareConsume) -> Outcome {
    let runtime = host.runtime();
    let format = options.format.read()?;
    let properties = options.properties()?;
    let client = properties
        .client
        .load(&runtime)
        .await
        .map_err(|error| error.to_string())?;

    let mut reader = Reader {
        consumer: ShareConsumer::new(&client, properties.config, [&options.topic])?,
        printer: Printer::new(client, format),
        count: 0,
    };
    let printed = until_signal(host, reader.print_all(&runtime, &options)).await;
    report_count(reader.count);

    let closed = reader.consumer.close().await;
    printed.and(closed.map_err(|error| error.to_string().into()))
}

struct Reader {
    consumer: ShareConsumer,
    printer: Printer,
    count: usize,
}

impl Reader {
    /// The records that were not printed are dropped, which releases them.
    async fn print_all(&mut self, runtime: &Runtime, options: &ShareConsume) -> Outcome {
        let limits = &options.limits;
        while let left @ 1.. = limits.left_after(self.count) {
            let Some(records) = limits.wait_for(runtime, self.next(runtime, left)).await else {
                break;
            };

            for record in records? {
                match self
                    .printer
                    .line(&record, Some(record.delivery_count()))
                    .await
                {
                    Ok(line) if output::data(&line)? && output::flush_data()? => {
                        options.acknowledge(record)
                    }
                    Ok(_) => return Ok(()),
                    Err(failure) if options.reject_message_on_error => {
                        output::progress(failure);
                        record.reject();
                    }
                    Err(failure) => return Err(failure),
                }
                self.count += 1;
            }
        }
        Ok(())
    }

    /// A record that is fetched but not printed would use up one of its deliveries, hence `max`.
    async fn next(&mut self, runtime: &Runtime, max: usize) -> Outcome<Vec<ShareRecord>> {
        loop {
            match self.consumer.next_batch(max).await {
                Err(error) if error.is_retriable() => tracing::warn!("{error}"),
                records => return Ok(records?),
            }
            runtime.sleep(contact::PAUSE).await;
        }
    }
}
