//! `milena consume --share`: reads as a member of a share group, and accepts the records that were
//! printed.

use milena_client::{ShareConsumer, ShareConsumerConfig, ShareRecord};
use milena_host::Host;
use milena_runtime::select;
use milena_terminal::{Problem, output};
use milena_types::TopicName;

use super::Consume;
use super::print::Printer;
use crate::command::partitions;

/// Prints records until the command should stop, then leaves the group.
pub async fn run(
    host: &Host,
    consume: &Consume,
    topics: &[TopicName],
    group: &str,
) -> Result<(), Problem> {
    check_options(consume)?;

    let runtime = host.runtime();
    let mut printer = Printer::new(&runtime, consume)?;
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;

    let client = consume.bootstrap.client(&runtime).await?;
    // A consumer would wait for a topic whose name is mistyped.
    partitions::describe(&client, topics).await?;

    let names = topics.iter().map(TopicName::as_str);
    let mut consumer = ShareConsumer::new(&client, ShareConsumerConfig::new(group), names)
        .map_err(|error| error.to_string())?;

    let mut left = consume.count.unwrap_or(u64::MAX);
    let mut outcome = Ok(true);
    while left > 0 && outcome == Ok(true) {
        // Records that are fetched but not printed would use up one of their deliveries.
        let max = usize::try_from(left).unwrap_or(usize::MAX);
        let next = select! {
            _ = signals.next() => break,
            next = consumer.next_batch(max) => next,
        };

        match next {
            Ok(records) => {
                left -= records.len() as u64;
                outcome = print_and_accept(&mut printer, records).await;
            }
            Err(error) if error.is_retriable() => output::problem(error),
            Err(error) => outcome = Err(error.to_string()),
        }
    }

    let closed = consumer.close().await.map_err(|error| error.to_string());
    outcome.and(closed)
}

/// Refuses the options that are settings of the whole group.
fn check_options(consume: &Consume) -> Result<(), Problem> {
    if consume.from.is_some() {
        return Err(
            "--from cannot be used with --share: set where a new group starts with milena group \
             alter GROUP --set share.auto.offset.reset=earliest, or use milena group reset"
                .to_owned(),
        );
    }
    if consume.read_committed {
        return Err(
            "--read-committed cannot be used with --share: use milena group alter GROUP --set \
             share.isolation.level=read_committed"
                .to_owned(),
        );
    }
    Ok(())
}

/// Accepts the records that have reached standard output, and releases the others by dropping them.
/// Returns false if standard output is closed.
async fn print_and_accept(
    printer: &mut Printer,
    records: Vec<ShareRecord>,
) -> Result<bool, Problem> {
    let mut printed = Vec::new();
    let mut outcome = Ok(true);
    for record in records {
        outcome = printer.print_shared(&record).await;
        if outcome != Ok(true) {
            break;
        }
        printed.push(record);
    }
    if outcome == Ok(false) || !output::flush_data()? {
        return outcome.and(Ok(false));
    }

    let acknowledgements: Vec<_> = printed.into_iter().map(ShareRecord::accept).collect();
    let mut failures = Vec::new();
    for acknowledgement in acknowledgements {
        failures.extend(acknowledgement.await.err());
    }
    if let Some(error) = failures.last() {
        let count = failures.len();
        output::problem(format_args!(
            "the group may deliver {count} of the printed records again: {error}"
        ));
    }

    outcome
}
