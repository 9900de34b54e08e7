//! What the records from the high watermark on have changed, so that reads need not wait for them.
//!
//! While the partition lacks replicas, its high watermark stands still. Lag monitors and tools must
//! still get their answers, and no client may see an offset that a failover can take back.

use std::collections::{BTreeMap, VecDeque};

use milena_types::Offset;
use milena_wire::Str;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

use crate::group::offsets::{Committed, Offsets, names_member};
use crate::{Groups, Request};

/// The most replaced offsets that are remembered, about 12 MB. Beyond that, reads of the groups
/// that go on committing wait.
pub(crate) const REPLACED_MAX: usize = 100_000;

/// The changes from the high watermark on.
#[derive(Clone, Default, Debug)]
pub(crate) struct Unreplicated {
    /// `None`: every record counts as replicated.
    high_watermark: Option<Offset>,
    by_group: BTreeMap<Str, Changes>,
    /// The length of all [`Changes::replaced`].
    replaced_count: usize,
}

/// The changes of one group.
#[derive(Clone, Default, Debug)]
struct Changes {
    /// In the order of the log.
    replaced: VecDeque<Replaced>,
    /// The last change of an offset that is not in `replaced`.
    offsets_changed_at: Option<Offset>,
    /// The last record of a consumer, share or streams group.
    members_changed_at: Option<Offset>,
}

/// The offset of a partition before the record at `position`.
#[derive(Clone, Debug)]
struct Replaced {
    position: Offset,
    topic: Str,
    partition: i32,
    before: Option<Committed>,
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
}

impl Groups {
    /// Forgets the changes below `high_watermark`. Later ones are remembered from now on.
    pub fn set_high_watermark(&mut self, high_watermark: Offset) {
        let all = &mut self.unreplicated;
        if all.high_watermark.replace(high_watermark) == Some(high_watermark) {
            return;
        }

        all.by_group.retain(|_, changes| {
            let Changes {
                replaced,
                offsets_changed_at,
                members_changed_at,
            } = changes;
            let replicated = replaced.partition_point(|change| change.position < high_watermark);
            replaced.drain(..replicated);
            all.replaced_count -= replicated;

            offsets_changed_at.take_if(|position| *position < high_watermark);
            members_changed_at.take_if(|position| *position < high_watermark);
            !replaced.is_empty() || offsets_changed_at.is_some() || members_changed_at.is_some()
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
            // These show rebalances of classic groups, which a failover forgets anyway.
            Request::DescribeGroup { .. } | Request::ListGroups(_) => true,
            _ => false,
        }
    }

    fn can_fetch_replicated(&self, request: &OffsetFetchRequestGroup) -> bool {
        let Some(changes) = self.unreplicated.by_group.get(&request.group_id) else {
            return true;
        };
        let checks_new_epoch = names_member(request) && changes.members_changed_at.is_some();
        changes.offsets_changed_at.is_none() && !checks_new_epoch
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
        for change in changes.replaced.iter().rev() {
            match &change.before {
                Some(before) => offsets.commit(&change.topic, change.partition, before.clone()),
                None => _ = offsets.remove(&change.topic, change.partition),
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
        let is_full = self.unreplicated.replaced_count >= REPLACED_MAX;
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
        changes.replaced.push_back(Replaced {
            position,
            topic: topic.detached(),
            partition,
            before: before.cloned(),
        });
        self.unreplicated.replaced_count += 1;
    }

    /// Notes a record of a consumer, share or streams group.
    pub(crate) fn note_member_change(&mut self, group_id: &Str, position: Offset) {
        if let Some(changes) = self.unreplicated.changes_at(group_id, position) {
            changes.members_changed_at = Some(position);
        }
    }
}
