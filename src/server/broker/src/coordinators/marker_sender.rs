//! Sends the markers of the transaction coordinators on this broker to the leaders of the
//! partitions, until each marker is committed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_log::producers::NewMarker;
use milena_metadata::Image;
use milena_probe::sometimes;
use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use milena_wire::messages::write_txn_markers_response::WriteTxnMarkersResponse;

use crate::coordinators::broker_connections::BrokerConnections;
use crate::coordinators::marker_queue::{
    Attempt, Item, Leader, MarkerQueue, Owner, Reports, Route, Work,
};
use crate::coordinators::marker_writer::MarkerWriter;
use crate::metadata_view::MetadataView;

/// How long a marker on this broker waits until it is committed, before it is looked at again.
const COMMIT_WAIT: Duration = Duration::from_secs(30);

/// The version of the protocol from which the end of a transaction raises the epoch (KIP-890).
const RAISES_EPOCH_SINCE: i8 = 2;

/// Sends markers. Clones share the queue.
#[derive(Clone)]
pub(crate) struct MarkerSender {
    queue: Shared<MarkerQueue>,
    changed: Arc<Notify>,
    runtime: Runtime,
    node_id: NodeId,
    metadata: MetadataView,
    writer: MarkerWriter,
    connections: Arc<MarkerConnections>,
}

/// The two connections to each other broker.
pub(crate) struct MarkerConnections {
    pub regular: BrokerConnections,
    /// For partitions whose last attempt failed.
    pub retries: BrokerConnections,
}

impl MarkerSender {
    /// Starts the task that sends markers.
    pub(crate) fn start(
        runtime: &Runtime,
        node_id: NodeId,
        metadata: &MetadataView,
        writer: &MarkerWriter,
        connections: MarkerConnections,
    ) -> MarkerSender {
        let sender = MarkerSender {
            queue: runtime.shared(MarkerQueue::default()),
            changed: Arc::new(Notify::new()),
            runtime: runtime.clone(),
            node_id,
            metadata: metadata.clone(),
            writer: writer.clone(),
            connections: Arc::new(connections),
        };

        let task = sender.clone();
        runtime.spawn(Lane::Data, "transaction-markers", async move {
            task.run().await
        });

        sender
    }

    /// Writes `marker` to all its partitions, and tells `owner`.
    pub(crate) fn add(&self, owner: Arc<dyn Owner>, marker: &WritableTxnMarker) {
        let now = self.runtime.clock.now();
        let new = new_marker(marker);
        let partitions = partitions_of(marker);
        self.queue
            .with_now(|queue| queue.add(owner, new, partitions, now));
        self.changed.notify_one();
    }

    async fn run(&self) {
        loop {
            let snapshot = self.metadata.snapshot().await;
            let now = self.runtime.clock.now();
            let leader_of =
                |partition: &TopicPartition| leader_of(&snapshot.image, self.node_id, partition);
            let (ready, reports) = self.queue.with(|queue| queue.take(now, leader_of)).await;
            report(reports);

            for work in ready {
                let sender = self.clone();
                self.runtime.spawn(Lane::Data, "write-markers", async move {
                    sender.write(work).await
                });
            }

            match self.queue.with(|queue| queue.next_due()).await {
                None => self.changed.notified().await,
                Some(due) => select! {
                    () = self.changed.notified() => {}
                    () = self.runtime.sleep_until(due) => {}
                },
            }
        }
    }

    async fn write(&self, work: Work) {
        let (route, answers) = match work {
            Work::Here(item) => {
                let deadline = self.writer.deadline(COMMIT_WAIT);
                let code = self
                    .writer
                    .write(&item.partition, &item.marker, deadline)
                    .await;
                let is_written = is_written(code);
                (None, vec![Attempt { item, is_written }])
            }
            Work::There(route, items) => (Some(route), self.send(route, items).await),
        };

        let now = self.runtime.clock.now();
        let reports = self
            .queue
            .with(|queue| {
                if let Some(route) = route {
                    queue.release(route);
                }
                queue.answered(answers, now)
            })
            .await;
        report(reports);
        self.changed.notify_one();
    }

