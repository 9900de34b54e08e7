//! A small world for the core: a log, a clock, and markers that are written when a test says so.
//! Its requests return readable text.

mod compatibility;
mod ends;
mod init;
mod listings;
mod markers;
mod partitions;
mod random;
mod timeouts;

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::{Decide, Now, Outcome};
use milena_types::{
    ErrorCode, Instant, LeaderEpoch, Offset, PartitionIndex, ProducerId, Timestamp, TopicName,
    TopicPartition,
};
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::write_txn_markers_request::WritableTxnMarker;
use milena_wire::{KeyValue, Str};

use crate::{Job, Record, Reply, Request, Settings, Transactions};

/// The id and epoch of a producer.
pub(super) type Producer = (i64, i16);

/// No id and no epoch.
pub(super) const NEW: Producer = (-1, -1);

pub(super) const SETTINGS: Settings = Settings {
    max_timeout: Duration::from_secs(900),
    id_expiration: Duration::from_secs(7 * 86_400),
    timeout_check_interval: Duration::ZERO,
    expiration_check_interval: Duration::ZERO,
    allows_two_phase_commit: false,
    transaction_version: 2,
};

/// The markers of a decision.
#[derive(Clone, Debug)]
pub(super) struct Markers {
    pub id: Str,
    pub decision: Offset,
    pub marker: WritableTxnMarker,
}

impl Markers {
    /// The partitions, in order.
    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        let topics = self.marker.topics.iter();
        topics
            .flat_map(|topic| {
                topic
                    .partition_indexes
                    .iter()
                    .map(|index| partition(&topic.name, *index))
            })
            .collect()
    }
}

pub(super) fn partition(topic: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).unwrap(),
        partition: PartitionIndex(index),
    }
}

pub(super) struct World {
    pub core: Transactions,
    pub settings: Settings,
    /// The records as they are in the log.
    pub log: Vec<KeyValue>,
    pub now: Now,
    /// The replies that were sent, by token.
    pub replies: BTreeMap<u64, Reply>,
    /// The markers to write.
    pub markers: Vec<Markers>,
    /// The log messages.
    pub notes: Vec<String>,
    /// How often a producer id was asked for.
    pub id_requests: usize,
    next_token: u64,
    next_producer_id: i64,
    epoch: LeaderEpoch,
}

impl World {
    /// An empty partition in a cluster with this level of `transaction.version`.
    pub(super) fn new(transaction_version: i16) -> World {
        World::with(Settings {
            transaction_version,
            ..SETTINGS
        })
    }

    pub(super) fn with(settings: Settings) -> World {
        let now = Now {
            monotonic: Instant(0),
            wall: Timestamp(1_800_000_000_000),
        };

        let mut world = World {
            core: Transactions::new(settings, LeaderEpoch(1)),
            settings,
            log: Vec::new(),
            now,
            replies: BTreeMap::new(),
            markers: Vec::new(),
            notes: Vec::new(),
            id_requests: 0,
            next_token: 0,
            next_producer_id: 100,
            epoch: LeaderEpoch(1),
        };
        let outcome = world.core.activate(now);
        world.take(outcome);
        world
    }

    /// Another node takes over: it has nothing but the log.
    pub(super) fn fail_over(&mut self) {
        self.epoch = self.epoch.next();
        self.core = self.replayed();
        self.markers.clear();
        // the clocks of another node
        self.now.monotonic = Instant(self.now.monotonic.0 / 2);
        let outcome = self.core.activate(self.now);
        self.take(outcome);
    }

    /// A core with the state of the log.
    pub(super) fn replayed(&self) -> Transactions {
        let mut core = Transactions::new(self.settings, self.epoch);
        for (offset, entry) in (0..).zip(&self.log) {
            core.apply(
                &Record::decode(&entry.key, entry.value.as_ref()).unwrap(),
                Offset(offset),
            );
        }
        core
    }

    pub(super) fn next_id(&mut self) -> ProducerId {
        self.next_producer_id += 1;
        ProducerId(self.next_producer_id - 1)
    }

