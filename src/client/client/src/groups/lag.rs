//! How far groups are behind the end of the partitions that they read.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{Isolation, Offset, TopicPartition};

use super::calls::{PerGroup, no_answer};
use super::offsets::CommittedOffsets;
use crate::admin::partition_offsets::PerPartition;
use crate::{
    Client, ClientError, CommittedOffset, GroupDescription, GroupType, OffsetAt, OffsetSpec,
    ShareOffsets,
};

/// A group and its lag.
#[derive(Clone, Debug)]
pub struct GroupLag {
    /// The group.
    pub group: GroupDescription,
    /// The partitions that its members read or for which it has committed an offset.
    pub partitions: BTreeMap<TopicPartition, PartitionLag>,
}

/// The lag of a group in a partition.
#[derive(Clone, Debug)]
pub struct PartitionLag {
    /// The committed offset, or the start offset of a share group; `None` if there is none yet.
    pub committed: Option<CommittedOffset>,
    /// The first offset of the log; `None` if it is not known.
    pub log_start: Option<Offset>,
    /// The end of the log; `None` if it is not known.
    pub log_end: Option<Offset>,
    /// The lag.
    pub lag: Lag,
}

impl PartitionLag {
    /// The lag as Kafka's tools count it. A group whose next records were deleted is
    /// [`Lag::OutOfRange`], but still behind: its lag includes the deleted offsets.
    pub fn records(&self) -> Option<u64> {
        match self.lag {
            Lag::Records(lag) => Some(lag),
            Lag::OutOfRange => {
                let committed = self.committed.as_ref()?.offset;
                u64::try_from(self.log_end?.get().saturating_sub(committed.get())).ok()
            }
            Lag::NoCommit | Lag::Unknown(_) => None,
        }
    }
}

/// The number of records between the committed offset and the end of a log.
#[derive(Clone, Debug)]
pub enum Lag {
    /// This many offsets. Compacted records and transaction markers count too. Records that a share
    /// group has finished out of order do not.
    Records(u64),
    /// The group has not committed an offset for the partition yet. Where its consumers start
    /// depends on `auto.offset.reset`.
    NoCommit,
    /// The committed offset is not in the log: its records were deleted, or the topic was created
    /// again. The next consumer starts where `auto.offset.reset` says.
    OutOfRange,
    /// The end of the log is not known, for example because the topic does not exist.
    Unknown(ClientError),
}

impl Client {
    /// The lag of `groups`, with a result for each. The log ends at the high watermark, or with
    /// `Isolation::ReadCommitted` at the last stable offset. Fails for groups that
    /// [`describe_groups`](Client::describe_groups) cannot describe.
    pub async fn group_lag(
        &self,
        groups: &[impl AsRef<str>],
        isolation: Isolation,
    ) -> Result<PerGroup<GroupLag>, ClientError> {
        let groups = self.describe_groups(groups).await?;
        let mut committing = Vec::new();
        let mut sharing = Vec::new();
        for (id, group) in &groups {
            match group {
                Ok(group) if group.group_type == GroupType::Share => sharing.push(id),
                Ok(_) => committing.push(id),
                Err(_) => {}
            }
        }

        // The offsets must be known before the ends of the logs, or a busy group would seem to be
        // past the end.
        let mut offsets = self.committed_offsets(&committing).await?;
        let share_offsets = self.share_offsets(&sharing).await?;
        for (id, found) in &share_offsets {
            let starts = found.as_ref().map(start_offsets).map_err(Clone::clone);
            offsets.insert(id.clone(), starts);
        }

        let mut read = BTreeSet::new();
        for (id, group) in &groups {
            if let Some(Ok(committed)) = offsets.get(id) {
                read.extend(committed.keys().cloned());
            }
            if let Ok(group) = group {
                read.extend(assigned(group).cloned());
            }
        }

        let starts = self
            .partition_offsets(&read, OffsetSpec::Earliest, isolation)
            .await?;
        let ends = self
            .partition_offsets(&read, OffsetSpec::Latest, isolation)
            .await?;

        let mut all = PerGroup::new();
        for (id, group) in groups {
            let lag = group.and_then(|group| {
                let committed = offsets.remove(&id).unwrap_or_else(|| Err(no_answer(&id)))?;
                let mut partitions = of_partitions(&group, committed, &starts, &ends, isolation);
                if let Some(Ok(found)) = share_offsets.get(&id) {
                    count_unfinished(&mut partitions, found);
                }
                Ok(GroupLag { group, partitions })
            });
            all.insert(id, lag);
        }

        Ok(all)
    }
}

