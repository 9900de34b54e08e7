//! The tasks of the producer. The main task runs the core: it expires batches, requests missing
//! metadata and the producer id, and drains the requests to send. Each broker has two more tasks,
//! one that sends requests in order and one that receives the responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_probe::always;
use milena_rpc::{Pending, RpcClient, RpcError};
use milena_runtime::sync::mpsc;
use milena_types::{
    ErrorCode, Instant, NodeId, PartitionIndex, ProducerEpoch, ProducerId, TopicId, TopicName,
    TopicPartition,
};
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use milena_wire::{Records, Str};

use super::batch::encode;
use super::core::{Answer, Core, Outgoing, UNKNOWN};
use super::{Inner, Status};
use crate::client::Question;
use crate::error::{is_forbidden, is_stale_metadata};
use crate::metadata::Leader;
use crate::{Acks, ClientError, ProduceError};

/// The maximum number of rejected records in an error message.
const MAX_RECORD_ERRORS: usize = 3;

/// The last version of Produce that identifies topics by name.
const LAST_WITH_NAMES: i16 = 12;

/// A request and the ids of its topics.
struct Ready {
    outgoing: Outgoing,
    topic_ids: BTreeMap<TopicName, TopicId>,
}

/// A request that waits for its response.
struct Sent {
    ready: Ready,
    pending: Pending<ProduceRequest>,
}

/// Why a request has ended without a response.
struct Failure {
    message: String,
    /// Whether its batches may have been appended.
    ambiguous: bool,
}

impl Failure {
    fn unsent(error: impl ToString) -> Failure {
        Failure {
            message: error.to_string(),
            ambiguous: false,
        }
    }

    fn of_sending(error: RpcError) -> Failure {
        Failure {
            message: error.to_string(),
            ambiguous: !error.is_unsent(),
        }
    }
}

pub(super) async fn run(inner: Arc<Inner>) {
    let mut brokers: BTreeMap<NodeId, mpsc::Sender<Ready>> = BTreeMap::new();
    loop {
        let now = inner.client.runtime.clock.now();
        let expired = inner.core.with(|core| core.expire(now)).await;
        if !expired.is_empty() {
            inner.complete(expired);
        }

        if inner.core.with(Core::ask_identity).await {
            spawn(&inner, "producer-id", request_producer_id(inner.clone()));
        }

        let waiting: Vec<TopicPartition> = inner
            .core
            .with(|core| core.waiting().cloned().collect())
            .await;

        let (leaders, outdated) = inner.client.known_leaders(&waiting).await;
        if !outdated.is_empty() && inner.status.with(Status::begin_refresh).await {
            spawn(
                &inner,
                "producer-metadata",
                refresh(inner.clone(), outdated),
            );
        }

        let node = |partition: &TopicPartition| leaders.get(partition).map(|leader| leader.node);
        for outgoing in inner.core.with(|core| core.drain(now, node)).await {
            let topic_ids = topic_ids(&outgoing, &leaders);
            let broker = brokers
                .entry(outgoing.node)
                .or_insert_with(|| start_broker_tasks(&inner, outgoing.node));
            let sent = broker
                .send(Ready {
                    outgoing,
                    topic_ids,
                })
                .await;
            always!(
                sent.is_ok(),
                "the sending task lives as long as its channel"
            );
        }

        // `closed` is checked first, so that records that were queued before the close are still
        // sent.
        if inner.status.with(|status| status.closed).await
            && inner.core.with(Core::end_if_idle).await
        {
            break;
        }

        wait(&inner, now).await;
    }

    inner.status.with(|status| status.finished = true).await;
    inner.ended.raise();
}

fn spawn(inner: &Arc<Inner>, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
    inner
        .client
        .runtime
        .spawn(inner.client.config.lane, name, task);
}

async fn wait(inner: &Inner, now: Instant) {
    match inner.core.with(|core| core.next_deadline(now)).await {
        None => inner.changed.notified().await,
        Some(deadline) => milena_runtime::select! {
            () = inner.changed.notified() => {}
            () = inner.client.runtime.sleep_until(deadline) => {}
        },
    }
}

fn topic_ids(
    outgoing: &Outgoing,
    leaders: &BTreeMap<TopicPartition, Leader>,
) -> BTreeMap<TopicName, TopicId> {
    let mut ids = BTreeMap::new();
    for batch in &outgoing.batches {
        let leader = leaders.get(&batch.partition);
        let id = leader.map_or(TopicId::ZERO, |leader| leader.topic_id);
        ids.insert(batch.partition.topic.clone(), id);
    }
    ids
}

