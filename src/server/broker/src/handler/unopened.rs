//! Requests for partitions whose logs are not opened or created yet. Those logs are opened next, and
//! the request waits a moment for them before its handler gets it. For a log that is still not open
//! then, the handler answers `NOT_LEADER_OR_FOLLOWER`, and the client tries again.

use std::time::Duration;

use milena_metadata::Topic;
use milena_rpc::Request;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{PartitionIndex, TopicId, TopicIdPartition};
use milena_wire::messages::delete_records_request::DeleteRecordsRequest;
use milena_wire::messages::describe_producers_request::DescribeProducersRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::{ApiKey, DecodeError};

use crate::broker::Broker;
use crate::controller::client::timeout;
use crate::metadata_view::OPENING_WAIT;
use crate::snapshot::Snapshot;

/// The partitions that a request names.
struct Named<'a> {
    snapshot: &'a Snapshot,
    access: Access,
    /// Those whose logs are not open yet.
    unopened: Vec<TopicIdPartition>,
    /// Whether there are others.
    has_others: bool,
}

/// Waits a moment for the logs that `request` needs. This decodes it once more than its handler, so
/// call it only while logs are being opened.
pub(crate) async fn wait_for_logs(broker: &Broker, request: &Request) {
    let snapshot = broker.snapshot().await;
    let mut named = Named {
        snapshot: &snapshot,
        access: broker.access(request),
        unopened: Vec::new(),
        has_others: false,
    };

    // the handler reports a request that cannot be decoded
    let Ok(wait) = named.read(request) else {
        return;
    };

    let unopened = named.unopened;
    drop(snapshot);
    broker.metadata.wait_for_logs(&unopened, wait).await;
}

impl<'a> Named<'a> {
    /// Adds the partitions of `request`, and returns how long it may wait for them.
    fn read(&mut self, request: &Request) -> Result<Duration, DecodeError> {
        match request.key {
            ApiKey::Produce => {
                for topic in request.decode::<ProduceRequest>()?.topic_data {
                    let mut indexes = topic.partition_data.iter().map(|data| data.index);
                    self.add(&topic.name, topic.topic_id, &mut indexes);
                }
            }
            ApiKey::Fetch => {
                let fetch: FetchRequest = request.decode()?;
                for topic in &fetch.topics {
                    let mut indexes = topic.partitions.iter().map(|data| data.partition);
                    self.add(&topic.topic, topic.topic_id, &mut indexes);
                }

                // The records of open partitions are not held back. A fetch within a session also
                // reads partitions that it does not name.
                if self.has_others || fetch.session_epoch > 0 {
                    return Ok(Duration::ZERO);
                }
                return Ok(timeout(fetch.max_wait_ms).min(OPENING_WAIT));
            }
            ApiKey::ListOffsets => {
                for topic in request.decode::<ListOffsetsRequest>()?.topics {
                    let mut indexes = topic.partitions.iter().map(|data| data.partition_index);
                    self.add(&topic.name, TopicId::ZERO, &mut indexes);
                }
            }
            ApiKey::OffsetForLeaderEpoch => {
                for topic in request.decode::<OffsetForLeaderEpochRequest>()?.topics {
                    let mut indexes = topic.partitions.iter().map(|data| data.partition);
                    self.add(&topic.topic, TopicId::ZERO, &mut indexes);
                }
            }
            ApiKey::DeleteRecords => {
                for topic in request.decode::<DeleteRecordsRequest>()?.topics {
                    let mut indexes = topic.partitions.iter().map(|data| data.partition_index);
                    self.add(&topic.name, TopicId::ZERO, &mut indexes);
                }
            }
            ApiKey::DescribeProducers => {
                for topic in request.decode::<DescribeProducersRequest>()?.topics {
                    let mut indexes = topic.partition_indexes.iter().copied();
                    self.add(&topic.name, TopicId::ZERO, &mut indexes);
                }
            }
            _ => {}
        }

        Ok(OPENING_WAIT)
    }

    /// Adds partitions of the topic with this `id`, or with this `name` if there is no id.
    fn add(&mut self, name: &str, id: TopicId, indexes: &mut dyn Iterator<Item = i32>) {
        let Some(topic) = self.visible_topic(name, id) else {
            return;
        };

        for index in indexes {
            let id = TopicIdPartition {
                topic_id: topic.id,
                partition: PartitionIndex(index),
            };
            if self.snapshot.opening.contains_key(&id) {
                self.unopened.push(id);
            } else {
                self.has_others = true;
            }
        }
    }

    /// The topic, if the client may know of it: a wait would tell that it exists.
    fn visible_topic(&self, name: &str, id: TopicId) -> Option<&'a Topic> {
        let image = &self.snapshot.image;
        let topic = if id.is_zero() {
            image.topic(name)?
        } else {
            image.topic_by_id(id)?
        };

        let access = &self.access;
        let is_visible = access.allows(
            Operation::Describe,
            ResourceType::Topic,
            topic.name.as_str(),
        ) || access.allows_cluster(Operation::ClusterAction);
        is_visible.then_some(topic)
    }
}
