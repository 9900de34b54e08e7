//! The membership of a consumer in its group, in Kafka's classic protocol. No I/O and no clock: the
//! driver sends the requests and passes the answers on.
//!
//! A member joins, the leader of the new generation assigns the partitions, and every member learns
//! its own from SyncGroup. Partitions are given up only after the application has finished with
//! them, which it shows by asking for the next record. So a slow application delays a rebalance,
//! but no partition has two owners.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use milena_machine::{Now, React, SplitMix64};
use milena_probe::{always, reachable, sometimes};
use milena_rpc::RpcError;
use milena_types::{ErrorCode, Instant, TopicId, TopicName, TopicPartition};
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::messages::sync_group_response::SyncGroupResponse;
use milena_wire::{EncodeError, Str};

use super::assignor::{self, Member, Members, PartitionCounts};
use super::config::Assignor;
use super::protocol::{
    NO_GENERATION, PROTOCOL_TYPE, Subscription, decode_assignment, encode_assignment,
};
use crate::connection::backoff::backoff;
use crate::{ClientError, ConsumerError};

const JOINING: &str = "joining the group";
const SYNCING: &str = "getting the assignment of the group";
const PARTITIONS_WITHOUT_OWNER: &str = "some partitions have no owner";

/// The settings of a membership.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) group: String,
    pub(super) instance: Option<String>,
    pub(super) rack: Option<String>,
    pub(super) session_timeout: Duration,
    pub(super) rebalance_timeout: Duration,
    pub(super) heartbeat_interval: Duration,
    pub(super) retry_backoff: Duration,
    pub(super) retry_backoff_max: Duration,
    pub(super) assignors: Vec<Assignor>,
    /// Whether partitions are kept during a rebalance.
    pub(super) is_cooperative: bool,
}

impl Settings {
    /// The wait after `failures` earlier failures. `random` spreads the retries of many members.
    pub(super) fn backoff(&self, failures: u32, random: &mut SplitMix64) -> Duration {
        backoff(
            self.retry_backoff,
            self.retry_backoff_max,
            failures,
            random.next_half_mixed(),
        )
    }

    /// The error for the application.
    pub(super) fn consumer_error(&self, error: ClientError) -> ConsumerError {
        match (error.code(), &self.instance) {
            (Some(ErrorCode::FencedInstanceId), Some(instance)) => ConsumerError::Fenced {
                instance: instance.clone(),
            },
            _ => error.into(),
        }
    }
}

/// A membership in one of the group protocols, as the driver sees it.
pub(super) trait Protocol: React<Event = Event, Action = Action> + Send + Sync {
    /// How the consumer can commit now.
    fn standing(&self) -> Standing;

    /// Whether the member waits for `Event::Released`.
    fn is_releasing(&self) -> bool;

    /// Whether the member is out of the group until the application goes on.
    fn has_left(&self) -> bool;

    /// The topics whose partitions the driver must count from time to time, because this member is
    /// the leader.
    fn watched(&self) -> Option<&BTreeSet<TopicName>>;
}