    fn take(&mut self, outcome: Outcome<Record, u64, Reply, Job>) {
        for record in &outcome.records {
            self.core.apply(record, Offset(self.log.len() as i64));
            self.log.push(record.encode().unwrap());
        }

        self.replies.extend(outcome.replies);
        for job in outcome.jobs {
            match job {
                Job::WriteMarkers {
                    transactional_id: id,
                    decision,
                    marker,
                } => {
                    self.markers.push(Markers {
                        id,
                        decision,
                        marker,
                    });
                }
                Job::AllocateProducerIds => self.id_requests += 1,
                Job::Log(note) => self.notes.push(note.line),
            }
        }
    }

    /// Sends a request. Returns its token.
    pub(super) fn send(&mut self, request: Request) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        let outcome = self.core.decide(token, request, self.now);
        self.take(outcome);
        token
    }

    /// The reply to a request as text.
    pub(super) fn reply(&self, token: u64) -> String {
        self.replies
            .get(&token)
            .map_or_else(|| "waits".to_owned(), text)
    }

    /// Sends a request and returns the reply as text.
    pub(super) fn ask(&mut self, request: Request) -> String {
        let token = self.send(request);
        self.reply(token)
    }

    /// Lets time pass, and does what is due.
    pub(super) fn pass(&mut self, time: Duration) {
        self.now.monotonic = self.now.monotonic.after(time);
        self.now.wall.0 += time.as_millis() as i64;
        self.expire();
    }

    /// Does what is due, as the shell does.
    pub(super) fn expire(&mut self) {
        while let Some(deadline) = self
            .core
            .next_deadline()
            .filter(|due| *due <= self.now.monotonic)
        {
            let outcome = self.core.expire(self.now);
            let has_records = !outcome.records.is_empty();
            assert!(
                has_records || self.core.next_deadline() != Some(deadline),
                "nothing was due"
            );
            self.take(outcome);
        }
    }

    /// Reports that all markers are written.
    pub(super) fn write_markers(&mut self) {
        for markers in std::mem::take(&mut self.markers) {
            self.report(&markers, markers.partitions());
        }
    }

    /// Reports that these partitions have the marker.
    pub(super) fn report(&mut self, markers: &Markers, partitions: Vec<TopicPartition>) {
        let transactional_id = markers.id.clone();
        let decision = markers.decision;
        let reply = self.ask(Request::MarkersWritten {
            transactional_id,
            decision,
            partitions,
        });
        assert_eq!(reply, "done");
    }

    /// InitProducerId 5 of a producer that goes on, or of a new one.
    pub(super) fn init(&mut self, id: &str, expected: Producer) -> String {
        self.init_with(
            5,
            InitProducerIdRequest {
                transaction_timeout_ms: 60_000,
                ..init_request(id, expected)
            },
        )
    }

    pub(super) fn init_with(&mut self, version: i16, request: InitProducerIdRequest) -> String {
        let new_producer_id = self.next_id();
        self.ask(Request::InitProducerId {
            version,
            request,
            new_producer_id,
        })
    }

    /// AddPartitionsToTxn with partitions of topic `t`: version 3 for clients of version 1, version
    /// 5 for the others.
    pub(super) fn add(
        &mut self,
        version: i16,
        id: &str,
        producer: Producer,
        partitions: &[i32],
    ) -> String {
        self.ask(Request::AddPartitions {
            version,
            transaction: transaction(id, producer, &[("t", partitions)]),
        })
    }

    /// Asks which partitions of topic `t` are in the transaction.
    pub(super) fn verify(&mut self, id: &str, producer: Producer, partitions: &[i32]) -> String {
        let transaction = transaction(id, producer, &[("t", partitions)]);
        let transaction = AddPartitionsToTxnTransaction {
            verify_only: true,
            ..transaction
        };
        self.ask(Request::AddPartitions {
            version: 5,
            transaction,
        })
    }

    pub(super) fn add_offsets(&mut self, version: i16, id: &str, producer: Producer) -> String {
        let request = AddOffsetsToTxnRequest {
            transactional_id: Str::copy_from(id),
            producer_id: producer.0,
            producer_epoch: producer.1,
            ..Default::default()
        };
        self.ask(Request::AddOffsets {
            version,
            request,
            partition: PartitionIndex(7),
        })
    }

    /// EndTxn: version 4 for clients of version 1, version 5 for the others.
    pub(super) fn end(
        &mut self,
        version: i16,
        id: &str,
        producer: Producer,
        committed: bool,
    ) -> String {
        let request = EndTxnRequest {
            transactional_id: Str::copy_from(id),
            producer_id: producer.0,
            producer_epoch: producer.1,
            committed,
            ..Default::default()
        };
        self.ask(Request::EndTxn { version, request })
    }

    /// The state, producer and partitions of an id, as DescribeTransactions shows them.
    pub(super) fn describe(&mut self, id: &str) -> String {
        self.ask(Request::DescribeTransaction(Str::copy_from(id)))
    }
}

