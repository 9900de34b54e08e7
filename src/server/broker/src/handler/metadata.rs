//! Metadata: brokers, topics and leaders. Requested topics that do not exist are created if that is
//! allowed. As in Kafka, the answer does not wait for that, and the client asks again.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_metadata::{Image, Partition, Topic};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, CLUSTER_NAME, Operation, ResourceType};
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, NodeId, TopicName};
use milena_wire::Str;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_wire::messages::metadata_response::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};

use super::{check_creation, undecodable};
use crate::broker::Broker;
use crate::controller::client::requester;
use crate::listings::Listing;

/// The first version with an error of its own for leaders without the listener of the client.
const LISTENERS_SINCE: i16 = 6;
/// The operations if the client did not ask for them.
pub(super) const NOT_REQUESTED: i32 = i32::MIN;
/// The most partitions that are described on the lane.
const PARTITIONS_ON_LANE_MAX: usize = 256;

/// The metadata for one request.
struct View<'a> {
    image: &'a Image,
    /// The listener that the client uses.
    listener: &'a str,
    access: &'a Access,
    /// Whether the client asks which operations on topics it may do.
    with_operations: bool,
    /// Whether missing topics are created, for which the client needs a permission.
    creates: bool,
    version: i16,
}

/// What `request` lists, unless its answer is small.
pub(crate) fn listing(broker: &Broker, request: &Request) -> Option<Listing> {
    let body: MetadataRequest = request.decode().ok()?;
    if requests_all_topics(&body, request.version) {
        return Some(Listing::AllTopics);
    }

    let image = &broker.snapshot_now().image;
    let mut partitions = 0;
    for requested in body.topics.iter().flatten() {
        let by_id = image.topic_by_id(requested.topic_id);
        let topic = by_id.or_else(|| image.topic(requested.name.as_deref()?));
        partitions += topic.map_or(0, |topic| topic.partitions.len());
        if partitions > PARTITIONS_ON_LANE_MAX {
            return Some(Listing::NamedTopics);
        }
    }
    None
}

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: MetadataRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    if uses_unsupported_ids(&body, request.version) {
        return Reply::of(&request, &reject_all(&body)).ready();
    }

    let creates = body.allow_auto_topic_creation && broker.config.server.auto_create_topics;
    let snapshot = broker.snapshot().await;
    if creates {
        let missing = missing_topics(&snapshot.image, access, &body);
        let requester = (!missing.is_empty()).then(|| requester(&request));
        broker.auto_topic_creation.begin(requester, &missing).await;
    }

    let listener = &request.connection.listener;
    let operations = cluster_operations(access, body.include_cluster_authorized_operations);
    let mut response = cluster(broker, &snapshot.image, listener, operations);

    let view = View {
        image: &snapshot.image,
        listener,
        access,
        with_operations: body.include_topic_authorized_operations,
        creates,
        version: request.version,
    };

    if requests_all_topics(&body, request.version) {
        for topic in view.image.topics() {
            let name = topic.name.as_str();
            if access.allows(Operation::Describe, ResourceType::Topic, name) {
                response.topics.push(view.describe(topic));
            }
        }
    } else {
        for topic in once_each(body.topics.iter().flatten()) {
            response.topics.push(view.answer(topic));
        }
    }

    Reply::of(&request, &response).ready()
}

/// Each topic once, as in Kafka, so that a small request cannot cause a large response.
fn once_each<'a>(
    topics: impl Iterator<Item = &'a MetadataRequestTopic>,
) -> impl Iterator<Item = &'a MetadataRequestTopic> {
    let mut seen = BTreeSet::new();
    topics
        .filter(move |topic| seen.insert((topic.topic_id, topic.name.as_ref().map(Str::as_bytes))))
}

/// Versions 10 and 11 have the field for topic ids, but brokers do not support it (KIP-516).
fn uses_unsupported_ids(body: &MetadataRequest, version: i16) -> bool {
    let mut topics = body.topics.iter().flatten();
    version < 12 && topics.any(|topic| !topic.topic_id.is_zero() || topic.name.is_none())
}

