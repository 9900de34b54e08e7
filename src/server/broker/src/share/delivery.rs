//! The delivery of one partition to one share group in one leader epoch: the shell around a
//! [`SharePartition`]. Requests call the core directly, and each write that it asks for runs in a
//! task of its own. Loading and timers are in `delivery_task.rs`.

use std::collections::VecDeque;
use std::sync::Arc;

use milena_machine::{Now, React};
use milena_probe::{Violation, always, audit, contain, reachable, sometimes};
use milena_runtime::sync::{Mutex, Notify, oneshot};
use milena_runtime::{Lane, Shared, select};
use milena_share::partition::{
    Acknowledgement, Action, DeadLetters, Event, SharePartition, StateWrite, WriteId,
};
use milena_share::state::{self, ShareKey, StateError};
use milena_types::{ErrorCode, Instant, LeaderEpoch};
use milena_wire::Str;

use super::Shares;
use super::audit::{DeliveryEpochs, ShareDecision, ShareStep};
use crate::fetch::waiters::Kind;
use crate::partition::Partition;

const NOT_LOADED: &str = "The member holds no records of this partition.";

/// One partition, as one share group reads it.
pub(crate) struct Delivery {
    pub(super) group_id: Str,
    pub(crate) partition: Arc<Partition>,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) shares: Arc<Shares>,
    pub(super) phase: Shared<Phase>,
    /// Locked while a fetch reads the log. Fetches that read at the same time would all read the
    /// same batch, and only one could have it.
    pub(super) reader: Mutex<()>,
    /// Wakes the task of this delivery.
    pub(super) changed: Notify,
    /// Ends the write of a core that has broken an invariant. A core has at most one write under way.
    core_dropped: Notify,
}

pub(super) enum Phase {
    /// The stored state is being read. Fetches wait.
    Loading,
    Active(Box<Active>),
    /// The delivery has ended, and requests that still have it get this error.
    Closed(ShareError),
}

pub(super) struct Active {
    pub(super) core: SharePartition,
    state_epoch: i32,
    /// The acknowledgements that wait for a write, in the order of the writes.
    waiting: VecDeque<(WriteId, oneshot::Sender<Result<(), ShareError>>)>,
    /// When the task wakes next for the core.
    pub(super) timer_at: Option<Instant>,
    /// The group had no session at some time, so the stored state may have been reset. Nothing is
    /// handed out before it is loaded again.
    pub(super) is_stale: bool,
    pub(super) is_writing_letters: bool,
}

/// The error of one partition in a response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ShareError {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<Str>,
}

/// An acknowledgement that is in effect, but may not be durable yet.
pub(crate) struct PendingWrite(Option<oneshot::Receiver<Result<(), ShareError>>>);

impl Delivery {
    pub(super) fn new(
        shares: &Arc<Shares>,
        group_id: &Str,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
    ) -> Arc<Delivery> {
        Arc::new(Delivery {
            group_id: group_id.clone(),
            partition: partition.clone(),
            leader_epoch,
            shares: shares.clone(),
            phase: shares.runtime.shared(Phase::Loading),
            reader: Mutex::new(()),
            changed: Notify::new(),
            core_dropped: Notify::new(),
        })
    }