/// The start offsets of a share group, which take the place of committed offsets.
fn start_offsets(offsets: &ShareOffsets) -> CommittedOffsets {
    let mut starts = CommittedOffsets::new();
    for (partition, offset) in offsets {
        if let Some(start) = offset.start {
            starts.insert(partition.clone(), CommittedOffset::new(start));
        }
    }
    starts
}

/// Uses the lag that the broker reports for a share group, which leaves out finished records.
fn count_unfinished(
    partitions: &mut BTreeMap<TopicPartition, PartitionLag>,
    offsets: &ShareOffsets,
) {
    for (partition, state) in partitions {
        let reported = offsets.get(partition).and_then(|offset| offset.lag);
        if let Lag::Records(lag) = &mut state.lag
            && let Some(reported) = reported
        {
            *lag = reported.min(*lag);
        }
    }
}

/// The partitions that the members of `group` read.
fn assigned(group: &GroupDescription) -> impl Iterator<Item = &TopicPartition> {
    group
        .members
        .iter()
        .flat_map(|member| member.assignment.iter().flatten())
}

fn of_partitions(
    group: &GroupDescription,
    mut committed: CommittedOffsets,
    starts: &PerPartition<OffsetAt>,
    ends: &PerPartition<OffsetAt>,
    isolation: Isolation,
) -> BTreeMap<TopicPartition, PartitionLag> {
    let partitions: BTreeSet<TopicPartition> =
        committed.keys().chain(assigned(group)).cloned().collect();

    let mut lags = BTreeMap::new();
    for partition in partitions {
        let committed = committed.remove(&partition);
        let start = offset_in(starts, &partition);
        let end = offset_in(ends, &partition);
        let lag = match (&committed, &start, &end) {
            (None, ..) => Lag::NoCommit,
            (Some(committed), Ok(start), Ok(end)) => {
                compare(committed.offset, *start, *end, isolation)
            }
            (_, Err(OffsetError::Failed(error)), _) | (_, _, Err(OffsetError::Failed(error))) => {
                Lag::Unknown(ClientError::clone(error))
            }
            _ => Lag::Unknown(ClientError::Incomplete(format!(
                "listing offsets of {partition}"
            ))),
        };

        let partition_lag = PartitionLag {
            committed,
            log_start: start.ok(),
            log_end: end.ok(),
            lag,
        };
        lags.insert(partition, partition_lag);
    }

    lags
}

/// Why the start or the end of a log is not known.
enum OffsetError<'a> {
    Failed(&'a ClientError),
    /// The results do not have the partition.
    Missing,
}

fn offset_in<'a>(
    offsets: &'a PerPartition<OffsetAt>,
    partition: &TopicPartition,
) -> Result<Offset, OffsetError<'a>> {
    match offsets.get(partition) {
        Some(Ok(found)) => Ok(found.offset),
        Some(Err(error)) => Err(OffsetError::Failed(error)),
        None => Err(OffsetError::Missing),
    }
}

/// The lag at `committed` in a log from `start` to `end`.
fn compare(committed: Offset, start: Offset, end: Offset, isolation: Isolation) -> Lag {
    // With `read_committed`, `end` is the last stable offset, and other consumers may read further.
    let is_past_end = committed > end && isolation == Isolation::ReadUncommitted;
    if committed < start || is_past_end {
        return Lag::OutOfRange;
    }

    let records = end.get().saturating_sub(committed.get());
    Lag::Records(u64::try_from(records).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_and_offsets_out_of_range_are_told_apart() {
        let lag = |committed, isolation| match compare(
            Offset(committed),
            Offset(10),
            Offset(20),
            isolation,
        ) {
            Lag::Records(lag) => Some(lag),
            _ => None,
        };

        for (committed, uncommitted, read_committed) in [
            (9, None, None),
            (10, Some(10), Some(10)),
            (20, Some(0), Some(0)),
            // an open transaction may hold back the last stable offset
            (21, None, Some(0)),
        ] {
            assert_eq!(
                lag(committed, Isolation::ReadUncommitted),
                uncommitted,
                "{committed}"
            );
            assert_eq!(
                lag(committed, Isolation::ReadCommitted),
                read_committed,
                "{committed}"
            );
        }
    }
}
