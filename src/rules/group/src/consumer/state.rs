//! The hard state of a consumer group, and how each record changes it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use milena_probe::{Digest, expensive};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;

use super::Partition;
use super::member::{Current, Member, Metadata, State, normalized};
use super::record::{self, of_topic, read_current};
use crate::recorded::HardState;

/// Epochs begin at 1, since 0 in a heartbeat means that the member joins.
pub(super) const FIRST_EPOCH: i32 = 1;

/// What the records of a consumer group add up to.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct ConsumerState {
    pub(super) epoch: i32,
    /// Of the subscribed topics, when the group epoch began.
    pub(super) metadata_hash: i64,
    pub(super) assignment_epoch: i32,
    /// When the target assignment was computed, in milliseconds of the wall clock. 0: unknown.
    pub(super) assigned_at: i64,
    pub(super) members: BTreeMap<Str, Box<Member>>,
    /// The topics that each pattern matches, sorted.
    pub(super) resolved: BTreeMap<Str, Vec<Str>>,
    /// Whether the log has the record that older versions of Kafka write instead of the hash.
    has_partition_metadata: bool,
    pub(super) index: Index,
}

impl Default for ConsumerState {
    fn default() -> ConsumerState {
        ConsumerState {
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            assignment_epoch: FIRST_EPOCH,
            assigned_at: 0,
            members: BTreeMap::new(),
            resolved: BTreeMap::new(),
            has_partition_metadata: false,
            index: Index::default(),
        }
    }
}

impl HardState for ConsumerState {
    fn apply(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::ConsumerGroupMetadata(_, Some(value)) => {
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
            }
            GroupRecord::ConsumerGroupTargetAssignmentMetadata(_, Some(value)) => {
                self.assignment_epoch = value.assignment_epoch;
                self.assigned_at = value.assignment_timestamp;
            }
            GroupRecord::ConsumerGroupPartitionMetadata(_, value) => {
                self.has_partition_metadata = value.is_some()
            }
            GroupRecord::ConsumerGroupMemberMetadata(key, Some(value)) => {
                self.create_member(&key.member_id);
                self.set_metadata(&key.member_id, normalized(value.clone()));
            }
            GroupRecord::ConsumerGroupMemberMetadata(key, None) => {
                if let Some(member) = self.members.remove(&key.member_id) {
                    self.index.count(&member, -1);
                }
            }
            GroupRecord::ConsumerGroupTargetAssignmentMember(key, Some(value)) => {
                let target = value
                    .topic_partitions
                    .iter()
                    .flat_map(|topic| of_topic(topic.topic_id, &topic.partitions));
                self.create_member(&key.member_id);
                self.set_target(&key.member_id, target.collect());
            }
            GroupRecord::ConsumerGroupTargetAssignmentMember(key, None) => {
                self.set_target(&key.member_id, BTreeSet::new());
            }
            GroupRecord::ConsumerGroupCurrentMemberAssignment(key, Some(value)) => {
                self.create_member(&key.member_id);
                self.set_current(&key.member_id, read_current(value));
            }
            GroupRecord::ConsumerGroupCurrentMemberAssignment(key, None) => {
                self.set_current(&key.member_id, Current::default());
            }
            GroupRecord::ConsumerGroupRegularExpression(key, Some(value)) => {
                let mut topics: Vec<Str> = value.topics.iter().map(Str::detached).collect();
                topics.sort();
                self.resolved
                    .insert(key.regular_expression.detached(), topics);
            }
            GroupRecord::ConsumerGroupRegularExpression(key, None) => {
                self.resolved.remove(&key.regular_expression);
            }
            _ => {}
        }
    }

    fn add_to(&self, digest: &mut Digest, group: &Str) {
        let epochs = (self.epoch, self.assignment_epoch);
        digest.set(format_args!("the epochs of group {group}"), epochs);

        for (id, member) in &self.members {
            let name = format!("member {id} of group {group}");
            let epochs = (member.current.previous_epoch, member.current.epoch);
            digest.set(format_args!("the epochs of {name}"), epochs);
            digest.set(format_args!("the target of {name}"), &member.target);
            let owned = BTreeSet::from_iter(member.current.owned());
            digest.set(format_args!("the assignment of {name}"), owned);
        }
    }
}

impl ConsumerState {
    /// Whether all members have their part of an up-to-date target assignment.
    pub(crate) fn is_stable(&self) -> bool {
        self.assignment_epoch == self.epoch
            && self.members.values().all(|member| {
                member.current.epoch == self.epoch && member.current.state == State::Stable
            })
    }

    /// The topics that members name or that their patterns match.
    pub(super) fn subscribed_topics(&self) -> BTreeSet<&Str> {
        self.topics_with_matched(&self.index.subscribed.topics)
    }

    /// The topics that are `named`, and those that patterns match.
    pub(super) fn topics_with_matched<'a>(&'a self, named: &'a Counts<Str>) -> BTreeSet<&'a Str> {
        let matched = self.resolved.values().flatten();
        named.keys().chain(matched).collect()
    }

