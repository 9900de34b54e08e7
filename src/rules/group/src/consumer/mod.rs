//! A consumer group (KIP-848): the coordinator assigns the partitions, and each member moves to its
//! part on its own.
//!
//! The *group epoch* rises when members, subscriptions or topics change. The *target assignment* is
//! then computed again, and gets that epoch. A member reaches the epoch when it has revoked what it
//! must give up, and receives each new partition when its last owner has revoked it.

mod assignors;
mod check;
mod classic_members;
mod describe;
mod embedded;
mod heartbeat;
mod member;
mod migration;
mod pattern;
mod reconcile;
mod record;
mod target;
mod validate;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_probe::sometimes;
use milena_types::{ErrorCode, Instant, TopicId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use crate::classic::{NEVER, Subscriptions, millis};
use crate::decision::Decision;
use crate::flat_map::FlatMap;
use crate::membership::{CommitKind, GroupType, Membership};
use member::{Member, State};
use pattern::Patterns;
pub(crate) use validate::{ID_BYTES_MAX, check_assignor, check_form, check_pattern};

/// The first version of OffsetCommit with member epochs.
const MEMBER_EPOCH_SINCE: i16 = 9;

/// The shortest time between two checks of the deadlines, which visit all members.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(10);

/// A partition of a topic.
type Partition = (TopicId, i32);

/// An error with its message for the client.
pub(crate) type Refusal = (ErrorCode, String);

/// A consumer group. The fields up to `patterns` are in the log.
#[derive(Clone, Debug)]
pub(crate) struct Consumer {
    epoch: i32,
    /// Of the subscribed topics, when the group epoch began.
    metadata_hash: i64,
    assignment_epoch: i32,
    /// When the target assignment was computed, in milliseconds of the wall clock. 0: unknown.
    assigned_at: i64,
    members: BTreeMap<Str, Box<Member>>,
    patterns: Patterns,
    /// Whether the log has the record that older versions of Kafka write instead of the hash.
    has_partition_metadata: bool,
    index: Index,
    /// The version of the metadata that the group has looked at last, and when.
    refreshed: Option<(i64, Instant)>,
    next_check: Instant,
}

/// What follows from the members, so that a heartbeat need not visit them all.
#[derive(Clone, PartialEq, Default, Debug)]
struct Index {
    /// The member id of each static member, by instance id. Only a damaged log gives one instance
    /// several.
    instances: BTreeMap<Str, Counts<Str>>,
    /// The partitions that are assigned or being revoked.
    owned: Counts<Partition>,
    topics: Counts<Str>,
    patterns: Counts<Str>,
    /// The protocols that classic members support.
    protocols: Counts<Str>,
    classic_members: usize,
    /// [`Member::bytes`] of all members.
    bytes: usize,
}

/// How many members have each key. No count is zero.
type Counts<K> = BTreeMap<K, usize>;

/// Adds `keys` with the `step` 1, or removes them with -1.
fn count<K: Ord>(counts: &mut Counts<K>, keys: impl IntoIterator<Item = K>, step: isize) {
    for key in keys {
        match counts.entry(key) {
            Entry::Vacant(entry) => {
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

impl Index {
    fn of(members: &BTreeMap<Str, Box<Member>>) -> Index {
        let mut index = Index::default();
        for member in members.values() {
            index.count(member, 1);
        }
        index
    }

    /// Adds a member with the `step` 1, or removes it with -1.
    fn count(&mut self, member: &Member, step: isize) {
        if let Some(instance_id) = &member.metadata.instance_id {
            let members = self.instances.entry(instance_id.clone()).or_default();
            count(members, [member.id.clone()], step);
            if members.is_empty() {
                self.instances.remove(instance_id);
            }
        }

        let topics = member.metadata.subscribed_topic_names.iter().cloned();
        let protocols = member
            .protocols()
            .iter()
            .map(|protocol| protocol.name.clone());
        count(&mut self.owned, member.current.owned(), step);
        count(&mut self.topics, topics, step);
        count(&mut self.patterns, member.pattern().cloned(), step);
        count(&mut self.protocols, protocols, step);

        self.classic_members = self
            .classic_members
            .saturating_add_signed(step * isize::from(member.is_classic()));
        self.bytes = self
            .bytes
            .saturating_add_signed(step * member.bytes().cast_signed());
    }
}

impl Default for Consumer {
    /// Epochs begin at 1, since 0 in a heartbeat means that the member joins.
    fn default() -> Consumer {
        Consumer {
            epoch: 1,
            metadata_hash: 0,
            assignment_epoch: 1,
            assigned_at: 0,
            members: BTreeMap::new(),
            patterns: Patterns::default(),
            has_partition_metadata: false,
            index: Index::default(),
            refreshed: None,
            next_check: NEVER,
        }
    }
}

impl Consumer {
    /// Whether all members have their part of an up-to-date target assignment.
    fn is_stable(&self) -> bool {
        self.assignment_epoch == self.epoch
            && self.members.values().all(|member| {
                member.current.epoch == self.epoch && member.current.state == State::Stable
            })
    }

    /// The topics that members name or that their patterns match.
    fn subscribed_topics(&self) -> BTreeSet<&Str> {
        self.index
            .topics
            .keys()
            .chain(self.patterns.resolved.values().flatten())
            .collect()
    }

    /// Begins the session of a member again, and lets `action_until` change its other deadline.
    fn renew(
        &mut self,
        member_id: &Str,
        now: Instant,
        session: Duration,
        action_until: impl FnOnce(&Member) -> Instant,
    ) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };

        let session = match &member.metadata.classic_member_metadata {
            Some(classic) => millis(classic.session_timeout_ms),
            None => session,
        };
        member.session_until = now.after(session);
        member.action_until = action_until(member);
        self.next_check = self.next_check.min(member.deadline());
    }
}

impl Membership for Consumer {
    fn group_type(&self) -> GroupType {
        GroupType::Consumer
    }

    fn state(&self) -> &'static str {
        if self.members.is_empty() {
            "Empty"
        } else if self.assignment_epoch < self.epoch {
            "Assigning"
        } else if self.is_stable() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    fn has_members(&self) -> bool {
        !self.members.is_empty()
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn epoch(&self) -> i32 {
        self.epoch
    }

    fn load(&mut self, record: &GroupRecord) {
        self.take_record(record);
    }

    fn activate(&mut self, decision: &mut Decision<'_>) {
        // A compacted log shows states that never existed, so the index is built at its end.
        self.index = Index::of(&self.members);

        let now = decision.time();
        let session = decision.config().consumer.session_timeout;
        let member_ids: Vec<Str> = self.members.keys().cloned().collect();
        for member_id in member_ids {
            self.renew(&member_id, now, session, |member| {
                member.revocation_deadline(now)
            });
        }

        sometimes!(
            "a consumer group was loaded in the middle of a revocation",
            self.members
                .values()
                .any(|member| member.current.state == State::Unrevoked)
        );
    }

    fn next_check(&self) -> Instant {
        self.next_check.min(self.patterns.next_slice())
    }

    fn expire(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        if self.next_check <= now {
            let mut failed = BTreeMap::new();
            for member in self.members.values() {
                if member.session_until <= now {
                    failed.insert(member.id.clone(), "sent no heartbeat in time");
                } else if member.action_until <= now {
                    failed.insert(member.id.clone(), "did not finish its rebalance in time");
                }
            }
            self.remove_members(decision, &failed);

            let earliest = self.members.values().map(|member| member.deadline()).min();
            self.next_check = earliest.unwrap_or(NEVER).max(now.after(CHECK_INTERVAL_MIN));
        }

        if self.patterns.next_slice() <= now && self.patterns.resolve(decision) {
            self.next_epoch(decision);
        }
    }

    /// An older epoch is good for partitions that the member has owned since then (KIP-1251).
    fn check_commit(
        &self,
        request: &OffsetCommitRequest,
        kind: CommitKind,
    ) -> Result<(), ErrorCode> {
        let member = self
            .members
            .get(&request.member_id)
            .ok_or(ErrorCode::UnknownMemberId)?;

        if let CommitKind::Plain { version } = kind
            && version < MEMBER_EPOCH_SINCE
            && !member.is_classic()
        {
            return Err(ErrorCode::UnsupportedVersion);
        }

        let epoch = request.generation_id_or_member_epoch;
        if epoch > member.current.epoch {
            return Err(member.stale_epoch());
        }
        if epoch == member.current.epoch {
            return Ok(());
        }

        for topic in &request.topics {
            for partition in &topic.partitions {
                let since = member
                    .current
                    .owned_since(&(topic.topic_id, partition.partition_index));
                if since.is_none_or(|since| since > epoch) {
                    return Err(member.stale_epoch());
                }
            }
        }
        Ok(())
    }

    fn check_fetch(&self, member_id: &Str, epoch: i32) -> Result<(), ErrorCode> {
        let member = self
            .members
            .get(member_id)
            .ok_or(ErrorCode::UnknownMemberId)?;

        if epoch == member.current.epoch {
            Ok(())
        } else {
            Err(member.stale_epoch())
        }
    }

    fn subscriptions(&self) -> Subscriptions {
        let mut patterns = self.index.patterns.keys();
        if patterns.any(|pattern| !self.patterns.resolved.contains_key(pattern)) {
            return Subscriptions::Unknown;
        }

        let mut topics = FlatMap::default();
        for topic in self.subscribed_topics() {
            topics.insert(topic.clone(), ());
        }

        Subscriptions::Known(topics)
    }

    fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord> {
        self.all_tombstones(group_id)
    }

    fn check(&self) -> Result<(), String> {
        self.check_invariants()
            .map_err(|what| format!("{what}: {self:?}"))
    }
}
