//! A leader that sends random answers to its followers. No follower may end or go out of service.
//! The partitions that it leads may lose records; all others are served.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression};
use milena_broker::BrokerService;
use milena_rpc::{Call, Limits, Reply, Request, Service};
use milena_runtime::{BoxFuture, Runtime};
use milena_types::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp,
};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest};
use milena_wire::messages::fetch_response::{
    EpochEndOffset, FetchResponse, FetchableTopicResponse, PartitionData,
};
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use milena_wire::{ApiKey, Records};

use super::operator::{FAILOVER_MS, Operator, PARTITIONS};
use super::sweep;

/// Followers reach each broker through a [`FaultyLeader`] at this port.
const FAULTY_PORT: u16 = 9099;

/// A broker service that sends random answers to followers if requested.
struct FaultyLeader {
    honest: BrokerService,
    runtime: Runtime,
    is_faulty: AtomicBool,
}

impl Service for FaultyLeader {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        self.honest.supports(key)
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        Box::pin(async move {
            // half of the time, so that followers make some progress
            let is_faulty =
                self.is_faulty.load(Ordering::Relaxed) && self.runtime.random_below(2) == 0;
            if is_faulty && request.key == ApiKey::Fetch {
                let fetch: FetchRequest = request.decode().expect("a follower's");
                if fetch.replica_id >= 0 || fetch.replica_state.replica_id >= 0 {
                    return Call::ready(Reply::of(&request, &self.answer(&fetch)));
                }
            }

            if is_faulty && request.key == ApiKey::ListOffsets {
                let asked: ListOffsetsRequest = request.decode().expect("a follower's");
                if asked.replica_id >= 0 {
                    return Call::ready(Reply::of(&request, &self.bounds(&asked)));
                }
            }

            self.honest.call(request).await
        })
    }
}

impl FaultyLeader {
    fn below(&self, bound: u64) -> u64 {
        self.runtime.random_below(bound)
    }

    /// An offset near `from`, or an arbitrary one.
    fn offset(&self, from: i64) -> i64 {
        let near = from.saturating_add(self.below(20) as i64);
        match self.below(12) {
            0 => -1,
            1 => i64::MIN,
            2 => i64::MAX,
            3 => (1 << 62) - self.below(3) as i64,
            4 => near.saturating_add(3_000_000_000),
            5..7 => 0,
            7..9 => near.saturating_sub(20).max(0),
            _ => near,
        }
    }

    fn epoch(&self, current: i32) -> i32 {
        match self.below(8) {
            0 => -1,
            1 => i32::MAX,
            2 => i32::MIN,
            3 => current.wrapping_add(1),
            4 => current.wrapping_sub(1),
            _ => current,
        }
    }

    fn error_code(&self) -> i16 {
        match self.below(12) {
            0 => self.below(200) as i16 - 50,
            // the only code that makes a follower change its log
            1 => ErrorCode::OffsetOutOfRange.code(),
            _ => 0,
        }
    }

    fn answer(&self, fetch: &FetchRequest) -> FetchResponse {
        let topic =
            |topic: &milena_wire::messages::fetch_request::FetchTopic| FetchableTopicResponse {
                topic: topic.topic.clone(),
                topic_id: topic.topic_id,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|asked| self.partition(asked))
                    .collect(),
                ..Default::default()
            };