/// What happened.
#[derive(Debug)]
pub(super) enum Event {
    /// The application wants to read these topics; at least one.
    Subscribed(BTreeSet<TopicName>),
    /// The application wants to read the topics that the coordinator finds with this regular
    /// expression.
    SubscribedToPattern(String),
    /// The application has finished with everything that it had to give up, and wants more.
    Released,
    /// The answer to `Action::Join` of this attempt.
    Joined(u64, Result<JoinGroupResponse, ClientError>),
    /// The current numbers of partitions of these topics.
    Counted(BTreeSet<TopicName>, PartitionCounts),
    /// The answer to `Action::Sync` of this attempt.
    Synced(u64, Result<SyncGroupResponse, ClientError>),
    /// The answer to `Action::Describe` of this attempt: the partitions of all members, if it was
    /// possible to ask.
    Described(u64, Option<BTreeSet<TopicPartition>>),
    /// The answer to a heartbeat of this generation.
    Heartbeat(i32, Result<(), ClientError>),
    /// The answer to `Action::ConsumerHeartbeat` of this attempt.
    ConsumerHeartbeat(u64, Result<ConsumerGroupHeartbeatResponse, ClientError>),
    /// The names that `Action::Resolve` has found.
    Resolved(BTreeMap<TopicId, TopicName>),
    /// The coordinator refused a commit of this generation.
    CommitRefused(i32, ErrorCode),
    /// The application did not ask for the next record within `max.poll.interval.ms`.
    Overdue,
    /// The application unsubscribes or closes the consumer, and has finished with all partitions.
    Leave(&'static str),
    /// `next_deadline` has passed.
    Timer,
}

/// What the driver must do.
#[derive(Debug)]
pub(super) enum Action {
    Join(u64, JoinGroupRequest),
    /// Count the partitions of these topics, for the assignment.
    Count(BTreeSet<TopicName>),
    Sync(u64, SyncGroupRequest),
    /// Ask the coordinator of this group which partitions have an owner.
    Describe(u64, String),
    Heartbeat(HeartbeatRequest),
    Leave(LeaveGroupRequest),
    ConsumerHeartbeat(u64, ConsumerGroupHeartbeatRequest),
    ConsumerLeave(ConsumerGroupHeartbeatRequest),
    /// Look up the names of these topics.
    Resolve(BTreeSet<TopicId>),
    /// Read these partitions too.
    Assign(BTreeSet<TopicPartition>),
    /// Let the application finish with these partitions, then report `Event::Released`.
    Revoke(BTreeSet<TopicPartition>),
    /// These partitions (possibly none) may already belong to others. Stop reading them, and report
    /// `Event::Released` when the application has seen that.
    Lose(BTreeSet<TopicPartition>),
    /// Show this error to the application, and report `Event::Released` when it goes on.
    Fail(ConsumerError),
}

/// How a member identifies itself when it commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) member_id: String,
    pub(super) generation: i32,
    pub(super) instance: Option<String>,
}

/// How the consumer can commit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Standing {
    /// It assigns partitions to itself and is not a member.
    #[default]
    Alone,
    /// It is a member, or wants to be one.
    Member {
        /// `None`: it is not in the group.
        identity: Option<Identity>,
        /// Whether this will stay so until something happens. During a rebalance it is false.
        is_settled: bool,
    },
}

#[derive(Debug)]
enum Phase {
    /// Nothing is subscribed.
    Outside,
    /// The application must finish with some partitions before the member joins.
    Releasing,
    /// Waits before the next attempt to join.
    Waiting(Instant),
    Joining,
    /// This member is the leader and waits for the numbers of partitions.
    Assigning {
        assignor: Assignor,
        members: Members,
        /// The coordinator keeps the stored assignment, because a static leader has come back.
        is_skipped: bool,
    },
    Syncing,
    Stable,
}

/// What the leader knows about the assignment of its generation. No other member and no coordinator
/// notices a partition without an owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Coverage {
    /// Each partition has an owner, or this member does not lead.
    Complete,
    /// It came back as a static member and made no assignment. The stored one may be older than
    /// some partitions.
    Unknown,
    /// Some partitions move. Their former owners join again, unless they are static and restart
    /// first. So at this time the leader starts the second round itself.
    PartialUntil(Instant),
}

/// The topics of the group, which its leader watches for new partitions.
struct Watched {
    topics: BTreeSet<TopicName>,
    /// Their numbers of partitions at the last assignment.
    counts: Option<PartitionCounts>,
}

/// The membership.
pub(super) struct Membership {
    settings: Settings,
    phase: Phase,
    /// The topics that the application wants.
    wanted: BTreeSet<TopicName>,
    /// Those with which this member joined last.
    joined_with: BTreeSet<TopicName>,
    member_id: String,
    generation: i32,
    /// The partitions that this member may read.
    owned: BTreeSet<TopicPartition>,
    /// Those that the application has not finished with.
    releasing: BTreeSet<TopicPartition>,
    protocol_name: Str,
    /// Why it joins, for the log of the coordinator.
    reason: &'static str,
    /// The number of the last request to join or sync. Raising it makes the answers to earlier
    /// requests outdated.
    attempt: u64,
    /// Failed attempts to join in a row.
    failures: u32,
    /// `None` unless this member is the leader.
    watched: Option<Watched>,
    coverage: Coverage,
    /// When the next heartbeat is due.
    heartbeat_at: Instant,
    /// Whether a heartbeat has no answer yet.
    is_heartbeat_pending: bool,
    heartbeat_failures: u32,
    random: SplitMix64,
}

impl React for Membership {
    type Event = Event;
    type Action = Action;

