//! A client that creates a topic, writes to it, deletes it and creates it again with the same name,
//! several times. All requests use topic ids, and one producer id starts with sequence 0 in each
//! topic, so that state of a deleted topic would show. These topics have numbers after all others.

use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Codecs, Compression, Limits};
use milena_client::{Client, ClientError, FetchOptions, Isolation, NewTopic, OffsetSpec};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, TopicId, TopicName};
use milena_wire::Records;
use milena_wire::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};

use crate::observation::{Observation, OfId, Payload, RecordId};
use crate::plan::act::{RECREATE_TOPIC, reborn};
use crate::plan::topics::RECREATED_TOPICS;
use crate::plan::typed::arguments;
use crate::plan::{Plan, PlanPartition};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{BROKERS_CHOICE, RunContext, client, leader};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How long to wait before a retry.
const AGAIN: Duration = Duration::from_millis(50);
/// Bytes of filler in a value.
const FILLER: usize = 40;
/// The size of a fetch, which is more than a topic has.
const FETCH_BYTES: i32 = 1_000_000;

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
    let topic = RECREATED_TOPICS + args.number;
    let mut work = RecreatedTopic::new(&context, &runtime, topic, args.compacted);
    // it ends early with the run
    let _ = work.live(args.lives, args.batches, args.pause_us).await;
}

/// The run is over.
pub(super) struct RunEnded;

/// The client of all topics with one name.
pub(super) struct RecreatedTopic {
    context: RunContext,
    runtime: Runtime,
    client: Client,
    topic: u16,
    /// Whether the topic is compacted. No two records have the same key, so that none is removed.
    is_compacted: bool,
    producer: ProducerId,
    /// The id of the deleted topic.
    old: Option<TopicId>,
    /// The number of records sent to all topics of this name.
    sent: u64,
}

impl RecreatedTopic {
    pub(super) fn new(
        context: &RunContext,
        runtime: &Runtime,
        topic: u16,
        is_compacted: bool,
    ) -> RecreatedTopic {
        RecreatedTopic {
            client: client(context, runtime, "reborn", REQUEST),
            context: context.clone(),
            runtime: runtime.clone(),
            topic,
            is_compacted,
            producer: ProducerId(-1),
            old: None,
            sent: 0,
        }
    }

    async fn live(&mut self, lives: u64, batches: u64, pause_us: u64) -> Result<(), RunEnded> {
        self.init_producer_id().await?;
        for life in 0..lives {
            let id = self.create().await?;
            self.access_deleted(batches as i32).await;

            for sequence in 0..batches {
                self.write(id, sequence as i32).await?;
                self.runtime.sleep(Duration::from_micros(pause_us)).await;
            }

            self.read(id).await;
            self.access_deleted(batches as i32).await;

            if life > 0 {
                self.context.observe(&Observation::Did {
                    what: "recreate-topic",
                });
            }

            if life + 1 < lives {
                self.delete(id).await?;
            }
        }

        Ok(())
    }

    /// A pause before the next attempt, unless the run is over.
    async fn again(&self) -> Result<(), RunEnded> {
        if self.context.progress.is_over() {
            return Err(RunEnded);
        }
        self.runtime.sleep(AGAIN).await;
        Ok(())
    }

    fn report(&self, id: TopicId, asked: u64, what: OfId) {
        self.context
            .observe(&Observation::Reborn { id, asked, what });
    }

    pub(super) async fn init_producer_id(&mut self) -> Result<(), RunEnded> {
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };

