//! What the records from the high watermark on have changed, so that reads need not wait for them.
//!
//! While the partition lacks replicas, its high watermark stands still. Lag monitors and tools must
//! still get their answers, and no client may see an offset that a failover can take back.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use milena_types::Offset;
use milena_wire::Str;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

use crate::group::offsets::{Committed, Offsets, names_member};
use crate::{Groups, Request};

/// The most memory for replaced offsets. Beyond that, reads of the groups that go on committing
/// wait.
pub(crate) const REPLACED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The changes from the high watermark on.
#[derive(Clone, Default, Debug)]
pub(crate) struct Unreplicated {
    /// `None`: every record counts as replicated.
    high_watermark: Option<Offset>,
    by_group: BTreeMap<Str, Changes>,
    /// [`Replaced::bytes`] of all groups.
    replaced_bytes: usize,
    /// Deleted topics that still have replaced offsets. No failover brings such a topic back, and
    /// its offset would make a consumer skip the records of a new topic with the same name.
    deleted_topics: BTreeSet<Str>,
}

/// The changes of one group.
#[derive(Clone, Default, Debug)]
struct Changes {
    /// By topic and partition, in the order of the log. No list is empty.
    replaced: BTreeMap<(Str, i32), VecDeque<Replaced>>,
    /// The last change of an offset that is not in `replaced`.
    offsets_changed_at: Option<Offset>,
    /// The last record of a consumer, share or streams group.
    members_changed_at: Option<Offset>,
}

/// The offset of a partition before the record at `position`.
#[derive(Clone, Debug)]
struct Replaced {
    position: Offset,
    before: Option<Committed>,
}

impl Changes {
    fn replaces_offsets_of(&self, topic: &Str) -> bool {
        let partitions = (topic.clone(), i32::MIN)..=(topic.clone(), i32::MAX);
        self.replaced.range(partitions).next().is_some()
    }
}

impl Replaced {
    fn bytes(&self) -> usize {
        let before = self.before.as_ref();
        size_of::<Replaced>() + before.map_or(0, |before| before.metadata().len())
    }
}

impl Unreplicated {
    /// Where to note a record of a group. `None` if it is replicated.
    fn changes_at(&mut self, group_id: &Str, position: Offset) -> Option<&mut Changes> {
        if position < self.high_watermark? {
            return None;
        }
        if !self.by_group.contains_key(group_id) {
            self.by_group
                .insert(group_id.detached(), Changes::default());
        }
        self.by_group.get_mut(group_id)
    }

    /// Call this before the offsets of `topics` are deleted.
    pub(crate) fn note_deleted(&mut self, topics: impl Iterator<Item = Str>) {
        if self.high_watermark.is_some() {
            self.deleted_topics.extend(topics);
        }
    }

    fn forget_below(&mut self, high_watermark: Offset) {
        self.by_group.retain(|_, changes| {
            let Changes {
                replaced,
                offsets_changed_at,
                members_changed_at,
            } = changes;
            replaced.retain(|_, list| {
                while let Some(first) = list.pop_front_if(|first| first.position < high_watermark) {
                    self.replaced_bytes -= first.bytes();
                }
                !list.is_empty()
            });

            offsets_changed_at.take_if(|position| *position < high_watermark);
            members_changed_at.take_if(|position| *position < high_watermark);
            !replaced.is_empty() || offsets_changed_at.is_some() || members_changed_at.is_some()
        });
    }
}

impl Groups {
    /// Forgets the changes below `high_watermark`. Later ones are remembered from now on.
    pub fn set_high_watermark(&mut self, high_watermark: Offset) {
        let all = &mut self.unreplicated;
        if all.high_watermark.replace(high_watermark) != Some(high_watermark) {
            all.forget_below(high_watermark);
        }

        all.deleted_topics.retain(|topic| {
            let mut groups = all.by_group.values();
            groups.any(|changes| changes.replaces_offsets_of(topic))
        });
    }

    /// Whether `request` is a read whose reply need not wait for the high watermark.
    pub fn answers_at_once(&self, request: &Request) -> bool {
        match request {
            Request::OffsetFetch {
                group,
                require_stable,
            } => !require_stable && self.can_fetch_replicated(group),
            Request::DescribeConsumer(group_id)
            | Request::StreamsDescribe(group_id)
            | Request::DescribeShare(group_id)
            | Request::SharePartitions(group_id) => {
                let changes = self.unreplicated.by_group.get(group_id);
                changes.is_none_or(|changes| changes.members_changed_at.is_none())
            }
            // These show the newest state, so a failover may take back a rebalance, or a creation or
            // deletion that was not acknowledged. Otherwise one group would hold up every list.
            Request::DescribeGroup { .. } | Request::ListGroups(_) => true,
            _ => false,
        }
    }

    fn can_fetch_replicated(&self, request: &OffsetFetchRequestGroup) -> bool {
        let Some(changes) = self.unreplicated.by_group.get(&request.group_id) else {
            return true;
        };
        let checks_new_epoch = names_member(request) && changes.members_changed_at.is_some();
        let mut deleted_topics = self.unreplicated.deleted_topics.iter();
        let has_deleted_topic = deleted_topics.any(|topic| changes.replaces_offsets_of(topic));
        changes.offsets_changed_at.is_none() && !checks_new_epoch && !has_deleted_topic
    }

    /// The offsets for `request` as they were at the high watermark. `None` if the `newest` ones
    /// are the answer, because they are the same or because the reply waits for them.
    pub(crate) fn replicated_offsets(
        &self,
        request: &OffsetFetchRequestGroup,
        newest: &Offsets,
    ) -> Option<Offsets> {
        let changes = self.unreplicated.by_group.get(&request.group_id)?;
        if !self.can_fetch_replicated(request) {
            return None;
        }

        let mut offsets = newest.requested_by(request);
        for ((topic, partition), list) in &changes.replaced {
            match &list[0].before {
                Some(before) => offsets.commit(topic, *partition, before.clone()),
                None => _ = offsets.remove(topic, *partition),
            }
        }
        Some(offsets)
    }

    /// Call this before the record at `position` changes an offset.
    pub(crate) fn note_offset_change(
        &mut self,
        group_id: &Str,
        topic: &Str,
        partition: i32,
        position: Offset,
    ) {
        let is_full = self.unreplicated.replaced_bytes >= REPLACED_BYTES_MAX;
        let Some(changes) = self.unreplicated.changes_at(group_id, position) else {
            return;
        };

        // The high watermark of a new leader lags, so its predecessor may have acknowledged a
        // record that is being loaded. The offset before it would make a consumer go back.
        if !self.is_active || is_full {
            changes.offsets_changed_at = Some(position);
            return;
        }

        let group = self.groups.get(group_id);
        let before = group.and_then(|group| group.offsets.get(topic, partition));
        let replaced = Replaced {
            position,
            before: before.cloned(),
        };
        let bytes = replaced.bytes();

        let list = changes.replaced.entry((topic.detached(), partition));
        list.or_default().push_back(replaced);
        self.unreplicated.replaced_bytes += bytes;
    }

    /// Notes a record of a consumer, share or streams group.
    pub(crate) fn note_member_change(&mut self, group_id: &Str, position: Offset) {
        if let Some(changes) = self.unreplicated.changes_at(group_id, position) {
            changes.members_changed_at = Some(position);
        }
    }
}
