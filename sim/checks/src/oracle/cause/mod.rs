//! Errors need a cause. Every final error that a broker sends to a correct client is held against
//! what happened before, and one that nothing explains fails the run.
//!
//! The errors are read on the wire ([`Reply`]), because client libraries hide many of them.
//! [`subject`] says which oracle judges an error, and `unknown` fails every error without a
//! subject. So a new kind of error fails until someone writes down what may cause it.

pub(super) mod admin;
pub(super) mod denial;
#[cfg(test)]
pub(super) mod history;
pub(super) mod logs;
pub(super) mod unknown;

use milena_mirror_rules::backup::Placement;
use milena_mirror_rules::protocol::{COPIER_CLIENT_ID, RESOURCE};
use milena_types::ErrorCode;
use milena_wire::ApiKey;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;

use super::security::is_denial;
use crate::observation::{Call, Reply};
use crate::plan::act::STEPS;

/// What an error is about.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Subject {
    /// Topics, replicas, voters, users and the limits of topics.
    Admin,
    /// The members and offsets of a group. The model judges these where they are decided.
    Group,
    /// The offsets of a log, and the sequences and epochs of its producers. The model judges these.
    Log,
    /// A login or a permission.
    Security,
    /// The records that a member of a share group holds.
    Share,
    /// A transaction or its producer.
    Transaction,
    /// Nothing is wrong: the error is a step of its protocol, or the client has provoked it.
    Expected,
}

/// The clients that send invalid requests on purpose, by `client.id`. Their operations know which
/// errors are due, or leave those of coordinators to the model.
const PROVOKING_CLIENTS: &[&str] = &["alter", "malformed", "raw", STEPS];

/// The clients with which an operator runs `backup`, `mirror` and `doctor`.
const OPERATOR_CLIENTS: &[&str] = &["backup", "user"];

/// What `code` is about in the reply to `call`. `None` if no correct client may get it.
fn subject(call: &Call, code: ErrorCode) -> Option<Subject> {
    use ApiKey::*;
    use ErrorCode::*;

    if is_denial(code) || code == SaslAuthenticationFailed {
        return Some(Subject::Security);
    }
    if PROVOKING_CLIENTS.contains(&call.client_id.as_str()) {
        return Some(Subject::Expected);
    }

    Some(match (call.api, code) {
        // A client sends the requests of brokers only as late copies, which are to be refused.
        (WriteTxnMarkers, InvalidProducerEpoch | TransactionCoordinatorFenced) => Subject::Expected,

        // A broker refuses a number of threads that is too far from its own.
        (IncrementalAlterConfigs, InvalidRequest) if changes_threads(call) => Subject::Expected,

        (ApiVersions, UnsupportedVersion)
        | (Metadata, RebootstrapRequired)
        | (JoinGroup, MemberIdRequired)
        | (PushTelemetry, UnknownSubscriptionId)
        | (AddPartitionsToTxn, OperationNotAttempted) => Subject::Expected,

        (Fetch | DeleteRecords, OffsetOutOfRange) => Subject::Log,

        (
            ShareFetch | ShareAcknowledge,
            InvalidRecordState | InvalidRequest | UnknownServerError,
        ) => Subject::Share,

        (Produce, OutOfOrderSequenceNumber) => Subject::Log,
        (Produce, InvalidProducerEpoch) if !has_transactional_id(call) => Subject::Log,

        (
            InitProducerId | AddPartitionsToTxn | AddOffsetsToTxn | TxnOffsetCommit | Produce
            | EndTxn,
            InvalidProducerEpoch
            | InvalidProducerIdMapping
            | InvalidTxnState
            | ProducerFenced
            | TransactionAbortable,
        )
        | (DescribeTransactions, TransactionalIdNotFound) => Subject::Transaction,

        (
            _,
            FencedInstanceId
            | FencedMemberEpoch
            | GroupIdNotFound
            | GroupSubscribedToTopic
            | IllegalGeneration
            | InconsistentGroupProtocol
            | NonEmptyGroup
            | RebalanceInProgress
            | StaleMemberEpoch
            | UnknownMemberId
            | UnreleasedInstanceId,
        ) => Subject::Group,

        (CreateTopics, InvalidReplicationFactor | TopicAlreadyExists)
        | (Metadata, InvalidReplicationFactor)
        | (AlterPartitionReassignments, InvalidReplicaAssignment | NoReassignmentInProgress)
        | (AlterUserScramCredentials, ResourceNotFound)
        | (UpdateFeatures, InvalidUpdateVersion)
        | (AddRaftVoter, DuplicateVoter | UnsupportedVersion)
        | (RemoveRaftVoter, VoterNotFound | UnsupportedVersion)
        | (Produce, MessageTooLarge | RecordListTooLarge) => Subject::Admin,

        // The restore of its topic may be over, or a new leader may lack the batches before it.
        (Produce, PolicyViolation | OffsetOutOfRange) if is_of_restore(call) => Subject::Expected,
        (Produce, InvalidTimestamp) if is_dated_ahead(call) => Subject::Expected,

        (Produce | DeleteRecords | DeleteTopics | CreatePartitions, PolicyViolation) => {
            Subject::Admin
        }

        // A mirror's commands and copied offsets are refused if its phase has moved on. The drills
        // know which refusals are due.
        (OffsetCommit, PolicyViolation) if call.client_id.ends_with(COPIER_CLIENT_ID) => {
            Subject::Expected
        }
        (IncrementalAlterConfigs, InvalidConfig) if commands_mirror(call) => Subject::Expected,

        // These commands ask whether there are ACLs, whether they may save logins, and whether a
        // controller answers.
        (DescribeAcls, SecurityDisabled)
        | (DescribeConfigs, PolicyViolation | BrokerNotAvailable)
            if OPERATOR_CLIENTS.contains(&call.client_id.as_str()) =>
        {
            Subject::Expected
        }

        _ => return Option::None,
    })
}

