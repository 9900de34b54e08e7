//! Produce: validates and appends the records, and answers once they are acknowledged as the
//! request asks.
//!
//! The next produce of the same connection starts when all partitions have appended or rejected
//! their records, so that it follows this one in the log.

pub(super) mod answer;
mod appends;
mod duplicates;
mod transactions;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, check_form};
use milena_metadata::Topic;
use milena_probe::{always, sometimes};
use milena_replica::{AckWait, Acknowledgement, Acks, UnknownAcks};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_tiering::METADATA_TOPIC;
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, Instant, PartitionIndex};
use milena_wire::messages::produce_request::{PartitionProduceData, ProduceRequest};
use milena_wire::messages::produce_response::ProduceResponse;
use milena_wire::{Records, TOPIC_IDS_SINCE};

use crate::broker::Broker;
use crate::fetch::purgatory::Expired;
use crate::handler::leader_hints;
use crate::partition::Partition;
use crate::partition::refusal::Refusal;
use crate::partition::refused::Refused;
use crate::partition::traffic::Count;
use crate::partition::verifications::Verification;
use crate::snapshot::Snapshot;
use crate::tier::own_topics::may_write_metadata;
use crate::work_budget::WorkBudget;
use appends::{Appends, Validated};
use duplicates::superseded;
use transactions::{Verified, check_transactional_id, verify};

/// The most topics and partitions in one request, which is more than any broker leads. Each takes
/// at least 4 bytes in the request and 200 in the response.
const PARTITIONS_MAX: usize = 100_000;

/// How long a request waits for the disk of this broker, whatever its timeout. No client waits longer
/// by default.
const OWN_SYNC_WAIT_MAX: Duration = Duration::from_secs(300);

/// The first version that allows zstd (KIP-110).
const ZSTD_SINCE: i16 = 7;

/// The client id that can write to internal topics, as in Kafka.
const ADMIN_CLIENT: &str = "__admin_client";

/// How records are appended.
struct AppendRules<'a> {
    request: &'a Request,
    acks: Result<Acks, UnknownAcks>,
    /// Whether the request has a transactional id.
    has_transaction: bool,
    /// Permits the first batch of a transaction.
    verification: Option<Verification>,
}

/// A partition whose acknowledgement is pending.
struct Pending {
    /// The indexes of its topic and its partition in the response.
    place: (usize, usize),
    partition: Arc<Partition>,
    wait: AckWait,
}

/// Appends and answers.
pub async fn handle(
    broker: &Arc<Broker>,
    access: &Access,
    request: Request,
    mut produce: ProduceRequest,
) -> ReplyFuture {
    if let Err(reason) = check_size(&produce) {
        return Reply::Close { reason }.ready();
    }

    let timeout = timeout_of(&produce);
    let acks = Acks::try_from(produce.acks);
    let (mut response, pending) = match check_transactional_id(access, &mut produce) {
        Ok(()) => append_all(broker, access, produce, &request).await,
        Err(code) => (answer::all_rejected(&produce, code), Vec::new()),
    };
    if acks == Ok(Acks::None) {
        return unacknowledged(&response).ready();
    }

    let appended_at = broker.runtime.clock.now();
    let metadata = broker.metadata_of_core.here().clone();
    let ticket = request.ticket();
    let connection = request.connection;
    Box::pin(async move {
        await_acknowledgements(pending, appended_at, timeout, &mut response).await;
        if leader_hints::are_needed(&response) {
            let snapshot = metadata.0.snapshot().await;
            leader_hints::of_produce(
                &snapshot,
                &connection.listener,
                ticket.version,
                &mut response,
            );
        }

        Reply::of(ticket, &response)
    })
}

