//! Creates a tiered topic, writes a few segments whose timestamps are `ahead_ms` in the future, and
//! leaves it alone. With `readers` it has more than a small cache holds, and so many consumers then
//! read it at once. After `us` it ends as `end` says: it is kept, deleted, or deleted while its only
//! replica is down.

use std::time::Duration;

use milena_client::{
    Acks, Client, FetchOptions, NewTopic, Producer, ProducerConfig, ProducerRecord,
};
use milena_runtime::{Lane, Runtime};
use milena_types::{Offset, Timestamp};

use crate::plan::PlanPartition;
use crate::plan::tiering::{ARCHIVE, ARCHIVE_TOPICS, ENABLE, LOCAL_MS};
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::ensure_topic;
use crate::workload::{BROKERS_CHOICE, RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The pause before a retry.
pub(super) const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long the records take to leave the disks.
const UNTIL_REMOTE: Duration = Duration::from_secs(1);
/// How long the only replica is down.
const DOWN: Duration = Duration::from_secs(5);

/// The size of a topic. Its last segment is not full.
#[derive(Clone, Copy)]
pub(super) struct Size {
    records: u64,
    value_bytes: usize,
    segment_bytes: u64,
}

pub(super) const SMALL: Size = Size {
    records: 7,
    value_bytes: 200,
    segment_bytes: 600,
};
const LARGE: Size = Size {
    records: 25,
    value_bytes: 8_000,
    segment_bytes: 50_000,
};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: ARCHIVE,
    what: "fills a tiered topic, sometimes with future timestamps, lets many consumers read it \
           at once, and leaves it idle or deletes it, sometimes while it has no leader",
    guarantees: &["T3", "T4", "T6"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct ArchiveArgs {
        number: u64,
        ahead_ms: i64,
        readers: u64,
        us: u64,
        end: End,
    }
}

words! {
    /// What happens to the topic after `us`. `leaderless` deletes it while its leader is down.
    End {
        Keep = "keep",
        Delete = "delete",
        Leaderless = "leaderless",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: ArchiveArgs) {
    let size = if args.readers > 0 { LARGE } else { SMALL };
    let archive = Archive::new(context, runtime, args.number, size);

    let is_leaderless = args.end == End::Leaderless;
    let replicas = if is_leaderless { 1 } else { BROKERS_CHOICE };
    if !archive.create(replicas).await {
        return;
    }
    archive.fill(args.ahead_ms).await;
    if args.readers > 0 {
        archive.runtime.sleep(UNTIL_REMOTE).await;
        archive.start_readers(args.readers);
    }

    let idle = Duration::from_micros(args.us);
    archive.runtime.sleep(idle).await;
    if is_leaderless {
        archive.kill_leader();
    }
    if args.end != End::Keep {
        archive.delete().await;
    }
}

/// The partition that an operation with this `number` fills.
pub(super) fn partition_of(number: u64) -> PlanPartition {
    let place = number % ARCHIVE_TOPICS.len() as u64;
    PlanPartition {
        topic: ARCHIVE_TOPICS.start + place as u16,
        partition: 0,
    }
}

/// A tiered topic that belongs to one operation. Each of its batches has one record.
#[derive(Clone)]
pub(super) struct Archive {
    pub(super) context: RunContext,
    pub(super) runtime: Runtime,
    pub(super) client: Client,
    pub(super) tp: PlanPartition,
    size: Size,
}

impl Archive {
    pub(super) fn new(context: RunContext, runtime: Runtime, number: u64, size: Size) -> Archive {
        Archive {
            client: client(&context, &runtime, ARCHIVE, REQUEST),
            tp: partition_of(number),
            size,
            context,
            runtime,
        }
    }

    /// Returns whether the topic exists before the faults end.
    pub(super) async fn create(&self, replicas: i16) -> bool {
        let mut topic = NewTopic::new(&self.tp.topic_name(), 1, replicas);
        for (key, value) in [
            (ENABLE, "true"),
            (LOCAL_MS, "500"),
            (
                "internal.segment.bytes",
                &self.size.segment_bytes.to_string(),
            ),
        ] {
            topic.configs.push((key.to_owned(), value.to_owned()));
        }

        self.create_topic(topic).await
    }

    /// As [`Archive::create`], for any `topic`.
    pub(super) async fn create_topic(&self, topic: NewTopic) -> bool {
        while !self.context.progress.is_over() {
            if ensure_topic(&self.client, &topic).await.is_some() {
                return true;
            }
            self.runtime.sleep(RETRY_DELAY).await;
        }
        false
    }

    pub(super) async fn fill(&self, ahead_ms: i64) {
        let config = ProducerConfig {
            acks: Acks::Leader,
            idempotent: false,
            request_timeout: REQUEST,
            delivery_timeout: 2 * REQUEST,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(&self.client, config);

        for _ in 0..self.size.records {
            if self.context.progress.is_over() {
                break;
            }

            let mut record =
                ProducerRecord::new(self.tp.topic(), vec![b'x'; self.size.value_bytes]);
            record.timestamp = Some(Timestamp(self.runtime.clock.wall().get() + ahead_ms));
            if let Ok(delivery) = producer.send(record).await
                && delivery.await.is_ok()
            {
                self.context.cluster.did(ARCHIVE);
            }
        }
        producer.close().await;
    }

    /// Starts consumers that each read one record, all at the same moment.
    fn start_readers(&self, count: u64) {
        for number in 0..count {
            let offset = Offset((number % self.size.records) as i64);
            let read = self.clone().read(offset);
            drop(self.runtime.spawn(Lane::Data, "archive-reader", read));
        }
    }

    async fn read(self, offset: Offset) {
        let options = FetchOptions {
            max_bytes: 1,
            ..FetchOptions::default()
        };
        let topic = self.tp.topic();

        // The requests of one connection would be answered in turn.
        let client = client(&self.context, &self.runtime, "archive-reader", REQUEST);
        while !self.context.progress.is_over() {
            match client
                .fetch(&topic, self.tp.index(), offset, &options)
                .await
            {
                Ok(fetched) if fetched.records.is_empty() => self.runtime.sleep(RETRY_DELAY).await,
                Ok(_) => return self.context.cluster.did("archive: read"),
                Err(_) => return,
            }
        }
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
            self.runtime.sleep(RETRY_DELAY).await;
        }
    }
}
