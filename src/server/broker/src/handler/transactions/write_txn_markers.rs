//! WriteTxnMarkers: a transaction coordinator ends transactions in partitions of this broker.

use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_runtime::Lane;
use milena_runtime::sync::oneshot;
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex, TopicName, TopicPartition};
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

/// Writes all markers at the same time, and answers when they are committed.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let asked: WriteTxnMarkersRequest = match request.decode() {
        Ok(asked) => asked,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    // operators abort hanging transactions with Alter (KIP-664); the audit log shows those, and not
    // the markers of brokers
    let is_operator =
        !access.allows_cluster(Operation::ClusterAction) && access.allows_cluster(Operation::Alter);
    let allowed = access.check_cluster(if is_operator {
        Operation::Alter
    } else {
        Operation::ClusterAction
    });
    let mut left = WRITES_MAX;
    let begun: Vec<_> = asked
        .markers
        .iter()
        .map(|marker| begin(broker, allowed, marker, &mut left))
        .collect();

    Box::pin(async move {
        let mut markers = Vec::new();
        for (producer_id, topics) in begun {
            let mut results = Vec::new();
            for (name, partitions) in topics {
                let mut of_topic = WritableTxnMarkerTopicResult {
                    name,
                    ..Default::default()
                };

                for (partition_index, written) in partitions {
                    let code = match written {
                        Ok(result) => result.await.unwrap_or(ErrorCode::UnknownServerError),
                        Err(code) => code,
                    };
                    sometimes!("a marker of another broker was refused", code.is_error());
                    of_topic.partitions.push(WritableTxnMarkerPartitionResult {
                        partition_index,
                        error_code: code.code(),
                        ..Default::default()
                    });
                }

                results.push(of_topic);
            }

            markers.push(WritableTxnMarkerResult {
                producer_id,
                topics: results,
                ..Default::default()
            });
        }

        Reply::of(
            ticket,
            &WriteTxnMarkersResponse {
                markers,
                ..Default::default()
            },
        )
    })
}

type Written = (i32, Result<oneshot::Receiver<ErrorCode>, ErrorCode>);

/// Begins to write a marker to its partitions, if that is `allowed` and as long as writes are
/// `left`.
fn begin(
    broker: &Arc<Broker>,
    allowed: Result<(), ErrorCode>,
    marker: &WritableTxnMarker,
    left: &mut usize,
) -> (i64, Vec<(milena_wire::Str, Vec<Written>)>) {
    let new = new_marker(marker);
    let deadline = broker.coordinators.marker_writer.deadline(COMMIT_WAIT);
    let topics = marker.topics.iter().map(|topic| {
        let name = TopicName::new(&topic.name);
        let partitions = topic.partition_indexes.iter().map(|index| {
            if let Err(code) = allowed {
                return (*index, Err(code));
            }
            let Ok(name) = &name else {
                return (*index, Err(ErrorCode::UnknownTopicOrPartition));
            };
            if *left == 0 {
                return (*index, Err(ErrorCode::RequestTimedOut));
            }

            *left -= 1;
            let (sender, receiver) = oneshot::channel();
            let partition = TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(*index),
            };
            let writer = broker.coordinators.marker_writer.clone();
            broker
                .runtime
                .spawn(Lane::Data, "write-marker", async move {
                    // the client may have closed its connection
                    let _ = sender.send(writer.write(&partition, &new, deadline).await);
                });
            (*index, Ok(receiver))
        });
        (topic.name.detached(), partitions.collect())
    });
    (marker.producer_id, topics.collect())
}
