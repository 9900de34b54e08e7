//! What a transaction coordinator must answer, given the last record of the transactional id. These
//! are the rules of KIP-98, KIP-360 and KIP-890.

use std::collections::BTreeSet;
use std::fmt;

use milena_transaction::{Reply, Request};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::transaction_log_value::TransactionLogValue;

// Kafka's numbers for the states of a transaction.
pub(super) const EMPTY: i8 = 0;
pub(super) const ONGOING: i8 = 1;
pub(super) const PREPARE_COMMIT: i8 = 2;
pub(super) const PREPARE_ABORT: i8 = 3;
pub(super) const COMPLETE_COMMIT: i8 = 4;
pub(super) const COMPLETE_ABORT: i8 = 5;

/// The last epoch that a producer can get. After it, the producer gets a new id.
pub(super) const LAST_EPOCH: i16 = i16::MAX - 1;
/// The first version of EndTxn that asks for a new epoch.
const END_RAISES_EPOCH_SINCE: i16 = 5;
/// The tag of the epoch that the same producer had before.
const EARLIER_EPOCH_TAG: u32 = 4;

/// A producer id with an epoch. A producer that starts has a negative id.
pub(super) type Producer = (i64, i16);
pub(super) type Partitions = BTreeSet<(Str, i32)>;

/// A request about one transactional id.
pub(super) struct Asked {
    /// The name and the version of its API.
    api: (&'static str, i16),
    pub id: Str,
    pub producer: Producer,
    pub action: Action,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Action {
    Init,
    Add(Partitions),
    Verify(Partitions),
    End { commits: bool, raises_epoch: bool },
    Describe,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Answer {
    Yes,
    Fenced,
    UnknownId,
    WrongState,
    NotAdded,
    /// The request waits until the markers are written.
    Later,
    /// The request aborts the open transaction, and then waits.
    AbortsFirst,
}

impl Asked {
    /// `None` for a request of the broker itself. `level` is that of `transaction.version`.
    pub(super) fn of(request: &Request, level: i16) -> Option<Asked> {
        let (id, producer, action) = match request {
            Request::InitProducerId { request, .. } => (
                request.transactional_id.as_ref()?,
                (request.producer_id, request.producer_epoch),
                Action::Init,
            ),
            Request::AddPartitions { transaction, .. } => {
                let topics = transaction.topics.iter();
                let partitions = flatten(topics.map(|topic| (&topic.name, &topic.partitions)));
                let action = if transaction.verify_only {
                    Action::Verify(partitions)
                } else {
                    Action::Add(partitions)
                };
                let producer = (transaction.producer_id, transaction.producer_epoch);
                (&transaction.transactional_id, producer, action)
            }
            Request::AddOffsets {
                request, partition, ..
            } => (
                &request.transactional_id,
                (request.producer_id, request.producer_epoch),
                Action::Add([("__consumer_offsets".into(), partition.get())].into()),
            ),
            Request::EndTxn { version, request } => (
                &request.transactional_id,
                (request.producer_id, request.producer_epoch),
                Action::End {
                    commits: request.committed,
                    raises_epoch: *version >= END_RAISES_EPOCH_SINCE && level > 0,
                },
            ),
            Request::DescribeTransaction(id) => (id, (-1, -1), Action::Describe),
            _ => return None,
        };

        let api = match *request {
            Request::InitProducerId { version, .. } => ("InitProducerId", version),
            Request::AddPartitions { version, .. } => ("AddPartitionsToTxn", version),
            Request::AddOffsets { version, .. } => ("AddOffsetsToTxn", version),
            Request::EndTxn { version, .. } => ("EndTxn", version),
            _ => ("DescribeTransactions", 0),
        };
        Some(Asked {
            api,
            id: id.clone(),
            producer,
            action,
        })
    }

    /// The right answer if `last` is the last record of the id.
    pub(super) fn answer(&self, last: Option<&TransactionLogValue>) -> Answer {
        let Some(last) = last else {
            return match self.action {
                Action::Init => Answer::Yes,
                _ => Answer::UnknownId,
            };
        };

        let (id, epoch) = self.producer;
        let status = last.transaction_status;
        match self.action {
            Action::Describe => Answer::Yes,
            Action::Init => answer_init(last, self.producer),
            Action::Add(_) if is_decided(last) => Answer::Later,
            Action::End {
                raises_epoch: true, ..
            } if is_decided(last) && id == last.next_producer_id => Answer::Later,

            // The producer has missed the answer with its new epoch.
            Action::End {
                commits,
                raises_epoch: true,
            } if has_ended_in(last, self.producer) => match (status, commits) {
                (COMPLETE_COMMIT, true) | (COMPLETE_ABORT, false) => Answer::Yes,
                (_, true) => Answer::Fenced,
                (_, false) => Answer::WrongState,
            },

            _ if id != last.producer_id => Answer::UnknownId,
            Action::End {
                raises_epoch: true, ..
            } if is_decided(last) => Answer::Later,
            _ if epoch != last.producer_epoch || epoch > LAST_EPOCH => Answer::Fenced,
            _ if is_decided(last) => Answer::Later,

            Action::Add(_) => Answer::Yes,
            Action::Verify(ref wanted) if wanted.is_subset(&partitions_in(last)) => Answer::Yes,
            Action::Verify(_) => Answer::NotAdded,
            Action::End {
                commits,
                raises_epoch,
            } => match (status, commits, raises_epoch) {
                (ONGOING, ..) | (_, false, true) => Answer::Yes,
                (COMPLETE_COMMIT, true, false) | (COMPLETE_ABORT, false, false) => Answer::Yes,
                _ => Answer::WrongState,
            },
        }
    }
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (api, version) = self.api;
        let (id, epoch) = self.producer;
        write!(
            f,
            "{api} v{version} of {} (producer {id}, epoch {epoch})",
            self.id
        )
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Answer::Yes => "success",
            Answer::Fenced => "PRODUCER_FENCED",
            Answer::UnknownId => "INVALID_PRODUCER_ID_MAPPING",
            Answer::WrongState => "INVALID_TXN_STATE",
            Answer::NotAdded => "TRANSACTION_ABORTABLE",
            Answer::Later | Answer::AbortsFirst => "CONCURRENT_TRANSACTIONS",
        })
    }
}