/// Requests the metadata of `topics`, at most once per retry backoff.
async fn refresh(inner: Arc<Inner>, topics: BTreeSet<TopicName>) {
    let topics: Vec<TopicName> = topics.into_iter().collect();
    let has_named_partitions = inner
        .status
        .with(|status| status.has_named_partitions)
        .await;
    let create = has_named_partitions && inner.client.config.allow_auto_create_topics;

    match inner.client.ask_metadata(Some(&topics), create).await {
        Ok((_, errors)) => {
            for (topic, code) in &errors {
                if is_forbidden(*code) {
                    let error =
                        ClientError::api(format!("asking about topic {topic}"), code.code());
                    deny_queued(&inner, topic, &error).await;
                }
            }

            if has_named_partitions {
                refuse_missing_partitions(&inner, &topics, &errors).await;
            }
        }
        Err(error) if error.is_denied() => {
            for topic in &topics {
                deny_queued(&inner, topic, &error).await;
            }
        }
        Err(error) => tracing::debug!("metadata of {topics:?}: {error}"),
    }

    inner.changed.notify_one();
    inner.client.runtime.sleep(inner.config.retry_backoff).await;
    inner.status.with(|status| status.refreshing = false).await;
    inner.changed.notify_one();
}

async fn deny_queued(inner: &Inner, topic: &TopicName, denial: &ClientError) {
    let failed = inner
        .core
        .with(|core| core.deny_queued(topic, denial))
        .await;
    inner.complete(failed);
}

/// Fails the records that wait for a partition that does not exist. `requested` and `errors` belong
/// to the newest answer to Metadata.
async fn refuse_missing_partitions(
    inner: &Inner,
    requested: &[TopicName],
    errors: &BTreeMap<TopicName, ErrorCode>,
) {
    let waiting: Vec<TopicPartition> = inner
        .core
        .with(|core| core.waiting().cloned().collect())
        .await;

    let mut missing = Vec::new();
    for partition in waiting {
        let is_missing = match errors.get(&partition.topic) {
            Some(code) => *code == ErrorCode::UnknownTopicOrPartition,
            // The answer says nothing about a topic that began to wait after the request.
            None if requested.binary_search(&partition.topic).is_err() => false,
            None => inner.client.lacks_partition(&partition),
        };
        if is_missing {
            missing.push(partition);
        }
    }

    let now = inner.client.runtime.clock.now();
    let overdue = inner
        .status
        .with(|status| status.missing.observe(missing, now))
        .await;
    for partition in overdue {
        let topic = &partition.topic;
        let message = match inner.client.partitions(topic).await.len() {
            0 => format!("topic {topic} does not exist"),
            count => format!(
                "topic {topic} has no partition {}; its last is {}",
                partition.partition,
                count - 1
            ),
        };

        let failed = inner
            .core
            .with(|core| core.refuse_missing(&partition, &message))
            .await;
        inner.complete(failed);
    }
}

/// Requests a producer id (KIP-98) until it gets one or the error is permanent.
async fn request_producer_id(inner: Arc<Inner>) {
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        producer_id: -1,
        producer_epoch: -1,
        ..InitProducerIdRequest::default()
    };

    loop {
        let attempt = async {
            let reply = inner
                .client
                .connection_to_ask(Question::ProducerId)
                .await?
                .call(&request)
                .await?;

            match reply.error_code {
                0 => Ok((
                    ProducerId(reply.producer_id),
                    ProducerEpoch(reply.producer_epoch),
                )),
                // The code names the cluster, although Write on any topic is enough.
                code if code == ErrorCode::ClusterAuthorizationFailed.code() => {
                    Err(ClientError::Api {
                        what: "asking for a producer id".to_owned(),
                        code: ErrorCode::ClusterAuthorizationFailed,
                        message: Some("the ACLs let the user write to no topic".to_owned()),
                    })
                }
                code => Err(ClientError::api("asking for a producer id", code)),
            }
        };

        match attempt.await {
            Ok(identity) => {
                inner
                    .core
                    .with(|core| core.identified(Some(identity)))
                    .await;
                return inner.changed.notify_one();
            }
            Err(error) if error.is_retriable() => {
                if inner.status.with(|status| status.closed).await
                    && inner.core.with(Core::end_if_idle).await
                {
                    return;
                }
                inner.client.runtime.sleep(inner.config.retry_backoff).await;
            }
            Err(error) => {
                let error = ProduceError::NoIdentity(error.to_string());
                let failed = inner
                    .core
                    .with(|core| {
                        core.identified(None);
                        core.fail_queued(&error)
                    })
                    .await;
                return inner.complete(failed);
            }
        }
    }
}

