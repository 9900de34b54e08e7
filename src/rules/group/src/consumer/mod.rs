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
mod members;
mod migration;
mod pattern;
mod reconcile;
mod record;
mod state;
mod target;
mod validate;

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::EventKind;
use milena_probe::sometimes;
use milena_types::{ErrorCode, Instant, TopicId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use crate::classic::{NEVER, Subscriptions, millis};
use crate::decision::Decision;
use crate::flat_map::FlatMap;
use crate::member_view::{MemberView, Protocol};
use crate::membership::{CommitKind, GroupType, Membership};
use crate::recorded::Recorded;
pub(crate) use heartbeat::WAITING_INTERVAL;
use member::{Member, State};
use pattern::Patterns;
pub(crate) use record::{by_topic, of_topic};
use state::ConsumerState;
pub(crate) use state::{Counts, count};
pub(crate) use validate::{ID_BYTES_MAX, check_assignor, check_form, check_pattern};

/// The first version of OffsetCommit with member epochs.
const MEMBER_EPOCH_SINCE: i16 = 9;

/// The shortest time between two checks of the deadlines, which visit all members.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(10);

/// A partition of a topic.
pub(crate) type Partition = (TopicId, i32);

/// An error with its message for the client.
pub(crate) type Refusal = (ErrorCode, String);

/// A consumer group. All but `hard` is soft state.
#[derive(Clone, Debug)]
pub(crate) struct Consumer {
    hard: Recorded<ConsumerState>,
    /// Each member has an entry, once the group is active.
    deadlines: BTreeMap<Str, Deadlines>,
    patterns: Patterns,
    /// The version of the metadata that the group has looked at last.
    seen_version: Option<i64>,
    next_check: Instant,
}

/// When a member is removed.
#[derive(Clone, Copy, Debug)]
struct Deadlines {
    session_until: Instant,
    /// When it must have revoked its partitions; for a classic member, when it must have joined or
    /// synced.
    action_until: Instant,
}

impl Deadlines {
    const NONE: Deadlines = Deadlines {
        session_until: NEVER,
        action_until: NEVER,
    };

    fn earliest(&self) -> Instant {
        self.session_until.min(self.action_until)
    }
}

impl Default for Consumer {
    fn default() -> Consumer {
        Consumer {
            hard: Recorded::default(),
            deadlines: BTreeMap::new(),
            patterns: Patterns::default(),
            seen_version: None,
            next_check: NEVER,
        }
    }
}

impl Consumer {
    /// What the records of the group add up to.
    pub(crate) fn hard_state(&self) -> &ConsumerState {
        &self.hard
    }

    /// Begins the session of a member again. `action_until` is given the member and its other
    /// deadline, and returns the new one.
    fn renew(
        &mut self,
        member_id: &Str,
        now: Instant,
        session: Duration,
        action_until: impl FnOnce(&Member, Instant) -> Instant,
    ) {
        let Some(member) = self.hard.members.get(member_id) else {
            return;
        };

        let session = match &member.metadata.classic_member_metadata {
            Some(classic) => millis(classic.session_timeout_ms),
            None => session,
        };
        let deadlines = self
            .deadlines
            .entry(member.id.clone())
            .or_insert(Deadlines::NONE);
        deadlines.session_until = now.after(session);
        deadlines.action_until = action_until(member, deadlines.action_until);
        self.next_check = self.next_check.min(deadlines.earliest());
    }
}

impl Membership for Consumer {
    fn group_type(&self) -> GroupType {
        GroupType::Consumer
    }

    fn state(&self) -> &'static str {
        if self.hard.members.is_empty() {
            "Empty"
        } else if self.hard.assignment_epoch < self.hard.epoch {
            "Assigning"
        } else if self.hard.is_stable() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    fn has_members(&self) -> bool {
        !self.hard.members.is_empty()
    }

    fn member_count(&self) -> usize {
        self.hard.members.len()
    }

    fn member_views(&self) -> BTreeMap<Str, MemberView> {
        let mut views = BTreeMap::new();
        for (id, member) in &self.hard.members {
            let classic = member.metadata.classic_member_metadata.as_ref();
            let owned = member
                .current
                .revoking
                .iter()
                .chain(&member.current.assigned);
            let view = MemberView {
                partitions: owned
                    .map(|(partition, since)| (*partition, *since))
                    .collect(),
                target: member.target.clone(),
                epoch: member.current.epoch,
                previous_epoch: member.current.previous_epoch,
                protocol: classic.map_or(Protocol::Consumer, |_| Protocol::Classic),
                instance_id: member.metadata.instance_id.clone(),
                session_timeout: classic.map(|classic| millis(classic.session_timeout_ms)),
                rebalance_timeout: millis(member.metadata.rebalance_timeout_ms),
                is_revoking: member.current.state == State::Unrevoked,
                ..MemberView::default()
            };
            views.insert(id.clone(), view);
        }
        views
    }

    fn epoch(&self) -> i32 {
        self.hard.epoch
    }

    fn load(&mut self, record: &GroupRecord) {
        self.hard.load(record);
    }

    fn activate(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        let session = decision.config().consumer.session_timeout;
        let member_ids: Vec<Str> = self.hard.members.keys().cloned().collect();
        for member_id in member_ids {
            // As in Kafka, the rebalance timeout also runs for a static member that has left in the
            // middle of a revocation.
            self.renew(&member_id, now, session, |member, until| {
                match member.current.state {
                    State::Unrevoked => member.rebalance_deadline(now),
                    State::Stable | State::Unreleased => member.revocation_deadline(now, until),
                }
            });
        }

        sometimes!(
            "a consumer group was loaded in the middle of a revocation",
            self.hard
                .members
                .values()
                .any(|member| member.current.state == State::Unrevoked)
        );
    }

    fn remove_all_members(&mut self, decision: &mut Decision<'_>, reason: &str) {
        let member_ids = self.hard.members.keys().cloned();
        let reasons = member_ids.map(|member_id| (member_id, reason)).collect();
        if self.hard.assignment_epoch > self.hard.epoch {
            self.write_next_epoch(decision, self.hard.metadata_hash);
        }
        self.remove_members(decision, EventKind::MemberRemoved, &reasons);
    }

    fn next_check(&self) -> Instant {
        self.next_check.min(self.patterns.next_slice())
    }

    fn expire(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        if self.next_check <= now {
            let mut failed = BTreeMap::new();
            for (member_id, deadlines) in &self.deadlines {
                if deadlines.session_until <= now {
                    failed.insert(member_id.clone(), "sent no heartbeat in time");
                } else if deadlines.action_until <= now {
                    failed.insert(member_id.clone(), "did not finish its rebalance in time");
                }
            }
            for member in failed {
                self.remove_members(
                    decision,
                    EventKind::MemberRemoved,
                    &BTreeMap::from([member]),
                );
            }

            let earliest = self.deadlines.values().map(Deadlines::earliest).min();
            self.next_check = earliest.unwrap_or(NEVER).max(now.after(CHECK_INTERVAL_MIN));
        }

        if self.patterns.next_slice() <= now && self.patterns.resolve(decision, &mut self.hard) {
            decision.record_change_of_topics();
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
            .hard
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
            .hard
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
        let mut patterns = self.hard.index.subscribed.patterns.keys();
        if patterns.any(|pattern| !self.hard.resolved.contains_key(pattern)) {
            return Subscriptions::Unknown;
        }

        let mut topics = FlatMap::default();
        for topic in self.hard.subscribed_topics() {
            topics.insert(topic.clone(), ());
        }

        Subscriptions::Known(topics)
    }

    fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord> {
        self.hard.tombstones(group_id)
    }

    fn check(&self) -> Result<(), String> {
        self.check_invariants()
            .map_err(|what| format!("{what}: {self:?}"))
    }
}
