//! Reads a partition from its leader for the broker itself, as a consumer would: the registry's
//! schemas, and the metadata of tiered storage.

use bytes::Bytes;
use milena_batch::{Batch, BatchError, Limits, Record, StoredBatch};
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::{Records, Str};

pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
const FETCH_BYTES: i32 = 256 * 1024;
/// The last version with topic names.
const FETCH_VERSION: i16 = 12;
const INCOMPLETE: &str = "the response is incomplete";

/// A connection to the leader of a partition.
pub(crate) struct Reader<'a> {
    pub(crate) leader: RpcClient,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) topic: &'a TopicName,
    pub(crate) partition: PartitionIndex,
}

impl Reader<'_> {
    /// Unlike the high watermark in a fetch, the latest offset does not fall after an election
    /// (KIP-207).
    pub(crate) async fn offset(&self, timestamp: i64) -> Result<Offset, Failure> {
        let partition = ListOffsetsPartition {
            partition_index: self.partition.get(),
            current_leader_epoch: self.epoch.get(),
            timestamp,
            ..Default::default()
        };
        let topic = ListOffsetsTopic {
            name: Str::from(self.topic),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![topic],
            ..Default::default()
        };

        let response = self.leader.call(&request).await?;
        let found = response
            .topics
            .first()
            .and_then(|topic| topic.partitions.first())
            .ok_or(INCOMPLETE)?;
        check(found.error_code)?;
        Ok(Offset(found.offset))
    }

    /// At least one batch from `offset` on.
    pub(crate) async fn fetch(&self, offset: Offset) -> Result<Vec<Batch>, Failure> {
        let partition = FetchPartition {
            partition: self.partition.get(),
            current_leader_epoch: self.epoch.get(),
            fetch_offset: offset.get(),
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic: Str::from(self.topic),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = FetchRequest {
            max_bytes: FETCH_BYTES,
            session_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        };

        let mut response = self.leader.call_at(FETCH_VERSION, &request).await?;
        let found = response
            .responses
            .pop()
            .and_then(|mut topic| topic.partitions.pop())
            .ok_or(INCOMPLETE)?;
        check(found.error_code)?;

        let bytes = found.records.and_then(Records::into_bytes);
        batches_of(bytes.unwrap_or_default())
    }
}

/// The checked batches in `bytes`. There must be at least one.
pub(crate) fn batches_of(mut bytes: Bytes) -> Result<Vec<Batch>, Failure> {
    let mut batches = Vec::new();
    while let Some(stored) = StoredBatch::split_first(&mut bytes)? {
        let batch = stored.into_checked_v2(&Limits::default())?;
        batches.push(batch);
    }

    if batches.is_empty() {
        Err(INCOMPLETE.into())
    } else {
        Ok(batches)
    }
}

/// Visits the records of `batches`, one batch in memory at a time.
pub(crate) fn each_record<E: From<BatchError>>(
    batches: &[Batch],
    mut visit: impl FnMut(Record) -> Result<(), E>,
) -> Result<(), E> {
    for batch in batches {
        for record in batch.records(&Limits::default())? {
            visit(record?)?;
        }
    }
    Ok(())
}

fn check(code: i16) -> Result<(), Failure> {
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        error => Err(error.name().into()),
    }
}