fn start_broker_tasks(inner: &Arc<Inner>, node: NodeId) -> mpsc::Sender<Ready> {
    let (ready, to_send) = mpsc::channel(inner.config.max_in_flight);
    let (sent, to_receive) = mpsc::channel(inner.config.max_in_flight);
    spawn(
        inner,
        "producer-send",
        send_all(inner.clone(), node, to_send, sent),
    );
    spawn(
        inner,
        "producer-receive",
        receive_all(inner.clone(), to_receive),
    );
    ready
}

async fn send_all(
    inner: Arc<Inner>,
    node: NodeId,
    mut to_send: mpsc::Receiver<Ready>,
    sent: mpsc::Sender<Sent>,
) {
    while let Some(ready) = to_send.recv().await {
        let connection = match inner.client.connection(node).await {
            Ok(connection) => connection,
            Err(error) => {
                request_failed(&inner, ready, Failure::unsent(error)).await;
                continue;
            }
        };

        match send(&inner, &connection, &ready).await {
            Ok(Some(pending)) => {
                let handed = sent.send(Sent { ready, pending }).await;
                always!(
                    handed.is_ok(),
                    "the receiving task outlives the sending one"
                );
            }
            Ok(None) => {}
            Err(failure) => {
                drop(connection);
                request_failed(&inner, ready, failure).await;
            }
        }
    }
}

/// Sends a request, and returns its pending response. With `acks=0` there is none, and its records
/// count as delivered.
async fn send(
    inner: &Inner,
    connection: &RpcClient,
    ready: &Ready,
) -> Result<Option<Pending<ProduceRequest>>, Failure> {
    let mut newest = match &inner.transaction {
        Some(transaction) => transaction.newest_produce,
        None => i16::MAX,
    };
    if ready.topic_ids.values().any(|id| id.is_zero()) {
        newest = newest.min(LAST_WITH_NAMES);
    }
    let version = connection
        .versions()
        .pick_up_to::<ProduceRequest>(newest)
        .map_err(Failure::unsent)?;

    let request = to_wire(inner, ready);
    if inner.config.acks != Acks::None {
        let pending = connection.start(version, &request).await;
        return pending.map(Some).map_err(Failure::of_sending);
    }

    connection
        .send(version, &request)
        .await
        .map_err(Failure::of_sending)?;

    let mut answers = BTreeMap::new();
    for batch in &ready.outgoing.batches {
        let success = Answer {
            code: ErrorCode::None,
            message: None,
            base_offset: UNKNOWN,
            append_time: UNKNOWN,
        };
        answers.insert(batch.partition.clone(), success);
    }
    request_answered(inner, ready.outgoing.request, &answers).await;
    Ok(None)
}

fn to_wire(inner: &Inner, ready: &Ready) -> ProduceRequest {
    let mut topics: BTreeMap<&TopicName, Vec<PartitionProduceData>> = BTreeMap::new();
    for batch in &ready.outgoing.batches {
        let bytes = encode(
            &batch.records,
            batch.stamp,
            inner.config.compression,
            inner.transaction.is_some(),
        );
        let data = PartitionProduceData {
            index: batch.partition.partition.get(),
            records: Some(Records::from(bytes)),
            ..Default::default()
        };
        topics.entry(&batch.partition.topic).or_default().push(data);
    }

    let topics = topics
        .into_iter()
        .map(|(name, partition_data)| TopicProduceData {
            name: Str::from(name),
            topic_id: ready.topic_ids[name],
            partition_data,
            ..TopicProduceData::default()
        });

    ProduceRequest {
        transactional_id: inner
            .transaction
            .as_ref()
            .map(|transaction| transaction.id.clone()),
        acks: inner.config.acks.to_wire(),
        timeout_ms: i32::try_from(inner.config.request_timeout.as_millis()).unwrap_or(i32::MAX),
        topic_data: topics.collect(),
        ..ProduceRequest::default()
    }
}

