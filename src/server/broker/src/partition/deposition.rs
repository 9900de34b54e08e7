//! Ends a leadership without the writer, which a hung disk may hold for ever. Clients that wait for
//! that writer are sent to the new leader at once, instead of after their own timeouts.

use std::sync::Arc;

use milena_log::Log;
use milena_probe::sometimes;
use milena_replica::Event;
use milena_runtime::sync::OwnedMutexGuard;
use milena_runtime::{Lane, select};
use milena_types::{ErrorCode, LeaderEpoch};

use crate::partition::refused::Refused;
use crate::partition::{Partition, State};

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
    /// Notes that the controller may replace this leader, because its broker is sick.
    pub(crate) fn expect_replacement(&self) {
        self.state
            .with_now(|state| state.sidelined_in = Some(state.replica.leader_epoch()));
    }

    /// Whether `log` ends with an epoch in which this broker acknowledged records alone, and was
    /// sidelined. Apache Kafka would have kept that leader, and with it those records.
    pub(crate) fn was_replaced_early(&self, log: &Log) -> bool {
        let last = log.latest_epoch();
        self.state.with_now(|state| {
            last.is_some() && state.lone_append_in == last && state.sidelined_in >= last
        })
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
    pub(super) async fn unless_deposed<T>(
        self: &Arc<Partition>,
        append: impl Future<Output = Result<T, Refused>> + Send + 'static,
    ) -> Result<T, Refused> {
        let mut append = Box::pin(append);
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
