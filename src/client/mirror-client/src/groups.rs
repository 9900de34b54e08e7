//! Gives the groups of the target their offsets. No group may get an offset outside of what was
//! copied: it would skip the records that clients write there after a cut-over.

use std::collections::BTreeMap;
use std::ops::Range;

use milena_client::{
    Client, CommittedOffset, CommittedOffsets, ErrorCode, GroupFilter, GroupState, Offset,
    PartitionIndex, TopicName, TopicPartition,
};
use milena_mirror::{MirrorReport, PartitionReport, Selection};
use milena_runtime::BoxFuture;

use crate::error::{Error, Result};

/// The start and the end of some partitions.
pub type Ranges = BTreeMap<TopicPartition, Range<Offset>>;

/// The groups of a cluster that a mirror selects.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Groups {
    /// The offsets of those that have some in the mirror's topics.
    pub offsets: BTreeMap<String, CommittedOffsets>,
    /// Those of them that have members.
    pub active: Vec<String>,
    /// The share groups, whose progress is not copied.
    pub shared: Vec<String>,
    /// A sentence for each group that could not be read.
    pub failures: Vec<String>,
}

/// Which offsets are committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Commit {
    /// Those that differ.
    Changed,
    /// Also the others, so that their retention begins again.
    All,
}

/// The partitions of `report` for which `end_of` has an end.
pub fn ranges(report: &MirrorReport, end_of: fn(&PartitionReport) -> Option<i64>) -> Ranges {
    let mut ranges = Ranges::new();
    for (topic, index, led) in report.partitions() {
        if let Ok(topic) = TopicName::new(topic)
            && let Some(led) = led
            && let Some(end) = end_of(led)
        {
            let partition = PartitionIndex(index);
            ranges.insert(
                TopicPartition { topic, partition },
                Offset(led.start)..Offset(end),
            );
        }
    }
    ranges
}

/// Reads the groups of a cluster.
pub fn read<'a>(client: &'a Client, report: &'a MirrorReport) -> BoxFuture<'a, Result<Groups>> {
    Box::pin(async move {
        let selection = Selection::of(&report.mirror.options).map_err(Error::Refused)?;
        let mut groups = Groups::default();
        let mut ids = Vec::new();
        for group in client.list_groups(&GroupFilter::default()).await? {
            if !selection.has_group(&group.id).map_err(Error::Refused)? {
                continue;
            }
            if group.protocol_type == "share" {
                groups.shared.push(group.id);
                continue;
            }
            if group.state != GroupState::Empty {
                groups.active.push(group.id.clone());
            }
            ids.push(group.id);
        }

        for (id, offsets) in client.committed_offsets(&ids).await? {
            let mut offsets = match offsets {
                Ok(offsets) => offsets,
                Err(error) => {
                    groups.failures.push(error.to_string());
                    continue;
                }
            };
            offsets.retain(|partition, _| report.topics.contains_key(partition.topic.as_str()));
            if !offsets.is_empty() {
                groups.offsets.insert(id, offsets);
            }
        }
        groups.active.retain(|id| groups.offsets.contains_key(id));
        Ok(groups)
    })
}

/// Commits the offsets of `groups` within the `copied` ranges. Returns a sentence for each group
/// that keeps its own. One group's error does not hold up the others.
pub fn write<'a>(
    target: &'a Client,
    groups: &'a Groups,
    copied: &'a Ranges,
    commit: Commit,
) -> BoxFuture<'a, Result<Vec<String>>> {
    Box::pin(async move {
        let ids = Vec::from_iter(groups.offsets.keys().cloned());
        let mut kept = Vec::new();
        let mut failure = None;
        for (id, here) in target.committed_offsets(&ids).await? {
            let Some(there) = groups.offsets.get(&id) else {
                continue;
            };
            let written = match here {
                Ok(here) => write_group(target, &id, changes(there, &here, copied, commit)).await,
                Err(error) => Err(error.into()),
            };
            match written {
                Ok(true) => {}
                Ok(false) => kept.push(format!(
                    "group {id} does not get the offsets of the source: it has members here, or \
                     has read further here"
                )),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(kept), Err)
    })
}

#[derive(Default)]
struct Changes {
    offsets: CommittedOffsets,
    /// Whether a consumer has read further on the target.
    is_ahead: bool,
}

fn changes(
    there: &CommittedOffsets,
    here: &CommittedOffsets,
    copied: &Ranges,
    commit: Commit,
) -> Changes {
    let mut changes = Changes::default();
    for (partition, original) in there {
        let Some(range) = copied.get(partition) else {
            continue;
        };

        // The leader epochs of the source mean nothing here, and metadata describes its own offset.
        let mut wanted = CommittedOffset::new(original.offset.min(range.end).max(range.start));
        if wanted.offset == original.offset {
            wanted.metadata.clone_from(&original.metadata);
        }

        match here.get(partition) {
            // Only a consumer commits with an epoch.
            Some(own) if own.leader_epoch.get() >= 0 && own.offset > wanted.offset => {
                changes.is_ahead = true
            }
            Some(own) if *own == wanted && commit == Commit::Changed => {}
            _ => {
                changes.offsets.insert(partition.clone(), wanted);
            }
        }
    }
    changes
}

/// Returns whether the group now has all offsets of its source.
async fn write_group(target: &Client, id: &str, changes: Changes) -> Result<bool> {
    match target.alter_offsets(id, &changes.offsets).await {
        Ok(mut refused) => match refused.pop() {
            Some((_, error)) => Err(error.into()),
            None => Ok(!changes.is_ahead),
        },
        Err(error) if error.code() == Some(ErrorCode::UnknownMemberId) => Ok(false),
        Err(error) => Err(error.into()),
    }
}