        let error_code = if self.below(20) == 0 {
            self.below(200) as i16 - 50
        } else {
            0
        };
        FetchResponse {
            error_code,
            responses: fetch.topics.iter().map(topic).collect(),
            ..Default::default()
        }
    }

    fn partition(&self, asked: &FetchPartition) -> PartitionData {
        let from = asked.fetch_offset;
        let epoch = asked.current_leader_epoch;
        let diverging_epoch = match self.below(6) {
            0 => EpochEndOffset {
                epoch: self.epoch(epoch),
                end_offset: self.offset(from),
                ..Default::default()
            },
            _ => EpochEndOffset::default(),
        };

        PartitionData {
            partition_index: asked.partition,
            error_code: self.error_code(),
            high_watermark: self.offset(from),
            last_stable_offset: self.offset(from),
            log_start_offset: self.offset(from),
            diverging_epoch,
            records: Some(Records::from(self.records(from, epoch))),
            ..Default::default()
        }
    }

    fn records(&self, from: i64, epoch: i32) -> Bytes {
        let mut bytes = Vec::new();
        let mut base = if self.below(2) == 0 {
            from
        } else {
            self.offset(from)
        };

        for _ in 0..self.below(4) {
            let mut batch =
                BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(self.epoch(epoch)));
            if self.below(3) == 0 {
                let sequence = Sequence(self.below(1 << 31) as i32);
                batch =
                    batch.producer(ProducerId(self.below(3) as i64), ProducerEpoch(0), sequence);
            }

            let count = 1 + self.below(5);
            for _ in 0..count {
                batch.append(Timestamp(self.offset(1_000)), None, Some(b"a lie"), &[]);
            }

            // the checksum does not cover the offset
            let at = bytes.len();
            bytes.extend_from_slice(&batch.build(Offset::ZERO));
            bytes[at..at + size_of::<i64>()].copy_from_slice(&base.to_be_bytes());
            base = if self.below(3) == 0 {
                self.offset(base)
            } else {
                base.wrapping_add(count as i64)
            };
        }

        if !bytes.is_empty() && self.below(3) == 0 {
            let at = self.below(bytes.len() as u64) as usize;
            bytes[at] ^= 1 << self.below(8);
        }

        if self.below(5) == 0 {
            bytes.truncate(self.below(bytes.len() as u64 + 1) as usize);
        }

        bytes.into()
    }

    fn bounds(&self, asked: &ListOffsetsRequest) -> ListOffsetsResponse {
        let topics = asked.topics.iter().map(|topic| ListOffsetsTopicResponse {
            name: topic.name.clone(),
            partitions: topic
                .partitions
                .iter()
                .map(|partition| ListOffsetsPartitionResponse {
                    partition_index: partition.partition_index,
                    offset: self.offset(50),
                    leader_epoch: self.epoch(partition.current_leader_epoch),
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        });

        ListOffsetsResponse {
            topics: topics.collect(),
            ..Default::default()
        }
    }
}

#[test]
fn random_answers_of_a_leader_do_not_harm_other_partitions() {
    let marks = [
        "what a leader sent could not be appended",
        "a follower cut its log",
        "a follower restarted its log at its leader's start",
    ];

    sweep(10, "", &marks, follow_faulty_leader);
}

async fn follow_faulty_leader(operator: &Operator) {
    let listeners = format!("advertised.listeners=PLAINTEXT://:9092,BROKERS://:{FAULTY_PORT}");
    for broker in &operator.brokers {
        broker.add_properties(&listeners);
        broker.kill(Duration::ZERO);
    }
    operator.sleep_ms(FAILOVER_MS).await;

    let mut leaders = Vec::new();
    let mut servers = Vec::new();
    for broker in &operator.brokers {
        let runtime = broker.node.runtime().unwrap();
        let leader = Arc::new(FaultyLeader {
            honest: BrokerService(broker.broker().unwrap()),
            runtime: runtime.clone(),
            is_faulty: AtomicBool::new(false),
        });
        leaders.push(leader.clone());

        let host = broker.node.name();
        let listener = runtime.network.listen(&host, FAULTY_PORT).await.unwrap();
        let server = milena_rpc::serve(&runtime, "BROKERS", listener, leader, Limits::default());
        servers.push(server);
    }

    operator.create_topic().await;
    for partition in 0..PARTITIONS {
        operator.write(partition, 20, 5).await;
    }

    // The followers will have batches that no leader has appended, with gaps, and a false log start.
    let judge = operator.run.judge();
    judge.suspend(&["log-state", "retained", "witness-overclaims"]);
    let faulty = &operator.brokers[0];
    for index in 0..PARTITIONS {
        if operator.partition(index).leader == Some(faulty.node_id()) {
            judge.distrust_partition(operator.partition_id(index));
        }
    }
    leaders[0].is_faulty.store(true, Ordering::Relaxed);
    operator.sleep_ms(20_000).await;

    // without the faulty leader, the other brokers serve their partitions
    faulty.take_down();
    operator.sleep_ms(FAILOVER_MS).await;
    for index in 0..PARTITIONS {
        if operator.partition(index).replicas[0] != faulty.node_id() {
            operator.write(index, 5, 5).await;
        }
    }
}