async fn receive_all(inner: Arc<Inner>, mut to_receive: mpsc::Receiver<Sent>) {
    while let Some(Sent { ready, pending }) = to_receive.recv().await {
        match pending.await {
            Ok(reply) => {
                let answers = answers(&ready, &reply);
                for (partition, answer) in &answers {
                    note_stale_metadata(&inner, &partition.topic, ready.outgoing.node, answer.code)
                        .await;
                }
                request_answered(&inner, ready.outgoing.request, &answers).await;
            }
            Err(error) => {
                let failure = Failure {
                    message: error.to_string(),
                    ambiguous: true,
                };
                request_failed(&inner, ready, failure).await;
            }
        }
    }
}

/// Tells the client what the answer `code` of `leader` says about the metadata of `topic`.
async fn note_stale_metadata(inner: &Inner, topic: &TopicName, leader: NodeId, code: ErrorCode) {
    match code {
        // The topic may have been made again, with another number of partitions.
        ErrorCode::UnknownTopicId
        | ErrorCode::InconsistentTopicId
        | ErrorCode::UnknownTopicOrPartition => inner.client.mark_stale(topic).await,
        code if is_stale_metadata(code) => inner.client.doubt_leader(topic, leader).await,
        _ => {}
    }
}

fn answers(ready: &Ready, reply: &ProduceResponse) -> BTreeMap<TopicPartition, Answer> {
    let mut answers = BTreeMap::new();
    for topic in &reply.responses {
        let requested = ready.topic_ids.iter().find(|(name, id)| {
            if topic.topic_id.is_zero() {
                topic.name == name.as_str()
            } else {
                **id == topic.topic_id
            }
        });
        let Some((name, _)) = requested else {
            continue;
        };

        for partition in &topic.partition_responses {
            let topic_partition = TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(partition.index),
            };

            let answer = Answer {
                code: ErrorCode::from_wire(partition.error_code)
                    .unwrap_or(ErrorCode::UnknownServerError),
                message: explanation(partition),
                base_offset: partition.base_offset,
                append_time: partition.log_append_time_ms,
            };
            answers.insert(topic_partition, answer);
        }
    }

    answers
}

/// The broker's error message, with the first rejected records (KIP-467).
fn explanation(partition: &PartitionProduceResponse) -> Option<String> {
    let mut parts: Vec<String> = partition
        .error_message
        .iter()
        .map(|text| text.to_string())
        .collect();

    for error in partition.record_errors.iter().take(MAX_RECORD_ERRORS) {
        let reason = error
            .batch_index_error_message
            .as_deref()
            .unwrap_or("refused");
        let record = format!("record {}: {reason}", error.batch_index);

        // The broker's message may quote this error already.
        if !parts.iter().any(|text| text.contains(&record)) {
            parts.push(record);
        }
    }

    (!parts.is_empty()).then(|| parts.join("; "))
}

async fn request_answered(inner: &Inner, request: u64, answers: &BTreeMap<TopicPartition, Answer>) {
    let now = inner.client.runtime.clock.now();
    let done = inner
        .core
        .with(|core| core.answered(request, answers, now))
        .await;
    inner.complete(done);
}

async fn request_failed(inner: &Inner, ready: Ready, failure: Failure) {
    for topic in ready.topic_ids.keys() {
        inner.client.doubt_leader(topic, ready.outgoing.node).await;
    }

    let now = inner.client.runtime.clock.now();
    let error = ProduceError::Disconnected(failure.message);
    let done = inner
        .core
        .with(|core| core.lost(ready.outgoing.request, &error, failure.ambiguous, now))
        .await;
    inner.complete(done);
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::produce_response::BatchIndexAndErrorMessage;

    use super::*;

    #[test]
    fn an_error_lists_the_first_rejected_records_once() {
        let record = |batch_index, reason: Option<&'static str>| BatchIndexAndErrorMessage {
            batch_index,
            batch_index_error_message: reason.map(Str::from),
            ..Default::default()
        };
        let mut partition = PartitionProduceResponse::default();
        assert_eq!(explanation(&partition), None);
        partition.record_errors = vec![record(4, Some("no key")), record(9, None)];
        assert_eq!(
            explanation(&partition).unwrap(),
            "record 4: no key; record 9: refused"
        );
        partition.error_message = Some(Str::from(
            "four are wrong, the first of them record 4: no key",
        ));
        partition
            .record_errors
            .extend([record(10, Some("late")), record(11, Some("late"))]);
        assert_eq!(
            explanation(&partition).unwrap(),
            "four are wrong, the first of them record 4: no key; record 9: refused; record 10: late"
        );
    }
}
