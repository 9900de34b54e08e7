//! Deletes offsets: on request, with their topic, or with the whole group.

use std::collections::BTreeMap;

use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};

use super::{Committed, Offsets, tombstone};
use crate::classic::Subscriptions;
use crate::decision::Decision;
use crate::flat_map::FlatMap;
use crate::group::Group;

impl Group {
    /// Deletes offsets of topics that the group does not consume.
    pub(crate) fn delete_offsets(
        &self,
        decision: &mut Decision<'_>,
        request: &OffsetDeleteRequest,
    ) -> Result<OffsetDeleteResponse, ErrorCode> {
        let subscriptions = self.deletable_offsets()?;
        let topics = request.topics.iter().map(|topic| {
            let is_subscribed = subscriptions.contains(&topic.name);
            let partitions = topic.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                if !is_subscribed && self.offsets.contains(&topic.name, index) {
                    decision.write(tombstone(decision.group_id, &topic.name, index));
                }

                let error_code = if is_subscribed {
                    ErrorCode::GroupSubscribedToTopic as i16
                } else {
                    0
                };
                let partition_index = index;
                OffsetDeleteResponsePartition {
                    partition_index,
                    error_code,
                }
            });

            OffsetDeleteResponseTopic {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            }
        });

        Ok(OffsetDeleteResponse {
            topics: topics.collect(),
            ..OffsetDeleteResponse::default()
        })
    }

    /// The topics whose offsets must stay.
    fn deletable_offsets(&self) -> Result<Subscriptions, ErrorCode> {
        match &self.typed {
            Some(_) if self.is_share() => Err(ErrorCode::GroupIdNotFound),
            Some(typed) => Ok(typed.subscriptions()),
            // the coordinator does not know what members other than consumers do
            None if !self.classic.is_empty() && !self.classic.is_consumer() => {
                Err(ErrorCode::NonEmptyGroup)
            }
            None => Ok(self.classic.subscriptions()),
        }
    }
}

impl Offsets {
    fn contains(&self, topic: &Str, partition: i32) -> bool {
        self.get(topic, partition).is_some() || self.is_unstable(topic, partition)
    }

    /// Deletes all offsets, also those of open transactions.
    pub(crate) fn delete_all(&self, decision: &mut Decision<'_>) {
        for (topic, partitions) in self.by_topic.iter() {
            for partition in partitions.keys() {
                decision.write(tombstone(decision.group_id, topic, *partition));
            }
        }
        self.delete_pending(decision, |_, _| true);
    }

    /// Deletes the offsets of topics that do not exist any more. A topic that was created again has
    /// another id.
    pub(crate) fn delete_topics(
        &self,
        decision: &mut Decision<'_>,
        topics: &BTreeMap<Str, TopicId>,
    ) {
        let is_deleted = |topic: &Str, committed: &Committed| {
            let deleted = topics.get(topic);
            deleted
                .is_some_and(|deleted| [*deleted, TopicId::default()].contains(&committed.topic_id))
        };

        for topic in topics.keys() {
            for (partition, committed) in
                self.by_topic.get(topic).into_iter().flat_map(FlatMap::iter)
            {
                if is_deleted(topic, committed) {
                    decision.write(tombstone(decision.group_id, topic, *partition));
                }
            }
        }

        self.delete_pending(decision, is_deleted);
    }

    /// Deletes offsets that exist only in open transactions.
    fn delete_pending(
        &self,
        decision: &mut Decision<'_>,
        is_deleted: impl Fn(&Str, &Committed) -> bool,
    ) {
        let mut last = None;
        for ((topic, partition, _), committed) in &self.pending {
            let is_repeated = last.replace((topic, partition)) == Some((topic, partition));
            if !is_repeated && self.get(topic, *partition).is_none() && is_deleted(topic, committed)
            {
                decision.write(tombstone(decision.group_id, topic, *partition));
            }
        }
    }
}
