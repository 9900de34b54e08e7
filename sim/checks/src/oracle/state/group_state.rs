//! A group coordinator has what the last committed record of each key says, since compaction keeps
//! no other (G11). No epoch falls, and a member cannot commit in an epoch that it has left.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{Batch, Record};
use milena_group::{FixedCluster, Groups, Request, Transaction};
use milena_machine::Decide;
use milena_probe::Digest;
use milena_types::{Offset, ProducerEpoch, ProducerId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};

use super::replay::{Model, Replays};
use super::written::marker_in;
use super::{AUDIT, Audit, Verdict, any_time, never_falls};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "group-state",
    promise: "A group coordinator has the offsets, members and assignments of the last record of \
              each key, and fences old member epochs",
    guarantees: &["G11"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(GroupState::default())
}

#[derive(Default)]
struct GroupState(Replays<LastRecords>);

/// The last record of each key, with its offset.
#[derive(Default)]
struct LastRecords {
    committed: BTreeMap<Bytes, (Offset, GroupRecord)>,
    /// In open transactions.
    pending: BTreeMap<ProducerId, BTreeMap<Bytes, (Offset, GroupRecord)>>,
}

impl Oracle for GroupState {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        self.0.check_coordinator(audit, |core: &Groups, model| {
            core.digest().compare(&model.digest())?;

            let mut copy = core.clone();
            copy.set_cluster(Some(Arc::new(FixedCluster::default())));
            for (_, record) in model.committed.values() {
                if let Some(((group, member), epoch)) = member_in(record).zip(epoch_in(record)) {
                    check_refused(&mut copy, group, member, epoch - 1)?;
                    check_refused(&mut copy, group, &"a stranger".into(), epoch)?;
                }
            }
            Ok(())
        })
    }
}

impl Model for LastRecords {
    fn apply(&mut self, batch: &Batch, record: &Record) -> Result<(), String> {
        let producer = batch.header.producer_id;
        if let Some(marker) = marker_in(batch) {
            for (key, (offset, commit)) in self.pending.remove(&producer).unwrap_or_default() {
                let is_last = self
                    .committed
                    .get(&key)
                    .is_none_or(|(other, _)| *other < offset);
                if marker.committed && is_last {
                    self.committed.insert(key, (offset, commit));
                }
            }
            return Ok(());
        }

        let key = record.key.clone().unwrap_or_default();
        let Some(value) = &record.value else {
            for records in self.pending.values_mut().chain([&mut self.committed]) {
                records.remove(&key);
            }
            return Ok(());
        };

        // A static member that has left for a while has a negative epoch, and one that joins has 0.
        let decoded = GroupRecord::decode(&key, Some(value)).map_err(|error| error.to_string())?;
        let before = self
            .committed
            .get(&key)
            .and_then(|(_, before)| epoch_in(before));
        if let Some((before, after @ 1..)) = before.zip(epoch_in(&decoded)) {
            never_falls("an epoch", before, after)
                .map_err(|problem| format!("{problem}; {decoded:?}"))?;
        }

        let records = if batch.header.attributes.is_transactional() {
            self.pending.entry(producer).or_default()
        } else {
            &mut self.committed
        };
        records.insert(key, (record.offset, decoded));
        Ok(())
    }
}

impl LastRecords {
    fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        for (producer, records) in &self.pending {
            for (_, record) in records.values() {
                add_offset(&mut digest, record, &format!(" by producer {producer}"));
            }
        }

        // Each type of group has records with the same fields, but they have no common type.
        macro_rules! set {
            ($what:literal, $key:ident, $value:expr) => {
                digest.set(
                    format_args!(
                        "the {} of member {} of group {}",
                        $what, $key.member_id, $key.group_id
                    ),
                    $value,
                )
            };
        }
        macro_rules! partitions {
            ($topics:expr) => {
                BTreeSet::from_iter($topics.flat_map(|topic| {
                    topic
                        .partitions
                        .iter()
                        .map(|index| (topic.topic_id, *index))
                }))
            };
        }
        // The lists are of active, standby and warm-up tasks, in turn.
        macro_rules! tasks {
            ($lists:expr) => {{
                let mut tasks = BTreeSet::new();
                for (role, list) in (0..3).cycle().zip($lists) {
                    for ids in list {
                        for index in &ids.partitions {
                            tasks.insert((&ids.subtopology_id, *index, role));
                        }
                    }
                }
                tasks
            }};
        }

