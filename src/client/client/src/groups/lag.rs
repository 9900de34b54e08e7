//! How far groups are behind the end of the partitions that they read.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{Isolation, Offset, TopicPartition};

use super::calls::PerGroup;
use super::offsets::CommittedOffsets;
use crate::admin::partition_offsets::PerPartition;
use crate::{Client, ClientError, CommittedOffset, GroupDescription, OffsetAt, OffsetSpec};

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
    /// The committed offset; `None` if there is none yet.
    pub committed: Option<CommittedOffset>,
    /// The first offset of the log; `None` if it is not known.
    pub log_start: Option<Offset>,
    /// The end of the log; `None` if it is not known.
    pub log_end: Option<Offset>,
    /// The lag.
    pub lag: Lag,
}

/// The number of records between the committed offset and the end of a log.
#[derive(Clone, Debug)]
pub enum Lag {
    /// This many offsets. Compacted records and transaction markers count too.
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
        let found: Vec<&String> = groups
            .iter()
            .filter(|(_, group)| group.is_ok())
            .map(|(id, _)| id)
            .collect();

        // the offsets must be known before the ends of the logs, or a busy group would seem to be
        // past the end
        let mut offsets = self.committed_offsets(&found).await?;
        let mut read = BTreeSet::new();
        for (id, group) in &groups {
            let committed = offsets.get(id).and_then(|offsets| offsets.as_ref().ok());
            read.extend(
                committed
                    .into_iter()
                    .flat_map(|offsets| offsets.keys().cloned()),
            );
            read.extend(group.iter().flat_map(assigned).cloned());
        }

        let starts = self
            .partition_offsets(&read, OffsetSpec::Earliest, isolation)
            .await?;
        let ends = self
            .partition_offsets(&read, OffsetSpec::Latest, isolation)
            .await?;

        let mut all = PerGroup::new();
        for (id, group) in groups {
            let missing = || {
                Err(ClientError::Incomplete(format!(
                    "a request about group {id:?}"
                )))
            };
            let lag = group.and_then(|group| {
                let committed = offsets.remove(&id).unwrap_or_else(missing)?;
                let partitions = of_partitions(&group, committed, (&starts, &ends), isolation);
                Ok(GroupLag { group, partitions })
            });
            all.insert(id, lag);
        }

        Ok(all)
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
    (starts, ends): (&PerPartition<OffsetAt>, &PerPartition<OffsetAt>),
    isolation: Isolation,
) -> BTreeMap<TopicPartition, PartitionLag> {
    let partitions: BTreeSet<TopicPartition> =
        committed.keys().chain(assigned(group)).cloned().collect();

    let offset = |found: Option<&Result<OffsetAt, ClientError>>| {
        found?.as_ref().ok().map(|found| found.offset)
    };
    let lag = |at: TopicPartition| {
        let committed = committed.remove(&at);
        let start = starts.get(&at);
        let end = ends.get(&at);
        let log_start = offset(start);
        let log_end = offset(end);
        let lag = match (&committed, log_start, log_end) {
            (None, ..) => Lag::NoCommit,
            (Some(committed), Some(start), Some(end)) => {
                compare(committed.offset, start, end, isolation)
            }
            _ => {
                let mut errors = [start, end]
                    .into_iter()
                    .flatten()
                    .filter_map(|found| found.as_ref().err());
                let incomplete = || ClientError::Incomplete(format!("listing offsets of {at}"));
                Lag::Unknown(errors.next().cloned().unwrap_or_else(incomplete))
            }
        };

        (
            at,
            PartitionLag {
                committed,
                log_start,
                log_end,
                lag,
            },
        )
    };
    partitions.into_iter().map(lag).collect()
}

/// The lag at `committed` in a log from `start` to `end`.
fn compare(committed: Offset, start: Offset, end: Offset, isolation: Isolation) -> Lag {
    // with read_committed, `end` is the last stable offset, and other consumers may read further
    let is_past_end = committed > end && isolation == Isolation::ReadUncommitted;
    if committed < start || is_past_end {
        return Lag::OutOfRange;
    }
    Lag::Records(u64::try_from(end.get().saturating_sub(committed.get())).unwrap_or(0))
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
