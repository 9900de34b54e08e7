//! Gives the groups and the queues (share groups) of the target their offsets and their settings. The
//! rule is in [`milena_mirror_rules::offsets`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures_util::future::join_all;
use milena_client::{
    Client, ClientError, CommittedOffset, CommittedOffsets, ConfigChange, ErrorCode, GroupFilter,
    GroupState, Offset, PartitionIndex, PerGroup, TopicName, TopicPartition,
};
use milena_mirror_rules::offsets::{Facts, Verdict, decide, queue_start};
use milena_mirror_rules::settings::{Settings, is_same};
use milena_mirror_rules::{MirrorReport, PartitionReport, Selection};
use milena_runtime::BoxFuture;
use milena_wire::ApiKey;

use crate::error::{Error, Result};
use crate::topics::values;

const GROUPS_AT_ONCE: usize = 32;

/// The offsets that a mirror has written, by group.
pub type Written = BTreeMap<String, CommittedOffsets>;

/// The start and the end of some partitions.
pub type Ranges = BTreeMap<TopicPartition, Range<Offset>>;

/// The groups of a cluster that a mirror selects.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Groups {
    /// Each group's offsets in the mirror's topics. For a share group these are the start offsets.
    pub offsets: BTreeMap<String, CommittedOffsets>,
    /// The ids of all selected groups that have members, also without offsets.
    pub with_members: BTreeSet<String>,
    /// The ids of all selected queues, also without offsets.
    pub queues: BTreeSet<String>,
    /// The ids of the groups that two brokers claim. Their offsets are not read.
    pub disputed: BTreeSet<String>,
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
    for (topic, index, reported) in report.partitions() {
        if let Ok(topic) = TopicName::new(topic)
            && let Some(reported) = reported
            && let Some(end) = end_of(reported)
        {
            let partition = PartitionIndex(index);
            ranges.insert(
                TopicPartition { topic, partition },
                Offset(reported.start)..Offset(end),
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
        let listed = client
            .list_groups_of_each_broker(&GroupFilter::default())
            .await?;
        for claims in listed.chunk_by(|one, other| one.id == other.id) {
            let group = &claims[0];
            if !selection.has_group(&group.id).map_err(Error::Refused)? {
                continue;
            }
            if group.protocol_type == "share" {
                groups.queues.insert(group.id.clone());
            }
            if claims.iter().any(|claim| claim.state != GroupState::Empty) {
                groups.with_members.insert(group.id.clone());
            }

            // A coordinator that has not learnt that it was replaced answers with old offsets.
            if claims.len() > 1 {
                groups.disputed.insert(group.id.clone());
                groups.failures.push(format!(
                    "brokers {} and {} both coordinate group {}, so its offsets may be out of date",
                    group.coordinator, claims[1].coordinator, group.id
                ));
                continue;
            }
            ids.push(group.id.clone());
        }

        let copied = ranges(report, |reported| Some(reported.copied_end()));
        for (id, offsets) in offsets_of(client, ids, &groups.queues, &copied).await? {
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

        Ok(groups)
    })
}

/// `earlier` has ends that the partitions had before this call.
async fn offsets_of(
    client: &Client,
    ids: Vec<String>,
    queues: &BTreeSet<String>,
    earlier: &Ranges,
) -> Result<PerGroup<CommittedOffsets>> {
    let (queues, groups): (Vec<_>, Vec<_>) = ids.into_iter().partition(|id| queues.contains(id));
    let mut all = client.committed_offsets(&groups).await?;

    for (id, found) in client.share_offsets(&queues).await? {
        let starts = found.map(|offsets| {
            let mut starts = CommittedOffsets::new();
            for (partition, offset) in offsets {
                let Some(start) = offset.start else { continue };
                let end = earlier.get(&partition).map_or(start, |range| range.end);
                starts.insert(
                    partition,
                    CommittedOffset::new(queue_start(start, offset.lag, end)),
                );
            }
            starts
        });
        all.insert(id, starts);
    }

    for found in all.values_mut() {
        if matches!(found, Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound)) {
            *found = Ok(CommittedOffsets::new());
        }
    }
    Ok(all)
}

