//! Creates a tiered topic, writes a few segments whose timestamps are `ahead_ms` in the future, and
//! leaves it alone. After `us` it ends as `end` says: it is kept, deleted, or deleted while its only
//! replica is down.

use std::time::Duration;

use milena_client::{Acks, Client, NewTopic, Producer, ProducerConfig, ProducerRecord};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Timestamp};

use crate::plan::tiering::{ARCHIVE, ARCHIVE_TOPICS, ENABLE, LOCAL_MS};
use crate::plan::{Args, PlanPartition};
use crate::workload::operation::Operation;
use crate::workload::{BROKERS_CHOICE, RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The pause before a retry.
const AGAIN: Duration = Duration::from_millis(200);
/// These records fill three segments and begin a fourth.
const RECORDS: usize = 7;
const VALUE_BYTES: usize = 200;
const SEGMENT_BYTES: &str = "600";
/// How long the only replica is down.
const DOWN: Duration = Duration::from_secs(5);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: ARCHIVE,
    what: "fills a tiered topic, sometimes with future timestamps, and leaves it idle or deletes \
           it, sometimes while it has no leader",
    guarantees: &["T3", "T4"],
    numbers: &["number", "ahead_ms", "us"],
    words: &[("end", &["keep", "delete", "leaderless"])],
    draw: |_| {},
    act: |context, runtime, args| Box::pin(run(context, runtime, args)),
};

async fn run(context: RunContext, runtime: Runtime, args: Args) {
    let number = |key: &str| args.get::<u64>(key).unwrap_or(0);
    let end: String = args.get("end").unwrap_or_default();
    let place = number("number") % ARCHIVE_TOPICS.len() as u64;
    let archive = Archive {
        client: client(&context, &runtime, ARCHIVE, REQUEST),
        tp: PlanPartition {
            topic: ARCHIVE_TOPICS.start + place as u16,
            partition: 0,
        },
        context,
        runtime,
    };

    let is_leaderless = end == "leaderless";
    let replicas = if is_leaderless { 1 } else { BROKERS_CHOICE };
    if !archive.create(replicas).await {
        return;
    }
    archive.fill(number("ahead_ms") as i64).await;

    let idle = Duration::from_micros(number("us"));
    archive.runtime.sleep(idle).await;
    if is_leaderless {
        archive.kill_leader();
    }
    if end != "keep" {
        archive.delete().await;
    }
}

struct Archive {
    context: RunContext,
    runtime: Runtime,
    client: Client,
    tp: PlanPartition,
}

impl Archive {
    /// Returns whether the topic exists before the faults end.
    async fn create(&self, replicas: i16) -> bool {
        let mut topic = NewTopic::new(&self.tp.topic_name(), 1, replicas);
        for (key, value) in [
            (ENABLE, "true"),
            (LOCAL_MS, "500"),
            ("internal.segment.bytes", SEGMENT_BYTES),
        ] {
            topic.configs.push((key.to_owned(), value.to_owned()));
        }

        let topics = [topic];
        while !self.context.progress.is_over() {
            let mut created = self.client.create_topics(&topics).await.unwrap_or_default();
            match created.pop().map(|created| created.result) {
                Some(Ok(_)) => return true,
                Some(Err(error)) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
                    return true;
                }
                _ => self.runtime.sleep(AGAIN).await,
            }
        }
        false
    }

    async fn fill(&self, ahead_ms: i64) {
        let config = ProducerConfig {
            acks: Acks::Leader,
            idempotent: false,
            request_timeout: REQUEST,
            delivery_timeout: 2 * REQUEST,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(&self.client, config);

        for _ in 0..RECORDS {
            if self.context.progress.is_over() {
                break;
            }

            let mut record = ProducerRecord::new(self.tp.topic(), vec![b'x'; VALUE_BYTES]);
            record.timestamp = Some(Timestamp(self.runtime.clock.wall().get() + ahead_ms));
            if let Ok(delivery) = producer.send(record).await
                && delivery.await.is_ok()
            {
                self.context.cluster.did(ARCHIVE);
            }
        }
        producer.close().await;
    }

    fn kill_leader(&self) {
        let cluster = &self.context.cluster;
        if !cluster.is_healed()
            && let Some(leader) = cluster.leading_member(self.tp)
        {
            leader.kill(DOWN);
            cluster.did("archive: lost its leader");
        }
    }

    async fn delete(&self) {
        let topics = [self.tp.topic()];
        while !self.context.progress.is_over() {
            let mut deleted = self.client.delete_topics(&topics).await.unwrap_or_default();
            if deleted.pop().is_some_and(|deleted| deleted.result.is_ok()) {
                return self.context.cluster.did("archive: deleted");
            }
            self.runtime.sleep(AGAIN).await;
        }
    }
}