/// The response has no error code of its own, so each topic gets it.
fn reject_all(body: &MetadataRequest) -> MetadataResponse {
    let rejected = once_each(body.topics.iter().flatten()).map(|topic| MetadataResponseTopic {
        error_code: ErrorCode::InvalidRequest.code(),
        name: Some(
            topic
                .name
                .as_deref()
                .map(Str::copy_from)
                .unwrap_or_default(),
        ),
        topic_id: topic.topic_id,
        topic_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    });

    MetadataResponse {
        topics: rejected.collect(),
        cluster_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    }
}

/// Version 0 requests all topics with an empty list, later versions with no list.
fn requests_all_topics(body: &MetadataRequest, version: i16) -> bool {
    match &body.topics {
        None => true,
        Some(topics) => version == 0 && topics.is_empty(),
    }
}

/// The requested topics that do not exist, and that the client may see and create.
fn missing_topics(image: &Image, access: &Access, body: &MetadataRequest) -> BTreeSet<TopicName> {
    let allows =
        |operation, name: &TopicName| access.allows(operation, ResourceType::Topic, name.as_str());

    let mut missing = BTreeSet::new();
    for topic in body.topics.iter().flatten() {
        if !topic.topic_id.is_zero() {
            continue;
        }
        let Some(Ok(name)) = topic.name.as_deref().map(TopicName::new) else {
            continue;
        };

        // Coordinators create the internal topics, with special settings.
        if image.topic(name.as_str()).is_some() || is_internal(name.as_str()) {
            continue;
        }

        // A reader of a deleted copy must not take the name before its mirror does.
        if image.is_reserved_for_copy(name.as_str()) {
            continue;
        }

        if allows(Operation::Describe, &name)
            && (access.allows_cluster(Operation::Create) || allows(Operation::Create, &name))
        {
            missing.insert(name);
        }
    }
    missing
}

/// The field with the client's operations on the cluster: none, unless it may describe the cluster.
pub(super) fn cluster_operations(access: &Access, is_requested: bool) -> i32 {
    if !is_requested {
        return NOT_REQUESTED;
    }

    match access.check_cluster(Operation::Describe) {
        Ok(()) => access.authorized_operations(ResourceType::Cluster, CLUSTER_NAME),
        Err(_) => 0,
    }
}

/// The response without topics.
fn cluster(broker: &Broker, image: &Image, listener: &str, operations: i32) -> MetadataResponse {
    let mut brokers = Vec::new();
    for registered in image.brokers() {
        if !registered.fenced
            && let Some(endpoint) = registered.endpoint(listener)
        {
            brokers.push(MetadataResponseBroker {
                node_id: registered.id.get(),
                host: Str::copy_from(&endpoint.host),
                port: i32::from(endpoint.port),
                rack: registered.rack.as_deref().map(Str::copy_from),
                ..Default::default()
            });
        }
    }

    MetadataResponse {
        // with KRaft, clients send requests for the controller to any broker (KIP-590)
        controller_id: brokers
            .first()
            .map_or(NodeId::NONE.get(), |first| first.node_id),
        brokers,
        cluster_id: Some(Str::from(broker.config.cluster_id.clone())),
        cluster_authorized_operations: operations,
        ..Default::default()
    }
}

