//! Handles the events. The high watermark must never fall unless the log is truncated, and the
//! leader epoch never falls.

use std::sync::Arc;
use std::time::Duration;

use milena_machine::{Now, React};
use milena_probe::{always, audit, expensive, sometimes, verify};
use milena_types::{
    ErrorCode, HighWatermark, Instant, LeaderEpoch, LogEndOffset, NodeId, Offset, PartitionEpoch,
};

use crate::eligible::{ActiveBrokers, check_fetcher};
use crate::isr::{self, Answer};
use crate::leader::{self, Leader};
use crate::{
    Action, Altered, Event, FollowerFetch, Leadership, Replica, ReplicaConfig, Role, watermark,
};

impl Replica {
    fn become_leader(&mut self, leadership: Leadership, now: Instant, actions: &mut Vec<Action>) {
        let can_lead = leader::check_registration(&leadership, self.node);
        if !can_lead || leadership.leader_epoch < self.leader_epoch {
            return;
        }

        let node = self.node;
        let log_end = self.log_end;
        let epoch = leadership.leader_epoch;
        let is_new_epoch = epoch > self.leader_epoch;

        match &mut self.role {
            Role::Leads(leader) if !is_new_epoch => {
                // This may be a newer registration of the current epoch, or the same one again
                // (KAFKA-12751).
                if !leader.update(leadership, node, now) {
                    return;
                }
            }
            // The node already knows that it does not lead in this epoch.
            Role::Idle | Role::Follows { .. } if !is_new_epoch => return,
            role => {
                let before = match std::mem::replace(role, Role::Idle) {
                    Role::Leads(before) => Some(*before),
                    Role::Idle | Role::Follows { .. } => None,
                };
                let leader = Leader::start(leadership, before, node, log_end, now);
                *role = Role::Leads(Box::new(leader));

                self.leader_epoch = epoch;
                actions.push(Action::AssignEpochStart {
                    leader_epoch: epoch,
                    start: log_end,
                });
            }
        }

        self.advance(now, actions);
        actions.push(Action::ReviewWaiters);
    }

    fn follow(
        &mut self,
        leader_epoch: LeaderEpoch,
        leader: Option<NodeId>,
        actions: &mut Vec<Action>,
    ) {
        always!(leader != Some(self.node), "a replica cannot follow itself");
        if leader_epoch < self.leader_epoch {
            return;
        }

        let is_same_leader =
            matches!(self.role, Role::Follows { leader: known, .. } if Some(known) == leader);
        if is_same_leader && leader_epoch == self.leader_epoch {
            sometimes!("a follower was told twice of its leader");
            return;
        }

        expensive!(
            leader_epoch > self.leader_epoch || leader.is_none() || matches!(self.role, Role::Idle),
            "epoch {leader_epoch} has one leader, and not also {leader:?}"
        );

        self.leader_epoch = leader_epoch;
        let next = match leader {
            Some(leader) => Role::Follows {
                leader,
                high_watermark: HighWatermark(Offset::ZERO),
            },
            None => Role::Idle,
        };

        if let Role::Leads(_) = std::mem::replace(&mut self.role, next) {
            sometimes!("a leader became a follower", leader.is_some());
            actions.push(Action::ReviewWaiters);
        }
    }

    fn appended(&mut self, log_end: LogEndOffset, now: Instant, actions: &mut Vec<Action>) {
        if !verify!(
            log_end >= self.log_end,
            "an append cannot shorten the log: {log_end:?} < {:?}",
            self.log_end
        ) {
            return;
        }

        self.log_end = log_end;
        if self.advance(now, actions) {
            actions.push(Action::ReviewWaiters);
        }
    }

    fn durable(&mut self, log_end: LogEndOffset, now: Instant, actions: &mut Vec<Action>) {
        if !verify!(
            log_end <= self.log_end,
            "the durable end cannot pass the log end: {log_end:?} > {:?}",
            self.log_end
        ) {
            return;
        }

        if log_end <= self.durable_end {
            return;
        }

        self.durable_end = log_end;
        let advanced = self.advance(now, actions);

        // A request with acks=1 waits only for the disk, not for the high watermark.
        if advanced || (self.config.durable_acks && self.is_leader()) {
            actions.push(Action::ReviewWaiters);
        }
    }