/// Adds the groups of `written` that the source has deleted to `groups`, without offsets. Each is
/// asked for by name, since a list also lacks the groups that the login may no longer see.
pub async fn add_deleted(source: &Client, groups: &mut Groups, written: &Written) -> Result<()> {
    let mut missing = Vec::from_iter(written.keys().cloned());
    missing.retain(|id| !groups.offsets.contains_key(id) && !groups.disputed.contains(id));

    for (id, found) in offsets_of(source, missing, &groups.queues, &Ranges::new()).await? {
        if let Ok(offsets) = found
            && let Some(own) = written.get(&id)
            && !own.keys().any(|partition| offsets.contains_key(partition))
        {
            groups.offsets.insert(id, CommittedOffsets::new());
        }
    }
    Ok(())
}

/// Gives the target the offsets of `groups` within the `copied` ranges. Returns a sentence for each
/// group that keeps its own. One group's error does not hold up the others.
pub fn write<'a>(
    target: &'a Client,
    groups: &'a Groups,
    copied: &'a Ranges,
    commit: Commit,
    written: &'a mut Written,
) -> BoxFuture<'a, Result<Vec<String>>> {
    Box::pin(async move {
        let ids = Vec::from_iter(groups.offsets.keys().cloned());
        let mut kept = Vec::new();
        let mut failure = None;
        for (id, here) in offsets_of(target, ids, &groups.queues, &Ranges::new()).await? {
            let Some(there) = groups.offsets.get(&id) else {
                continue;
            };
            let group = Group {
                id: &id,
                is_queue: groups.queues.contains(&id),
                there,
                written: written.entry(id.clone()).or_default(),
            };

            let followed = match here {
                Ok(here) => group.follow(target, &here, copied, commit).await,
                Err(error) => Err(error),
            };
            match followed {
                Ok(true) => {}
                Err(error) if !has_members(&error) => failure = Some(error.into()),
                _ => kept.push(format!(
                    "group {id} does not get the offsets of the source: it has members here, or \
                     has read further here"
                )),
            }
        }

        written.retain(|_, offsets| !offsets.is_empty());
        failure.map_or(Ok(kept), Err)
    })
}

fn has_members(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownMemberId
                | ErrorCode::NonEmptyGroup
                | ErrorCode::GroupSubscribedToTopic
        )
    )
}

struct Group<'a> {
    id: &'a str,
    is_queue: bool,
    there: &'a CommittedOffsets,
    written: &'a mut CommittedOffsets,
}

#[derive(Default)]
struct Changes {
    offsets: CommittedOffsets,
    deleted: BTreeSet<TopicPartition>,
    /// Whether a consumer has read further on the target.
    is_ahead: bool,
}

