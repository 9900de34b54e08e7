//! Reads a partition of `__remote_log_metadata` from its leader, as a consumer would.

use std::sync::Arc;

use bytes::Bytes;
use milena_metadata::Topic;
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, PartitionIndex};

use crate::coordinators::broker_connections::BrokerConnections;
use crate::fetch::topic_reader::{self, EARLIEST, Failure, LATEST, Reader};
use crate::partition::Partition;
use crate::snapshot::Snapshot;

/// The most bytes that one read of a local partition takes.
const READ_BYTES: usize = 256 * 1024;

/// The leader of the partition.
pub(super) enum MetadataReader<'a> {
    /// This broker. A single secured node has no login with which it could connect to itself.
    Local(Arc<Partition>),
    /// Another broker.
    Remote(Reader<'a>),
}

/// The values of some records, and the offset after them.
pub(super) struct Values {
    pub(super) values: Vec<Bytes>,
    pub(super) next: Offset,
}

impl<'a> MetadataReader<'a> {
    /// Finds the leader of partition `index` of `topic`. This broker is `node`.
    pub(super) async fn open(
        snapshot: &Snapshot,
        connections: &BrokerConnections,
        node: NodeId,
        topic: &'a Topic,
        index: PartitionIndex,
    ) -> Result<MetadataReader<'a>, Failure> {
        let registered = topic.partition(index).ok_or("it does not exist")?;
        let leader = registered.leader.ok_or("it has no leader")?;
        if leader == node {
            let (partition, _) = snapshot.partition_of(topic, index.get()).map_err(named)?;
            return Ok(MetadataReader::Local(partition));
        }

        let leader: RpcClient = connections.to(leader).await?;
        Ok(MetadataReader::Remote(Reader {
            leader,
            epoch: registered.leader_epoch,
            topic: &topic.name,
            partition: index,
        }))
    }

    /// The log start offset.
    pub(super) async fn earliest(&self) -> Result<Offset, Failure> {
        match self {
            MetadataReader::Local(partition) => Ok(partition.log_start().await.offset()),
            MetadataReader::Remote(reader) => reader.offset(EARLIEST).await,
        }
    }

    /// The offset after all committed records, also just after an election.
    pub(super) async fn latest(&self) -> Result<Offset, Failure> {
        match self {
            MetadataReader::Local(partition) => {
                Ok(partition.latest().await.map_err(named)?.offset())
            }
            MetadataReader::Remote(reader) => reader.offset(LATEST).await,
        }
    }

    /// At least one batch of committed records from `from` on.
    pub(super) async fn read(&self, from: Offset) -> Result<Values, Failure> {
        let batches = match self {
            MetadataReader::Remote(reader) => reader.fetch(from).await?,
            MetadataReader::Local(partition) => {
                let readable = partition.readable(LeaderEpoch::UNKNOWN).await;
                let readable = readable.map_err(named)?;
                let end = readable.high_watermark.offset();
                let slice = readable.view.read(from, READ_BYTES, end, true).await?;
                topic_reader::batches_of(slice.bytes().await?)?
            }
        };

        let mut values = Vec::new();
        topic_reader::each_record(&batches, |record| -> Result<(), Failure> {
            if record.offset >= from {
                values.push(record.value.unwrap_or_default());
            }
            Ok(())
        })?;

        let next = batches
            .last()
            .map_or(from, |last| last.header.next_offset());
        Ok(Values { values, next })
    }
}

fn named(code: ErrorCode) -> Failure {
    code.name().into()
}