    fn truncated(&mut self, log_end: LogEndOffset) {
        if !verify!(
            log_end <= self.log_end,
            "a truncation cannot lengthen the log: {log_end:?}"
        ) {
            return;
        }

        always!(!self.is_leader(), "L10: a leader never truncates its log");

        self.truncations += 1;
        self.log_end = log_end;
        self.durable_end = self.durable_end.min(log_end);

        if log_end.offset() < self.high_watermark.offset() {
            sometimes!("a log was cut below its high watermark");
            self.high_watermark = HighWatermark(log_end.offset());
        }
    }

    fn log_reset(&mut self, at: Offset, actions: &mut Vec<Action>) {
        always!(!self.is_leader(), "a leader never restarts its log");
        self.restart(at, actions);
    }

    /// The records below `at` are in the object store, so they are committed whatever the followers
    /// have: each of them would restore the same records if it led.
    fn restored(&mut self, at: Offset, actions: &mut Vec<Action>) {
        self.restart(at, actions);
        actions.push(Action::ReviewWaiters);
    }

    fn restart(&mut self, at: Offset, actions: &mut Vec<Action>) {
        if !verify!(
            at >= self.log_end.offset(),
            "a log restarts at or after its old end: {at:?}"
        ) {
            return;
        }

        self.truncations += 1;
        self.log_end = LogEndOffset(at);
        self.durable_end = self.log_end;
        self.raise(HighWatermark(at), actions);
    }

    fn leader_high_watermark(
        &mut self,
        leader_epoch: LeaderEpoch,
        reported: HighWatermark,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        if leader_epoch != self.leader_epoch {
            return;
        }

        if let Role::Follows { high_watermark, .. } = &mut self.role {
            *high_watermark = reported;
            self.advance(now, actions);
        }
    }

    fn fetched(&mut self, fetch: FollowerFetch, now: Instant, actions: &mut Vec<Action>) {
        if check_fetcher(&self.active, fetch.replica, fetch.broker_epoch).is_err() {
            return;
        }

        let leader_end = self.log_end;
        let follower_end = fetch
            .log_end
            .offset()
            .clamp(Offset::ZERO, leader_end.offset());
        let fetch = FollowerFetch {
            log_end: LogEndOffset(follower_end),
            ..fetch
        };

        let high_watermark = self.high_watermark;
        let Role::Leads(leader) = &mut self.role else {
            return;
        };

        let log_start_before = leader
            .follower(fetch.replica)
            .map(|follower| follower.log_start);
        if !leader.fetched(&fetch, leader_end, now) {
            return;
        }

        if log_start_before < Some(fetch.log_start) {
            // DeleteRecords waits until all replicas have deleted the records.
            actions.push(Action::ReviewWaiters);
        }

        if let Some(joined) = isr::with_joined(leader, fetch.replica, high_watermark, &self.active)
        {
            sometimes!("a leader proposed to add a follower to the ISR");
            self.propose(joined, actions);
        }

        if self.advance(now, actions) {
            actions.push(Action::ReviewWaiters);
        }
    }

    /// The high watermark waits for a follower that is about to join the ISR. It must not wait for a
    /// sick one, unless the partition takes no writes without it.
    fn sidelined_fetched(&mut self, fetch: FollowerFetch, now: Instant, actions: &mut Vec<Action>) {
        let config = self.config;
        let Some(leader) = self.leader_mut() else {
            return;
        };
        if leader.may_be_in_sync(fetch.replica) || leader.is_under_min_isr(config) {
            return self.fetched(fetch, now, actions);
        }

        let has_deleted_more = leader.keep_only_log_start(&fetch);
        if self.advance(now, actions) || has_deleted_more {
            actions.push(Action::ReviewWaiters);
        }
    }

    fn check_follower_lag(&mut self, now: Instant, actions: &mut Vec<Action>) {
        let node = self.node;
        let log_end = self.log_end;
        let lag_max = self.config.lag_time_max;
        let Some(leader) = self.leader() else { return };

        if let Some(kept) = isr::without_lagging(leader, node, log_end, now, lag_max) {
            sometimes!("a leader proposed to remove a lagging follower from the ISR");
            self.propose(kept, actions);
        }

        // A lagging follower outside the ISR no longer holds back the high watermark.
        if self.advance(now, actions) {
            actions.push(Action::ReviewWaiters);
        }
    }

