//! A client that creates a topic, writes to it, deletes it and creates it again with the same name,
//! several times. All requests use topic ids, and one producer id starts with sequence 0 in each
//! topic, so that state of a deleted topic would show. These topics have numbers after all others.

use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, Codecs, Limits};
use milena_client::{Client, ClientError, FetchOptions, Isolation, OffsetSpec};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset, TopicId};
use milena_wire::{Records, Request};

use crate::observation::{Observation, OfId, Payload, RecordId};
use crate::plan::PlanPartition;
use crate::plan::act::{RECREATE_TOPIC, reborn};
use crate::plan::topics::RECREATED_TOPICS;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{
    Partition, Sender, create_topic, delete_topic, fetched, init_producer, new_topic, produced,
};
use crate::workload::{RunContext, call_any_broker, client, leader};

/// The time limit of a request.
const REQUEST_MS: i32 = 3_000;
const REQUEST: Duration = Duration::from_millis(REQUEST_MS as u64);
/// How long to wait before a retry.
const AGAIN: Duration = Duration::from_millis(50);
/// Bytes of filler in a value.
const FILLER: usize = 40;
/// The size of a fetch, which is more than a topic has.
const FETCH_BYTES: i32 = 1_000_000;
/// The settings of a compacted topic. With `delete`, records can be deleted by request. Retention by
/// time would meet jumps of the clock.
const COMPACTED: &[(&str, &str)] = &[
    ("cleanup.policy", "compact,delete"),
    ("retention.ms", "-1"),
    ("internal.segment.bytes", "300"),
    ("min.cleanable.dirty.ratio", "0"),
];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: RECREATE_TOPIC,
    what: "writes to a topic, deletes it, and creates it again with the same name, several times",
    guarantees: &["L18"],
    draw: |work| {
        for number in 0..work.times() as u16 {
            let args = RecreateTopicArgs {
                number,
                lives: work.random.between(2, 5),
                batches: work.random.between(1, 6),
                pause_us: work.pick(&[0, 1_000, 100_000, 500_000]),
                compacted: work.random.below(2) == 1,
            };
            work.add("recreate-topic", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct RecreateTopicArgs {
        number: u16,
        lives: u64,
        batches: u64,
        pause_us: u64,
        compacted: bool,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: RecreateTopicArgs) {
    let tp = PlanPartition {
        topic: RECREATED_TOPICS + args.number,
        partition: 0,
    };
    // it ends early with the run
    if let Some(topic) = RecreatedTopic::new(&context, &runtime, tp, args.compacted).await {
        topic.live(args).await;
    }
}

/// The client of all topics with one name. A step is repeated until it succeeds, and gives `None` if
/// the run is over first.
pub(super) struct RecreatedTopic {
    context: RunContext,
    runtime: Runtime,
    client: Client,
    pub(super) tp: PlanPartition,
    /// Whether the topic is compacted. No two records have the same key, so that none is removed.
    is_compacted: bool,
    producer: Sender,
    /// The id of the topic that was created last, and of the one that was deleted last.
    id: TopicId,
    old: Option<TopicId>,
    /// The number of records sent to all topics of this name.
    sent: u64,
}

impl RecreatedTopic {
    /// Gets a producer id.
    pub(super) async fn new(
        context: &RunContext,
        runtime: &Runtime,
        tp: PlanPartition,
        is_compacted: bool,
    ) -> Option<RecreatedTopic> {
        let mut topic = RecreatedTopic {
            client: client(context, runtime, "reborn", REQUEST),
            context: context.clone(),
            runtime: runtime.clone(),
            tp,
            is_compacted,
            producer: Sender::default(),
            id: TopicId::ZERO,
            old: None,
            sent: 0,
        };

        loop {
            topic.again().await?;
            let reply = call_any_broker(&topic.client, &init_producer(None, 60_000)).await;
            if let Some(reply) = reply.filter(|reply| reply.error_code == 0) {
                topic.producer.id = reply.producer_id;
                return Some(topic);
            }
        }
    }

    async fn live(mut self, args: RecreateTopicArgs) -> Option<()> {
        let batches = args.batches as i32;
        for life in 0..args.lives {
            self.create().await?;
            self.access_deleted(batches).await;

            for sequence in 0..batches {
                self.write(sequence).await?;
                self.runtime
                    .sleep(Duration::from_micros(args.pause_us))
                    .await;
            }

            self.read().await;
            self.access_deleted(batches).await;

            if life > 0 {
                let what = RECREATE_TOPIC;
                self.context.observe(&Observation::Did { what });
            }
            if life + 1 < args.lives {
                self.delete().await?;
            }
        }
        Some(())
    }

    /// Creates the topic, which must have a new id.
    pub(super) async fn create(&mut self) -> Option<()> {
        let settings = if self.is_compacted { COMPACTED } else { &[] };
        let new = new_topic(&self.tp.topic_name(), 1, settings);

        loop {
            self.again().await?;
            let id = match create_topic(&self.client, &new).await {
                Ok(id) if !id.is_zero() => Some(id),
                // An earlier attempt without a reply may have created it.
                _ => id_of(&self.client, self.tp).await.ok().flatten(),
            };

            if let Some(id) = id.filter(|id| !id.is_zero() && Some(*id) != self.old) {
                let topic = self.tp.topic;
                self.context.observe(&Observation::TopicMade { topic, id });
                self.id = id;
                return Some(());
            }
        }
    }

    /// Writes one record.
    pub(super) async fn write(&mut self, sequence: i32) -> Option<()> {
        let record = self.new_record(self.id);
        loop {
            self.again().await?;
            if self.produce(self.id, record, sequence).await.is_some() {
                return Some(());
            }
        }
    }

    /// Tries once to read all records.
    pub(super) async fn read(&self) {
        self.fetch(self.id).await;
    }

    pub(super) async fn delete(&mut self) -> Option<()> {
        self.report(self.id, self.context.judge.tick(), OfId::DeleteAsked);
        loop {
            self.again().await?;
            let reply = call_any_broker(&self.client, &delete_topic(self.id, REQUEST_MS)).await;
            let code =
                reply.and_then(|reply| ErrorCode::from_wire(reply.responses.first()?.error_code));

            // the id is unknown if an earlier attempt without a reply deleted it
            if matches!(code, Some(ErrorCode::None | ErrorCode::UnknownTopicId)) {
                self.report(self.id, self.context.judge.tick(), OfId::Deleted);
                self.old = Some(self.id);
                return Some(());
            }
        }
    }

    /// Writes to and reads from the deleted topic, which must fail.
    async fn access_deleted(&mut self, sequence: i32) {
        if let Some(old) = self.old {
            let record = self.new_record(old);
            self.produce(old, record, sequence).await;
            self.fetch(old).await;
        }
    }

    /// A pause before the next attempt, unless the run is over.
    async fn again(&self) -> Option<()> {
        if self.context.progress.is_over() {
            return None;
        }
        self.runtime.sleep(AGAIN).await;
        Some(())
    }

    fn report(&self, id: TopicId, asked: u64, what: OfId) {
        self.context
            .observe(&Observation::Reborn { id, asked, what });
    }

    /// Reports a record that it is about to send to the topic `id`.
    fn new_record(&mut self, id: TopicId) -> RecordId {
        let record = RecordId {
            producer: self.tp.topic,
            number: self.sent,
        };
        self.sent += 1;
        self.report(id, self.context.judge.tick(), OfId::Sent(record));
        record
    }

    /// Sends `record` once. `None` unless it is acknowledged.
    async fn produce(&self, id: TopicId, record: RecordId, sequence: i32) -> Option<()> {
        let key = record.number.to_be_bytes();
        let payload = Payload {
            record,
            tp: self.tp,
        };
        let mut batch = self.producer.batch(sequence);
        let now = self.runtime.clock.wall();
        batch.append(now, Some(&key), Some(&payload.encode(FILLER)), &[]);
        let request = Partition::by_id(id, 0).produce(&[batch.build(Offset::ZERO)], REQUEST_MS);

        let asked = self.context.judge.tick();
        let answer = produced(self.ask_leader(&request).await?)?;
        match ErrorCode::from_wire(answer.error_code)? {
            ErrorCode::None => {
                self.report(id, asked, OfId::Acked(record, Offset(answer.base_offset)));
                Some(())
            }
            code @ (ErrorCode::OutOfOrderSequenceNumber | ErrorCode::DuplicateSequenceNumber) => {
                self.report(id, asked, OfId::Refused(record, code));
                None
            }
            _ => None,
        }
    }

    async fn fetch(&self, id: TopicId) -> Option<()> {
        let mut request = Partition::by_id(id, 0).fetch(0, FETCH_BYTES);
        request.max_bytes = FETCH_BYTES;

        let asked = self.context.judge.tick();
        let found = fetched(self.ask_leader(&request).await?).filter(|one| one.error_code == 0)?;
        let bytes = found.records.and_then(Records::into_bytes);
        let read = OfId::Read {
            records: records(bytes.unwrap_or_default()),
            end: Offset(found.high_watermark),
            is_all: false,
        };
        self.report(id, asked, read);
        Some(())
    }

    async fn ask_leader<R: Request>(&self, request: &R) -> Option<R::Response> {
        let connection = leader(&self.context, &self.client, self.tp).await?;
        connection.call(request).await.ok()
    }
}

/// The id of the topic of `tp`, if it exists.
async fn id_of(client: &Client, tp: PlanPartition) -> Result<Option<TopicId>, ClientError> {
    match client.describe_topics(&[tp.topic()]).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
        shown => Ok(shown?.topics.get(&tp.topic()).map(|topic| topic.id)),
    }
}

/// Reads the topics that exist under these names after the repair: the last one of each name.
pub(crate) async fn read_lives(context: &RunContext, client: &Client) -> Result<(), ClientError> {
    let plan = context.cluster.plan();
    for (tp, _) in plan.acts.iter().filter_map(reborn) {
        let topic = tp.topic();
        let partition = tp.index();
        // the topic may have been deleted at the end, or never created
        let Some(id) = id_of(client, tp).await? else {
            continue;
        };

        let asked = context.judge.tick();
        let latest = OffsetSpec::Latest;
        let end = client
            .list_offsets(&topic, partition, latest, Isolation::ReadUncommitted)
            .await?
            .offset;

        let mut position = Offset::ZERO;
        let mut records = Vec::new();
        while position < end {
            let fetched = client
                .fetch(&topic, partition, position, &FetchOptions::default())
                .await?;
            for record in &fetched.records {
                let payload = Payload::decode(record.value.as_deref().unwrap_or_default());
                records.push((record.offset, payload.map(|payload| payload.record)));
            }
            position = fetched.next_offset;
        }

        context.observe(&Observation::Reborn {
            id,
            asked,
            what: OfId::Read {
                records,
                end,
                is_all: true,
            },
        });

        context.observe(&Observation::Did {
            what: "read a last life",
        });
    }

    Ok(())
}

/// Each record with its offset, up to the first that cannot be read.
fn records(mut bytes: Bytes) -> Vec<(Offset, Result<RecordId, String>)> {
    let mut all = Vec::new();
    let mut codecs = Codecs::default();
    while let Ok(Some(batch)) = Batch::split_first(&mut bytes) {
        let Ok(records) = codecs.records(&batch, &Limits::default()) else {
            break;
        };

        for record in records.flatten() {
            let payload = Payload::decode(record.value.as_deref().unwrap_or_default());
            all.push((record.offset, payload.map(|payload| payload.record)));
        }
    }

    all
}