/// The state of an id with this last record, for messages.
pub(super) fn described(last: Option<&TransactionLogValue>) -> String {
    let Some(last) = last else {
        return "unknown".to_owned();
    };
    let status = match last.transaction_status {
        EMPTY => "Empty",
        ONGOING => "Ongoing",
        PREPARE_COMMIT => "PrepareCommit",
        PREPARE_ABORT => "PrepareAbort",
        COMPLETE_COMMIT => "CompleteCommit",
        _ => "CompleteAbort",
    };
    let (id, epoch) = producer_in(last);
    format!("{status} (producer {id}, epoch {epoch})")
}

fn answer_init(last: &TransactionLogValue, producer: Producer) -> Answer {
    let (id, epoch) = producer;
    let is_owner = id < 0 || producer == producer_in(last);

    // A producer that has missed its new epoch may ask again, also if that came with a new id.
    let has_id = id == last.producer_id || (id == last.previous_producer_id && epoch >= LAST_EPOCH);
    let mut tags = last.unknown_tagged_fields.iter();
    let asks_again = has_id
        && tags.any(|tag| tag.tag == EARLIER_EPOCH_TAG && tag.data[..] == epoch.to_be_bytes());

    match last.transaction_status {
        PREPARE_COMMIT | PREPARE_ABORT => Answer::Later,
        ONGOING if is_owner => Answer::AbortsFirst,
        ONGOING => Answer::Fenced,
        _ if is_owner || asks_again => Answer::Yes,
        _ => Answer::Fenced,
    }
}

/// Whether `last` completes a transaction of `producer`, and gives it the next epoch.
fn has_ended_in(last: &TransactionLogValue, (id, epoch): Producer) -> bool {
    let is_complete = [COMPLETE_COMMIT, COMPLETE_ABORT].contains(&last.transaction_status);
    let has_next_epoch = id == last.producer_id && epoch == last.producer_epoch - 1;
    let has_next_id =
        id == last.previous_producer_id && epoch == LAST_EPOCH && last.producer_epoch == 0;
    is_complete && last.client_transaction_version >= 2 && (has_next_epoch || has_next_id)
}

/// What `reply` says. `None` for an error about something else than the state of the id.
pub(super) fn answer_in(reply: &Reply) -> Option<Answer> {
    let code = match reply {
        Reply::InitProducerId(response) => response.error_code,
        Reply::AddOffsets(response) => response.error_code,
        Reply::EndTxn(response) => response.error_code,
        Reply::DescribeTransaction(response) => response.error_code,
        Reply::AddPartitions(response) => {
            let topics = response.topic_results.iter();
            let partitions = topics.flat_map(|topic| &topic.results_by_partition);
            partitions.map(|one| one.partition_error_code).max()?
        }
        Reply::ListTransactions(_) | Reply::Done => return None,
    };

    Some(match ErrorCode::from_wire(code)? {
        ErrorCode::None => Answer::Yes,
        ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch => Answer::Fenced,
        ErrorCode::InvalidProducerIdMapping | ErrorCode::TransactionalIdNotFound => {
            Answer::UnknownId
        }
        ErrorCode::InvalidTxnState => Answer::WrongState,
        ErrorCode::TransactionAbortable => Answer::NotAdded,
        _ => return None,
    })
}

/// Whether the markers of its transaction are being written.
pub(super) fn is_decided(record: &TransactionLogValue) -> bool {
    [PREPARE_COMMIT, PREPARE_ABORT].contains(&record.transaction_status)
}

pub(super) fn producer_in(record: &TransactionLogValue) -> Producer {
    (record.producer_id, record.producer_epoch)
}

pub(super) fn partitions_in(record: &TransactionLogValue) -> Partitions {
    let topics = record.transaction_partitions.iter().flatten();
    flatten(topics.map(|topic| (&topic.topic, &topic.partition_ids)))
}

fn flatten<'a>(topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>) -> Partitions {
    let mut partitions = Partitions::new();
    for (name, indexes) in topics {
        partitions.extend(indexes.iter().map(|index| (name.clone(), *index)));
    }
    partitions
}