    /// One follower behind a broken link would keep a sick leader in charge for the whole limit on lag.
    /// So it counts as lagging now, if the others have the records and are enough to commit them.
    fn give_up_on_followers(
        &mut self,
        end: Offset,
        patience: Duration,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let successors = self.in_sync_at(end).len();
        let are_enough = successors + 1 >= self.config.min_insync_replicas as usize;
        if successors == 0 || !are_enough {
            return;
        }

        if let Some(leader) = self.leader_mut() {
            leader.forget_members_stuck_below(end, patience, now);
        }
        self.check_follower_lag(now, actions);
    }

    fn propose(&mut self, isr: Vec<NodeId>, actions: &mut Vec<Action>) {
        let node = self.node;
        let active = self.active.clone();
        let leader = self.leader_mut().expect("only a leader proposes an ISR");
        let isr = isr::with_epochs(leader, node, &active, isr);
        leader.propose(isr);
        self.request_change(actions);
    }

    fn request_change(&self, actions: &mut Vec<Action>) {
        let leader = self.leader().expect("only a leader proposes an ISR");
        let alteration = isr::alteration(leader).expect("an ISR was proposed");
        actions.push(Action::AlterPartition(alteration));
    }

    fn altered(
        &mut self,
        asked_on: PartitionEpoch,
        outcome: Result<Altered, ErrorCode>,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let node = self.node;
        let lag_max = self.config.lag_time_max;
        let active = self.active.clone();
        let Some(leader) = self.leader_mut() else {
            return;
        };

        if leader.proposed().is_none() || leader.leadership().partition_epoch != asked_on {
            sometimes!(
                "an AlterPartition response arrived after the metadata had settled the change"
            );
            return;
        }

        match isr::judge(leader, outcome, now, lag_max) {
            Answer::Accepted(altered) if altered.isr.contains(&node) => {
                leader.accepted(altered.partition_epoch, altered.isr);
                self.advance(now, actions);
                actions.push(Action::ReviewWaiters);
            }
            // The metadata will contain the new registration.
            Answer::Accepted(_) | Answer::Overtaken => {
                sometimes!("an ISR change was overtaken by another registration");
            }
            Answer::Rejected => {
                leader.withdraw();
                if self.advance(now, actions) {
                    actions.push(Action::ReviewWaiters);
                }
            }
            Answer::RetryRejected => {
                // No copy can be accepted from now on, but one may have been since this rejection.
                // The answer to one more request tells.
                if isr::adds_earlier_incarnation(leader, &active) {
                    sometimes!("a lost ISR change named a broker that has registered again");
                    leader.forget_lost_requests();
                }
                self.request_change(actions);
            }
            Answer::Unknown => {
                leader.mark_unknown(now);
                self.request_change(actions);
            }
        }
    }

    fn brokers_changed(
        &mut self,
        active: Arc<ActiveBrokers>,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        self.active = active;

        // Brokers that are no longer active do not hold back the high watermark.
        if self.advance(now, actions) || self.is_leader() {
            actions.push(Action::ReviewWaiters);
        }
    }

    fn config_changed(&mut self, config: ReplicaConfig, now: Instant, actions: &mut Vec<Action>) {
        always!(
            config.min_insync_replicas >= 1,
            "min.insync.replicas is at least 1"
        );
        if config == self.config {
            return;
        }

        self.config = config;
        self.advance(now, actions);
        if self.is_leader() {
            actions.push(Action::ReviewWaiters);
        }
    }

    /// Raises the high watermark if possible, and returns whether it rose.
    fn advance(&mut self, now: Instant, actions: &mut Vec<Action>) -> bool {
        let reached = self.reached(now);
        reached.is_some_and(|reached| self.raise(reached, actions))
    }

    /// How high the high watermark may be, if that is known.
    fn reached(&self, now: Instant) -> Option<HighWatermark> {
        let own_end = self.own_end();
        let log_end = self.log_end;
        match &self.role {
            Role::Idle => None,
            Role::Leads(leader) => {
                watermark::reached(leader, own_end, log_end, self.config, &self.active, now)
            }
            Role::Follows { high_watermark, .. } => {
                Some(HighWatermark(high_watermark.offset().min(own_end.offset())))
            }
        }
    }

