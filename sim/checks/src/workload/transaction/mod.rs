//! What the clients of transactions share. Producers write to `INPUT`, and a group of applications
//! copies that to `OUTPUT`. All of them write to the compacted `KEYED` too. `draw/transactions.rs`
//! draws them.

pub(crate) mod application;
pub(crate) mod wire;

use std::time::Duration;

use bytes::Bytes;
use milena_client::{Client, ClientError, FetchOptions, Isolation, ProducerRecord, Record};
use milena_runtime::Runtime;
use milena_types::{Offset, TopicPartition};
use milena_world::Node;

use super::requests::{ensure_topic, new_topic};
use super::{RunContext, client};
use crate::observation::{Awaited, CommittedRead, Observation, OfTransaction};
use crate::plan::PlanPartition;
use crate::plan::transactions::{INPUT, KEYED};

/// How long to wait before a retry.
pub(crate) const AGAIN: Duration = Duration::from_millis(100);
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
/// The number of keys of each actor.
const KEYS: u64 = 3;
/// The number of keys of an actor that writes large transactions. They are more than fit the least
/// memory of a cleaner.
const BULK_KEYS: u64 = 2_000;
/// The first of these keys, above those of other actors.
const FIRST_BULK_KEY: u64 = 1 << 32;

/// A client of the topics for transactions, which reports what it does.
#[derive(Clone)]
pub(crate) struct Actor {
    pub(crate) context: RunContext,
    pub(crate) runtime: Runtime,
    pub(crate) client: Client,
    machine: Node,
    /// Unique in the run, and far from the others.
    pub(crate) number: u64,
}

impl Actor {
    /// An actor on the client machine of `context`.
    pub(crate) fn new(context: &RunContext, runtime: &Runtime) -> Actor {
        Actor::on(context, runtime, context.client_of(runtime))
    }

    pub(crate) fn on(context: &RunContext, runtime: &Runtime, machine: Node) -> Actor {
        let client = client(context, runtime, "transactions", REQUEST);
        let number = context.cluster.world.serial() * KEYS;
        Actor {
            context: context.clone(),
            runtime: runtime.clone(),
            client,
            machine,
            number,
        }
    }

    pub(crate) fn report(&self, what: OfTransaction) {
        self.context
            .judge
            .observe(&self.machine, &Observation::Transaction(what));
    }

    pub(crate) fn did(&self, what: &'static str) {
        self.context
            .judge
            .observe(&self.machine, &Observation::Did { what });
    }

    /// Reports that it has waited for `what` from `from` until now.
    pub(crate) fn waited(&self, what: Awaited, from: Duration) {
        self.context.waited(&self.machine, what, from, REQUEST);
    }

    /// Runs a step of a transaction, and reports how long it took.
    pub(crate) async fn timed<T>(&self, step: impl Future<Output = T>) -> T {
        let from = self.context.cluster.world.now();
        let result = step.await;
        self.waited(Awaited::Transaction, from);
        result
    }

    /// Whether producers must stop.
    pub(crate) fn is_over(&self) -> bool {
        self.context.progress.is_over() || !self.context.cluster.plan().has_transactions()
    }

    pub(crate) fn one_in(&self, times: u64) -> bool {
        self.runtime.random_below(times) == 0
    }

    /// Sleeps for up to `us` microseconds.
    pub(crate) async fn pause(&self, us: u64) {
        self.runtime
            .sleep(Duration::from_micros(self.runtime.random_below(us + 1)))
            .await;
    }

    /// The partitions of the records of a transaction.
    pub(crate) fn some_partitions(&self) -> Vec<PlanPartition> {
        let any = |_| [INPUT[0], INPUT[1], KEYED][self.runtime.random_below(3) as usize];
        (0..=self.runtime.random_below(4)).map(any).collect()
    }

    /// Reports a new transaction, and returns its number.
    pub(crate) fn begin(&self, id: &str) -> u64 {
        let transaction = self.context.judge.tick();
        self.report(OfTransaction::Begun(transaction, id.to_owned()));
        transaction
    }

    /// Reports a new record, and returns it with its number.
    pub(crate) fn record(
        &self,
        transaction: u64,
        tp: PlanPartition,
        source: Option<u64>,
    ) -> (u64, ProducerRecord) {
        let key = (tp == KEYED).then(|| self.number + self.runtime.random_below(KEYS));
        self.record_with_key(transaction, tp, key, source)
    }

    /// Reports a new record of the compacted topic with one of many keys, and returns it.
    pub(crate) fn bulk_record(&self, transaction: u64) -> ProducerRecord {
        let first_key = FIRST_BULK_KEY + self.number * BULK_KEYS;
        let key = first_key + self.runtime.random_below(BULK_KEYS);
        let (_, record) = self.record_with_key(transaction, KEYED, Some(key), None);
        record
    }

    fn record_with_key(
        &self,
        transaction: u64,
        tp: PlanPartition,
        key: Option<u64>,
        source: Option<u64>,
    ) -> (u64, ProducerRecord) {
        let record = self.context.judge.tick();
        self.report(OfTransaction::Sent {
            transaction,
            record,
            tp,
            key,
            source,
        });

        let mut content = ProducerRecord::new(tp.topic(), record.to_string()).partition(tp.index());
        content.key = key.map(|key| Bytes::from(key.to_string()));
        (record, content)
    }

    /// Fetches with `read_committed`.
    pub(crate) async fn read(
        &self,
        tp: PlanPartition,
        from: Offset,
        max_bytes: i32,
    ) -> Result<CommittedRead, ClientError> {
        let options = FetchOptions {
            max_wait: Duration::ZERO,
            min_bytes: 1,
            max_bytes,
            isolation: Isolation::ReadCommitted,
        };
        let fetched = self
            .client
            .fetch(&tp.topic(), tp.index(), from, &options)
            .await?;

        Ok(CommittedRead {
            tp,
            from,
            next: fetched.next_offset,
            stable: fetched.last_stable_offset.offset(),
            high_watermark: fetched.high_watermark.offset(),
            records: fetched
                .records
                .iter()
                .map(|record| (record.offset, number_of(record)))
                .collect(),
        })
    }

    /// Creates the topic whose last partition is `last`, however long it takes.
    pub(crate) async fn create(&self, last: PlanPartition, configs: &[(&str, String)]) {
        let settings = Vec::from_iter(configs.iter().map(|(key, value)| (*key, value.as_str())));
        let topic = new_topic(&last.topic_name(), i32::from(last.partition) + 1, &settings);
        while ensure_topic(&self.client, &topic).await.is_none() {
            self.runtime.sleep(AGAIN).await;
        }
    }
}

/// The number of a record, or one that no record has.
fn number_of(record: &Record) -> u64 {
    let text = std::str::from_utf8(record.value.as_deref().unwrap_or_default());
    text.ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(u64::MAX)
}

/// A partition as the client names it.
pub(crate) fn named(tp: PlanPartition) -> TopicPartition {
    TopicPartition {
        topic: tp.topic(),
        partition: tp.index(),
    }
}