        loop {
            self.again().await?;
            let Ok(connection) = self.client.any_connection().await else {
                continue;
            };
            let Ok(reply) = connection.call(&request).await else {
                continue;
            };
            if reply.error_code == ErrorCode::None.code() {
                self.producer = ProducerId(reply.producer_id);
                return Ok(());
            }
        }
    }

    /// Creates the topic, which must have a new id.
    pub(super) async fn create(&self) -> Result<TopicId, RunEnded> {
        let name = Plan::topic_name(self.topic);
        let topic = TopicName::new(&name).expect("a plan's topics have legal names");

        let mut new = NewTopic::new(&name, 1, BROKERS_CHOICE);
        if self.is_compacted {
            let configs = [
                // with `delete`, records can be deleted by request; retention by time would meet
                // jumps of the clock
                ("cleanup.policy", "compact,delete"),
                ("retention.ms", "-1"),
                ("internal.segment.bytes", "300"),
                ("min.cleanable.dirty.ratio", "0"),
            ];
            new.configs = configs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into();
        }

        loop {
            self.again().await?;
            let created = self
                .client
                .create_topics(std::slice::from_ref(&new))
                .await
                .unwrap_or_default();
            let id = match created.into_iter().next().map(|created| created.result) {
                Some(Ok(id)) if !id.is_zero() => id,
                // An earlier attempt without a reply may have created it.
                _ => {
                    let shown = self
                        .client
                        .describe_topics(std::slice::from_ref(&topic))
                        .await;
                    let Ok(shown) = shown else { continue };
                    let Some(described) = shown.topics.get(&topic) else {
                        continue;
                    };
                    described.id
                }
            };

            if !id.is_zero() && Some(id) != self.old {
                self.context.observe(&Observation::TopicMade {
                    topic: self.topic,
                    id,
                });
                return Ok(id);
            }
        }
    }

    /// Writes one record, with retries until it is acknowledged.
    pub(super) async fn write(&mut self, id: TopicId, sequence: i32) -> Result<(), RunEnded> {
        let record = RecordId {
            producer: self.topic,
            number: self.sent,
        };
        self.sent += 1;
        self.report(id, self.context.judge.tick(), OfId::Sent(record));

        loop {
            self.again().await?;
            if self.produce(id, record, sequence).await {
                return Ok(());
            }
        }
    }

    /// Sends one request. Returns whether it was acknowledged.
    async fn produce(&self, id: TopicId, record: RecordId, sequence: i32) -> bool {
        let payload = Payload {
            record,
            tp: partition_of(self.topic),
        };
        let mut batch = BatchBuilder::new(Compression::None).producer(
            self.producer,
            ProducerEpoch(0),
            Sequence(sequence),
        );
        let now = self.runtime.clock.wall();
        batch.append(
            now,
            Some(&record.number.to_be_bytes()),
            Some(&payload.encode(FILLER)),
            &[],
        );

        let records = Some(Records::from(batch.build(Offset::ZERO)));
        let partition = PartitionProduceData {
            index: 0,
            records,
            ..Default::default()
        };
        let topic = TopicProduceData {
            topic_id: id,
            partition_data: vec![partition],
            ..Default::default()
        };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: REQUEST.as_millis() as i32,
            topic_data: vec![topic],
            ..Default::default()
        };

        let asked = self.context.judge.tick();
        let connection = leader(&self.context, &self.client, partition_of(self.topic)).await;
        let Some(connection) = connection else {
            return false;
        };
        let Ok(reply) = connection.call(&request).await else {
            return false;
        };

        let answers = reply
            .responses
            .first()
            .and_then(|topic| topic.partition_responses.first());
        let Some(answer) = answers else { return false };

        let code = ErrorCode::from_wire(answer.error_code);
        match code {
            Some(ErrorCode::None) => {
                self.report(id, asked, OfId::Acked(record, Offset(answer.base_offset)));
                true
            }
            Some(
                code @ (ErrorCode::OutOfOrderSequenceNumber | ErrorCode::DuplicateSequenceNumber),
            ) => {
                self.report(id, asked, OfId::Refused(record, code));
                false
            }
            _ => false,
        }
    }

    /// Reads all records of a topic id.
    pub(super) async fn read(&self, id: TopicId) {
        let partition = FetchPartition {
            current_leader_epoch: -1,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic_id: id,
            partitions: vec![partition],
            ..Default::default()
        };
        let request = FetchRequest {
            max_bytes: FETCH_BYTES,
            session_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        };

        let asked = self.context.judge.tick();
        let connection = leader(&self.context, &self.client, partition_of(self.topic)).await;
        let Some(connection) = connection else { return };
        let Ok(reply) = connection.call(&request).await else {
            return;
        };

        let mut partitions = reply
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions);
        let Some(found) = partitions.next() else {
            return;
        };
        if found.error_code != ErrorCode::None.code() {
            return;
        }

        let bytes = found
            .records
            .and_then(Records::into_bytes)
            .unwrap_or_default();
        let read = OfId::Read {
            records: records(bytes),
            end: Offset(found.high_watermark),
            is_all: false,
        };
        self.report(id, asked, read);
    }

    /// Writes to and reads from the deleted topic, which must fail.
    async fn access_deleted(&mut self, sequence: i32) {
        if let Some(old) = self.old {
            let record = RecordId {
                producer: self.topic,
                number: self.sent,
            };
            self.sent += 1;
            self.report(old, self.context.judge.tick(), OfId::Sent(record));
            let _ = self.produce(old, record, sequence).await;
            self.read(old).await;
        }
    }

    pub(super) async fn delete(&mut self, id: TopicId) -> Result<(), RunEnded> {
        let topic = DeleteTopicState {
            topic_id: id,
            ..Default::default()
        };
        let request = DeleteTopicsRequest {
            topics: vec![topic],
            timeout_ms: REQUEST.as_millis() as i32,
            ..Default::default()
        };

        self.report(id, self.context.judge.tick(), OfId::DeleteAsked);

        loop {
            self.again().await?;
            let Ok(connection) = self.client.any_connection().await else {
                continue;
            };
            let Ok(reply) = connection.call(&request).await else {
                continue;
            };

            let code = reply
                .responses
                .first()
                .and_then(|topic| ErrorCode::from_wire(topic.error_code));

            // the id is unknown if an earlier attempt without a reply deleted it
            if matches!(code, Some(ErrorCode::None | ErrorCode::UnknownTopicId)) {
                self.report(id, self.context.judge.tick(), OfId::Deleted);
                self.old = Some(id);
                return Ok(());
            }
        }
    }
}

fn partition_of(topic: u16) -> PlanPartition {
    PlanPartition {
        topic,
        partition: 0,
    }
}

/// Reads the topics that exist under these names after the repair: the last one of each name.
pub(crate) async fn read_lives(context: &RunContext, client: &Client) -> Result<(), ClientError> {
    let plan = context.cluster.plan();
    for (tp, _) in plan.acts.iter().filter_map(reborn) {
        let topic = tp.topic();
        let partition = tp.index();
        let shown = match client.describe_topics(std::slice::from_ref(&topic)).await {
            // the topic was deleted at the end, or never created
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
            shown => shown?,
        };
        let Some(id) = shown.topics.get(&topic).map(|topic| topic.id) else {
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