pub(super) fn init_request(id: &str, expected: Producer) -> InitProducerIdRequest {
    InitProducerIdRequest {
        transactional_id: Some(Str::copy_from(id)),
        producer_id: expected.0,
        producer_epoch: expected.1,
        ..Default::default()
    }
}

pub(super) fn transaction(
    id: &str,
    producer: Producer,
    topics: &[(&str, &[i32])],
) -> AddPartitionsToTxnTransaction {
    let topic = |(name, partitions): &(&str, &[i32])| AddPartitionsToTxnTopic {
        name: Str::copy_from(name),
        partitions: partitions.to_vec(),
        ..Default::default()
    };

    AddPartitionsToTxnTransaction {
        transactional_id: Str::copy_from(id),
        producer_id: producer.0,
        producer_epoch: producer.1,
        topics: topics.iter().map(topic).collect(),
        ..Default::default()
    }
}

fn code(code: i16) -> String {
    match ErrorCode::from_wire(code).unwrap() {
        ErrorCode::None => "ok".to_owned(),
        error => error.name().to_owned(),
    }
}

/// A reply as text: the error, or `ok` and the values.
fn text(reply: &Reply) -> String {
    let with_producer = |error, id, epoch| match (error, id) {
        (0, -1) => "ok".to_owned(),
        (0, _) => format!("{id}/{epoch}"),
        (error, id) => {
            assert_eq!((id, epoch), (-1, -1));
            code(error)
        }
    };

    match reply {
        Reply::InitProducerId(reply) => {
            with_producer(reply.error_code, reply.producer_id, reply.producer_epoch)
        }
        Reply::EndTxn(reply) => {
            with_producer(reply.error_code, reply.producer_id, reply.producer_epoch)
        }
        Reply::AddOffsets(reply) => code(reply.error_code),
        Reply::AddPartitions(reply) => {
            let results = reply.topic_results.iter().flat_map(|topic| {
                let results = topic.results_by_partition.iter();
                results.map(|result| {
                    (
                        &topic.name,
                        result.partition_index,
                        code(result.partition_error_code),
                    )
                })
            });

            let results: Vec<_> = results.collect();
            match &results[..] {
                [(_, _, first), rest @ ..] if rest.iter().all(|(_, _, code)| code == first) => {
                    first.clone()
                }
                _ => results
                    .iter()
                    .map(|(name, index, code)| format!("{}-{index} {code}", **name))
                    .collect::<Vec<_>>()
                    .join(", "),
            }
        }
        Reply::DescribeTransaction(reply) if reply.error_code != 0 => code(reply.error_code),
        Reply::DescribeTransaction(reply) => {
            let id = reply.producer_id;
            let epoch = reply.producer_epoch;
            let topics = reply
                .topics
                .iter()
                .map(|topic| format!(" {}{:?}", &*topic.topic, topic.partitions));
            format!(
                "{} {id}/{epoch}{}",
                &*reply.transaction_state,
                topics.collect::<String>()
            )
        }
        Reply::ListTransactions(reply) if reply.error_code != 0 => code(reply.error_code),
        Reply::ListTransactions(reply) => {
            let ids = reply
                .transaction_states
                .iter()
                .map(|state| state.transactional_id.to_string());
            let unknown = reply
                .unknown_state_filters
                .iter()
                .map(|name| format!("unknown {}", &**name));
            ids.chain(unknown).collect::<Vec<_>>().join(", ")
        }
        Reply::Done => "done".to_owned(),
    }
}