    /// The records that delete the group, in an order that Kafka can load.
    pub(super) fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord> {
        let mut all = Vec::new();
        for member_id in self.members.keys() {
            all.extend(record::member_tombstones(group_id, member_id));
        }
        for pattern in self.resolved.keys() {
            all.push(record::pattern_tombstone(group_id, pattern));
        }
        all.extend(record::group_tombstones(
            group_id,
            self.has_partition_metadata,
        ));
        all
    }

    /// Adds the member if it is unknown. After a compaction, any of its records may be the first.
    fn create_member(&mut self, member_id: &Str) {
        if !self.members.contains_key(member_id) {
            let member = Member::new(member_id);
            self.index.count(&member, 1);
            self.members.insert(member.id.clone(), member);
        }
    }

    fn set_metadata(&mut self, member_id: &Str, metadata: Metadata) {
        if let Some(member) = self.members.get_mut(member_id) {
            self.index.count_metadata(member, -1);
            member.metadata = metadata;
            self.index.count_metadata(member, 1);
        }
    }

    fn set_target(&mut self, member_id: &Str, target: BTreeSet<Partition>) {
        if let Some(member) = self.members.get_mut(member_id) {
            member.target = target;
        }
    }

    fn set_current(&mut self, member_id: &Str, next: Current) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };

        // Most partitions stay, so only the others are looked up in the index of the whole group.
        let before = &member.current;
        let released = before
            .owned()
            .filter(|partition| next.owned_since(partition).is_none());
        let gained = next
            .owned()
            .filter(|partition| before.owned_since(partition).is_none());
        count(&mut self.index.owned, released, -1);
        count(&mut self.index.owned, gained, 1);
        member.current = next;
    }
}

/// What follows from the members, so that a heartbeat need not visit them all. It counts, because a
/// compacted log passes through states in which two members own the same.
#[derive(Clone, PartialEq, Default, Debug)]
pub(super) struct Index {
    /// The member id of each static member, by instance id. Only a damaged log ends with several
    /// for one instance.
    pub instances: BTreeMap<Str, Counts<Str>>,
    /// The partitions that are assigned or being revoked.
    pub owned: Counts<Partition>,
    pub subscribed: Subscribed,
    /// The protocols that classic members support.
    pub protocols: Counts<Str>,
    pub classic_members: usize,
    /// [`Member::bytes`] of all members.
    pub bytes: usize,
}

impl Index {
    pub(super) fn of(members: &BTreeMap<Str, Box<Member>>) -> Index {
        let mut index = Index::default();
        for member in members.values() {
            index.count(member, 1);
        }
        index
    }

    /// Adds a member with the `step` 1, or removes it with -1.
    fn count(&mut self, member: &Member, step: isize) {
        self.count_metadata(member, step);
        count(&mut self.owned, member.current.owned(), step);
    }

    /// As [`Index::count`], without the member's partitions.
    fn count_metadata(&mut self, member: &Member, step: isize) {
        if let Some(instance_id) = &member.metadata.instance_id {
            let members = self.instances.entry(instance_id.clone()).or_default();
            count(members, [member.id.clone()], step);
            if members.is_empty() {
                self.instances.remove(instance_id);
            }
        }

        let protocols = member
            .protocols()
            .iter()
            .map(|protocol| protocol.name.clone());
        count(&mut self.protocols, protocols, step);
        self.subscribed.count(member, step);

        self.classic_members = self
            .classic_members
            .saturating_add_signed(step * isize::from(member.is_classic()));
        self.bytes = self
            .bytes
            .saturating_add_signed(step * member.bytes().cast_signed());
    }
}

/// The topics and patterns that members name.
#[derive(Clone, PartialEq, Default, Debug)]
pub(super) struct Subscribed {
    pub topics: Counts<Str>,
    pub patterns: Counts<Str>,
}

impl Subscribed {
    /// Adds a member with the `step` 1, or removes it with -1.
    pub(super) fn count(&mut self, member: &Member, step: isize) {
        let topics = member.metadata.subscribed_topic_names.iter().cloned();
        count(&mut self.topics, topics, step);
        count(&mut self.patterns, member.pattern().cloned(), step);
    }
}

/// How many members have each key. No count is zero.
pub(crate) type Counts<K> = BTreeMap<K, usize>;

/// Adds `keys` with the `step` 1, or removes them with -1.
pub(crate) fn count<K: Ord>(
    counts: &mut Counts<K>,
    keys: impl IntoIterator<Item = K>,
    step: isize,
) {
    for key in keys {
        match counts.entry(key) {
            Entry::Vacant(entry) => {
                expensive!(
                    step > 0,
                    "a member is removed from an index only with what it was added with"
                );
                entry.insert(1);
            }
            Entry::Occupied(entry) if step < 0 && *entry.get() == 1 => {
                entry.remove();
            }
            Entry::Occupied(mut entry) => {
                *entry.get_mut() = entry.get().saturating_add_signed(step);
            }
        }
    }
}
