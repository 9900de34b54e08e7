//! The membership of a consumer in a group whose coordinator assigns the partitions (KIP-848). No
//! I/O and no clock: the driver sends the heartbeats and passes the answers on.
//!
//! An answer may bring a new assignment. The member first gives up what is not in it, reports that
//! with the next heartbeat, and reads its other partitions all the while.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_machine::{Now, React, SplitMix64};
use milena_probe::reachable;
use milena_types::{ErrorCode, Instant, PartitionIndex, TopicId, TopicName, TopicPartition, Uuid};
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::{
    ConsumerGroupHeartbeatRequest, TopicPartitions,
};
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;

use super::membership::{Action, Event, Identity, Protocol, Settings, Standing, millis};
use crate::ClientError;

/// The member epoch of a request to join.
const JOIN: i32 = 0;
/// The member epoch of a request to leave.
const LEAVE: i32 = -1;
/// The member epoch with which a static member leaves. The group keeps its partitions for the
/// session timeout.
const LEAVE_STATIC: i32 = -2;

/// A partition as the coordinator identifies it. A topic that is created again has other
/// partitions.
type PartitionId = (TopicId, PartitionIndex);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Nothing is subscribed.
    Outside,
    /// Out of the group until the application has seen why.
    Paused,
    /// Sends heartbeats.
    Active,
}

/// The membership.
pub(super) struct Reconciler {
    settings: Settings,
    assignor: Option<String>,
    phase: Phase,
    topics: BTreeSet<TopicName>,
    /// Empty: the coordinator must forget an earlier pattern.
    pattern: Option<String>,
    member_id: String,
    epoch: i32,
    /// The last assignment from the coordinator.
    assigned: BTreeSet<PartitionId>,
    /// Whether the application has been told of `assigned`.
    is_announced: bool,
    /// The names of the assigned topics, as far as they are known.
    names: BTreeMap<TopicId, TopicName>,
    /// The partitions that this member reads.
    owned: BTreeMap<PartitionId, TopicPartition>,
    /// Those that the application has not finished with.
    releasing: BTreeMap<PartitionId, TopicPartition>,
    /// Whether the coordinator may not know the subscription or the partitions of this member.
    needs_full_heartbeat: bool,
    /// The number of the last heartbeat.
    attempt: u64,
    /// `None` while a heartbeat has no answer.
    heartbeat_at: Option<Instant>,
    heartbeat_failures: u32,
    /// When names may be looked up again; `None` while that has no answer.
    resolve_at: Option<Instant>,
    resolve_failures: u32,
    random: SplitMix64,
}

impl React for Reconciler {
    type Event = Event;
    type Action = Action;

    fn on_event(&mut self, event: Event, now: Now, actions: &mut Vec<Action>) {
        let now = now.monotonic;
        match event {
            Event::Subscribed(topics) => {
                // An empty pattern makes the coordinator forget the earlier one.
                let pattern = self.pattern.as_ref().map(|_| String::new());
                self.subscribe(topics, pattern, actions);
            }
            Event::SubscribedToPattern(pattern) => {
                self.subscribe(BTreeSet::new(), Some(pattern), actions)
            }
            Event::Released => self.released(actions),
            Event::ConsumerHeartbeat(attempt, answer) if attempt == self.attempt => match answer {
                Ok(answer) => self.on_heartbeat_response(answer, now, actions),
                Err(error) => self.on_heartbeat_error(error, now, actions),
            },
            Event::ConsumerHeartbeat(_, answer) => self.leave_again(answer.ok(), actions),
            Event::Resolved(names) => self.resolved(names, now, actions),
            // The answer to the next heartbeat tells what has happened.
            Event::CommitRefused(epoch, _) => self.needs_full_heartbeat |= epoch == self.epoch,
            Event::Overdue if self.phase == Phase::Active => {
                self.leave(now, actions);
                self.phase = Phase::Paused;
                actions.push(Action::Lose(self.reset()));
            }
            Event::Leave(_) if self.phase != Phase::Outside => {
                self.leave(now, actions);
                self.phase = Phase::Outside;
                self.reset();
            }
            Event::Overdue | Event::Leave(_) | Event::Timer => {}
            Event::Joined(..)
            | Event::Counted(..)
            | Event::Synced(..)
            | Event::Described(..)
            | Event::Heartbeat(..) => {}
        }

        self.on_time(now, actions);
    }