    fn on_event(&mut self, event: Event, now: Now, actions: &mut Vec<Action>) {
        let now = now.monotonic;
        match event {
            Event::Subscribed(topics) => self.subscribe(topics, now, actions),
            Event::Released => {
                self.releasing.clear();
                if matches!(self.phase, Phase::Releasing) {
                    self.join(actions);
                }
            }
            Event::Joined(attempt, answer) if attempt == self.attempt => match answer {
                Ok(answer) if answer.error_code == 0 => self.on_joined(answer, now, actions),
                Ok(answer) => self.on_join_refused(&answer, now, actions),
                Err(error) => self.on_rebalance_error(error, now, actions),
            },
            Event::Synced(attempt, answer) if attempt == self.attempt => match answer {
                Ok(answer) if answer.error_code == 0 => self.on_synced(answer, now, actions),
                Ok(answer) => {
                    let error = ClientError::api(SYNCING, answer.error_code);
                    self.on_rebalance_error(error, now, actions)
                }
                Err(error) => self.on_rebalance_error(error, now, actions),
            },
            Event::Joined(_, answer) => self.leave_again(answer, actions),
            Event::Described(attempt, owned) if attempt == self.attempt => {
                self.on_described(owned, actions)
            }
            Event::Synced(..) | Event::Described(..) => {}
            Event::Counted(topics, counts) => {
                self.on_partition_counts(&topics, counts, now, actions)
            }
            Event::Heartbeat(generation, answer) => {
                self.on_heartbeat_response(generation, answer, now, actions)
            }
            Event::CommitRefused(generation, code) if generation == self.generation => {
                let error = ClientError::api("committing offsets", code.code());
                self.on_heartbeat_error(&error, now, actions);
            }
            Event::CommitRefused(..) => {}
            Event::Overdue => self.on_poll_timeout(actions),
            Event::Leave(reason) => self.leave(reason, actions),
            Event::Timer
            | Event::SubscribedToPattern(_)
            | Event::ConsumerHeartbeat(..)
            | Event::Resolved(_) => {}
        }

        self.on_time(now, actions);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let heartbeat =
            (self.expects_heartbeats() && !self.is_heartbeat_pending).then_some(self.heartbeat_at);
        let join = match self.phase {
            Phase::Waiting(until) => Some(until),
            _ => None,
        };
        [heartbeat, join, self.second_round_at()]
            .into_iter()
            .flatten()
            .min()
    }
}

impl Protocol for Membership {
    fn standing(&self) -> Standing {
        let identity = (self.generation >= 0).then(|| Identity {
            member_id: self.member_id.clone(),
            generation: self.generation,
            instance: self.settings.instance.clone(),
        });

        Standing::Member {
            identity,
            is_settled: matches!(
                self.phase,
                Phase::Stable | Phase::Releasing | Phase::Outside
            ),
        }
    }

    fn is_releasing(&self) -> bool {
        matches!(self.phase, Phase::Releasing)
    }

    fn has_left(&self) -> bool {
        let is_out = matches!(self.phase, Phase::Releasing) && self.generation < 0;
        is_out || matches!(self.phase, Phase::Outside)
    }

    fn watched(&self) -> Option<&BTreeSet<TopicName>> {
        self.watched.as_ref().map(|watched| &watched.topics)
    }
}

impl Membership {
    /// A consumer that is not in its group yet. `random` spreads the retries of many consumers.
    pub(super) fn new(settings: Settings, random: u64) -> Membership {
        Membership {
            settings,
            phase: Phase::Outside,
            wanted: BTreeSet::new(),
            joined_with: BTreeSet::new(),
            member_id: String::new(),
            generation: NO_GENERATION,
            owned: BTreeSet::new(),
            releasing: BTreeSet::new(),
            protocol_name: Str::new(),
            reason: "",
            attempt: 0,
            failures: 0,
            watched: None,
            coverage: Coverage::Complete,
            heartbeat_at: Instant::default(),
            is_heartbeat_pending: false,
            heartbeat_failures: 0,
            random: SplitMix64::new(random),
        }
    }

    /// Whether the coordinator expects heartbeats. It does not while it holds the answer to
    /// JoinGroup.
    fn expects_heartbeats(&self) -> bool {
        self.generation >= 0 && !matches!(self.phase, Phase::Outside | Phase::Joining)
    }

    /// When the leader starts another rebalance for partitions that still have no owner.
    fn second_round_at(&self) -> Option<Instant> {
        match (&self.phase, self.coverage) {
            (Phase::Stable, Coverage::PartialUntil(until)) => Some(until),
            _ => None,
        }
    }