        // Keys begin with their type, so the records of a member's metadata come before its others.
        // The group epoch and the assignment epoch begin at 1.
        let mut epochs = BTreeMap::new();
        let nothing = BTreeSet::<()>::new();
        for (_, record) in self.committed.values() {
            use GroupRecord::*;
            match record {
                OffsetCommit(..) => add_offset(&mut digest, record, ""),
                GroupMetadata(key, Some(value)) => {
                    digest.set(format_args!("classic group {}", key.group), value)
                }

                ConsumerGroupMetadata(key, Some(value)) => {
                    epochs.entry(&key.group_id).or_insert((1, 1)).0 = value.epoch
                }
                ShareGroupMetadata(key, Some(value)) => {
                    epochs.entry(&key.group_id).or_insert((1, 1)).0 = value.epoch
                }
                StreamsGroupMetadata(key, Some(value)) => {
                    epochs.entry(&key.group_id).or_insert((1, 1)).0 = value.epoch
                }
                ConsumerGroupTargetAssignmentMetadata(key, Some(value)) => {
                    epochs.entry(&key.group_id).or_insert((1, 1)).1 = value.assignment_epoch
                }
                ShareGroupTargetAssignmentMetadata(key, Some(value)) => {
                    epochs.entry(&key.group_id).or_insert((1, 1)).1 = value.assignment_epoch
                }
                StreamsGroupTargetAssignmentMetadata(key, Some(value)) => {
                    epochs.entry(&key.group_id).or_insert((1, 1)).1 = value.assignment_epoch
                }

                ConsumerGroupMemberMetadata(key, _) => set!("target", key, &nothing),
                ShareGroupMemberMetadata(key, _) => set!("target", key, &nothing),
                StreamsGroupMemberMetadata(key, _) => set!("target", key, &nothing),
                StreamsGroupTargetAssignmentMember(key, Some(value)) => {
                    let lists = [
                        &value.active_tasks,
                        &value.standby_tasks,
                        &value.warmup_tasks,
                    ];
                    set!("target", key, tasks!(lists))
                }
                ConsumerGroupTargetAssignmentMember(key, Some(value)) => {
                    set!("target", key, partitions!(value.topic_partitions.iter()))
                }
                ShareGroupTargetAssignmentMember(key, Some(value)) => {
                    set!("target", key, partitions!(value.topic_partitions.iter()))
                }

                ConsumerGroupCurrentMemberAssignment(key, Some(value)) => {
                    let owned = value
                        .assigned_partitions
                        .iter()
                        .chain(&value.partitions_pending_revocation);
                    set!("assignment", key, partitions!(owned));
                    set!(
                        "epochs",
                        key,
                        (value.previous_member_epoch, value.member_epoch)
                    );
                }
                ShareGroupCurrentMemberAssignment(key, Some(value)) => {
                    set!(
                        "assignment",
                        key,
                        partitions!(value.assigned_partitions.iter())
                    );
                    set!(
                        "epochs",
                        key,
                        (value.previous_member_epoch, value.member_epoch)
                    );
                }
                StreamsGroupCurrentMemberAssignment(key, Some(value)) => {
                    let lists = [
                        &value.active_tasks,
                        &value.standby_tasks,
                        &value.warmup_tasks,
                        &value.active_tasks_pending_revocation,
                        &value.standby_tasks_pending_revocation,
                        &value.warmup_tasks_pending_revocation,
                    ];
                    set!("assignment", key, tasks!(lists));
                    set!(
                        "epochs",
                        key,
                        (value.previous_member_epoch, value.member_epoch)
                    );
                }
                _ => {}
            }
        }

