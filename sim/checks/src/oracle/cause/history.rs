//! Constructed traffic for tests of the causes of errors: one producer, one partition, one broker.

use std::sync::Arc;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_metadata::Image;
use milena_types::{
    ErrorCode, NodeId, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp, Uuid,
};
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::partition_record::PartitionRecord;
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::messages::produce_response::{
    PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};
use milena_wire::messages::topic_record::TopicRecord;
use milena_wire::metadata_record::MetadataRecord;
use milena_wire::{Records, Request, encode};

use crate::observation::{Call, Observation, Reply};
use crate::oracle::history::fires_in;
use crate::plan::Plan;

pub(crate) const OK: ErrorCode = ErrorCode::None;
pub(super) const TOPIC: &str = "t0";

const ID: &str = "x";
const PRODUCER: i64 = 7;

/// Requests that are each answered before the next one is sent.
#[derive(Default)]
pub(crate) struct Wire {
    history: Vec<Observation>,
}

impl Wire {
    /// The oracles that it breaks.
    pub(crate) fn fires(self) -> Vec<&'static str> {
        let plan: Plan = "milena-plan form=2\nworld seed=0\ntopic".parse().unwrap();
        fires_in(&plan, &self.history)
    }

    /// The last response.
    pub(crate) fn reply(&self) -> Reply {
        match self.history.last() {
            Some(Observation::Answered(reply)) => reply.clone(),
            _ => panic!("it has no response"),
        }
    }

    pub(crate) fn into_history(self) -> Vec<Observation> {
        self.history
    }

    pub(super) fn end(self, code: ErrorCode) -> Wire {
        let request = EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: PRODUCER,
            ..Default::default()
        };
        self.exchange(5, &request, &Default::default(), code)
    }

    /// A record of an idempotent producer. Its offset is its sequence.
    pub(crate) fn produce(self, sequence: i32, code: ErrorCode) -> Wire {
        let mut batch = BatchBuilder::new(Compression::None).producer(
            ProducerId(PRODUCER),
            ProducerEpoch(0),
            Sequence(sequence),
        );
        batch.append(Timestamp(0), None, None, &[]);

        let request = ProduceRequest {
            acks: -1,
            topic_data: vec![TopicProduceData {
                name: TOPIC.into(),
                partition_data: vec![PartitionProduceData {
                    records: Some(Records::from(batch.build(Offset::ZERO))),
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = ProduceResponse {
            responses: vec![TopicProduceResponse {
                name: TOPIC.into(),
                partition_responses: vec![PartitionProduceResponse {
                    error_code: code.code(),
                    base_offset: i64::from(sequence),
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        self.exchange(11, &request, &response, code)
    }

    pub(super) fn create(self, name: &'static str, code: ErrorCode) -> Wire {
        let request = CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: name.into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        self.exchange(7, &request, &Default::default(), code)
    }

    pub(crate) fn exchange<R: Request>(
        mut self,
        version: i16,
        request: &R,
        response: &R::Response,
        code: ErrorCode,
    ) -> Wire {
        let number = self.history.len() as u64;
        let call = Arc::new(Call {
            number,
            at: Duration::ZERO,
            connection: 0,
            client_id: "test".into(),
            broker: NodeId(1),
            api: R::KEY,
            version,
            body: encode(request, version).unwrap(),
            has_deposed_leader: false,
        });
        let reply = Reply {
            number: number + 1,
            at: Duration::ZERO,
            call: call.clone(),
            body: encode(response, version).unwrap(),
            errors: code.is_error().then_some(code).into_iter().collect(),
            metadata: Some(Arc::new(metadata())),
            is_steady: true,
        };

        self.history.push(Observation::Asked(call));
        self.history.push(Observation::Answered(reply));
        self
    }
}

fn metadata() -> Image {
    let topic_id = Uuid::from_entropy(1, 1);
    let topic = TopicRecord {
        name: TOPIC.into(),
        topic_id,
        ..Default::default()
    };
    let partition = PartitionRecord {
        partition_id: 0,
        topic_id,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        leader_epoch: 0,
        partition_epoch: 0,
        ..Default::default()
    };

    let mut image = Image::new();
    image.apply(&MetadataRecord::Topic(topic), Offset(0));
    image.apply(&MetadataRecord::Partition(partition), Offset(1));
    image
}
