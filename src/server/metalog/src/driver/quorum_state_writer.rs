//! Writes the election state to the disk in its own task: a slow disk delays only what depends on
//! the state. When several states wait, only the newest is written, because nothing depends on the
//! older ones any more.

use std::sync::Arc;

use milena_log::Reserve;
use milena_quorum::ElectionState;
use milena_runtime::sync::Notify;
use milena_runtime::{Disk, Lane, Runtime, Shared};

use super::inbox::Inbox;
use crate::{MetaLogError, quorum_state, space};

/// The driver's handle. The task ends when it is dropped.
pub(crate) struct QuorumStateWriter {
    pending: Shared<Pending>,
    changed: Arc<Notify>,
}

#[derive(Default)]
struct Pending {
    state: Option<ElectionState>,
    closed: bool,
}

impl QuorumStateWriter {
    /// Starts the task, which reports to `inbox`.
    pub(crate) fn start(
        rt: &Runtime,
        disk: Arc<dyn Disk>,
        reserve: Reserve,
        inbox: Inbox,
    ) -> QuorumStateWriter {
        let writer = QuorumStateWriter {
            pending: rt.shared(Pending::default()),
            changed: Arc::default(),
        };

        let task_rt = rt.clone();
        let pending = writer.pending.clone();
        let changed = writer.changed.clone();
        rt.spawn(Lane::Control, "quorum-state writer", async move {
            loop {
                let (state, closed) = pending
                    .with(|pending| (pending.state.take(), pending.closed))
                    .await;
                let state = match state {
                    Some(state) => state,
                    None if closed => return,
                    None => {
                        changed.notified().await;
                        continue;
                    }
                };

                if let Err(error) = write(&task_rt, &disk, &reserve, &inbox, state).await {
                    // The state may or may not be on the disk, so nothing may be written after it.
                    inbox.report(|reports| {
                        reports.failed.get_or_insert(error);
                    });
                    return;
                }
                inbox.report(|reports| reports.persisted = Some(state));
            }
        });

        writer
    }

    /// Requests that `state` is made durable.
    pub(crate) async fn persist(&self, state: ElectionState) {
        self.pending
            .with(|pending| pending.state = Some(state))
            .await;
        self.changed.notify_one();
    }
}

/// Writes `state`, and waits for space on a full disk. The file is replaced atomically, so it
/// always holds the old or the new state and the write can be repeated.
async fn write(
    rt: &Runtime,
    disk: &Arc<dyn Disk>,
    reserve: &Reserve,
    inbox: &Inbox,
    state: ElectionState,
) -> Result<(), MetaLogError> {
    loop {
        match quorum_state::write(disk, state).await {
            Ok(()) => return Ok(()),
            Err(error) if milena_log::is_no_space(&error) && !inbox.is_to_stop() => {
                space::make_room(rt, reserve).await;
            }
            Err(error) => {
                return Err(MetaLogError::io(
                    disk.path(),
                    "writing `quorum-state`",
                    &error,
                ));
            }
        }
    }
}

impl Drop for QuorumStateWriter {
    fn drop(&mut self) {
        self.pending.with_now(|pending| pending.closed = true);
        self.changed.notify_one();
    }
}
