//! The simulated application, its input, and the checks of its output. The test driver says what
//! the output must be.
//!
//! Each input record has a number of its own. The application counts records by key. Behind a
//! repartition topic, it copies the numbers and sums them by their remainder. So a record that is
//! lost or processed twice changes a result.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{
    Client, FetchOptions, Isolation, NewTopic, Offset, PartitionIndex, Producer, ProducerConfig,
    ProducerRecord, TopicName,
};
use milena_streams::{Builder, Guarantee, Serde, TestDriver, Topology};
use milena_world::{Salt, World};

const INPUT: &str = "numbers";
const COPIES: &str = "copies";
const OUTPUTS: [&str; 3] = ["counts", "sums", COPIES];
const PARTITIONS: i32 = 2;
const KEYS: u64 = 150;
const SUMS: i64 = 10;
/// How long the output may take to be complete without faults.
const TIMEOUT: Duration = Duration::from_secs(240);

/// The values of each key, in order.
type Updates = BTreeMap<i64, Vec<i64>>;

pub(super) fn topology() -> Topology {
    let builder = Builder::new("sums");
    let numbers = builder.stream(INPUT, Serde::long(), Serde::long());
    numbers
        .group_by_key()
        .count("counts")
        .to_stream()
        .to(OUTPUTS[0]);

    let by_remainder = numbers
        .select_key(|_, n| Some(n? % SUMS))
        .repartition("remainders");
    by_remainder
        .group_by_key()
        .reduce(|sum, n| sum + n, "sums")
        .to_stream()
        .to(OUTPUTS[1]);
    by_remainder.select_key(|_, n| n.copied()).to(COPIES);
    builder.build().expect("the topology is valid")
}

#[derive(Clone)]
pub(super) struct User {
    pub(super) world: World,
    pub(super) client: Client,
    pub(super) guarantee: Guarantee,
}

fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("the name is valid")
}

fn record(key: u64, number: i64) -> ProducerRecord {
    ProducerRecord::new(name(INPUT), number.to_be_bytes().to_vec()).key(key.to_be_bytes().to_vec())
}

impl User {
    pub(super) async fn create_topics(self) {
        let mut topics = vec![NewTopic::new(INPUT, PARTITIONS, 3)];
        topics.extend(OUTPUTS.map(|topic| NewTopic::new(topic, 1, 3)));

        let results = self.client.create_topics(&topics).await;
        for created in results.expect("there are no faults yet") {
            created.result.expect("there are no faults yet");
        }
    }

    /// The topic shows later which of the records have arrived.
    pub(super) async fn send_until(self, until: Duration) {
        let producer = Producer::new(&self.client, ProducerConfig::default());
        let random = self.world.random(Salt::Workload);

        let mut number = 0;
        while self.world.now() < until {
            for _ in 0..random.below(30) {
                number += 1;
                _ = producer.send(record(random.below(KEYS), number)).await;
            }

            self.world
                .sleep(Duration::from_millis(random.below(1200)))
                .await;
        }

        producer.close().await;
    }

    /// Sends a record for each key, and waits for the complete output. Returns the number of input
    /// records.
    pub(super) async fn send_last_and_check(self) -> u64 {
        let producer = Producer::new(&self.client, ProducerConfig::default());
        for key in 0..KEYS {
            _ = producer.send(record(key, 1_000_000 + key as i64)).await;
        }

        producer.close().await;
        let until = self.world.now() + TIMEOUT;

        loop {
            self.world.sleep(Duration::from_secs(2)).await;
            match self.compare().await {
                Ok(records) => return records,
                Err(missing) if self.world.now() > until => {
                    self.world.fail("streams-complete", missing);
                    return 0;
                }
                Err(_) => {}
            }
        }
    }

    /// Fails the run if the output is wrong. Returns what is still missing, or else the number of
    /// input records.
    async fn compare(&self) -> Result<u64, String> {
        let is_exactly_once = self.guarantee == Guarantee::ExactlyOnce;
        let mut outputs = Vec::new();

        for topic in OUTPUTS {
            // Without transactions, an instance that has lost its tasks may overwrite newer
            // aggregates.
            if !is_exactly_once && topic != COPIES {
                continue;
            }
            let records = self
                .read(topic, 1)
                .await
                .ok_or("the output cannot be read")?;
            outputs.push((topic, by_key(records)));
        }

        let input = self
            .read(INPUT, PARTITIONS)
            .await
            .ok_or("the input cannot be read")?;
        let mut driver = TestDriver::new(&topology());
        let mut outcome = Ok(input.len() as u64);
        for (key, number) in input {
            driver
                .send(INPUT, key, number, 0)
                .expect("the record is valid");
        }

        for (topic, found) in outputs {
            let expected = driver
                .read::<i64, i64>(topic)
                .expect("the topology writes numbers");
            let expected = expected
                .into_iter()
                .filter_map(|record| record.key.zip(record.value));

            for (key, expected) in by_key(expected) {
                let values = found.get(&key).map_or(&[][..], Vec::as_slice);
                let result = expected.last();
                let seen = || {
                    format!("key {key} of {topic} has {values:?}, but the test driver {expected:?}")
                };

                let is_rising = values.is_sorted_by(|value, next| value < next);
                let is_exact = is_rising && values.last() <= result;
                if is_exactly_once && !is_exact {
                    self.world.fail("streams-exactly-once", seen());
                }

                // caches leave out updates of aggregates, and the steps of a sum depend on the
                // order of its input
                let needed = if topic == COPIES {
                    &expected[..]
                } else {
                    &expected[expected.len() - 1..]
                };
                if !needed.iter().all(|value| values.contains(value)) {
                    outcome = Err(seen());
                }
            }
        }

        outcome
    }

    /// The committed keys and values of a topic. `None` if it cannot be read now.
    async fn read(&self, topic: &str, partitions: i32) -> Option<Vec<(i64, i64)>> {
        let options = FetchOptions {
            isolation: Isolation::ReadCommitted,
            max_wait: Duration::ZERO,
            ..FetchOptions::default()
        };
        let long = |bytes: Option<bytes::Bytes>| {
            i64::from_be_bytes(*bytes.unwrap().first_chunk().expect("it is a number"))
        };

        let mut all = Vec::new();
        for partition in 0..partitions {
            let mut reader =
                self.client
                    .reader(&name(topic), PartitionIndex(partition), Offset::ZERO);
            loop {
                let fetched = reader.next(&options).await.ok()?;
                for record in fetched.records {
                    all.push((long(record.key), long(record.value)));
                }
                if fetched.next_offset >= fetched.last_stable_offset.offset() {
                    break;
                }
            }
        }

        Some(all)
    }
}

fn by_key(records: impl IntoIterator<Item = (i64, i64)>) -> Updates {
    let mut updates = Updates::new();
    for (key, value) in records {
        updates.entry(key).or_default().push(value);
    }
    updates
}