    fn on_time(&mut self, now: Instant, actions: &mut Vec<Action>) {
        if self.second_round_at().is_some_and(|due| due <= now) {
            self.rejoin(PARTITIONS_WITHOUT_OWNER, actions);
        }

        if matches!(self.phase, Phase::Waiting(until) if until <= now) {
            self.join(actions);
        }

        if self.expects_heartbeats() && !self.is_heartbeat_pending && self.heartbeat_at <= now {
            self.is_heartbeat_pending = true;
            actions.push(Action::Heartbeat(HeartbeatRequest {
                group_id: Str::copy_from(&self.settings.group),
                generation_id: self.generation,
                member_id: Str::copy_from(&self.member_id),
                group_instance_id: self.instance(),
                ..HeartbeatRequest::default()
            }));
        }
    }

    fn instance(&self) -> Option<Str> {
        self.settings.instance.as_deref().map(Str::copy_from)
    }

    fn subscribe(&mut self, topics: BTreeSet<TopicName>, now: Instant, actions: &mut Vec<Action>) {
        self.wanted = topics;
        match self.phase {
            Phase::Outside => self.phase = Phase::Waiting(now),
            Phase::Stable => self.follow_subscription(actions),
            _ => {}
        }
    }

    /// Joins again if the application has subscribed to other topics since the last time.
    fn follow_subscription(&mut self, actions: &mut Vec<Action>) {
        if self.wanted != self.joined_with {
            self.rejoin("subscription has changed", actions);
        }
    }

    /// Starts to join again, once the application has finished with what this member must give up
    /// first.
    fn rejoin(&mut self, reason: &'static str, actions: &mut Vec<Action>) {
        self.reason = reason;

        // An eager member gives up everything, and a cooperative one only the topics that it no
        // longer wants.
        let is_cooperative = self.settings.is_cooperative;
        let (kept, revoked): (BTreeSet<_>, BTreeSet<_>) = std::mem::take(&mut self.owned)
            .into_iter()
            .partition(|owned| is_cooperative && self.wanted.contains(&owned.topic));
        self.owned = kept;

        if !revoked.is_empty() {
            self.start_releasing(revoked, actions);
        }
        if self.is_releasing() {
            // `Event::Released` starts the join.
            return;
        }

        self.join(actions);
    }

    /// Asks the application to finish with `revoked`. The member joins again after that.
    fn start_releasing(&mut self, revoked: BTreeSet<TopicPartition>, actions: &mut Vec<Action>) {
        self.releasing.extend(revoked.iter().cloned());
        self.phase = Phase::Releasing;
        actions.push(Action::Revoke(revoked));
    }

    fn join(&mut self, actions: &mut Vec<Action>) {
        always!(
            self.releasing.is_empty(),
            "a member joins only after it has given up its partitions"
        );
        self.joined_with.clone_from(&self.wanted);

        match self.join_request() {
            Ok(request) => {
                self.attempt += 1;
                self.phase = Phase::Joining;
                actions.push(Action::Join(self.attempt, request));
            }
            Err(error) => self.fail(ClientError::Rpc(RpcError::Encode(error)).into(), actions),
        }
    }

    fn join_request(&self) -> Result<JoinGroupRequest, EncodeError> {
        let subscription = Subscription {
            topics: self.joined_with.clone(),
            owned: self.owned.clone(),
            generation: self.generation,
            rack: self.settings.rack.clone(),
        };

        let mut protocols = Vec::new();
        for assignor in &self.settings.assignors {
            protocols.push(JoinGroupRequestProtocol {
                name: Str::from_static(assignor.name()),
                metadata: subscription.encode(*assignor)?,
                ..Default::default()
            });
        }

        Ok(JoinGroupRequest {
            group_id: Str::copy_from(&self.settings.group),
            session_timeout_ms: millis(self.settings.session_timeout),
            rebalance_timeout_ms: millis(self.settings.rebalance_timeout),
            member_id: Str::copy_from(&self.member_id),
            group_instance_id: self.instance(),
            protocol_type: Str::from_static(PROTOCOL_TYPE),
            protocols,
            reason: Some(Str::from_static(self.reason)),
            ..JoinGroupRequest::default()
        })
    }