    fn next_deadline(&self) -> Option<Instant> {
        if self.phase != Phase::Active {
            return None;
        }

        let resolve_at = if self.has_unnamed() {
            self.resolve_at
        } else {
            None
        };
        [self.heartbeat_at, resolve_at].into_iter().flatten().min()
    }
}

impl Protocol for Reconciler {
    fn standing(&self) -> Standing {
        let is_member = self.epoch > JOIN;
        let identity = is_member.then(|| Identity {
            member_id: self.member_id.clone(),
            generation: self.epoch,
            instance: self.settings.instance.clone(),
        });

        Standing::Member {
            identity,
            is_settled: is_member || self.has_left(),
        }
    }

    fn is_releasing(&self) -> bool {
        self.phase == Phase::Paused || !self.releasing.is_empty()
    }

    fn has_left(&self) -> bool {
        self.phase != Phase::Active
    }

    fn watched(&self) -> Option<&BTreeSet<TopicName>> {
        None
    }
}

impl Reconciler {
    /// A consumer that is not in its group yet. Its member ids and the times of its retries follow
    /// from `seed`.
    pub(super) fn new(settings: Settings, assignor: Option<String>, seed: u64) -> Reconciler {
        let mut random = SplitMix64::new(seed);
        Reconciler {
            settings,
            assignor,
            phase: Phase::Outside,
            topics: BTreeSet::new(),
            pattern: None,
            member_id: new_member_id(&mut random),
            epoch: JOIN,
            assigned: BTreeSet::new(),
            is_announced: false,
            names: BTreeMap::new(),
            owned: BTreeMap::new(),
            releasing: BTreeMap::new(),
            needs_full_heartbeat: true,
            attempt: 0,
            heartbeat_at: Some(Instant::default()),
            heartbeat_failures: 0,
            resolve_at: Some(Instant::default()),
            resolve_failures: 0,
            random,
        }
    }

    fn on_time(&mut self, now: Instant, actions: &mut Vec<Action>) {
        if self.phase != Phase::Active {
            return;
        }

        // Other members may wait for the news, so it is sent at once unless heartbeats are failing.
        let is_urgent = self.needs_full_heartbeat && self.heartbeat_failures == 0;
        if let Some(heartbeat_at) = self.heartbeat_at
            && (heartbeat_at <= now || is_urgent)
        {
            self.heartbeat_at = None;
            self.attempt += 1;
            let request = if std::mem::take(&mut self.needs_full_heartbeat) {
                self.full_request()
            } else {
                self.request(&self.member_id, self.epoch)
            };
            actions.push(Action::ConsumerHeartbeat(self.attempt, request));
        }

        if self.has_unnamed() && self.resolve_at.is_some_and(|due| due <= now) {
            self.resolve_at = None;
            actions.push(Action::Resolve(self.unnamed().collect()));
        }
    }

    fn has_unnamed(&self) -> bool {
        self.unnamed().next().is_some()
    }

    /// The assigned topics whose names are not known.
    fn unnamed(&self) -> impl Iterator<Item = TopicId> {
        self.assigned
            .iter()
            .map(|(topic, _)| *topic)
            .filter(|topic| !self.names.contains_key(topic))
    }

