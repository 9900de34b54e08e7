//! The published state of the log: leadership, high watermark, a view to read from, and failures.
//! Only the driver changes it, except that a reader reports corruption.

use std::sync::Arc;

use milena_log::LogView;
use milena_probe::always;
use milena_quorum::{Endpoint, Leadership, SnapshotId, Voters};
use milena_runtime::{Runtime, Shared, Signal};
use milena_types::{HighWatermark, Offset};

use crate::metrics::QuorumMetrics;
use crate::{MetaLogError, Stopped};

/// What the quorum core knows beyond the committed records.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct QuorumInfo {
    /// The endpoints of the leader.
    pub(crate) leader_endpoints: Vec<Endpoint>,
    /// The newest known high watermark. The local log may end earlier.
    pub(crate) high_watermark: Option<HighWatermark>,
    /// The voters and the `kraft.version` in force. `None` before the core has started.
    pub(crate) voters: Option<Voters>,
}

/// The published state.
pub(crate) struct State {
    pub(crate) leadership: Leadership,
    /// The start offset of this node's epoch, while it leads.
    pub(crate) epoch_start: Option<Offset>,
    pub(crate) high_watermark: Option<HighWatermark>,
    pub(crate) quorum: QuorumInfo,
    /// Contains at least everything below the high watermark.
    pub(crate) view: Arc<LogView>,
    /// The log must not be read below this offset: a snapshot is replacing it.
    pub(crate) replaced_below: Offset,
    /// The newest snapshot. Everything below its end is committed.
    pub(crate) snapshot: Option<SnapshotId>,
    /// Whether a snapshot of the committed state should be offered.
    pub(crate) snapshot_due: bool,
    pub(crate) failed: Option<MetaLogError>,
    pub(crate) stopped: bool,
}

/// The published state, with a signal for each change.
pub(crate) struct Published {
    state: Shared<State>,
    changed: Signal,
    pub(crate) metrics: QuorumMetrics,
}

impl State {
    /// The end of the committed records.
    pub(crate) fn committed(&self) -> Offset {
        self.high_watermark
            .map_or(Offset::ZERO, HighWatermark::offset)
    }

    /// Whether the record at `offset` can no longer be read from the log.
    pub(crate) fn is_deleted(&self, offset: Offset) -> bool {
        offset < self.view.log_start_offset.offset().max(self.replaced_below)
    }

    /// Whether the log was closed or failed.
    pub(crate) fn has_ended(&self) -> bool {
        self.stopped || self.failed.is_some()
    }
}

impl Published {
    pub(crate) fn new(
        rt: &Runtime,
        leadership: Leadership,
        view: Arc<LogView>,
        snapshot: Option<SnapshotId>,
    ) -> Published {
        let state = State {
            leadership,
            epoch_start: None,
            high_watermark: None,
            quorum: QuorumInfo::default(),
            replaced_below: Offset::ZERO,
            view,
            snapshot,
            snapshot_due: false,
            failed: None,
            stopped: false,
        };

        Published {
            state: rt.shared(state),
            changed: Signal::new(),
            metrics: QuorumMetrics::new(rt),
        }
    }

    /// Reads the state.
    pub(crate) async fn read<R>(&self, read: impl FnOnce(&State) -> R) -> R {
        self.state.with(|state| read(state)).await
    }

    /// Reads the state where the caller cannot await.
    pub(crate) fn read_now<R>(&self, read: impl FnOnce(&State) -> R) -> R {
        self.state.with_now(|state| read(state))
    }

    /// Waits until `check` returns a value.
    pub(crate) async fn wait<R>(&self, mut check: impl FnMut(&State) -> Option<R>) -> R {
        let mut found = None;
        self.changed
            .until(|| {
                found = self.state.with_now(|state| check(state));
                found.is_some()
            })
            .await;
        found.expect("the wait ends with a value")
    }

    /// Waits until everything below `end` is committed.
    pub(crate) async fn committed(&self, end: Offset) -> Result<(), Stopped> {
        self.wait(|state| {
            if state.committed() >= end {
                Some(Ok(()))
            } else if state.has_ended() {
                Some(Err(Stopped))
            } else {
                None
            }
        })
        .await
    }

    /// Changes the state. Only the driver calls this.
    pub(crate) async fn change(&self, change: impl FnOnce(&mut State)) {
        self.state
            .with(|state| {
                let epoch_before = state.leadership.epoch;
                let high_watermark_before = state.high_watermark;
                change(state);

                always!(
                    state.leadership.epoch >= epoch_before,
                    "the published epoch fell"
                );
                always!(
                    state.high_watermark >= high_watermark_before,
                    "the published high watermark fell"
                );
                always!(
                    state.committed() <= state.view.log_end_offset.offset(),
                    "the published log ends before the high watermark"
                );
            })
            .await;

        self.changed.raise();
    }

    /// Publishes a failure. The first one stays.
    pub(crate) async fn fail(&self, cause: MetaLogError) {
        tracing::error!(%cause, "metadata log failed");
        self.change(|state| {
            state.leadership.leader = None;
            state.leadership.is_self = false;
            state.epoch_start = None;
            state.failed.get_or_insert(cause);
        })
        .await;
    }
}