    fn on_join_refused(
        &mut self,
        answer: &JoinGroupResponse,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        if answer.error_code == ErrorCode::MemberIdRequired.code() {
            // The coordinator has chosen an id, so that it can recognize a repeated request.
            self.member_id = answer.member_id.to_string();
            return self.join(actions);
        }
        self.on_rebalance_error(ClientError::api(JOINING, answer.error_code), now, actions);
    }

    fn on_joined(&mut self, answer: JoinGroupResponse, now: Instant, actions: &mut Vec<Action>) {
        let name = answer.protocol_name.unwrap_or_default();
        let assignor =
            Assignor::from_name(&name).filter(|found| self.settings.assignors.contains(found));
        let Some(assignor) = assignor else {
            let code = ErrorCode::InconsistentGroupProtocol.code();
            let error = ClientError::api(format!("joining with the assignor {name:?}"), code);
            return self.fail(error.into(), actions);
        };

        self.member_id = answer.member_id.to_string();
        self.generation = answer.generation_id;
        self.protocol_name = name.detached();
        self.heartbeat_at = now.after(self.settings.heartbeat_interval);
        self.heartbeat_failures = 0;
        self.watched = None;
        self.coverage = Coverage::Complete;

        let is_leader = answer.leader == answer.member_id;
        if !is_leader {
            return self.sync(Vec::new(), actions);
        }

        let mut members = Members::new();
        for joined in answer.members {
            // A member with an unreadable subscription gets no partitions, and the others are not
            // affected.
            let member = Member {
                instance: joined.group_instance_id.map(|id| id.to_string()),
                subscription: Subscription::decode(joined.metadata).unwrap_or_default(),
            };
            members.insert(joined.member_id.to_string(), member);
        }

        let topics = assignor::subscribed_topics(&members);
        self.watched = Some(Watched {
            topics: topics.clone(),
            counts: None,
        });
        actions.push(Action::Count(topics));
        self.phase = Phase::Assigning {
            assignor,
            members,
            is_skipped: answer.skip_assignment,
        };
    }

    /// The leader has the numbers of partitions. It assigns them if the group waits for that, and
    /// otherwise starts a rebalance if they have changed.
    fn on_partition_counts(
        &mut self,
        topics: &BTreeSet<TopicName>,
        counts: PartitionCounts,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let Some(watched) = &mut self.watched else {
            return;
        };
        if watched.topics != *topics {
            return;
        }

        match &self.phase {
            Phase::Assigning {
                is_skipped: true, ..
            } => {
                watched.counts = Some(counts);
                self.coverage = Coverage::Unknown;
                self.sync(Vec::new(), actions);
            }
            Phase::Assigning {
                assignor, members, ..
            } => {
                let assignment = assignor::assign(*assignor, members, &counts);
                let owned = assignment.values().flatten().cloned().collect();
                if !assignor::covers(&owned, &counts) {
                    self.coverage =
                        Coverage::PartialUntil(now.after(self.settings.session_timeout));
                }
                watched.counts = Some(counts);
                self.send_assignment(assignment, now, actions);
            }
            Phase::Stable if watched.counts.as_ref() != Some(&counts) => {
                self.rejoin("cached metadata has changed", actions);
            }
            _ => {}
        }
    }

    fn send_assignment(
        &mut self,
        assignment: assignor::Assignment,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        match encode_assignments(assignment) {
            Ok(assignments) => self.sync(assignments, actions),
            Err(error) => {
                let error = ClientError::Rpc(RpcError::Encode(error));
                self.on_rebalance_error(error, now, actions);
            }
        }
    }

    fn sync(&mut self, assignments: Vec<SyncGroupRequestAssignment>, actions: &mut Vec<Action>) {
        self.phase = Phase::Syncing;
        self.attempt += 1;

        let request = SyncGroupRequest {
            group_id: Str::copy_from(&self.settings.group),
            generation_id: self.generation,
            member_id: Str::copy_from(&self.member_id),
            group_instance_id: self.instance(),
            protocol_type: Some(Str::from_static(PROTOCOL_TYPE)),
            protocol_name: Some(self.protocol_name.clone()),
            assignments,
            ..SyncGroupRequest::default()
        };
        actions.push(Action::Sync(self.attempt, request));
    }

