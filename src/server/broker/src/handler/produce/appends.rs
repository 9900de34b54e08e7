//! Appends the validated records of one request, several partitions at a time, and collects the
//! answers in the order of the request.

use std::sync::Arc;

use futures_util::future::join_all;
use milena_batch::Batch;
use milena_replica::Acks;
use milena_rpc::Request;
use milena_wire::Str;
use milena_wire::messages::produce_request::TopicProduceData;
use milena_wire::messages::produce_response::{
    PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};

use super::answer::{self, MessageBudget};
use super::{Pending, note_refusal};
use crate::partition::Partition;
use crate::partition::append::{APPENDS_AT_ONCE, Appended};
use crate::partition::refused::Refused;
use crate::partition::verifications::Verification;

/// The most answers for which a list gets memory in advance. Duplicates in a request get no answer.
const RESERVED_MAX: usize = 64;

/// Records wait for others only up to this size. Recompression may have made them larger than the
/// request, which alone counts against the limit on memory.
const WAITING_BYTES_MAX: usize = 1 << 20;

/// Records that may be appended to their partition.
pub(super) struct Validated {
    pub partition: Arc<Partition>,
    pub batches: Vec<Batch>,
    /// Their size in the request.
    pub bytes: usize,
    pub acks: Acks,
    pub verification: Option<Verification>,
}

/// How the append to one partition has ended.
struct Outcome {
    /// The indexes of its answer in the response.
    place: (usize, usize),
    partition: Arc<Partition>,
    result: Result<Appended, Refused>,
}

/// The appends of one request.
pub(super) struct Appends<'a> {
    request: &'a Request,
    response: ProduceResponse,
    messages: MessageBudget,
    /// Records that are not appended yet, with the indexes of their answer in the response.
    waiting: Vec<((usize, usize), Validated)>,
    waiting_bytes: usize,
    pending: Vec<Pending>,
}

impl<'a> Appends<'a> {
    pub(super) fn new(request: &'a Request, topics: usize) -> Appends<'a> {
        Appends {
            request,
            response: ProduceResponse {
                responses: Vec::with_capacity(topics.min(RESERVED_MAX)),
                ..Default::default()
            },
            messages: MessageBudget::new(),
            waiting: Vec::new(),
            waiting_bytes: 0,
            pending: Vec::new(),
        }
    }

    /// The following partitions belong to `topic`.
    pub(super) fn begin_topic(&mut self, topic: &TopicProduceData) {
        self.response.responses.push(TopicProduceResponse {
            // copied, so that the memory of the request is freed before the reply waits
            name: Str::copy_from(&topic.name),
            topic_id: topic.topic_id,
            partition_responses: Vec::with_capacity(topic.partition_data.len().min(RESERVED_MAX)),
            ..Default::default()
        });
    }

    /// A topic without partitions gets no answer.
    pub(super) fn end_topic(&mut self) {
        let topics = &mut self.response.responses;
        topics.pop_if(|topic| topic.partition_responses.is_empty());
    }

    pub(super) fn reject(&mut self, index: i32, refused: &Refused) {
        let answer = answer::rejected(index, refused, &mut self.messages);
        self.push_answer(answer);
    }

    /// Appends `records`, now or with later ones. Nothing follows if it `is_last` in the request.
    pub(super) async fn add(&mut self, records: Validated, is_last: bool) {
        let place = self.push_answer(PartitionProduceResponse::default());

        // Most requests have one partition, which needs no lists.
        if is_last && self.waiting.is_empty() {
            let outcome = append(place, records, self.request).await;
            return self.note(outcome);
        }

        for batch in &records.batches {
            self.waiting_bytes += batch.bytes.len();
        }
        self.waiting.push((place, records));

        if self.waiting.len() == APPENDS_AT_ONCE || self.waiting_bytes >= WAITING_BYTES_MAX {
            self.append_waiting().await;
        }
    }

    /// Returns the response, and the partitions whose acknowledgement is pending.
    pub(super) async fn finish(mut self) -> (ProduceResponse, Vec<Pending>) {
        self.append_waiting().await;
        (self.response, self.pending)
    }

    fn push_answer(&mut self, answer: PartitionProduceResponse) -> (usize, usize) {
        let topic = self.response.responses.len() - 1;
        let answers = &mut self.response.responses[topic].partition_responses;
        answers.push(answer);
        (topic, answers.len() - 1)
    }

    async fn append_waiting(&mut self) {
        let mut appends = Vec::with_capacity(self.waiting.len());
        for (place, records) in self.waiting.drain(..) {
            appends.push(append(place, records, self.request));
        }
        self.waiting_bytes = 0;

        for outcome in join_all(appends).await {
            self.note(outcome);
        }
    }

    fn note(
        &mut self,
        Outcome {
            place,
            partition,
            result,
        }: Outcome,
    ) {
        let index = partition.id.partition.get();
        let answer = match result {
            Err(refused) => answer::rejected(index, &refused, &mut self.messages),
            Ok(appended) => {
                self.pending.push(Pending {
                    place,
                    partition,
                    wait: appended.wait,
                });
                answer::appended(index, &appended)
            }
        };

        let (topic, position) = place;
        self.response.responses[topic].partition_responses[position] = answer;
    }
}

async fn append(place: (usize, usize), records: Validated, request: &Request) -> Outcome {
    let partition = records.partition;
    let appended = partition
        .append(
            records.batches,
            records.acks,
            records.verification,
            Some(request),
        )
        .await;
    let result = match appended {
        Ok(appended) => Ok(appended),
        Err(refused) => Err(note_refusal(&partition, refused, records.bytes).await),
    };

    Outcome {
        place,
        partition,
        result,
    }
}