/// Appends to all partitions. Returns the response, and the partitions whose acknowledgement is
/// pending.
async fn append_all(
    broker: &Arc<Broker>,
    access: &Access,
    produce: ProduceRequest,
    request: &Request,
) -> (ProduceResponse, Vec<Pending>) {
    let version = request.version;
    let client_id = request.client_id.as_deref();
    let acks = Acks::try_from(produce.acks);
    let snapshot = broker.metadata.snapshot_of_core().await;
    let has_transaction = produce.transactional_id.is_some();
    let mut verified = if has_transaction {
        // Boxed, so that the future of every other produce is small.
        Box::pin(verify(broker, access, &snapshot, &produce, version)).await
    } else {
        Verified::new()
    };
    let superseded = superseded(&produce.topic_data);
    let mut superseded = superseded.iter().peekable();

    let topics = produce.topic_data.len();
    let mut appends = Appends::new(request, topics);
    let mut budget = WorkBudget::new();

    for (topic_position, topic) in (0..).zip(produce.topic_data) {
        appends.begin_topic(&topic);
        let allowed = if version >= TOPIC_IDS_SINCE {
            snapshot.allowed_topic_of_id(access, Operation::Write, topic.topic_id)
        } else {
            snapshot.allowed_topic_named(access, Operation::Write, &topic.name)
        };

        let reserved = allowed
            .ok()
            .filter(|topic| is_reserved(topic, access, client_id));

        for (position, data) in (0..).zip(&topic.partition_data) {
            let place = (topic_position, position);
            let is_superseded = superseded.next_if_eq(&&place).is_some();
            if is_superseded {
                sometimes!("a request named a partition twice");
                continue;
            }

            budget.next_partition(&broker.runtime).await;

            // Only a batch that opens a transaction in its partition has a verdict.
            let verdict = verified.remove(&(topic_position as usize, position as usize));
            let validated = match verdict.transpose() {
                Err(refused) => Err(refused),
                // Invalid `acks` are reported first, by `validate`.
                Ok(_) if acks.is_ok() && reserved.is_some_and(|topic| has(topic, data.index)) => {
                    Err(Refusal::InternalTopic.into())
                }
                Ok(verification) => {
                    let rules = AppendRules {
                        request,
                        acks,
                        has_transaction,
                        verification,
                    };
                    validate(broker, &snapshot, allowed, data, rules, &mut budget).await
                }
            };

            let is_last = topic_position as usize + 1 == topics
                && position as usize + 1 == topic.partition_data.len();
            match validated {
                Ok(validated) => appends.add(validated, is_last).await,
                Err(refused) => appends.reject(data.index, &refused),
            }
        }
        appends.end_topic();
    }

    always!(
        superseded.next().is_none(),
        "all superseded partitions are skipped"
    );
    appends.finish().await
}

/// Whether `topic` is one of the brokers' own, to which this client may not write.
fn is_reserved(topic: &Topic, access: &Access, client_id: Option<&str>) -> bool {
    match topic.name.as_str() {
        METADATA_TOPIC => !may_write_metadata(access, client_id),
        name => is_internal(name) && client_id != Some(ADMIN_CLIENT),
    }
}

fn has(topic: &Topic, index: i32) -> bool {
    topic.partition(PartitionIndex(index)).is_some()
}

pub(super) fn check_size(produce: &ProduceRequest) -> Result<(), String> {
    let partitions = produce
        .topic_data
        .iter()
        .map(|topic| topic.partition_data.len().max(1))
        .sum::<usize>();

    if partitions > PARTITIONS_MAX {
        Err(format!(
            "a produce request names {partitions} partitions, and the limit is {PARTITIONS_MAX}"
        ))
    } else {
        Ok(())
    }
}

pub(super) fn timeout_of(produce: &ProduceRequest) -> Duration {
    Duration::from_millis(u64::try_from(produce.timeout_ms).unwrap_or(0))
}

pub(super) fn records_of(data: &PartitionProduceData) -> Result<Bytes, Refused> {
    let records = data.records.clone().and_then(Records::into_bytes);
    records.ok_or_else(|| Refusal::NoRecords.into())
}

async fn validate(
    broker: &Broker,
    snapshot: &Snapshot,
    topic: Result<&Topic, ErrorCode>,
    data: &PartitionProduceData,
    AppendRules {
        request,
        acks,
        has_transaction,
        verification,
    }: AppendRules<'_>,
    budget: &mut WorkBudget,
) -> Result<Validated, Refused> {
    let topic = topic.map_err(Refusal::NoAccess)?;
    let partition = snapshot
        .online(topic, data.index)
        .map_err(Refusal::NoAccess)?;
    let settings = snapshot.settings_of(topic);
    let records = records_of(data)?;
    let rules = settings.produce_rules(broker.runtime.clock.wall(), request.version >= ZSTD_SINCE);

    // the topic first and then the batch's form, as in Kafka
    let Ok(acks) = acks else {
        check_form(records, &rules).map_err(Refusal::InvalidBatch)?;
        return Err(Refusal::InvalidAcks.into());
    };

    let bytes = records.len();
    partition.traffic.add(Count::Produces, 1);

    let checked = async {
        let validated = broker.validators.validate(records, rules, budget).await;
        let batches = validated.map_err(Refusal::InvalidBatch)?;
        let is_transactional = |batch: &Batch| batch.header.attributes.is_transactional();
        if !has_transaction && batches.iter().any(is_transactional) {
            return Err(Refusal::NoTransactionalId.into());
        }

        broker
            .schemas
            .check(topic.name.as_str(), settings, &batches)
            .await?;
        Ok::<_, Refused>(batches)
    };

    match checked.await {
        Ok(batches) => Ok(Validated {
            partition: partition.clone(),
            batches,
            bytes,
            acks,
            verification,
        }),
        Err(refused) => Err(note_refusal(partition, refused, bytes).await),
    }
}