    /// Applies all acknowledgements of a member, or none.
    pub(crate) async fn acknowledge(
        self: &Arc<Self>,
        member_id: &str,
        acknowledgements: &[Acknowledgement<'_>],
    ) -> Result<PendingWrite, ShareError> {
        self.check_leader().await?;

        let acknowledged = self.with_active(|active, now, actions| {
            let core = &mut active.core;
            let decided = core.acknowledge(member_id, acknowledgements, now, actions);
            self.show(active, now, || {
                ShareStep::acknowledged(member_id, acknowledgements, decided.is_ok())
            });

            let write =
                decided.map_err(|refusal| ShareError::because(refusal.code, refusal.message))?;

            Ok(PendingWrite(write.map(|id| {
                always!(
                    active.waiting.back().is_none_or(|(last, _)| *last <= id),
                    "the core numbers its writes in the order in which it starts them"
                );
                let (sender, receiver) = oneshot::channel();
                active.waiting.push_back((id, sender));
                receiver
            })))
        })?;

        acknowledged
            .ok_or_else(|| ShareError::because(ErrorCode::InvalidRecordState, NOT_LOADED))?
    }

    /// Releases all records that a member holds.
    pub(super) fn release_member(self: &Arc<Self>, member_id: &str) {
        self.tell(|active, now, actions| {
            active.core.release_member(member_id, now, actions);
            self.show(active, now, || ShareStep::Left(member_id.to_owned()));
        });
    }

    /// Makes the delivery forget its state, as soon as all of it is stored.
    pub(super) fn mark_stale(self: &Arc<Self>) {
        self.tell(|active, _, _| active.is_stale = true);
    }

    /// Tells the core that its next deadline has come.
    pub(super) fn on_timer(self: &Arc<Self>) {
        self.tell(|active, now, actions| {
            active.core.on_event(Event::Timer, now, actions);
            self.show(active, now, || ShareStep::Timer);
        });
    }

    /// Fails unless this broker still leads in the epoch of the delivery.
    pub(super) async fn check_leader(&self) -> Result<(), ErrorCode> {
        match self.partition.readable(self.leader_epoch).await {
            Ok(_) => Ok(()),
            Err(code) => Err(as_leader_error(code)),
        }
    }

    /// Begins to deliver with a core that has just been loaded, and that asked for `actions`.
    pub(super) fn activate(
        self: &Arc<Self>,
        core: SharePartition,
        state_epoch: i32,
        actions: Vec<Action>,
    ) {
        let active = Active {
            core,
            state_epoch,
            waiting: VecDeque::new(),
            timer_at: None,
            is_stale: false,
            is_writing_letters: false,
        };
        self.phase.with_now(|phase| {
            always!(
                !matches!(phase, Phase::Active(_)),
                "only the task of a delivery loads it, after it has dropped the last core"
            );
            self.show(&active, self.shares.runtime.now(), || ShareStep::Loaded);
            *phase = Phase::Active(Box::new(active));
        });

        self.tell(|_, _, to_execute| *to_execute = actions);
        self.wake_fetches();
    }

    /// Ends the delivery. The requests that wait get `error`.
    pub(super) fn close(self: &Arc<Self>, error: &ShareError) {
        self.shares.remove(self);

        let before = self
            .phase
            .with_now(|phase| std::mem::replace(phase, Phase::Closed(error.clone())));
        if let Phase::Active(active) = before {
            for (_, sender) in active.waiting {
                reachable!("an acknowledgement failed because its share partition was closed");
                let _ = sender.send(Err(error.clone()));
            }
        }

        self.wake_fetches();
        self.changed.notify_one();
    }

    /// The key of the stored state.
    pub(super) fn key(&self) -> ShareKey {
        ShareKey {
            group_id: self.group_id.clone(),
            topic_id: self.partition.id.topic_id,
            partition: self.partition.id.partition,
        }
    }

    /// Calls the core, and executes the actions that it asks for. Returns `None` while the state is
    /// being loaded.
    pub(super) fn with_active<R>(
        self: &Arc<Self>,
        call: impl FnOnce(&mut Active, Now, &mut Vec<Action>) -> R,
    ) -> Result<Option<R>, ShareError> {
        let mut actions = Vec::new();
        let called = self.phase.with_now(|phase| {
            let active = match phase {
                Phase::Loading => return Ok(None),
                Phase::Active(active) => active,
                Phase::Closed(error) => return Err(error.clone()),
            };

            let now = self.shares.runtime.now();
            let (result, violation) = contain(|| call(active, now, &mut actions));
            if let Some(violation) = violation {
                // The actions are dropped with the core, so the stored state stays as it was. The
                // task of the delivery closes it.
                let error = self.violated(&violation);
                *phase = Phase::Closed(error.clone());

                // This leaves a permit, which also stops a write whose task has not run yet.
                self.core_dropped.notify_one();
                self.changed.notify_one();
                return Err(error);
            }

            always!(
                active.waiting.is_empty() || !active.core.is_stored(),
                "an acknowledgement waits only for a write that has not ended"
            );

            let has_letters = |action| matches!(action, &Action::WriteDeadLetters(_));
            active.is_writing_letters |= actions.iter().any(has_letters);

            if active.is_stale || active.needs_earlier_timer() {
                self.changed.notify_one();
            }
            Ok(Some((result, active.state_epoch)))
        })?;

        let Some((result, state_epoch)) = called else {
            return Ok(None);
        };
        for action in actions {
            self.execute(action, state_epoch);
        }
        Ok(Some(result))
    }

    /// Logs that the core has broken an invariant, and returns the error that ends the delivery.
    pub(super) fn violated(&self, violation: &Violation) -> ShareError {
        audit!(&self.key(), violation.clone());
        tracing::error!(
            group = %self.group_id,
            partition = %self.partition.name,
            reason = %violation,
            "a share partition is unloaded"
        );
        ErrorCode::UnknownServerError.into()
    }

    /// As [`Delivery::with_active`], for news that concern only an active delivery.
    fn tell(self: &Arc<Self>, call: impl FnOnce(&mut Active, Now, &mut Vec<Action>)) {
        let _ = self.with_active(|active, now, actions| {
            call(active, now, actions);
            if !active.is_stale {
                audit!(&active.core, self.epochs(active));
            }
        });
    }

    /// Shows the core of `active` after `step`.
    pub(super) fn show(&self, active: &Active, now: Now, step: impl FnOnce() -> ShareStep) {
        audit!(
            &active.core,
            ShareDecision {
                epochs: self.epochs(active),
                now,
                step: step(),
            }
        );
    }

    pub(super) fn epochs(&self, active: &Active) -> DeliveryEpochs {
        DeliveryEpochs {
            key: self.key(),
            leader_epoch: self.leader_epoch,
            state_epoch: active.state_epoch,
        }
    }

    fn execute(self: &Arc<Self>, action: Action, state_epoch: i32) {
        let runtime = &self.shares.runtime;
        match action {
            Action::WriteState(write) => {
                let writing = self.clone().write_state(write, state_epoch);
                runtime.spawn(Lane::Data, "share-state-write", writing);
            }
            Action::WriteDeadLetters(letters) => {
                let writing = self.clone().write_dead_letters(letters);
                runtime.spawn(Lane::Data, "dead-letters", writing);
            }
            Action::WakeFetches => self.wake_fetches(),
            Action::LocksExpired(count) => {
                self.shares.counters.expired_locks.inc_by(count);
            }
        }
    }

    fn wake_fetches(&self) {
        self.partition.waiters.wake(Kind::ShareFetch);
    }

    async fn write_state(self: Arc<Self>, write: StateWrite, state_epoch: i32) {
        let stored = state::StateWrite {
            state_epoch,
            leader_epoch: self.leader_epoch.get(),
            start_offset: write.start_offset.get(),
            delivery_complete_count: write.delivery_complete_count,
            batches: write.batches,
        };

        // After a broken invariant, the next delivery has the same leader epoch. No coordinator would
        // refuse a retry of this write, which would change the state that the next one has read.
        let written = select! {
            () = self.core_dropped.notified() => return,
            written = self.shares.persister.write(self.key(), stored) => written,
        };

        if let Err(error) = &written {
            self.shares.counters.failed_state_writes.inc();
            if is_final(error.code) {
                sometimes!("the write of a share partition was fenced");
                self.close(&ShareError::from(error.clone()));
                return;
            }

            tracing::warn!(
                group = %self.group_id,
                partition = %self.partition.name,
                error = error.code.name(),
                "the state of a share partition could not be written, so it delivers nothing \
                 until a later write succeeds"
            );
        }

        let outcome = written.map_err(ShareError::from);
        self.tell(|active, now, actions| {
            always!(
                active.state_epoch == state_epoch,
                "a core is not dropped while its state is written"
            );
            while let Some((_, sender)) = active.waiting.pop_front_if(|(id, _)| *id <= write.id) {
                // The request is gone if its connection has ended.
                let _ = sender.send(outcome.clone());
            }

            let event = match outcome {
                Ok(()) => Event::StateWritten,
                Err(_) => Event::StateWriteFailed,
            };
            active.core.on_event(event, now, actions);
        });
    }

    async fn write_dead_letters(self: Arc<Self>, letters: Vec<DeadLetters>) {
        let event = match self.shares.dead_letters.write(&self, &letters).await {
            Ok(()) => Event::DeadLettersWritten,
            Err(reason) => {
                self.shares.counters.failed_letter_writes.inc();
                tracing::warn!(
                    group = %self.group_id,
                    partition = %self.partition.name,
                    "dead letters could not be written, and their records wait for another \
                     attempt: {reason}"
                );
                Event::DeadLettersFailed
            }
        };

        self.tell(|active, now, actions| {
            always!(
                active.is_writing_letters,
                "a core is not dropped while its dead letters are written"
            );
            active.is_writing_letters = false;
            active.core.on_event(event, now, actions);
            self.show(active, now, || ShareStep::Informed);
        });
    }
}

impl Active {
    fn needs_earlier_timer(&self) -> bool {
        let deadline = self.core.next_deadline();
        deadline.is_some_and(|deadline| self.timer_at.is_none_or(|timer| deadline < timer))
    }
}

impl PendingWrite {
    /// Waits until the share coordinator has committed the acknowledgement.
    pub(crate) async fn durable(self) -> Result<(), ShareError> {
        let Some(receiver) = self.0 else {
            return Ok(());
        };

        // The sender is dropped without an answer only when the node stops.
        let outcome = receiver.await;
        outcome.unwrap_or_else(|_| Err(ErrorCode::NotLeaderOrFollower.into()))
    }
}

impl ShareError {
    /// An error with a message.
    pub(crate) fn because(code: ErrorCode, message: impl Into<Str>) -> ShareError {
        ShareError {
            code,
            message: Some(message.into()),
        }
    }
}

impl From<ErrorCode> for ShareError {
    fn from(code: ErrorCode) -> ShareError {
        ShareError {
            code,
            message: None,
        }
    }
}

/// Clients know only some errors of the share coordinator. The others are replaced as in Kafka.
impl From<StateError> for ShareError {
    fn from(StateError { code, message }: StateError) -> ShareError {
        let code = match code {
            ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => {
                ErrorCode::NotLeaderOrFollower
            }
            ErrorCode::CoordinatorNotAvailable | ErrorCode::UnknownTopicOrPartition => code,
            _ => ErrorCode::UnknownServerError,
        };
        ShareError { code, message }
    }
}

/// Whether the share coordinator will refuse every later call of the same delivery too: there is a
/// newer leader, or the state was reset or deleted.
pub(super) fn is_final(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::FencedLeaderEpoch
            | ErrorCode::FencedStateEpoch
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::InvalidRequest
    )
}

/// Share requests name no leader epoch, so a client learns only that it must look for the leader.
pub(super) fn as_leader_error(code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::FencedLeaderEpoch | ErrorCode::UnknownLeaderEpoch => {
            ErrorCode::NotLeaderOrFollower
        }
        other => other,
    }
}