impl View<'_> {
    fn answer(&self, requested: &MetadataRequestTopic) -> MetadataResponseTopic {
        let unknown = |code: ErrorCode| MetadataResponseTopic {
            error_code: code.code(),
            name: requested.name.as_deref().map(Str::copy_from),
            topic_id: requested.topic_id,
            is_internal: requested.name.as_deref().is_some_and(is_internal),
            topic_authorized_operations: NOT_REQUESTED,
            ..Default::default()
        };

        let check = |name| {
            self.access
                .check(Operation::Describe, ResourceType::Topic, name)
        };

        if !requested.topic_id.is_zero() {
            let Some(topic) = self.image.topic_by_id(requested.topic_id) else {
                return unknown(ErrorCode::UnknownTopicId);
            };

            return match check(topic.name.as_str()) {
                Ok(()) => self.describe(topic),
                Err(code) => MetadataResponseTopic {
                    name: None,
                    is_internal: false,
                    ..unknown(code)
                },
            };
        }

        let name = requested.name.as_deref().unwrap_or_default();
        if let Err(code) = check(name) {
            return MetadataResponseTopic {
                is_internal: false,
                ..unknown(code)
            };
        }

        if let Some(topic) = self.image.topic(name) {
            return self.describe(topic);
        }
        if self.creates
            && let Err(code) = check_creation(self.access, name)
        {
            return unknown(code);
        }

        let code = match TopicName::new(name) {
            Ok(_) => ErrorCode::UnknownTopicOrPartition,
            Err(_) => ErrorCode::InvalidTopicException,
        };
        MetadataResponseTopic {
            topic_authorized_operations: self.operations(name),
            ..unknown(code)
        }
    }

    fn operations(&self, topic: &str) -> i32 {
        if self.with_operations {
            self.access
                .authorized_operations(ResourceType::Topic, topic)
        } else {
            NOT_REQUESTED
        }
    }

    fn describe(&self, topic: &Topic) -> MetadataResponseTopic {
        let partitions = topic.partitions.iter();
        MetadataResponseTopic {
            name: Some(Str::copy_from(topic.name.as_str())),
            topic_id: topic.id,
            is_internal: is_internal(topic.name.as_str()),
            partitions: partitions
                .map(|(index, partition)| self.partition(index.get(), partition))
                .collect(),
            topic_authorized_operations: self.operations(topic.name.as_str()),
            ..Default::default()
        }
    }

    fn partition(&self, partition_index: i32, partition: &Partition) -> MetadataResponsePartition {
        let leader = leader(self.image, partition, self.listener);

        // Clients of version 0 expect to find each replica in the list of brokers.
        let mut replica_nodes = ids(&partition.replicas);
        let mut isr_nodes = ids(&partition.isr);
        if self.version == 0 {
            let is_listed = |id: &i32| is_reachable(self.image, NodeId(*id), self.listener);
            replica_nodes.retain(is_listed);
            isr_nodes.retain(is_listed);
        }

        // If the partition has a leader that this client cannot reach, newer clients are told so.
        let blames_listener = partition.leader.is_some() && self.version >= LISTENERS_SINCE;
        let code = match leader {
            NodeId::NONE if blames_listener => ErrorCode::ListenerNotFound,
            NodeId::NONE => ErrorCode::LeaderNotAvailable,
            _ if replica_nodes.len() < partition.replicas.len() => ErrorCode::ReplicaNotAvailable,
            _ => ErrorCode::None,
        };

        MetadataResponsePartition {
            error_code: code.code(),
            partition_index,
            leader_id: leader.get(),
            leader_epoch: partition.leader_epoch.get(),
            replica_nodes,
            isr_nodes,
            offline_replicas: offline_replicas(self.image, partition, self.listener),
            ..Default::default()
        }
    }
}

/// The leader if it has the listener of the client, otherwise [`NodeId::NONE`].
pub(super) fn leader(image: &Image, partition: &Partition, listener: &str) -> NodeId {
    partition
        .leader
        .filter(|leader| is_reachable(image, *leader, listener))
        .unwrap_or(NodeId::NONE)
}

/// The replicas whose broker is not reachable, or whose log directory failed (KIP-858).
pub(super) fn offline_replicas(image: &Image, partition: &Partition, listener: &str) -> Vec<i32> {
    let is_online = |id: &NodeId| {
        is_reachable(image, *id, listener) && image.has_online_directory(partition, *id)
    };
    partition
        .replicas
        .iter()
        .filter(|id| !is_online(id))
        .map(|id| id.get())
        .collect()
}

fn is_reachable(image: &Image, id: NodeId, listener: &str) -> bool {
    image
        .broker(id)
        .is_some_and(|broker| !broker.fenced && broker.endpoint(listener).is_some())
}

pub(super) fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|id| id.get()).collect()
}

#[cfg(test)]
mod tests {
    use milena_types::Uuid;

    use super::*;

    #[test]
    fn each_topic_is_answered_once() {
        let named = |name: &str| MetadataRequestTopic {
            name: Some(Str::copy_from(name)),
            ..Default::default()
        };
        let of_id = MetadataRequestTopic {
            topic_id: Uuid::ONE,
            ..Default::default()
        };

        let body = [
            named("a"),
            named("b"),
            named("a"),
            of_id.clone(),
            of_id.clone(),
            named("a"),
        ];
        let once: Vec<_> = once_each(body.iter()).cloned().collect();
        assert_eq!(once, [named("a"), named("b"), of_id]);
    }
}