    fn on_synced(&mut self, answer: SyncGroupResponse, now: Instant, actions: &mut Vec<Action>) {
        let Some(assigned) = read_assignment(answer.assignment) else {
            let what = format!("the assignment for member {}", self.member_id);
            return self.on_rebalance_error(ClientError::Incomplete(what), now, actions);
        };

        self.phase = Phase::Stable;
        self.failures = 0;

        if assigned
            .iter()
            .any(|partition| !self.wanted.contains(&partition.topic))
        {
            return self.rejoin(
                "received assignment does not match the current subscription",
                actions,
            );
        }

        let before = std::mem::replace(&mut self.owned, assigned);
        let revoked: BTreeSet<TopicPartition> = before.difference(&self.owned).cloned().collect();
        let added = self.owned.difference(&before).cloned().collect();

        let must_revoke = !revoked.is_empty();
        sometimes!(
            "a member gives up partitions that move to another member",
            must_revoke
        );

        // The next join gives this reason, unless its cause sets another one.
        self.reason = "need to revoke partitions and re-join";
        if must_revoke {
            self.start_releasing(revoked, actions);
        }
        actions.push(Action::Assign(added));

        if self.coverage == Coverage::Unknown {
            actions.push(Action::Describe(self.attempt, self.settings.group.clone()));
        }

        // After a revocation the member joins again anyway, with the latest subscription.
        if !must_revoke {
            self.follow_subscription(actions);
        }
    }

    /// The leader learns which partitions have an owner, and joins again if some have none. Without
    /// an answer it joins again too: a needless rebalance does less harm than an unread partition.
    fn on_described(&mut self, owned: Option<BTreeSet<TopicPartition>>, actions: &mut Vec<Action>) {
        let Some(counts) = self
            .watched
            .as_ref()
            .and_then(|watched| watched.counts.as_ref())
        else {
            return;
        };
        if !matches!(self.phase, Phase::Stable) {
            return;
        }

        if owned.is_some_and(|owned| assignor::covers(&owned, counts)) {
            self.coverage = Coverage::Complete;
        } else {
            self.rejoin(PARTITIONS_WITHOUT_OWNER, actions);
        }
    }

    /// Handles an error of JoinGroup or SyncGroup.
    fn on_rebalance_error(&mut self, error: ClientError, now: Instant, actions: &mut Vec<Action>) {
        self.reason = "rebalance failed";
        match error.code() {
            Some(ErrorCode::UnknownMemberId) => {
                self.member_id.clear();
                self.lose(actions);
            }
            Some(ErrorCode::IllegalGeneration) => self.lose(actions),
            Some(ErrorCode::RebalanceInProgress) => {}
            _ if error.is_retriable() => {}
            _ => return self.fail(self.settings.consumer_error(error), actions),
        }

        // A member that is releasing partitions joins with `Event::Released` instead.
        if !self.is_releasing() {
            // After the first error of a rebalance the member joins again at once. Errors of a
            // broker or a connection always get the backoff.
            let joins_at_once = self.failures == 0 && !error.is_retriable();
            let wait = if joins_at_once {
                Duration::ZERO
            } else {
                self.settings.backoff(self.failures, &mut self.random)
            };
            self.phase = Phase::Waiting(now.after(wait));
        }

        self.failures = self.failures.saturating_add(1);
    }

    /// The member is out of the group, or at least its generation is over. If it has partitions, it
    /// goes to `Phase::Releasing` until the application has seen their loss.
    fn lose(&mut self, actions: &mut Vec<Action>) {
        self.generation = NO_GENERATION;
        self.watched = None;
        self.releasing.append(&mut self.owned);

        if !self.releasing.is_empty() {
            self.phase = Phase::Releasing;
            actions.push(Action::Lose(self.releasing.clone()));
        }
    }

    fn fail(&mut self, error: ConsumerError, actions: &mut Vec<Action>) {
        self.lose(actions);
        self.phase = Phase::Releasing;
        actions.push(Action::Fail(error));
    }

    fn on_heartbeat_response(
        &mut self,
        generation: i32,
        answer: Result<(), ClientError>,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        self.is_heartbeat_pending = false;
        self.heartbeat_at = now.after(self.settings.heartbeat_interval);

        if generation != self.generation {
            return;
        }

        match answer {
            Ok(()) => self.heartbeat_failures = 0,
            Err(error) => self.on_heartbeat_error(&error, now, actions),
        }
    }

    /// Handles an error of a heartbeat or commit of the current generation.
    fn on_heartbeat_error(&mut self, error: &ClientError, now: Instant, actions: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Joining) {
            // The answer to JoinGroup will be newer than this error.
            return;
        }

