//! WriteTxnMarkers: a transaction coordinator ends transactions in partitions of this broker.

use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_runtime::Lane;
use milena_runtime::sync::oneshot;
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::write_txn_markers_request::{WritableTxnMarker, WriteTxnMarkersRequest};
use milena_wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
};

use crate::broker::Broker;
use crate::coordinators::marker_sender::new_marker;
use crate::handler::undecodable;

/// How long markers may take to be committed. The coordinator asks again for those that take
/// longer, so that they do not hold up the others.
const COMMIT_WAIT: Duration = Duration::from_millis(500);

/// The most markers of one request that are written, since each takes a task. The others time out,
/// and the coordinator sends them again.
const WRITES_MAX: usize = 10_000;

/// The writes of one marker.
struct MarkerWrites {
    producer_id: i64,
    topics: Vec<(Str, Vec<PartitionWrite>)>,
}

/// The write of a marker to one partition.
struct PartitionWrite {
    index: i32,
    /// Where the result will arrive, or why nothing is written.
    result: Result<oneshot::Receiver<ErrorCode>, ErrorCode>,
}

/// Writes all markers at the same time, and answers when they are committed.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: WriteTxnMarkersRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    // operators abort hanging transactions with Alter (KIP-664); the audit log shows those, and not
    // the markers of brokers
    let is_operator =
        !access.allows_cluster(Operation::ClusterAction) && access.allows_cluster(Operation::Alter);
    let operation = if is_operator {
        Operation::Alter
    } else {
        Operation::ClusterAction
    };
    let allowed = access.check_cluster(operation);

    let mut left = WRITES_MAX;
    let mut begun = Vec::new();
    for marker in &body.markers {
        begun.push(begin(broker, allowed, marker, &mut left));
    }

    Box::pin(async move {
        let mut markers = Vec::new();
        for writes in begun {
            markers.push(finish(writes).await);
        }

        let response = WriteTxnMarkersResponse {
            markers,
            ..Default::default()
        };
        Reply::of(ticket, &response)
    })
}

/// Begins to write a marker to its partitions, if that is `allowed` and as long as writes are
/// `left`.
fn begin(
    broker: &Arc<Broker>,
    allowed: Result<(), ErrorCode>,
    marker: &WritableTxnMarker,
    left: &mut usize,
) -> MarkerWrites {
    let new = new_marker(marker);
    let deadline = broker.coordinators.marker_writer.deadline(COMMIT_WAIT);

    let mut begin_write = |topic: Option<&TopicName>, index: i32| {
        allowed?;
        let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if *left == 0 {
            return Err(ErrorCode::RequestTimedOut);
        }
        *left -= 1;

        let (sender, receiver) = oneshot::channel();
        let partition = TopicPartition {
            topic: topic.clone(),
            partition: PartitionIndex(index),
        };
        let writer = broker.coordinators.marker_writer.clone();
        broker
            .runtime
            .spawn(Lane::Data, "write-marker", async move {
                // the client may have closed its connection
                let _ = sender.send(writer.write(&partition, &new, deadline).await);
            });
        Ok(receiver)
    };

    let mut topics = Vec::new();
    for topic in &marker.topics {
        let name = TopicName::new(&topic.name).ok();
        let mut partitions = Vec::new();
        for &index in &topic.partition_indexes {
            let result = begin_write(name.as_ref(), index);
            partitions.push(PartitionWrite { index, result });
        }
        topics.push((topic.name.detached(), partitions));
    }

    MarkerWrites {
        producer_id: marker.producer_id,
        topics,
    }
}

/// Waits for the results of all writes of a marker.
async fn finish(writes: MarkerWrites) -> WritableTxnMarkerResult {
    let mut topics = Vec::new();
    for (name, partition_writes) in writes.topics {
        let mut partitions = Vec::new();
        for write in partition_writes {
            let code = match write.result {
                Ok(result) => result.await.unwrap_or(ErrorCode::UnknownServerError),
                Err(code) => code,
            };
            sometimes!("a marker of another broker was refused", code.is_error());
            partitions.push(WritableTxnMarkerPartitionResult {
                partition_index: write.index,
                error_code: code.code(),
                ..Default::default()
            });
        }

        topics.push(WritableTxnMarkerTopicResult {
            name,
            partitions,
            ..Default::default()
        });
    }

    WritableTxnMarkerResult {
        producer_id: writes.producer_id,
        topics,
        ..Default::default()
    }
}