/// Counts that `partition` has refused `bytes`, and adds its log start for the answer.
async fn note_refusal(partition: &Partition, refused: Refused, bytes: usize) -> Refused {
    partition.traffic.produce_refused(&refused, bytes);
    refused.with_log_start(partition.log_start().await)
}

/// With acks=0 there is no reply. Kafka closes the connection after an error.
fn unacknowledged(response: &ProduceResponse) -> Reply {
    let error_code = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses)
        .map(|answer| answer.error_code)
        .find(|code| *code != ErrorCode::None.code());
    let Some(code) = error_code else {
        return Reply::Nothing;
    };

    let name = ErrorCode::from_wire(code).map_or("unknown", ErrorCode::name);
    Reply::Close {
        reason: format!("a produce with acks=0 failed: {name}"),
    }
}

/// Waits for one partition at a time, beginning with the last one. Syncs usually end in the order
/// of the appends, so that the others are acknowledged by then, and the request wakes up only once.
///
/// The `timeout` is for other replicas. Kafka needs none with acks=1 or a single replica, so clients
/// may send 0. In these cases, a timeout that passes while this broker syncs begins again afterwards.
async fn await_acknowledgements(
    mut pending: Vec<Pending>,
    appended_at: Instant,
    timeout: Duration,
    response: &mut ProduceResponse,
) {
    let mut deadline = appended_at.after(timeout);
    while let Some(Pending {
        place,
        partition,
        wait,
    }) = pending.pop()
    {
        let mut result = partition.until_acknowledged(wait, deadline).await;

        let is_late = result.is_err() && partition.runtime.clock.now() >= deadline;
        if is_late && (wait.acks == Acks::Leader || partition.is_only_in_sync_replica()) {
            let own_sync = AckWait {
                acks: Acks::Leader,
                ..wait
            };
            let latest = appended_at.after(OWN_SYNC_WAIT_MAX);
            if partition.acknowledgement(own_sync).await == Acknowledgement::Wait
                && partition.until_acknowledged(own_sync, latest).await.is_ok()
            {
                deadline = partition.runtime.clock.now().after(timeout);
            }
            result = partition.until_acknowledged(wait, deadline).await;
        }

        let code = match result {
            Ok(code) => code,
            Err(Expired) => {
                sometimes!("a produce timed out before its acknowledgement");
                ErrorCode::RequestTimedOut
            }
        };
        set_error(response, place, code);
    }
}

/// The response keeps the offset even with an error, as in Kafka, because the records are in the
/// log.
fn set_error(response: &mut ProduceResponse, (topic, partition): (usize, usize), code: ErrorCode) {
    response.responses[topic].partition_responses[partition].error_code = code.code();
}

#[cfg(test)]
mod tests {
    use milena_wire::Str;
    use milena_wire::messages::produce_request::TopicProduceData;
    use milena_wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};

    use super::*;

    #[test]
    fn null_records_are_rejected_with_a_message() {
        let rejected =
            records_of(&PartitionProduceData::default()).expect_err("there are no records");
        assert_eq!(rejected.code, ErrorCode::InvalidRecord);
        let why = "The request holds no records for the partition: they are null.";
        assert_eq!(rejected.message(), Some(Str::from(why)));
    }

    #[test]
    fn a_request_has_a_limit_for_topics_and_partitions() {
        let request = |topics, partitions| {
            let partition_data = vec![PartitionProduceData::default(); partitions];
            let topic = TopicProduceData {
                partition_data,
                ..Default::default()
            };
            ProduceRequest {
                topic_data: vec![topic; topics],
                ..Default::default()
            }
        };

        for (topics, partitions) in [
            (1, PARTITIONS_MAX),
            (PARTITIONS_MAX, 0),
            (PARTITIONS_MAX / 10, 10),
        ] {
            assert_eq!(
                check_size(&request(topics, partitions)),
                Ok(()),
                "{topics} of {partitions}"
            );
        }

        for (topics, partitions) in [
            (1, PARTITIONS_MAX + 1),
            (PARTITIONS_MAX + 1, 0),
            (PARTITIONS_MAX / 10 + 1, 10),
        ] {
            assert!(
                check_size(&request(topics, partitions)).is_err(),
                "{topics} of {partitions}"
            );
        }
    }

    #[test]
    fn a_partition_that_times_out_keeps_its_offset() {
        let partition = PartitionProduceResponse {
            base_offset: 5,
            ..Default::default()
        };
        let topic = TopicProduceResponse {
            partition_responses: vec![partition],
            ..Default::default()
        };
        let mut response = ProduceResponse {
            responses: vec![topic],
            ..Default::default()
        };
        set_error(&mut response, (0, 0), ErrorCode::RequestTimedOut);

        let answer = &response.responses[0].partition_responses[0];
        assert_eq!(
            (answer.error_code, answer.base_offset),
            (ErrorCode::RequestTimedOut.code(), 5)
        );
    }
}
