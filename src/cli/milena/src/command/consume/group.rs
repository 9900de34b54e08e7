//! `milena consume --group`: reads as a member of a group, and commits the records that were
//! printed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{
    Client, Consumer, ConsumerConfig, ConsumerEvent, GroupProtocol, GroupState, GroupType,
    Isolation, OffsetReset, OffsetSpec, RecordBatch,
};
use milena_host::Host;
use milena_runtime::{Runtime, select};
use milena_terminal::input::position::Position;
use milena_terminal::{Problem, output};
use milena_types::{Offset, Timestamp, TopicName, TopicPartition};

use super::Consume;
use super::print::Printer;
use crate::command::partitions;

/// The interval for checking whether the end of the topic is reached.
const END_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The values of `--group-protocol`.
#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Protocol {
    /// One of the members assigns them
    Classic,
    /// The broker assigns them, and only partitions that move are paused (KIP-848)
    Consumer,
}

/// Prints records until the command should stop, then commits them and leaves the group.
pub async fn run(
    host: &Host,
    consume: &Consume,
    topics: &[TopicName],
    group: &str,
) -> Result<(), Problem> {
    let runtime = host.runtime();
    let mut printer = Printer::new(&runtime, consume)?;
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;

    let client = consume.bootstrap.client(&runtime).await?;
    let cluster = partitions::describe(&client, topics).await?;
    let ends = if consume.exit {
        let partitions = BTreeSet::from_iter(partitions::select(&cluster, None)?);
        Some(ends(&client, partitions, consume.isolation()).await?)
    } else {
        None
    };

    let protocol = match consume.group_protocol {
        Protocol::Classic => GroupProtocol::Classic,
        Protocol::Consumer => GroupProtocol::Consumer { assignor: None },
    };
    let config = config(consume, group, runtime.clock.wall())?;
    let mut consumer = Consumer::with_protocol(&client, config, protocol);
    consumer
        .subscribe(topics.iter().map(TopicName::as_str))
        .map_err(|error| error.to_string())?;

    let mut left = consume.count.unwrap_or(u64::MAX);
    let mut is_assigned = false;
    while left > 0 {
        let assigned = ends.as_ref().map(|_| consumer.assignment());
        if is_assigned
            && is_at_end(&runtime, &consumer, ends.as_ref()).await
            && is_assignment_complete(&client, &consumer, assigned).await
        {
            break;
        }

        let event = select! {
            event = consumer.next_event() => event,
            _ = signals.next() => break,
            () = runtime.sleep(END_CHECK_INTERVAL), if ends.is_some() => continue,
        };

        match event {
            Ok(ConsumerEvent::Records(batch)) => {
                if let Some(topic) = consumer.topic_with_uncommitted() {
                    printer.warn_of_uncommitted(&topic);
                }

                if let Err((offset, outcome)) = print_batch(&mut printer, &batch).await {
                    // these records stay for the next consumer
                    consumer
                        .seek(&batch.partition, offset)
                        .map_err(|error| error.to_string())?;
                    let closed = consumer.close().await.map_err(|error| error.to_string());
                    return outcome.and(closed);
                }

                left = left.saturating_sub(batch.records.len() as u64);
            }
            Ok(ConsumerEvent::Assigned(_)) => is_assigned = true,
            Ok(ConsumerEvent::Revoked(_) | ConsumerEvent::Lost(_)) => {}
            Err(error) if error.is_retriable() => output::problem(error),
            Err(error) => {
                // the first error is the cause
                let _ = consumer.close().await;
                return Err(error.to_string());
            }
        }
    }

    if consume.exit && consume.from.is_none() && printer.printed == 0 {
        output::problem(
            "no new records; a new group starts at the end, unless you add --from beginning",
        );
    }

    // The marker of an abort may have come alone, after the last records.
    if let Some(topic) = consumer.topic_with_uncommitted() {
        printer.warn_of_uncommitted(&topic);
    }
    consumer.close().await.map_err(|error| error.to_string())
}

/// The current ends of the partitions.
async fn ends(
    client: &Client,
    partitions: BTreeSet<TopicPartition>,
    isolation: Isolation,
) -> Result<BTreeMap<TopicPartition, Offset>, Problem> {
    let found = client
        .partition_offsets(&partitions, OffsetSpec::Latest, isolation)
        .await
        .map_err(|error| error.to_string())?;

    let mut ends = BTreeMap::new();
    for (partition, end) in found {
        let end = end.map_err(|error| error.to_string())?;
        ends.insert(partition, end.offset);
    }
    Ok(ends)
}

fn config(consume: &Consume, group: &str, now: Timestamp) -> Result<ConsumerConfig, Problem> {
    let offset_reset = match consume.start() {
        Position::Beginning => OffsetReset::Earliest,
        Position::End => OffsetReset::Latest,
        Position::Time(moment) => {
            let age = now.get().saturating_sub(moment.as_of(now).get());
            OffsetReset::ByDuration(Duration::from_millis(u64::try_from(age).unwrap_or(0)))
        }
        Position::At(_) => {
            return Err(
                "with --group, --from can be beginning, end or a time: to start the group \
                 at an offset, use milena group reset"
                    .to_owned(),
            );
        }
    };

    let mut config = ConsumerConfig {
        offset_reset,
        isolation: consume.isolation(),
        ..ConsumerConfig::new(group)
    };
    if consume.count.is_some() {
        // a batch is committed as a whole
        config.max_batch_records = 1;
    }

    Ok(config)
}

/// Whether the assigned partitions were read up to `ends`.
async fn is_at_end(
    runtime: &Runtime,
    consumer: &Consumer,
    ends: Option<&BTreeMap<TopicPartition, Offset>>,
) -> bool {
    let Some(ends) = ends else { return false };
    for partition in consumer.assignment() {
        // The position is unknown until the start is found.
        let Ok(Ok(position)) = runtime
            .timeout(END_CHECK_INTERVAL, consumer.position(&partition))
            .await
        else {
            return false;
        };
        if ends.get(&partition).is_some_and(|end| position < *end) {
            return false;
        }
    }

    true
}

/// Whether the consumer gets no other partitions than `assigned`. In a group of the type `consumer`
/// they arrive in steps, and the first step may have none.
async fn is_assignment_complete(
    client: &Client,
    consumer: &Consumer,
    assigned: Option<Vec<TopicPartition>>,
) -> bool {
    let Some(own) = consumer.group_metadata() else {
        return false;
    };

    let described = client.describe_groups(&[&own.group]).await;
    let Ok(Some(Ok(group))) = described.map(|mut all| all.remove(&own.group)) else {
        return true;
    };

    let has_all = group
        .members
        .iter()
        .any(|member| member.id == own.member_id && member.assignment == assigned);
    group.group_type == GroupType::Classic || (group.state == GroupState::Stable && has_all)
}

/// If the command must end, returns the first offset that may not have been printed, and the
/// command's result.
async fn print_batch(
    printer: &mut Printer,
    batch: &RecordBatch,
) -> Result<(), (Offset, Result<(), Problem>)> {
    let Some(first) = batch.records.first() else {
        return Ok(());
    };

    let closed = Err((first.offset, Ok(())));
    for record in &batch.records {
        match printer.print(&batch.partition, record).await {
            Ok(true) => {}
            Err(problem) if output::flush() => return Err((record.offset, Err(problem))),
            Err(problem) => return Err((first.offset, Err(problem))),
            Ok(false) => return closed,
        }
    }

    match output::flush_data() {
        Ok(true) => Ok(()),
        Ok(false) => closed,
        Err(problem) => Err((first.offset, Err(problem))),
    }
}
