//! OffsetFetch.

use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use milena_wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};

use super::{Committed, Offsets};

/// Kafka's answer for partitions without a committed offset.
const NO_OFFSET: i64 = -1;

/// Administrators and consumers outside of groups name no member.
pub(crate) fn names_member(request: &OffsetFetchRequestGroup) -> bool {
    request.member_epoch >= 0 || request.member_id.as_ref().is_some_and(|id| !id.is_empty())
}

impl Offsets {
    /// Answers an OffsetFetch request. With `require_stable`, offsets that a transaction may change
    /// are an error.
    pub(crate) fn fetch(
        &self,
        request: &OffsetFetchRequestGroup,
        require_stable: bool,
    ) -> OffsetFetchResponseGroup {
        let topics = match &request.topics {
            Some(topics) => topics
                .iter()
                .map(|topic| self.fetch_topic(topic, require_stable))
                .collect(),
            None => self.fetch_all(require_stable),
        };

        OffsetFetchResponseGroup {
            group_id: request.group_id.clone(),
            topics,
            ..OffsetFetchResponseGroup::default()
        }
    }

    /// A copy of the offsets that `request` asks for.
    pub(crate) fn requested_by(&self, request: &OffsetFetchRequestGroup) -> Offsets {
        let Some(topics) = &request.topics else {
            return self.clone();
        };

        let mut requested = Offsets::default();
        for topic in topics {
            for &partition in &topic.partition_indexes {
                if let Some(committed) = self.get(&topic.name, partition) {
                    requested.commit(&topic.name, partition, committed.clone());
                }
            }
        }
        requested
    }

    fn fetch_topic(
        &self,
        topic: &OffsetFetchRequestTopics,
        require_stable: bool,
    ) -> OffsetFetchResponseTopics {
        let partitions = topic.partition_indexes.iter().map(|partition| {
            let committed = self
                .get(&topic.name, *partition)
                .filter(|committed| is_same_topic(committed.topic_id, topic.topic_id));
            self.fetched(&topic.name, *partition, committed, require_stable)
        });
        fetched_topic(&topic.name, topic.topic_id, partitions.collect())
    }

    fn fetch_all(&self, require_stable: bool) -> Vec<OffsetFetchResponseTopics> {
        let topics = self.by_topic.iter().map(|(topic, partitions)| {
            let partitions = partitions.iter().map(|(partition, committed)| {
                self.fetched(topic, *partition, Some(committed), require_stable)
            });
            fetched_topic(topic, TopicId::default(), partitions.collect())
        });
        topics.collect()
    }

    fn fetched(
        &self,
        topic: &Str,
        partition: i32,
        committed: Option<&Committed>,
        require_stable: bool,
    ) -> OffsetFetchResponsePartitions {
        let is_unstable = require_stable && self.is_unstable(topic, partition);
        let committed = if is_unstable { None } else { committed };

        OffsetFetchResponsePartitions {
            partition_index: partition,
            committed_offset: committed.map_or(NO_OFFSET, |committed| committed.offset),
            committed_leader_epoch: committed.map_or(-1, |committed| committed.leader_epoch),
            metadata: Some(committed.map(Committed::metadata).unwrap_or_default()),
            error_code: if is_unstable {
                ErrorCode::UnstableOffsetCommit as i16
            } else {
                0
            },
            ..OffsetFetchResponsePartitions::default()
        }
    }
}

/// Whether an offset was committed for the topic that exists now. An unknown id is one of all
/// zeroes.
fn is_same_topic(committed: TopicId, requested: TopicId) -> bool {
    let unknown = TopicId::default();
    committed == requested || committed == unknown || requested == unknown
}

fn fetched_topic(
    name: &Str,
    topic_id: TopicId,
    partitions: Vec<OffsetFetchResponsePartitions>,
) -> OffsetFetchResponseTopics {
    OffsetFetchResponseTopics {
        name: name.clone(),
        topic_id,
        partitions,
        ..OffsetFetchResponseTopics::default()
    }
}
