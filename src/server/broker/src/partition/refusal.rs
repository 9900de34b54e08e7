//! Every reason for which a produce is refused, and what the producer is told. The reasons are listed
//! by the steps that find them, in their order.

use milena_batch::BatchError;
use milena_log::AppendError;
use milena_types::ErrorCode;

use crate::partition::refused::Refused;
use crate::partition::writer::Unavailable;

/// Why the records of a produce are not appended to their partition.
#[derive(Debug)]
pub(crate) enum Refusal {
    // The handler finds these (`handler/produce`).
    /// The transactional batches of the request have different producers.
    SeveralProducers,
    /// The transaction coordinator has answered that the partition is not in the transaction.
    NotAdded(ErrorCode),
    /// That coordinator could not answer.
    CoordinatorAway(ErrorCode),
    /// Only brokers write to this topic.
    InternalTopic,
    /// The user may not write to the topic, or this broker has no such partition in service.
    NoAccess(ErrorCode),
    /// The records are null.
    NoRecords,
    /// `acks` has an unknown value.
    InvalidAcks,
    /// A batch is corrupt or too large, or breaks a rule of the topic.
    InvalidBatch(BatchError),
    /// A batch is transactional, and the request names no transaction that the user may use.
    NoTransactionalId,
    /// The topic validates schema ids, and their topic cannot be read.
    SchemasUnreadable(String),
    /// A record has no valid schema id.
    InvalidSchemaId(String),

    // The guard of the writer finds this (`writer.rs`).
    /// The partition is out of service, or its leader was deposed.
    Unavailable(Unavailable),

    // The admission finds these (`admission.rs`).
    /// This replica does not lead in the expected epoch.
    NotLeader(ErrorCode),
    /// Restored records must still go in front of the first append.
    AwaitsRestore,
    /// Fewer replicas are in sync than `min.insync.replicas`.
    TooFewReplicas,
    /// Only a mirror or a restore writes to this topic.
    ReadOnlyCopy,
    /// The mirror is just handing the topic over to clients.
    CuttingOver,
    /// What is left of the disk is kept for the metadata log.
    DiskFull,

    // These depend on the producer (`transactions.rs`, `producer_memory.rs`, `copying.rs`).
    /// The producer has a newer epoch.
    FencedProducer,
    /// The transaction is neither open nor verified.
    NotInTransaction,
    /// Its verification has failed or is out of date.
    Unverified(ErrorCode),
    /// An earlier batch of the producer is still being verified.
    Overtakes,
    /// The user has more producers than its share.
    TooManyProducers,
    /// The log has refused the sequence or the size, or its disk has refused the bytes.
    Log(AppendError),
    /// The batch repeats the sequence of another cluster's producer with the same id.
    SharedProducerId,
    /// The original of a duplicate could not be read for that comparison.
    UnreadableOriginal(ErrorCode),
}

impl From<Refusal> for Refused {
    /// The codes and the messages are Kafka's wherever it has the same reason.
    ///
    /// Every client retries `NOT_ENOUGH_REPLICAS` without asking for new metadata, and knows that nothing
    /// was appended. So Kafka uses it while it cannot verify a transaction, and we do for other waits.
    fn from(refusal: Refusal) -> Refused {
        match refusal {
            Refusal::SeveralProducers => Refused::because(
                ErrorCode::InvalidProducerIdMapping,
                "Transactional records contained more than one producer ID",
            ),
            Refusal::NotAdded(code) => {
                Refused::because(code, "Partition was not added to the transaction")
            }
            Refusal::CoordinatorAway(code) => Refused::because(
                ErrorCode::NotEnoughReplicas,
                format!(
                    "Unable to verify the partition has been added to the transaction. Underlying \
                     error: {}",
                    code.name()
                ),
            ),
            Refusal::InternalTopic => Refused::because(
                ErrorCode::InvalidTopicException,
                "Records of internal topics are written by the brokers, not by clients.",
            ),
            Refusal::NoAccess(code) => code.into(),
            Refusal::NoRecords => Refused::because(
                ErrorCode::InvalidRecord,
                "The request holds no records for the partition: they are null.",
            ),
            Refusal::InvalidAcks => Refused::because(
                ErrorCode::InvalidRequiredAcks,
                "acks is one of 0, 1 and -1 (all).",
            ),
            Refusal::InvalidBatch(error) => error.into(),
            Refusal::NoTransactionalId => ErrorCode::TransactionalIdAuthorizationFailed.into(),
            Refusal::SchemasUnreadable(why) => Refused::because(ErrorCode::NotEnoughReplicas, why),
            Refusal::InvalidSchemaId(why) => Refused::because(ErrorCode::InvalidRecord, why),

            Refusal::Unavailable(unavailable) => ErrorCode::from(unavailable).into(),

            Refusal::NotLeader(code) => code.into(),
            // Clients retry this error.
            Refusal::AwaitsRestore | Refusal::CuttingOver => ErrorCode::NotLeaderOrFollower.into(),
            Refusal::TooFewReplicas => ErrorCode::NotEnoughReplicas.into(),
            Refusal::ReadOnlyCopy => Refused::because(
                ErrorCode::PolicyViolation,
                "The topic is a read-only copy until its mirror is promoted or failed over.",
            ),
            Refusal::DiskFull => Refused::because(
                ErrorCode::KafkaStorageError,
                "The disk is full: topics can be read and not written until there is space again.",
            ),

            // Producers recover from this error, but not from the next one.
            Refusal::FencedProducer => ErrorCode::InvalidProducerEpoch.into(),
            Refusal::NotInTransaction => Refused::because(
                ErrorCode::InvalidTxnState,
                "Record was not part of an ongoing transaction",
            ),
            Refusal::Unverified(code) => code.into(),
            Refusal::Overtakes => ErrorCode::OutOfOrderSequenceNumber.into(),
            Refusal::TooManyProducers => Refused::because(
                ErrorCode::NotEnoughReplicas,
                "This user has created too many producers, and the broker has reached \
                 milena.producer.state.max.entries, so new ones must wait. Use one producer for \
                 many records.",
            ),
            // For example, a wrong sequence, an append above `segment.bytes`, or a full disk.
            Refusal::Log(error) => Refused::because(error.code(), error.to_string()),
            Refusal::SharedProducerId => Refused::because(
                ErrorCode::OutOfOrderSequenceNumber,
                "Another producer has the same id, from the source of a mirror: restart this \
                 producer.",
            ),
            Refusal::UnreadableOriginal(code) => code.into(),
        }
    }
}

impl From<Unavailable> for Refusal {
    fn from(unavailable: Unavailable) -> Refusal {
        Refusal::Unavailable(unavailable)
    }
}

impl From<Unavailable> for Refused {
    fn from(unavailable: Unavailable) -> Refused {
        Refusal::Unavailable(unavailable).into()
    }
}
