//! Finds the node that a user names: by its number, or by what it does at the moment.

use milena_types::internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use milena_types::{NodeId, PartitionIndex, TopicPartition};

use super::{BadRequest, Served};
use crate::cluster::Cluster;

/// The names of a node by its role.
const ROLES: [&str; 4] = [
    "controller",
    "leader:TOPIC-PARTITION",
    "group:ID",
    "transaction:ID",
];

impl Served {
    /// The node `2` or `n2`, or the one with one of the [`ROLES`].
    pub fn find(&self, name: &str) -> Result<Cluster, BadRequest> {
        if name == "controller" {
            let missing = || BadRequest::new("there is no active controller at the moment");
            return self.controller().ok_or_else(missing);
        }

        let id = match self.partition(name)? {
            Some(partition) => Some(self.leader(&partition)?),
            None => {
                let number = name.strip_prefix('n').unwrap_or(name);
                number.parse().ok().map(NodeId)
            }
        };

        let mut members = self.cluster.members();
        let found = members.find(|member| Some(member.node_id()) == id);
        found.ok_or_else(|| {
            let numbers = self.cluster.members().map(|one| one.node_id().to_string());
            BadRequest::unknown("node", name, numbers.chain(ROLES.map(String::from)))
        })
    }

    /// The active controller. One that is cut off may still lead in an older epoch.
    pub fn controller(&self) -> Option<Cluster> {
        let leads = |member: &Cluster| member.voters().is_some_and(|(_, leads)| leads);
        let leaders = self.cluster.members().filter(leads);
        leaders.max_by_key(Cluster::quorum)
    }

    /// The partition whose leader `name` means; `None` if it has another form.
    pub fn partition(&self, name: &str) -> Result<Option<TopicPartition>, BadRequest> {
        let partition = match name.split_once(':') {
            Some(("leader", partition)) => self.named_partition(partition)?,
            Some(("group", id)) => self.coordinator_partition(CONSUMER_OFFSETS, "group", id)?,
            Some(("transaction", id)) => {
                self.coordinator_partition(TRANSACTION_STATE, "transaction", id)?
            }
            _ => return Ok(None),
        };
        Ok(Some(partition))
    }

    /// The leader that the controller has last decided on.
    pub fn leader(&self, partition: &TopicPartition) -> Result<NodeId, BadRequest> {
        let metadata = self.cluster.metadata();
        let state = metadata.partition(partition.topic.as_str(), partition.partition);
        let missing = || BadRequest::new(format!("{partition} has no leader at the moment"));
        state.and_then(|state| state.leader).ok_or_else(missing)
    }

    /// A partition such as `orders-3`.
    pub fn named_partition(&self, text: &str) -> Result<TopicPartition, BadRequest> {
        self.cluster.metadata().with_image(|image| {
            let (name, number) = match text.rsplit_once('-') {
                Some(parts) if image.topic(text).is_none() || image.topic(parts.0).is_some() => {
                    parts
                }
                _ => (text, ""),
            };

            let Some(topic) = image.topic(name) else {
                let names = image.topics().map(|topic| topic.name.as_str());
                return Err(BadRequest::unknown("topic", name, names));
            };

            let index = number.parse().ok().map(PartitionIndex);
            let Some(index) = index.filter(|index| topic.partition(*index).is_some()) else {
                let indexes = topic.partitions.keys();
                let names = indexes.map(|index| format!("{name}-{index}"));
                return Err(BadRequest::unknown("partition", text, names));
            };

            Ok(TopicPartition {
                topic: topic.name.clone(),
                partition: index,
            })
        })
    }

    /// The partition of the internal `topic` that has the state of the group or transaction `id`.
    fn coordinator_partition(
        &self,
        topic: &str,
        what: &str,
        id: &str,
    ) -> Result<TopicPartition, BadRequest> {
        self.cluster.metadata().with_image(|image| {
            let Some(topic) = image.topic(topic) else {
                let message = format!("there is no {what} coordinator until a client asks for one");
                return Err(BadRequest::new(message));
            };

            // Kafka takes Java's `String.hashCode`.
            let hash = id.encode_utf16().fold(0i32, |hash, unit| {
                hash.wrapping_mul(31).wrapping_add(unit.into())
            });
            let count = topic.partitions.len().max(1) as i32;
            Ok(TopicPartition {
                topic: topic.name.clone(),
                partition: PartitionIndex(hash.checked_abs().unwrap_or(0) % count),
            })
        })
    }
}
