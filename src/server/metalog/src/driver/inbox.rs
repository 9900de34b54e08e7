//! Reports of other tasks to the driver. Only the newest report of each kind counts, so the inbox
//! never fills up and reporting never waits.

use std::sync::Arc;

use milena_quorum::{ElectionState, SnapshotId};
use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};
use milena_types::LogEndOffset;

use crate::MetaLogError;
use crate::snapshot::policy::StoredSnapshot;

/// The result of writing a snapshot of this node.
pub(crate) type Taken = (SnapshotId, Result<StoredSnapshot, String>);

/// The reports since the driver last looked.
#[derive(Default, Debug)]
pub(crate) struct Reports {
    /// The log is durable up to this offset.
    pub(crate) synced: Option<LogEndOffset>,
    /// This election state is durable.
    pub(crate) persisted: Option<ElectionState>,
    /// A fatal error. The first one stays.
    pub(crate) failed: Option<MetaLogError>,
    /// The result of writing a snapshot.
    pub(crate) taken: Option<Taken>,
    /// The node must stop.
    pub(crate) stop: bool,
}

/// Collects reports.
#[derive(Clone)]
pub(crate) struct Inbox {
    reports: Shared<Reports>,
    arrived: Arc<Notify>,
}

impl Inbox {
    pub(crate) fn new(rt: &Runtime) -> Inbox {
        Inbox {
            reports: rt.shared(Reports::default()),
            arrived: Arc::default(),
        }
    }

    /// Adds a report. Called from completion callbacks, which cannot wait.
    pub(crate) fn report(&self, update: impl FnOnce(&mut Reports)) {
        self.reports.with_now(update);
        self.arrived.notify_one();
    }

    /// Ready when there may be new reports since the last `take`.
    pub(crate) async fn arrived(&self) {
        self.arrived.notified().await;
    }

    /// Whether the node must stop.
    pub(crate) fn is_to_stop(&self) -> bool {
        self.reports.with_now(|reports| reports.stop)
    }

    /// Takes all reports.
    pub(crate) async fn take(&self) -> Reports {
        self.reports.with(std::mem::take).await
    }
}
