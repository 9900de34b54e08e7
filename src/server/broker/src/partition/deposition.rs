//! Ends a leadership without the writer, which a hung disk may hold for ever. Clients that wait for
//! that writer are sent to the new leader at once, instead of after their own timeouts.
//! `sickness/handovers.rs` has the steps that come before.

use std::sync::Arc;
use std::time::Duration;

use milena_batch::BatchHeader;
use milena_probe::sometimes;
use milena_replica::{AckWait, Acknowledgement, Acks, Event, Replica};
use milena_runtime::{BoxFuture, Lane, select};
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset, Offset};

use crate::partition::refused::Refused;
use crate::partition::writer::Unavailable;
use crate::partition::{Partition, State};

/// What a replica must know to hand its leadership over without a loss.
pub(super) struct Handover {
    /// The last leader epoch that ended without the writer.
    deposed_in: Option<LeaderEpoch>,
    /// The end of the last append of a client that does not wait for the followers.
    lone_end: Offset,
    /// The same for what an earlier leader or process may have taken. Only an idempotent producer
    /// surely has `acks=all`, and the opening of a log does not show even that.
    inherited_end: Offset,
}

impl Handover {
    /// The state for a log that was opened with this end.
    pub(super) fn new(log_end: LogEndOffset) -> Handover {
        Handover {
            deposed_in: None,
            lone_end: Offset::ZERO,
            inherited_end: log_end.offset(),
        }
    }

    /// Notes that the leader may have acknowledged the records below `end` by itself.
    pub(super) fn inherit(&mut self, end: Offset) {
        self.inherited_end = self.inherited_end.max(end);
    }

    pub(super) fn truncated(&mut self, log_end: LogEndOffset) {
        self.lone_end = self.lone_end.min(log_end.offset());
        self.inherited_end = self.inherited_end.min(log_end.offset());
    }
}

impl Partition {
    /// Notes that the records below `end` may be acknowledged without the followers.
    pub(super) async fn note_lone_append(&self, end: LogEndOffset) {
        let note =
            |state: &mut State| state.handover.lone_end = state.handover.lone_end.max(end.offset());
        self.state.with(note).await;
    }

    /// The end of the records that this leader may have acknowledged without the followers.
    pub(crate) fn lone_end(&self) -> Offset {
        self.state.with_now(|state| {
            state
                .handover
                .lone_end
                .min(state.replica.own_end().offset())
        })
    }

    /// Whether any successor would have the records below `end`, and those that this leader has
    /// inherited. A replica that never got to lead has promised nothing: its peers could have been
    /// elected as well.
    pub(crate) fn has_passed_on(&self, end: Offset) -> bool {
        self.state.with_now(|state| {
            let Some(leadership) = state.replica.leadership() else {
                return true;
            };

            // Only the high watermark also counts a replica that is just joining the ISR.
            let committed = state.replica.high_watermark().offset();
            if committed < end {
                return false;
            }

            // Coordinators answer only for committed records.
            let inherited = state.handover.inherited_end;
            if committed >= inherited || is_internal(self.name.topic.as_str()) {
                return true;
            }

            // The own disk may hang with the last inherited records, which then never get committed.
            // A replica joins only once it has them all.
            let followers = leadership.isr.len() - 1;
            followers > 0 && state.replica.in_sync_at(inherited).len() == followers
        })
    }

    /// The answer of `replica` to a produce. During a handover, it waits until its records are
    /// committed: the successor has no others.
    pub(super) fn answer_of(&self, replica: &Replica, wait: AckWait) -> Acknowledgement {
        let answer = replica.acknowledgement(wait);
        let is_lone = wait.acks == Acks::Leader
            && answer == Acknowledgement::Done(ErrorCode::None)
            && replica.high_watermark().offset() < wait.required.offset();
        if is_lone && self.services.holds.contains(self.id) {
            sometimes!("a produce with acks=1 waited for a handover");
            return Acknowledgement::Wait;
        }
        answer
    }

    /// Lets the followers leave the ISR that keep [`Partition::has_passed_on`] false, if they have not
    /// advanced within `patience`, and the ISR can do without them.
    pub(crate) fn give_up_on_followers(&self, end: Offset, patience: Duration) {
        self.state.with_now(|state| {
            let end = end.max(state.handover.inherited_end);
            self.react(state, Event::HandoverIsStuck { end, patience });
        });
    }

    /// Lets the waiting produces ask for their answers again.
    pub(crate) fn review_produces(&self) {
        self.state.with_now(|state| state.produces.wake_all());
    }

    /// The controller has said that the leader epoch `ended` is over. An append may still complete
    /// in that epoch, like on any leader that has not heard the news, but it is not acknowledged.
    pub(crate) async fn depose(&self, ended: LeaderEpoch) {
        self.state
            .with(|state| {
                if state.replica.check_leader(ended).is_ok() {
                    sometimes!("a leader was deposed by the answer to a heartbeat");
                    state.handover.deposed_in = Some(ended);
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
        self.state
            .with_now(|state| state.handover.deposed_in == Some(epoch))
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
        Err(Unavailable::RoleChanged.into())
    }

    pub(super) async fn until_deposed(&self) {
        let is_deposed = || {
            self.state
                .with_now(|state| state.handover.deposed_in == Some(state.replica.leader_epoch()))
        };
        self.deposed.until(is_deposed).await;
    }
}

/// The end of the last batch in `records` whose producer may not have waited for followers.
pub(super) fn lone_end_in(mut records: &[u8]) -> Offset {
    let mut end = Offset::ZERO;
    while let Ok(header) = BatchHeader::parse(records) {
        if header.producer_id.get() < 0 {
            end = header.next_offset();
        }
        records = records.get(header.total_len()..).unwrap_or_default();
    }
    end
}