        for (group, epochs) in epochs {
            digest.set(format_args!("the epochs of group {group}"), epochs);
        }
        digest
    }
}

fn add_offset(digest: &mut Digest, record: &GroupRecord, suffix: &str) {
    if let GroupRecord::OffsetCommit(key, Some(value)) = record {
        let name = format!(
            "the offset of {} for {}-{}{suffix}",
            key.group, key.topic, key.partition
        );
        digest.set(name, (value.offset, value.leader_epoch, &value.metadata));
    }
}

/// The generation, group epoch or member epoch that `record` sets.
fn epoch_in(record: &GroupRecord) -> Option<i32> {
    Some(match record {
        GroupRecord::GroupMetadata(_, Some(value)) => value.generation,
        GroupRecord::ConsumerGroupMetadata(_, Some(value)) => value.epoch,
        GroupRecord::ShareGroupMetadata(_, Some(value)) => value.epoch,
        GroupRecord::StreamsGroupMetadata(_, Some(value)) => value.epoch,
        GroupRecord::ConsumerGroupCurrentMemberAssignment(_, Some(value)) => value.member_epoch,
        GroupRecord::ShareGroupCurrentMemberAssignment(_, Some(value)) => value.member_epoch,
        GroupRecord::StreamsGroupCurrentMemberAssignment(_, Some(value)) => value.member_epoch,
        _ => return None,
    })
}

/// The group and the id of a member that has the epoch of `record`.
fn member_in(record: &GroupRecord) -> Option<(&Str, &Str)> {
    Some(match record {
        GroupRecord::GroupMetadata(key, Some(value)) => (&key.group, value.leader.as_ref()?),
        GroupRecord::ConsumerGroupCurrentMemberAssignment(key, _) => {
            (&key.group_id, &key.member_id)
        }
        GroupRecord::ShareGroupCurrentMemberAssignment(key, _) => (&key.group_id, &key.member_id),
        GroupRecord::StreamsGroupCurrentMemberAssignment(key, _) => (&key.group_id, &key.member_id),
        _ => return None,
    })
}

/// Fails if `member` can commit in `epoch` for a partition that it does not own.
fn check_refused(core: &mut Groups, group: &Str, member: &Str, epoch: i32) -> Result<(), String> {
    let request = OffsetCommitRequest {
        group_id: group.clone(),
        member_id: member.clone(),
        generation_id_or_member_epoch: epoch,
        topics: vec![OffsetCommitRequestTopic {
            name: "unassigned".into(),
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let in_transaction = Request::TransactionalCommit {
        version: 6,
        transaction: Transaction {
            producer_id: ProducerId(i64::MAX),
            producer_epoch: ProducerEpoch(0),
        },
        request: request.clone(),
    };

    for commit in [
        in_transaction,
        Request::OffsetCommit {
            version: 9,
            request,
        },
    ] {
        if !core.decide(0, commit, any_time()).records.is_empty() {
            return Err(format!(
                "group {group} would take a commit of {member} in epoch {epoch}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::oracle::state::examples::*;

    #[test]
    fn a_coordinator_that_lacks_an_offset_is_reported() {
        on_a_node(async |node| {
            let record = GroupRecord::OffsetCommit(Default::default(), Some(Default::default()));
            let encoded = record.encode(3).unwrap();
            let written = written("t-0", plain(&encoded.key, &encoded.value.unwrap()));

            let second = Duration::from_secs(1);
            let mut core = Groups::new(milena_group::Settings {
                min_session_timeout: second,
                max_session_timeout: second,
                initial_rebalance_delay: second,
                max_size: 1,
                offset_metadata_max_bytes: 1,
                offsets_retention: second,
                offsets_retention_check_interval: second,
            });
            assert_eq!(
                fires(&node, &written, &[(&core, &loaded("t-0"))]),
                ["group-state"]
            );

            core.apply(&milena_group::Record::Plain(record), Offset::ZERO);
            assert!(fires(&node, &written, &[(&core, &loaded("t-0"))]).is_empty());
        });
    }
}
