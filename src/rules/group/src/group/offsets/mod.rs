//! The committed offsets of a group.

mod commit;
mod delete;
mod expiry;
mod fetch;
mod transactional;

pub(crate) use commit::{check_new_group, commit, refused_commit};
pub(crate) use expiry::EXPIRED_RECORDS_MAX;
pub(crate) use fetch::names_member;
pub(crate) use transactional::{
    check_new_group as check_new_transactional_group, commit_in_transaction,
};

use std::collections::BTreeMap;

use milena_probe::Digest;
use milena_types::{Offset, ProducerId, Timestamp, TopicId};
use milena_wire::Str;
use milena_wire::messages::legacy_offset_commit_value::LegacyOffsetCommitValue;
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;

use crate::decision::Decision;
use crate::flat_map::FlatMap;

/// A committed offset. There may be a million of them, so rare fields are elsewhere.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Committed {
    pub offset: i64,
    /// -1: unknown.
    pub leader_epoch: i32,
    pub committed_at: Timestamp,
    /// All zeroes in records of older brokers.
    pub topic_id: TopicId,
    /// The offset of the record. Of a plain commit and one in a transaction, the later one in the
    /// log counts.
    pub position: Offset,
    details: Option<Box<Details>>,
}

#[derive(Clone, PartialEq, Debug)]
struct Details {
    metadata: Str,
    /// When the offset expires. Clients chose it before version 5 of OffsetCommit.
    expires_at: Timestamp,
}

impl Committed {
    pub(crate) fn new(value: &OffsetCommitValue, position: Offset) -> Committed {
        let expires_at = Timestamp(value.expire_timestamp);
        let has_details = !value.metadata.as_bytes().is_empty() || expires_at != Timestamp::NONE;
        Committed {
            offset: value.offset,
            leader_epoch: value.leader_epoch,
            committed_at: Timestamp(value.commit_timestamp),
            topic_id: value.topic_id,
            position,
            details: has_details.then(|| {
                Box::new(Details {
                    metadata: value.metadata.detached(),
                    expires_at,
                })
            }),
        }
    }

    pub(crate) fn metadata(&self) -> Str {
        self.details
            .as_ref()
            .map(|details| details.metadata.clone())
            .unwrap_or_default()
    }

    fn expires_at(&self) -> Option<Timestamp> {
        self.details
            .as_ref()
            .map(|details| details.expires_at)
            .filter(|expires_at| *expires_at != Timestamp::NONE)
    }
}

/// The value of a record of Kafka 0.8 in today's form.
pub(crate) fn from_legacy(value: &LegacyOffsetCommitValue) -> OffsetCommitValue {
    OffsetCommitValue {
        offset: value.offset,
        metadata: value.metadata.clone(),
        commit_timestamp: value.commit_timestamp,
        ..OffsetCommitValue::default()
    }
}

/// The offsets of one group.
#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct Offsets {
    by_topic: FlatMap<Str, FlatMap<i32, Committed>>,
    /// Offsets of open transactions, by topic, partition and producer.
    pending: BTreeMap<(Str, i32, ProducerId), Committed>,
}

impl Offsets {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_topic.is_empty() && self.pending.is_empty()
    }

    /// The topic, partition and producer of offsets in open transactions.
    pub(crate) fn pending(&self) -> impl Iterator<Item = &(Str, i32, ProducerId)> {
        self.pending.keys()
    }

    /// The topic, the partition and the value of each committed offset, in order.
    pub(crate) fn committed(&self) -> impl Iterator<Item = (&Str, i32, i64)> {
        self.by_topic.iter().flat_map(|(topic, partitions)| {
            let partitions = partitions.iter();
            partitions.map(move |(partition, committed)| (topic, *partition, committed.offset))
        })
    }

    /// Adds the offsets of `group` to `digest`.
    pub(crate) fn add_to(&self, digest: &mut Digest, group: &Str) {
        let name = |topic, partition| format!("the offset of {group} for {topic}-{partition}");
        let value = |commit: &Committed| (commit.offset, commit.leader_epoch, commit.metadata());

        for (topic, partitions) in self.by_topic.iter() {
            for (partition, commit) in partitions.iter() {
                digest.set(name(topic, partition), value(commit));
            }
        }
        for ((topic, partition, producer), commit) in &self.pending {
            let name = name(topic, partition);
            digest.set(format_args!("{name} by producer {producer}"), value(commit));
        }
    }

    pub(crate) fn get(&self, topic: &Str, partition: i32) -> Option<&Committed> {
        self.by_topic.get(topic)?.get(&partition)
    }

    /// Commits an offset.
    pub(crate) fn commit(&mut self, topic: &Str, partition: i32, committed: Committed) {
        self.by_topic
            .get_or_default(topic, Str::detached)
            .insert(partition, committed);
    }

    /// Keeps an offset until the producer's transaction ends.
    pub(crate) fn commit_later(
        &mut self,
        topic: &Str,
        partition: i32,
        producer: ProducerId,
        committed: Committed,
    ) {
        self.pending
            .insert((topic.detached(), partition, producer), committed);
    }

    /// Ends a transaction for one partition. Of a commit in the transaction and one outside, the
    /// later one counts.
    pub(crate) fn end_transaction(
        &mut self,
        topic: &Str,
        partition: i32,
        producer: ProducerId,
        is_committed: bool,
    ) {
        let Some(pending) = self.pending.remove(&(topic.clone(), partition, producer)) else {
            return;
        };

        let is_later = self
            .get(topic, partition)
            .is_none_or(|existing| existing.position < pending.position);
        if is_committed && is_later {
            self.commit(topic, partition, pending);
        }
    }

    /// Removes an offset, also from open transactions. Returns the producers of those.
    pub(crate) fn remove(&mut self, topic: &Str, partition: i32) -> Vec<ProducerId> {
        let producers: Vec<ProducerId> = self.pending_of(topic, partition).collect();
        for producer in &producers {
            self.pending.remove(&(topic.clone(), partition, *producer));
        }

        if let Some(partitions) = self.by_topic.get_mut(topic) {
            partitions.remove(&partition);
            if partitions.is_empty() {
                self.by_topic.remove(topic);
            }
        }
        producers
    }

    /// The producers whose transactions may change an offset.
    fn pending_of(&self, topic: &Str, partition: i32) -> impl Iterator<Item = ProducerId> {
        let first = (topic.clone(), partition, ProducerId(i64::MIN));
        let last = (topic.clone(), partition, ProducerId(i64::MAX));
        self.pending
            .range(first..=last)
            .map(|((_, _, producer), _)| *producer)
    }

    /// Whether a transaction may change the offset.
    fn is_unstable(&self, topic: &Str, partition: i32) -> bool {
        !self.pending.is_empty() && self.pending_of(topic, partition).next().is_some()
    }
}

/// Writes the record that deletes an offset.
fn delete_offset(decision: &mut Decision<'_>, topic: &Str, partition: i32) {
    decision.write_offset(key(decision.group_id, topic, partition), None);
}

fn key(group_id: &Str, topic: &Str, partition: i32) -> OffsetCommitKey {
    OffsetCommitKey {
        group: group_id.clone(),
        topic: topic.clone(),
        partition,
    }
}
