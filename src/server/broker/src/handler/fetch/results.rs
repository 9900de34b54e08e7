//! Collects the results of a fetch for all its partitions.

use std::sync::Arc;

use bytes::Bytes;
use milena_log::FileSlice;
use milena_replica::EpochEnd;
use milena_rpc::FileRange;
use milena_types::ErrorCode;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::{
    EpochEndOffset, FetchResponse, FetchableTopicResponse, PartitionData,
};
use milena_wire::{Piece, Records};

use crate::fetch::session_partitions::{NamedTopic, PartitionFetch};
use crate::partition::traffic::Traffic;

/// How much can be read from a partition.
#[derive(Clone, Copy)]
pub(super) struct ReadLimit {
    /// The bytes left of the limit for the whole response.
    pub bytes: usize,
    /// Whether to read a batch that is larger than the limits. Without it, such a batch would stop
    /// a consumer for ever (KIP-74).
    pub at_least_one_batch: bool,
}

/// The result of reading one partition.
pub(super) struct PartitionRead {
    pub data: PartitionData,
    /// Whether another read is useless until the partition changes.
    pub is_idle: bool,
}

/// The results of reading all due partitions once.
#[derive(Default)]
pub(super) struct FetchResults {
    pub response: FetchResponse,
    pub files: Vec<FileRange>,
    /// The size of the records, in files or in memory.
    pub bytes: usize,
    /// The same by partition. They count once the response is sent.
    pub bytes_by_partition: Vec<(Arc<Traffic>, usize)>,
    /// The number of partitions with an error.
    pub errors: usize,
    /// How many of them could not be read from the object store. They do not end a wait: the
    /// client would ask again at once, for as long as the store is away.
    pub remote_errors: usize,
    /// Whether a wait is useless, because there are more records than fit, or other news.
    pub has_more: bool,
    /// Whether a follower does not know a high watermark yet.
    pub has_newer_watermark: bool,
}

impl FetchResults {
    /// Adds the answer for a partition of `topic` to the response.
    pub(super) fn add(&mut self, topic: &NamedTopic, data: PartitionData) {
        match self.response.responses.last_mut() {
            Some(last)
                if last.topic_id == topic.id && last.topic.as_str() == topic.name.as_str() =>
            {
                last.partitions.push(data)
            }
            _ => self.response.responses.push(FetchableTopicResponse {
                topic: topic.name.clone(),
                topic_id: topic.id,
                partitions: vec![data],
                ..Default::default()
            }),
        }
    }

    /// Notes that `bytes` of the records belong to the partition with the counts `traffic`.
    pub(super) fn note_bytes(&mut self, traffic: &Arc<Traffic>, bytes: usize) {
        if bytes > 0 {
            self.bytes_by_partition.push((traffic.clone(), bytes));
        }
    }

    /// The answer for a partition with an error.
    pub(super) fn reject(&mut self, params: &PartitionFetch, code: ErrorCode) -> PartitionRead {
        self.errors += 1;

        // Kafka sends an empty list with this error, and none with the others.
        let aborted_transactions = (code == ErrorCode::TopicAuthorizationFailed).then(Vec::new);
        let data = PartitionData {
            error_code: code.code(),
            aborted_transactions,
            ..blank(params)
        };
        PartitionRead {
            data,
            is_idle: false,
        }
    }

    /// Adds records that are in memory.
    pub(super) fn add_pieces(&mut self, pieces: Vec<Bytes>) -> Records {
        let records = Records::from_pieces(pieces.into_iter().map(Piece::Bytes).collect());
        self.bytes += records.len();
        records
    }

    /// Adds records that are sent from a file. Returns their placeholder in the response. As in
    /// Kafka, the beginning of the next batch fills the size limit.
    pub(super) fn add_file(&mut self, slice: Option<FileSlice>) -> Records {
        let Some(slice) = slice.filter(|slice| slice.len > 0) else {
            return Records::default();
        };

        let id =
            u32::try_from(self.files.len()).expect("a request names fewer than 2^32 partitions");
        let len = slice.len + slice.partial_len;
        self.bytes += len;
        self.files.push(FileRange {
            file: slice.file,
            offset: slice.position,
            len,
        });
        Records::hole(
            id,
            u32::try_from(len).expect("a fetch is bounded by fetch.max.bytes"),
        )
    }
}

/// The response to an invalid request. Old versions have an error code only for each partition.
pub(super) fn reject_all(request: &FetchRequest, code: ErrorCode) -> FetchResponse {
    let mut response = FetchResponse {
        error_code: code.code(),
        ..Default::default()
    };

    for topic in &request.topics {
        let partitions = topic.partitions.iter().map(|partition| PartitionData {
            error_code: code.code(),
            ..blank(&partition.into())
        });
        response.responses.push(FetchableTopicResponse {
            topic: topic.topic.clone(),
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    response
}

/// An answer without records and offsets.
pub(super) fn blank(params: &PartitionFetch) -> PartitionData {
    PartitionData {
        partition_index: params.partition,
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        aborted_transactions: None,
        records: Some(Records::default()),
        ..Default::default()
    }
}

/// The field that tells a client where its records differ from this log, if they do.
pub(super) fn diverging_epoch(diverging: Option<EpochEnd>) -> EpochEndOffset {
    match diverging {
        Some(diverging) => EpochEndOffset {
            epoch: diverging.epoch.get(),
            end_offset: diverging.end.get(),
            ..Default::default()
        },
        None => EpochEndOffset::default(),
    }
}
