//! Ends a leadership without the writer, which a hung disk may hold for ever. Clients that wait for
//! that writer are sent to the new leader at once, instead of after their own timeouts.

use std::sync::Arc;
use std::time::Duration;

use milena_log::{Log, LogError};
use milena_probe::sometimes;
use milena_replica::Event;
use milena_runtime::sync::OwnedMutexGuard;
use milena_runtime::{BoxFuture, Lane, select};
use milena_types::{ErrorCode, LeaderEpoch};

use crate::partition::refused::Refused;
use crate::partition::{Partition, State};

/// The pause after a failure to store an epoch, as on a full disk.
const RETRY_DELAY: Duration = Duration::from_secs(5);

impl State {
    /// Notes an append that waits for no follower. Returns whether a follower could take over.
    pub(super) fn note_lone_append(&mut self) -> bool {
        // Producers still write to a former leader for a moment. It refuses that, and must keep the
        // epoch in which it led.
        let Some(isr_size) = self.isr_size() else {
            return false;
        };

        self.lone_append_in = Some(self.replica.leader_epoch());
        isr_size > 1
    }
}

impl Partition {
    /// Whether an append of the current leader epoch has waited for no follower.
    pub(crate) fn has_appended_alone(&self) -> bool {
        self.state
            .with_now(|state| state.lone_append_in == Some(state.replica.leader_epoch()))
    }

    /// Notes that the controller may replace this leader, because its broker is sick.
    pub(crate) fn expect_replacement(self: &Arc<Partition>) {
        let unstored = self.state.with_now(|state| {
            state.sidelined_in = Some(state.replica.leader_epoch());
            if state.stored_lone_epoch == state.lone_append_in {
                return None;
            }
            state.stored_lone_epoch = state.lone_append_in;
            state.lone_append_in
        });

        // The disk may be the sick part, so nothing waits for it.
        if let Some(epoch) = unstored {
            let storing = self.clone().store_lone_epoch(epoch);
            self.runtime.spawn(Lane::Data, "sidelined-epoch", storing);
        }
    }

    /// Tries until the disk has `epoch`, since this broker may no longer lead by then.
    async fn store_lone_epoch(self: Arc<Partition>, epoch: LeaderEpoch) {
        let partition = self.name.to_string();
        let is_current = |state: &mut State| state.stored_lone_epoch == Some(epoch);
        while !self.directory().has_failed() && self.state.with(is_current).await {
            let epochs = &self.directory().sidelined_epochs;
            let Err(error) = epochs.store(&partition, epoch).await else {
                return;
            };

            tracing::warn!(
                partition,
                %error,
                "a restart now could delete records that only this broker acknowledged"
            );
            self.runtime.sleep(RETRY_DELAY).await;
        }
    }

    /// Whether this broker acknowledged records alone in the `last` epoch of its log, and was
    /// sidelined. Apache Kafka would have kept that leader, and with it those records.
    pub(crate) async fn was_replaced_early(
        &self,
        last: Option<LeaderEpoch>,
    ) -> Result<bool, LogError> {
        let Some(epoch) = last else {
            return Ok(false);
        };
        let is_remembered =
            |state: &mut State| state.lone_append_in == last && state.sidelined_in >= last;
        if self.state.with(is_remembered).await {
            return Ok(true);
        }

        let dir = self.name.to_string();
        self.directory()
            .sidelined_epochs
            .contains(&dir, epoch)
            .await
    }

    /// The controller has said that the leader epoch `ended` is over. An append may still complete
    /// in that epoch, like on any leader that has not heard the news, but it is not acknowledged.
    pub(crate) async fn depose(&self, ended: LeaderEpoch) {
        self.state
            .with(|state| {
                if state.replica.check_leader(ended).is_ok() {
                    sometimes!("a leader was deposed by the answer to a heartbeat");
                    state.deposed_in = Some(ended);
                    let event = Event::Follow {
                        leader_epoch: ended,
                        leader: None,
                    };
                    self.react(state, event);
                }
            })
            .await;
        self.deposed.raise();
    }

    /// Whether [`Partition::depose`] has ended `epoch`.
    pub(crate) fn was_deposed_in(&self, epoch: LeaderEpoch) -> bool {
        self.state.with_now(|state| state.deposed_in == Some(epoch))
    }

    /// Locks the writer for a request to the leader, unless that leader is deposed first.
    pub(super) async fn writer_of_leader(&self) -> Result<OwnedMutexGuard<Option<Log>>, ErrorCode> {
        select! {
            writer = self.writer.clone().lock_owned() => Ok(writer),
            () = self.until_deposed() => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Waits for `append`, unless this leader is deposed first. Then the append goes on in a task,
    /// since it may have begun to write. It must hold the writer, so that no new epoch begins before
    /// it has ended.
    pub(super) async fn unless_deposed<T: 'static>(
        self: &Arc<Partition>,
        mut append: BoxFuture<'static, Result<T, Refused>>,
    ) -> Result<T, Refused> {
        select! {
            appended = &mut append => return appended,
            () = self.until_deposed() => {}
        }

        let rest = async move { drop(append.await) };
        self.runtime.spawn(Lane::Data, "deposed-append", rest);
        Err(ErrorCode::NotLeaderOrFollower.into())
    }

    async fn until_deposed(&self) {
        let is_deposed = || {
            self.state
                .with_now(|state| state.deposed_in == Some(state.replica.leader_epoch()))
        };
        self.deposed.until(is_deposed).await;
    }
}
