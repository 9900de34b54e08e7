//! The fixed application, its input, and the check of its output. The test driver says what
//! the output must be.
//!
//! Each input record has a number of its own. The application counts records by key. Behind a
//! repartition topic, it copies the numbers and sums them by their remainder. So a record that is
//! lost or processed twice changes a result.

use milena_client::{Producer, ProducerConfig, ProducerRecord, Record};
use milena_streams::{Builder, Guarantee, Serde, TestDriver};

use super::settings::config;
use crate::observation::{OfCompanion, StreamsOutput, Updates};
use crate::plan::companions::STREAMS_INPUT;
use crate::workload::operation::companion::user::{User, long_of, topic};

const INPUT: &str = "streams-numbers";
const COUNTS: &str = "streams-counts";
const SUMS: &str = "streams-sums";
const COPIES: &str = "streams-copies";
const TOPICS: [&str; 4] = [INPUT, COUNTS, SUMS, COPIES];
/// So many keys do not fit into the smallest memory, so that state goes to the disk.
const KEYS: u64 = 150;
const REMAINDERS: i64 = 10;
/// The most records that are sent without a pause.
const BURST_MAX: u64 = 30;

/// Adds its operators to a topology.
pub(super) fn add(builder: &Builder) {
    let numbers = builder.stream(INPUT, Serde::long(), Serde::long());
    numbers
        .group_by_key()
        .count("counts")
        .to_stream()
        .to(COUNTS);

    let by_remainder = numbers
        .select_key(|_, n| Some(n? % REMAINDERS))
        .repartition("remainders");
    by_remainder
        .group_by_key()
        .reduce(|sum, n| sum + n, "sums")
        .to_stream()
        .to(SUMS);
    by_remainder.select_key(|_, n| n.copied()).to(COPIES);
}

/// Writes bursts of records while faults happen, with pauses of up to `pause_us`.
pub(super) async fn write_input(user: User, pause_us: u64) {
    user.create_topics(&TOPICS).await;
    user.did(STREAMS_INPUT);

    let producer = Producer::new(&user.client, ProducerConfig::default());
    while !user.is_over() {
        let burst = user.random_below(BURST_MAX);
        for _ in 0..burst {
            send(&user, &producer, user.random_below(KEYS)).await;
        }
        user.report(OfCompanion::Did("streams: sent a record", burst));
        user.pause(pause_us).await;
    }
    producer.close().await;
}

/// The topic shows later whether the record has arrived.
async fn send(user: &User, producer: &Producer, key: u64) {
    let number = user.world().serial() + 1;
    let record = ProducerRecord::new(topic(INPUT), number.to_be_bytes().to_vec())
        .key(key.to_be_bytes().to_vec());
    _ = producer.send(record).await;
}

/// Sends one more record for each key, which shows the state that the key has. Then waits for the
/// complete output.
pub(super) async fn check(user: User) -> Result<(), String> {
    let plan = user.context.cluster.plan();
    if plan.acts.iter().all(|act| act.kind != STREAMS_INPUT) {
        return Ok(());
    }

    user.create_topics(&TOPICS).await;
    let producer = Producer::new(&user.client, ProducerConfig::default());
    for key in 0..KEYS {
        send(&user, &producer, key).await;
    }
    producer.close().await;

    let mut wait = user.wait();
    while let Err(problem) = compare(&user, wait.is_last_look).await {
        wait.again(problem).await?;
    }
    user.did("streams: had the output of the test driver");
    Ok(())
}

/// Reports each output beside that of the test driver. Fails if one is not complete yet.
async fn compare(user: &User, is_final: bool) -> Result<(), String> {
    let is_exactly_once = config(&user.service.args)?.guarantee == Guarantee::ExactlyOnce;

    // Without transactions, an instance that has lost its tasks may overwrite newer aggregates.
    let topics: &[&str] = if is_exactly_once {
        &[COPIES, COUNTS, SUMS]
    } else {
        &[COPIES]
    };

    // The input is read last, so that it has the cause of every output record.
    let mut found = Vec::new();
    for topic in topics {
        let records = user.read_topic(topic).await?;
        found.push(by_key(records.iter().map(numbers_of)));
    }
    let input = user.read_topic(INPUT).await?;
    let expected = outputs_of_driver(&input, topics);

    let mut outcome = Ok(());
    for ((topic, found), expected) in topics.iter().zip(found).zip(expected) {
        let output = StreamsOutput {
            topic: (*topic).to_owned(),
            is_exactly_once,
            is_aggregate: *topic != COPIES,
            found,
            expected,
            is_final,
        };
        if output.first_missing().is_some() {
            outcome = Err(format!("{topic} is not complete"));
        }
        user.report(OfCompanion::Output(output));
    }
    outcome
}

/// What the test driver writes to each of `topics` for this input.
fn outputs_of_driver(input: &[Record], topics: &[&str]) -> Vec<Updates> {
    let builder = Builder::new("driver");
    add(&builder);
    let mut driver = TestDriver::new(&builder.build().expect("the topology is valid"));
    for (key, number) in input.iter().map(numbers_of) {
        let sent = driver.send(INPUT, key, number, 0);
        sent.expect("the record is valid");
    }

    let mut outputs = Vec::new();
    for topic in topics {
        let records = driver.read::<i64, i64>(topic);
        let records = records.expect("the topology writes numbers").into_iter();
        outputs.push(by_key(
            records.filter_map(|record| record.key.zip(record.value)),
        ));
    }
    outputs
}

/// The key and the value.
fn numbers_of(record: &Record) -> (i64, i64) {
    (
        long_of(record.key.as_deref()),
        long_of(record.value.as_deref()),
    )
}

fn by_key(records: impl IntoIterator<Item = (i64, i64)>) -> Updates {
    let mut updates = Updates::new();
    for (key, value) in records {
        updates.entry(key).or_default().push(value);
    }
    updates
}