    /// Raises the high watermark to `reached`, and returns whether it rose.
    fn raise(&mut self, reached: HighWatermark, actions: &mut Vec<Action>) -> bool {
        if reached <= self.high_watermark {
            return false;
        }

        if !verify!(
            reached.offset() <= self.log_end.offset(),
            "L6: {reached:?} is past {:?}",
            self.log_end
        ) {
            return false;
        }

        if !verify!(
            reached.offset() <= self.own_end().offset(),
            "{reached:?} is past {:?}",
            self.durable_end
        ) {
            return false;
        }

        self.high_watermark = reached;
        actions.push(Action::AdvanceHighWatermark {
            leader_epoch: self.leader_epoch,
            high_watermark: reached,
        });
        true
    }
}

impl React for Replica {
    type Event = Event;
    type Action = Action;

    fn on_event(&mut self, event: Event, now: Now, actions: &mut Vec<Action>) {
        let high_watermark_before = self.high_watermark;
        let epoch_before = self.leader_epoch;
        let fetch_before = self.next_fetch();
        let is_truncation = matches!(event, Event::Truncated { .. });
        let now = now.monotonic;

        match event {
            Event::BecomeLeader(leadership) => {
                let leader_epoch = leadership.leader_epoch;
                self.become_leader(leadership, now, actions);
                audit!(self, (leader_epoch, self.active.clone()));
            }
            Event::Follow {
                leader_epoch,
                leader,
            } => {
                self.follow(leader_epoch, leader, actions);
                audit!(self, (leader_epoch, self.active.clone()));
            }
            Event::Appended { log_end } => self.appended(log_end, now, actions),
            Event::Durable { log_end } => self.durable(log_end, now, actions),
            Event::Truncated { log_end } => self.truncated(log_end),
            Event::LogReset { at } => self.log_reset(at, actions),
            Event::Restored { at } => self.restored(at, actions),
            Event::LeaderHighWatermark {
                leader_epoch,
                high_watermark,
            } => {
                self.leader_high_watermark(leader_epoch, high_watermark, now, actions);
            }
            Event::Fetched(fetch) => self.fetched(fetch, now, actions),
            Event::SidelinedFetched(fetch) => self.sidelined_fetched(fetch, now, actions),
            Event::Altered { asked_on, outcome } => self.altered(asked_on, outcome, now, actions),
            Event::BrokersChanged(active) => {
                self.brokers_changed(active.clone(), now, actions);
                audit!(self, (self.leader_epoch, active));
            }
            Event::CheckFollowerLag => {
                self.check_follower_lag(now, actions);
                expensive!(
                    !self.is_leader() || self.reached(now) <= Some(self.high_watermark),
                    "a leader commits all that its replicas have reached"
                );
            }
            Event::HandoverIsStuck { end, patience } => {
                self.give_up_on_followers(end, patience, now, actions);
            }
            Event::ConfigChanged(config) => self.config_changed(config, now, actions),
        }

        if self.next_fetch() != fetch_before {
            actions.push(Action::ReviewFetch);
        }

        always!(
            is_truncation || self.high_watermark >= high_watermark_before,
            "L6: the high watermark fell from {high_watermark_before:?}"
        );
        always!(
            self.leader_epoch >= epoch_before,
            "the leader epoch fell from {epoch_before:?}"
        );
        expensive!(
            self.leadership()
                .is_none_or(|own| own.leader_epoch == self.leader_epoch),
            "a leader resigns as soon as it hears of another epoch"
        );
        verify!(
            self.durable_end <= self.log_end,
            "only records of the log are durable"
        );
        verify!(
            self.high_watermark.offset() <= self.log_end.offset(),
            "L6: only records of the log are committed"
        );
        if let Some(leader) = self.leader() {
            leader.check_invariants(self.node, self.log_end);
        }
    }

    /// `None`: lag is checked on [`Event::CheckFollowerLag`], which one task sends to all
    /// partitions.
    fn next_deadline(&self) -> Option<Instant> {
        None
    }
}
