//! This broker's registration with the controller: its node id, its epoch, and whether it is about
//! to stop.

use milena_probe::always;
use milena_runtime::{Runtime, Shared};
use milena_types::{BrokerEpoch, NodeId};

/// The current registration. Clones share it.
#[derive(Clone)]
pub(crate) struct Registration {
    /// The id of this node.
    pub(crate) node_id: NodeId,
    epoch: Shared<BrokerEpoch>,
    is_stopping: Shared<bool>,
}

impl Registration {
    /// A broker that is not registered yet.
    pub(crate) fn new(runtime: &Runtime, node_id: NodeId) -> Registration {
        Registration {
            node_id,
            epoch: runtime.shared(BrokerEpoch(-1)),
            is_stopping: runtime.shared(false),
        }
    }

    /// The epoch that the controller gave the broker when it registered last; -1 before the first
    /// time.
    pub(crate) fn epoch(&self) -> BrokerEpoch {
        self.epoch.with_now(|epoch| *epoch)
    }

    /// Notes that the broker registered and got the epoch `registered`.
    pub(crate) fn set_epoch(&self, registered: BrokerEpoch) {
        self.epoch.with_now(|epoch| {
            always!(
                registered > *epoch,
                "a new registration has a higher epoch: {registered} after {epoch}"
            );
            *epoch = registered;
        });
    }

    /// Whether the node is about to stop.
    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.with_now(|is_stopping| *is_stopping)
    }

    /// Notes that the node is about to stop.
    pub(crate) async fn stop(&self) {
        self.is_stopping
            .with(|is_stopping| *is_stopping = true)
            .await;
    }
}