    /// Sends markers to another broker. Returns for each whether the partition has it.
    async fn send(&self, route: Route, items: Vec<Item>) -> Vec<Attempt> {
        let node = route.node;
        let connections = if route.is_for_retries {
            &self.connections.retries
        } else {
            &self.connections.regular
        };

        let request = request_with(&items);
        let codes = match connections.call(node, &request).await {
            Ok(response) => codes_of(&response),
            Err(reason) => {
                sometimes!("markers did not reach another broker");
                tracing::debug!(%node, %reason, "a broker does not answer WriteTxnMarkers");
                BTreeMap::new()
            }
        };

        let mut answers = Vec::with_capacity(items.len());
        for item in items {
            let key = (
                item.marker.producer_id.0,
                Str::from(&item.partition.topic),
                item.partition.partition.0,
            );
            let is_written = codes.get(&key).is_some_and(|code| is_written(*code));
            answers.push(Attempt { item, is_written });
        }
        answers
    }
}

/// Whether the partition needs no marker any more. An epoch that is too old means that a later
/// transaction is open there.
fn is_written(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::None | ErrorCode::InvalidProducerEpoch)
}

fn report(reports: Reports) {
    for (owner, partitions) in reports {
        owner.written(partitions);
    }
}

fn leader_of(image: &Image, node_id: NodeId, partition: &TopicPartition) -> Leader {
    let topic = image.topic(partition.topic.as_str());
    let Some(registered) = topic.and_then(|topic| topic.partition(partition.partition)) else {
        return Leader::Deleted;
    };

    match registered.leader {
        Some(leader) if leader == node_id => Leader::Here,
        Some(leader) => Leader::There(leader),
        None => Leader::Nowhere,
    }
}

/// The producer fields of a marker in a request.
pub(crate) fn new_marker(marker: &WritableTxnMarker) -> NewMarker {
    NewMarker {
        producer_id: milena_types::ProducerId(marker.producer_id),
        epoch: milena_types::ProducerEpoch(marker.producer_epoch),
        marker: milena_batch::EndMarker {
            committed: marker.transaction_result,
            coordinator_epoch: marker.coordinator_epoch,
        },
        raises_epoch: marker.transaction_version >= RAISES_EPOCH_SINCE,
    }
}

/// The partitions of a marker. A name that no topic can have is left out: there is nothing to
/// write.
fn partitions_of(marker: &WritableTxnMarker) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for topic in &marker.topics {
        let Ok(name) = TopicName::new(&topic.name) else {
            continue;
        };

        for &index in &topic.partition_indexes {
            partitions.push(TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(index),
            });
        }
    }
    partitions
}

/// The request for `items`, with one marker for each producer and epoch.
fn request_with(items: &[Item]) -> WriteTxnMarkersRequest {
    let mut markers: BTreeMap<(i64, i16), WritableTxnMarker> = BTreeMap::new();
    for item in items {
        let partition = &item.partition;
        let new = &item.marker;
        let marker = markers
            .entry((new.producer_id.0, new.epoch.0))
            .or_insert_with(|| WritableTxnMarker {
                producer_id: new.producer_id.0,
                producer_epoch: new.epoch.0,
                transaction_result: new.marker.committed,
                coordinator_epoch: new.marker.coordinator_epoch,
                transaction_version: if new.raises_epoch {
                    RAISES_EPOCH_SINCE
                } else {
                    0
                },
                ..Default::default()
            });

        let index = partition.partition.0;
        let listed = marker
            .topics
            .iter_mut()
            .find(|topic| *topic.name == *partition.topic.as_str());
        match listed {
            Some(topic) => topic.partition_indexes.push(index),
            None => marker.topics.push(WritableTxnMarkerTopic {
                name: Str::from(&partition.topic),
                partition_indexes: vec![index],
                ..Default::default()
            }),
        }
    }

    WriteTxnMarkersRequest {
        markers: markers.into_values().collect(),
        ..Default::default()
    }
}

/// The error codes by producer, topic and partition.
fn codes_of(response: &WriteTxnMarkersResponse) -> BTreeMap<(i64, Str, i32), ErrorCode> {
    let mut codes = BTreeMap::new();
    for marker in &response.markers {
        for topic in &marker.topics {
            for partition in &topic.partitions {
                let code = ErrorCode::from_wire(partition.error_code)
                    .unwrap_or(ErrorCode::UnknownServerError);
                let key = (
                    marker.producer_id,
                    topic.name.clone(),
                    partition.partition_index,
                );
                codes.insert(key, code);
            }
        }
    }

    codes
}