impl Group<'_> {
    /// Returns whether the group now has all offsets of its source.
    async fn follow(
        mut self,
        target: &Client,
        here: &CommittedOffsets,
        copied: &Ranges,
        commit: Commit,
    ) -> std::result::Result<bool, ClientError> {
        let changes = self.changes(here, copied, commit);
        let applied = self.apply(target, &changes).await;
        match &applied {
            Ok(()) => self.written.extend(changes.offsets),
            // The offsets belong to those members now.
            Err(error) if has_members(error) => self.written.clear(),
            Err(_) => {}
        }
        applied.map(|()| !changes.is_ahead)
    }

    fn changes(&mut self, here: &CommittedOffsets, copied: &Ranges, commit: Commit) -> Changes {
        self.written
            .retain(|partition, offset| here.get(partition) == Some(&*offset));

        // A group that has moved here needs its offsets in idle partitions too.
        let may_delete = !self.is_queue && *self.written == *here;
        // A queue does not expire, and would deliver again what it has finished beyond its start.
        let renews = commit == Commit::All && !self.is_queue;

        let mut changes = Changes::default();
        for partition in BTreeSet::from_iter(self.there.keys().chain(here.keys())) {
            let Some(range) = copied.get(partition) else {
                continue;
            };
            let original = self.there.get(partition);
            let own = here.get(partition);
            let facts = Facts {
                there: original.map(|original| original.offset),
                here: own.map(|own| own.offset),
                is_mirrored: self.written.contains_key(partition),
                copied: range.clone(),
            };

            match decide(facts) {
                Verdict::Set(offset) => {
                    // The source's leader epochs mean nothing here, and metadata describes its own offset.
                    let mut wanted = CommittedOffset::new(offset);
                    if let Some(original) = original.filter(|original| original.offset == offset) {
                        wanted.metadata.clone_from(&original.metadata);
                    }

                    if renews
                        || own.is_none_or(|own| {
                            own.offset != offset || own.metadata != wanted.metadata
                        })
                    {
                        changes.offsets.insert(partition.clone(), wanted);
                    } else if own == Some(&wanted) {
                        self.written.insert(partition.clone(), wanted);
                    }
                }
                Verdict::Delete if may_delete => {
                    changes.deleted.insert(partition.clone());
                }
                Verdict::Ahead => changes.is_ahead = true,
                Verdict::Delete | Verdict::Unrelated => {}
            }
        }
        changes
    }

    async fn apply(
        &self,
        target: &Client,
        changes: &Changes,
    ) -> std::result::Result<(), ClientError> {
        let mut refused = Vec::new();
        if !self.is_queue {
            refused = target.alter_offsets(self.id, &changes.offsets).await?;
        } else if !changes.offsets.is_empty() {
            let starts = BTreeMap::from_iter(
                changes
                    .offsets
                    .iter()
                    .map(|(partition, start)| (partition.clone(), start.offset)),
            );
            refused = target.alter_share_offsets(self.id, &starts).await?;
        }

        if !changes.deleted.is_empty() {
            refused.extend(target.delete_offsets(self.id, &changes.deleted).await?);
        }
        refused.pop().map_or(Ok(()), |(_, error)| Err(error))
    }
}

/// The settings that the groups `ids` have of their own at the source, and lack in the target.
/// `None` for a group whose settings the login may not read.
pub fn missing_settings<'a>(
    source: &'a Client,
    target: &'a Client,
    ids: &'a [String],
) -> BoxFuture<'a, Result<BTreeMap<String, Option<Settings>>>> {
    Box::pin(async move {
        // An older Kafka has no such settings, and would log an error for each question.
        let mut all = BTreeMap::new();
        let connection = source.any_connection().await?;
        if connection
            .versions()
            .of_peer(ApiKey::ConsumerGroupDescribe)
            .is_none()
        {
            return Ok(all);
        }

        for ids in ids.chunks(GROUPS_AT_ONCE) {
            let calls = Vec::from_iter(ids.iter().map(|id| source.group_settings(id)));
            for (id, found) in ids.iter().zip(join_all(calls).await) {
                let mut missing = match found {
                    Ok(settings) => values(
                        settings
                            .into_iter()
                            .filter(|setting| setting.is_own)
                            .collect(),
                    ),
                    Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => {
                        return Ok(all);
                    }
                    Err(error) if error.is_denied() => {
                        all.insert(id.clone(), None);
                        continue;
                    }
                    Err(error) => return Err(error.into()),
                };

                if !missing.is_empty() {
                    let here = values(target.group_settings(id).await?);
                    missing
                        .retain(|key, value| here.get(key).is_none_or(|own| !is_same(own, value)));
                    all.insert(id.clone(), Some(missing));
                }
            }
        }
        Ok(all)
    })
}

/// Copies the [`missing_settings`]. Returns a sentence for each that the target refuses.
pub async fn follow_settings(
    source: &Client,
    target: &Client,
    ids: &[String],
) -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for (id, missing) in missing_settings(source, target, ids).await? {
        for (key, value) in missing.unwrap_or_default() {
            match target
                .alter_group(&id, &[ConfigChange::Set(key, value)])
                .await
            {
                Err(error) if error.code().is_some() => {
                    problems.push(format!("group {id} lacks a setting of the source: {error}"))
                }
                other => other?,
            }
        }
    }
    Ok(problems)
}
