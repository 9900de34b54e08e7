//! What a transaction coordinator is asked, its replies, and its jobs for the shell.

use milena_machine::Note;
use milena_types::{ErrorCode, Offset, PartitionIndex, ProducerId, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_offsets_to_txn_response::AddOffsetsToTxnResponse;
use milena_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use milena_wire::messages::add_partitions_to_txn_response::AddPartitionsToTxnResult;
use milena_wire::messages::describe_transactions_response::TransactionState;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::end_txn_response::EndTxnResponse;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::init_producer_id_response::InitProducerIdResponse;
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;
use milena_wire::messages::list_transactions_response::ListTransactionsResponse;
use milena_wire::messages::write_txn_markers_request::WritableTxnMarker;

/// A request about one transactional id, or about all of the partition. The shell has checked
/// authorization, and that topics exist.
///
/// While the markers of a transaction are written, the producer's next request waits up to 100 ms.
/// After that it gets `CONCURRENT_TRANSACTIONS`, and the client sends it again.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// Gives a producer with a transactional id its producer id and epoch.
    InitProducerId {
        /// The version of the request.
        version: i16,
        /// The request.
        request: InitProducerIdRequest,
        /// A new producer id, unique in the cluster.
        new_producer_id: ProducerId,
    },
    /// Adds partitions to one transaction, or looks for them there. See
    /// [`transactions_of`](crate::transactions_of).
    AddPartitions {
        /// The version of the request.
        version: i16,
        /// The transaction and its partitions.
        transaction: AddPartitionsToTxnTransaction,
    },
    /// Adds a partition of `__consumer_offsets`.
    AddOffsets {
        /// The version of the request.
        version: i16,
        /// The request.
        request: AddOffsetsToTxnRequest,
        /// The partition of the group.
        partition: PartitionIndex,
    },
    /// Commits or aborts a transaction.
    EndTxn {
        /// The version of the request.
        version: i16,
        /// The request.
        request: EndTxnRequest,
    },
    /// Describes one transactional id.
    DescribeTransaction(Str),
    /// Lists the transactional ids that the filters select.
    ListTransactions(ListTransactionsRequest),
    /// Reports the result of [`Job::WriteMarkers`]. A late or repeated report does no harm.
    MarkersWritten {
        /// Copied from the job.
        transactional_id: Str,
        /// Copied from the job.
        decision: Offset,
        /// The partitions whose marker is committed, and those that need none because they were
        /// deleted. Partitions without a leader are not deleted.
        partitions: Vec<TopicPartition>,
    },
    /// Brings new producer ids, unique in the cluster, after [`Job::AllocateProducerIds`].
    ProducerIds(Vec<ProducerId>),
    /// The feature `transaction.version` has a new level.
    TransactionVersion(i16),
}

/// The reply to a request.
#[derive(Clone, PartialEq, Debug)]
pub enum Reply {
    /// To [`Request::InitProducerId`].
    InitProducerId(InitProducerIdResponse),
    /// To [`Request::AddPartitions`].
    AddPartitions(AddPartitionsToTxnResult),
    /// To [`Request::AddOffsets`].
    AddOffsets(AddOffsetsToTxnResponse),
    /// To [`Request::EndTxn`].
    EndTxn(EndTxnResponse),
    /// To [`Request::DescribeTransaction`].
    DescribeTransaction(TransactionState),
    /// To [`Request::ListTransactions`]. The broker adds up the lists of its partitions.
    ListTransactions(ListTransactionsResponse),
    /// To the requests of the shell itself.
    Done,
}

impl Reply {
    /// Whether it has an error that follows from the state of an id, and that clients do not retry.
    pub fn is_final_error(&self) -> bool {
        const FINAL: [ErrorCode; 5] = [
            ErrorCode::InvalidTxnState,
            ErrorCode::InvalidProducerIdMapping,
            ErrorCode::InvalidProducerEpoch,
            ErrorCode::ProducerFenced,
            ErrorCode::TransactionAbortable,
        ];
        let is_final = |code: i16| FINAL.iter().any(|error| error.code() == code);

        match self {
            Reply::InitProducerId(reply) => is_final(reply.error_code),
            Reply::AddOffsets(reply) => is_final(reply.error_code),
            Reply::EndTxn(reply) => is_final(reply.error_code),
            Reply::AddPartitions(reply) => {
                let topics = reply.topic_results.iter();
                let mut partitions = topics.flat_map(|topic| &topic.results_by_partition);
                partitions.any(|partition| is_final(partition.partition_error_code))
            }
            Reply::DescribeTransaction(_) | Reply::ListTransactions(_) | Reply::Done => false,
        }
    }
}

/// Work for the shell. It starts when the records of its decision are committed: a marker must
/// never be written for a decision that may get lost.
#[derive(Clone, PartialEq, Debug)]
pub enum Job {
    /// Writes the markers that end a transaction. The shell sends them to the leaders of the
    /// partitions, tries again until each is committed, and reports them with
    /// [`Request::MarkersWritten`], at once or bit by bit. It stops when this coordinator resigns:
    /// the next one starts the job again.
    WriteMarkers {
        /// The transactional id.
        transactional_id: Str,
        /// Identifies the decision among all decisions about the transactional id.
        decision: Offset,
        /// The marker, with all its partitions.
        marker: WritableTxnMarker,
    },
    /// Allocates a producer id, to be sent with [`Request::ProducerIds`].
    AllocateProducerIds,
    /// Logs a message.
    Log(Note),
}