/// The final errors of `reply` that are about `wanted`.
fn errors_about(reply: &Reply, wanted: Subject) -> impl Iterator<Item = ErrorCode> {
    let errors = reply.final_errors();
    errors.filter(move |code| subject(&reply.call, *code) == Some(wanted))
}

/// The final errors of `reply` about the records of a share group.
pub(super) fn errors_of_queue(reply: &Reply) -> impl Iterator<Item = ErrorCode> {
    errors_about(reply, Subject::Share)
}

/// The error with which `reply` refuses a member, if only its coordinator can have decided that.
pub(super) fn refusal_of_member(reply: &Reply) -> Option<ErrorCode> {
    use ApiKey::*;

    let is_of_member = matches!(
        reply.call.api,
        JoinGroup
            | SyncGroup
            | Heartbeat
            | ConsumerGroupHeartbeat
            | StreamsGroupHeartbeat
            | ShareGroupHeartbeat
    );
    // As in Kafka, a coordinator that loads tells a member to join again.
    let mut errors = errors_about(reply, Subject::Group);
    errors.find(|code| is_of_member && *code != ErrorCode::RebalanceInProgress)
}

/// The producer id and epoch of a write or an EndTxn that `reply` refuses because of its transaction.
pub(super) fn refused_producer(reply: &Reply) -> Option<(i64, i16)> {
    errors_about(reply, Subject::Transaction).next()?;
    if let Some(end) = reply.call.request::<EndTxnRequest>() {
        return Some((end.producer_id, end.producer_epoch));
    }
    if let Some(commit) = reply.call.request::<TxnOffsetCommitRequest>() {
        return Some((commit.producer_id, commit.producer_epoch));
    }

    let header = logs::batches(&reply.call.request()?).pop()?.header;
    Some((header.producer_id.get(), header.producer_epoch.get()))
}

/// The message for an error without a cause. `although` says what the history shows instead.
fn without_cause(reply: &Reply, code: ErrorCode, although: &str) -> String {
    format!("{} got {}, although {although}", reply.call, code.name())
}

fn changes_threads(call: &Call) -> bool {
    let request = call
        .request::<IncrementalAlterConfigsRequest>()
        .unwrap_or_default();
    let mut changes = request.resources.iter().flat_map(|one| &one.configs);
    changes.any(|change| {
        ["log.cleaner.threads", "num.replica.fetchers"].contains(&change.name.as_str())
    })
}

fn is_of_restore(call: &Call) -> bool {
    let request = call.request::<ProduceRequest>().unwrap_or_default();
    let mut partitions = request
        .topic_data
        .iter()
        .flat_map(|topic| &topic.partition_data);
    partitions.any(|data| Placement::from_tags(&data.unknown_tagged_fields).is_some())
}

/// Whether a batch is further ahead of the true time than every broker must accept.
fn is_dated_ahead(call: &Call) -> bool {
    /// A broker allows an hour, and its own clock may be twenty minutes behind.
    const ACCEPTED_MS: i64 = 40 * 60_000;

    let latest_ms = milena_world::EPOCH_MS + call.at.as_millis() as i64 + ACCEPTED_MS;
    let request = call.request::<ProduceRequest>().unwrap_or_default();
    logs::batches(&request)
        .iter()
        .any(|batch| batch.header.max_timestamp.get() > latest_ms)
}

fn commands_mirror(call: &Call) -> bool {
    let request = call
        .request::<IncrementalAlterConfigsRequest>()
        .unwrap_or_default();
    request
        .resources
        .iter()
        .any(|one| one.resource_type == RESOURCE)
}

fn has_transactional_id(call: &Call) -> bool {
    let produce = call.request::<ProduceRequest>();
    produce.is_some_and(|produce| produce.transactional_id.is_some())
}