        match error.code() {
            Some(ErrorCode::RebalanceInProgress) => {
                self.heartbeat_failures = 0;
                if matches!(self.phase, Phase::Stable) {
                    self.rejoin("group is already rebalancing", actions);
                }
            }
            Some(code @ (ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration)) => {
                sometimes!("a member learns that its session has expired", true);
                if code == ErrorCode::UnknownMemberId {
                    self.member_id.clear();
                }

                self.reason = "the membership was lost";
                self.lose(actions);

                // Without partitions to lose, the member need not wait for the application.
                if !self.is_releasing() {
                    self.phase = Phase::Waiting(now);
                }
            }
            _ if error.is_retriable() => {
                let wait = self
                    .settings
                    .backoff(self.heartbeat_failures, &mut self.random);
                self.heartbeat_at = now.after(wait);
                self.heartbeat_failures = self.heartbeat_failures.saturating_add(1);
            }
            _ => self.fail(self.settings.consumer_error(error.clone()), actions),
        }
    }

    /// The application takes too long, so other members get its partitions. This member joins again
    /// when the application goes on.
    fn on_poll_timeout(&mut self, actions: &mut Vec<Action>) {
        if self.has_left() {
            return;
        }

        self.send_leave("consumer poll timeout has expired.", actions);
        self.reason = "the application continued";
        self.attempt += 1;

        let has_partitions = !self.owned.is_empty() || !self.releasing.is_empty();
        self.lose(actions);
        self.member_id.clear();
        self.phase = Phase::Releasing;

        // The member must learn when the application goes on, even if it has nothing to lose.
        if !has_partitions {
            actions.push(Action::Lose(BTreeSet::new()));
        }
    }

    fn leave(&mut self, reason: &'static str, actions: &mut Vec<Action>) {
        self.send_leave(reason, actions);
        self.attempt += 1;
        self.phase = Phase::Outside;
        self.wanted.clear();
        self.owned.clear();
        self.releasing.clear();
        self.generation = NO_GENERATION;
        self.member_id.clear();
        self.watched = None;
        self.failures = 0;
    }

    /// A static member does not leave: it may come back with the same partitions within the session
    /// timeout.
    fn send_leave(&self, reason: &'static str, actions: &mut Vec<Action>) {
        if !self.member_id.is_empty() && self.settings.instance.is_none() {
            actions.push(Action::Leave(self.leave_request(&self.member_id, reason)));
        }
    }

    fn leave_request(&self, member_id: &str, reason: &'static str) -> LeaveGroupRequest {
        LeaveGroupRequest {
            group_id: Str::copy_from(&self.settings.group),
            members: vec![MemberIdentity {
                member_id: Str::copy_from(member_id),
                reason: Some(Str::from_static(reason)),
                ..Default::default()
            }],
            ..LeaveGroupRequest::default()
        }
    }

    /// An answer to JoinGroup arrived after this consumer had left. If it made the consumer a
    /// member, it leaves again, so that the group does not wait for it.
    fn leave_again(
        &self,
        answer: Result<JoinGroupResponse, ClientError>,
        actions: &mut Vec<Action>,
    ) {
        let Ok(answer) = answer else { return };

        let is_new_member = answer.error_code == 0 && *answer.member_id != *self.member_id;
        if is_new_member && self.settings.instance.is_none() {
            reachable!("a consumer leaves again after a late answer to JoinGroup");
            let request = self.leave_request(&answer.member_id, "the consumer has left");
            actions.push(Action::Leave(request));
        }
    }
}

fn encode_assignments(
    assignment: assignor::Assignment,
) -> Result<Vec<SyncGroupRequestAssignment>, EncodeError> {
    let mut encoded = Vec::new();
    for (member_id, partitions) in assignment {
        encoded.push(SyncGroupRequestAssignment {
            member_id: member_id.into(),
            assignment: encode_assignment(&partitions)?,
            ..Default::default()
        });
    }
    Ok(encoded)
}

/// No bytes mean that the leader did not assign anything to this member.
fn read_assignment(bytes: Bytes) -> Option<BTreeSet<TopicPartition>> {
    if bytes.is_empty() {
        Some(BTreeSet::new())
    } else {
        decode_assignment(bytes)
    }
}

pub(super) fn millis(span: Duration) -> i32 {
    i32::try_from(span.as_millis()).unwrap_or(i32::MAX)
}

#[cfg(test)]
#[path = "membership_test.rs"]
mod tests;