    fn request(&self, member_id: &str, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: Str::copy_from(&self.settings.group),
            member_id: Str::copy_from(member_id),
            member_epoch,
            instance_id: self.settings.instance.as_deref().map(Str::copy_from),
            ..ConsumerGroupHeartbeatRequest::default()
        }
    }

    /// A heartbeat with all fields. Its answer has the assignment, even if that has not changed.
    fn full_request(&self) -> ConsumerGroupHeartbeatRequest {
        // Assigned partitions count even if they are not read yet. Reading may begin while this
        // request is on its way, and the coordinator gives away at once what a member does not
        // report.
        let mut held: BTreeMap<TopicId, BTreeSet<i32>> = BTreeMap::new();
        let in_use = self.owned.keys().chain(self.releasing.keys());
        for (topic, index) in self.assigned.iter().chain(in_use) {
            held.entry(*topic).or_default().insert(index.get());
        }

        let topics = held.into_iter().map(|(topic_id, indexes)| TopicPartitions {
            topic_id,
            partitions: Vec::from_iter(indexes),
            ..Default::default()
        });
        let rack = self
            .settings
            .rack
            .as_deref()
            .filter(|rack| !rack.is_empty());

        ConsumerGroupHeartbeatRequest {
            rack_id: rack.map(Str::copy_from),
            rebalance_timeout_ms: millis(self.settings.rebalance_timeout),
            subscribed_topic_names: Some(self.topics.iter().map(Str::from).collect()),
            subscribed_topic_regex: self.pattern.as_deref().map(Str::copy_from),
            server_assignor: self.assignor.as_deref().map(Str::copy_from),
            topic_partitions: Some(topics.collect()),
            ..self.request(&self.member_id, self.epoch)
        }
    }

    fn subscribe(
        &mut self,
        topics: BTreeSet<TopicName>,
        pattern: Option<String>,
        actions: &mut Vec<Action>,
    ) {
        if self.phase == Phase::Outside {
            self.phase = Phase::Active;
        }

        if topics != self.topics || pattern != self.pattern {
            // A request for metadata creates missing topics where that is allowed, and a heartbeat
            // does not.
            actions.push(Action::Count(topics.clone()));
            self.topics = topics;
            self.pattern = pattern;
            self.needs_full_heartbeat = true;
            self.reconcile(actions);
        }
    }

    fn released(&mut self, actions: &mut Vec<Action>) {
        if self.phase == Phase::Paused {
            self.phase = Phase::Active;
        }
        self.releasing.clear();
        self.needs_full_heartbeat = true;
        self.reconcile(actions);
    }

    fn on_heartbeat_response(
        &mut self,
        answer: ConsumerGroupHeartbeatResponse,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let interval =
            Duration::from_millis(answer.heartbeat_interval_ms.max(1).unsigned_abs().into());
        self.heartbeat_at = Some(now.after(interval));
        self.heartbeat_failures = 0;
        self.epoch = answer.member_epoch;

        let Some(assignment) = answer.assignment else {
            return;
        };

        let mut assigned = BTreeSet::<PartitionId>::new();
        for topic in &assignment.topic_partitions {
            for index in &topic.partitions {
                assigned.insert((topic.topic_id, PartitionIndex(*index)));
            }
        }

        if assigned != self.assigned {
            let topics: BTreeSet<TopicId> = assigned.iter().map(|(topic, _)| *topic).collect();
            self.names.retain(|topic, _| topics.contains(topic));
            self.assigned = assigned;
            self.is_announced = false;
            self.needs_full_heartbeat = true;
        }

        self.reconcile(actions);
    }

    fn resolved(
        &mut self,
        names: BTreeMap<TopicId, TopicName>,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        self.names.extend(names);
        if self.has_unnamed() {
            // The broker that was asked may not know a new topic yet.
            let wait = self
                .settings
                .backoff(self.resolve_failures, &mut self.random);
            self.resolve_at = Some(now.after(wait));
            self.resolve_failures = self.resolve_failures.saturating_add(1);
        } else {
            self.resolve_at = Some(now);
            self.resolve_failures = 0;
        }

        self.reconcile(actions);
    }

    /// Takes one step towards the assignment: gives up partitions, or else starts to read the new
    /// ones.
    fn reconcile(&mut self, actions: &mut Vec<Action>) {
        if self.epoch == JOIN || !self.releasing.is_empty() {
            return;
        }

        // With a pattern, only the coordinator knows which topics are wanted.
        let has_pattern = self
            .pattern
            .as_ref()
            .is_some_and(|pattern| !pattern.is_empty());

        let mut to_add = BTreeMap::new();
        for &(topic_id, partition) in &self.assigned {
            if let Some(topic) = self.names.get(&topic_id)
                && (has_pattern || self.topics.contains(topic))
            {
                let topic = topic.clone();
                to_add.insert((topic_id, partition), TopicPartition { topic, partition });
            }
        }

        // An owned partition that is still assigned needs no adding. The others must be given up.
        for (id, partition) in std::mem::take(&mut self.owned) {
            if to_add.remove(&id).is_some() {
                self.owned.insert(id, partition);
            } else {
                self.releasing.insert(id, partition);
            }
        }

        if !self.releasing.is_empty() {
            actions.push(Action::Revoke(self.releasing.values().cloned().collect()));
            return;
        }

        // The application hears of each new assignment, even if it adds no partition.
        let must_announce = !self.is_announced && !self.has_unnamed();
        if !to_add.is_empty() || must_announce {
            self.is_announced = true;
            actions.push(Action::Assign(to_add.values().cloned().collect()));
            self.owned.append(&mut to_add);
        }
    }

    fn on_heartbeat_error(&mut self, error: ClientError, now: Instant, actions: &mut Vec<Action>) {
        let wait = self
            .settings
            .backoff(self.heartbeat_failures, &mut self.random);
        self.heartbeat_at = Some(now.after(wait));
        self.heartbeat_failures = self.heartbeat_failures.saturating_add(1);

        // The request or its answer may be lost.
        self.needs_full_heartbeat = true;

        let is_fenced = match error.code() {
            Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch) => true,
            // After this member's session had ended, the group was deleted or became a classic one.
            Some(ErrorCode::GroupIdNotFound) => self.epoch != JOIN,
            _ if error.is_retriable() => return,
            _ => false,
        };

        let lost = self.reset();
        if !lost.is_empty() {
            self.phase = Phase::Paused;
            actions.push(Action::Lose(lost));
        }

        // A fenced member just joins again. The application must see any other error first.
        if !is_fenced {
            self.phase = Phase::Paused;
            actions.push(Action::Fail(self.settings.consumer_error(error)));
        }
    }

    /// Makes the next heartbeat a request to join. Returns the partitions that the application
    /// still has.
    fn reset(&mut self) -> BTreeSet<TopicPartition> {
        self.epoch = JOIN;
        self.needs_full_heartbeat = true;
        self.is_announced = false;
        self.assigned.clear();
        self.releasing.append(&mut self.owned);
        std::mem::take(&mut self.releasing).into_values().collect()
    }

    fn leave(&mut self, now: Instant, actions: &mut Vec<Action>) {
        let is_static = self.settings.instance.is_some();
        let epoch = if is_static { LEAVE_STATIC } else { LEAVE };
        actions.push(Action::ConsumerLeave(self.request(&self.member_id, epoch)));

        if !is_static {
            // If the request is late, it must not end the next membership.
            self.member_id = new_member_id(&mut self.random);
        }

        self.attempt += 1;
        self.heartbeat_at = Some(now);
        self.heartbeat_failures = 0;
    }

    /// An answer arrived after this consumer had left. Its request may have joined the group after
    /// that, so the consumer leaves again.
    fn leave_again(
        &self,
        answer: Option<ConsumerGroupHeartbeatResponse>,
        actions: &mut Vec<Action>,
    ) {
        if let Some(answer) = answer
            && let Some(id) = answer.member_id
            && *id != *self.member_id
        {
            reachable!("a consumer leaves again after a late answer to a heartbeat");
            actions.push(Action::ConsumerLeave(self.request(&id, LEAVE)));
        }
    }
}

fn new_member_id(random: &mut SplitMix64) -> String {
    Uuid::from_entropy(random.next_half_mixed(), random.next_half_mixed()).to_string()
}

#[cfg(test)]
#[path = "reconciler_test.rs"]
mod tests;
