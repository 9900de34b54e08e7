//! The controller's interfaces to the metadata log and to the local controller, which tests
//! replace. They must not promise more than `metalog` does.

use milena_metadata::{Image, Quorum, Request, Requester};
use milena_metalog::{
    AppendError, Endpoint, Leadership, MetaEvent, MetaLog, MetaSubscription, Stopped,
};
use milena_rpc::Request as Received;
use milena_runtime::BoxFuture;
use milena_types::{LeaderEpoch, NodeId, Offset, Timestamp};
use milena_wire::metadata_record::MetadataRecord;

use crate::handler::Outcome;
use crate::{Answer, ControllerService};

/// The metadata log.
pub(crate) trait Log: Send + Sync + 'static {
    /// Appends one batch in `epoch` and returns the offset of its last record.
    fn append(
        &self,
        epoch: LeaderEpoch,
        records: Vec<MetadataRecord>,
    ) -> BoxFuture<'_, Result<Offset, AppendError>>;

    /// Subscribes to committed batches and leadership changes, in order, from the start of the log.
    fn subscribe(&self) -> Box<dyn Subscription>;

    /// Offers the committed `image` for a snapshot. It must be outside a metadata transaction. The
    /// last record was appended at `newest`.
    fn offer_snapshot(&self, image: &Image, newest: Timestamp);

    /// The state of the quorum, while this node leads it.
    fn quorum(&self) -> BoxFuture<'_, Option<Quorum>>;
}

/// What the channel must know about the leader of the metadata log.
pub(crate) trait LeaderInfo: Send + Sync + 'static {
    /// The current leadership.
    fn leadership(&self) -> Leadership;

    /// Waits until the leadership differs from `known`.
    fn until_leadership_changes(&self, known: Leadership) -> BoxFuture<'_, Result<(), Stopped>>;

    /// The endpoints of the leader.
    fn leader_endpoints(&self) -> Vec<Endpoint>;

    /// The other voters with their endpoints.
    fn other_voters(&self) -> Vec<(NodeId, Vec<Endpoint>)>;

    /// While this node leads: the high watermark, which also covers the records of earlier leaders.
    fn committed(&self) -> BoxFuture<'_, Option<Offset>>;
}

impl LeaderInfo for MetaLog {
    fn leadership(&self) -> Leadership {
        MetaLog::leadership(self)
    }

    fn until_leadership_changes(&self, known: Leadership) -> BoxFuture<'_, Result<(), Stopped>> {
        Box::pin(MetaLog::until_leadership_changes(self, known))
    }

    fn leader_endpoints(&self) -> Vec<Endpoint> {
        MetaLog::leader_endpoints(self)
    }

    fn other_voters(&self) -> Vec<(NodeId, Vec<Endpoint>)> {
        let Some(voters) = self.voters() else {
            return Vec::new();
        };
        let others = voters
            .set
            .iter()
            .filter(|voter| voter.key.id != self.node_id());
        others
            .map(|voter| (voter.key.id, voter.endpoints.clone()))
            .collect()
    }

    fn committed(&self) -> BoxFuture<'_, Option<Offset>> {
        Box::pin(async move {
            let description = self.describe().await?.description;
            Some(description.high_watermark?.offset())
        })
    }
}

/// The controller in this process.
pub(crate) trait LocalController: Send + Sync + 'static {
    /// Requests a decision.
    fn decide(&self, request: Request, requester: Option<Requester>) -> BoxFuture<'_, Answer>;

    /// Answers a client's request.
    fn outcome(&self, request: Received) -> BoxFuture<'_, Outcome>;
}

impl LocalController for ControllerService {
    fn decide(&self, request: Request, requester: Option<Requester>) -> BoxFuture<'_, Answer> {
        Box::pin(self.call(request, requester))
    }

    fn outcome(&self, request: Received) -> BoxFuture<'_, Outcome> {
        Box::pin(ControllerService::outcome(self, request, None))
    }
}

/// A subscription of the metadata log.
pub(crate) trait Subscription: Send {
    /// Waits for the next event. `None` after the log has ended. Dropping the future loses no
    /// event.
    fn next(&mut self) -> BoxFuture<'_, Option<MetaEvent>>;
}

impl Log for MetaLog {
    fn append(
        &self,
        epoch: LeaderEpoch,
        records: Vec<MetadataRecord>,
    ) -> BoxFuture<'_, Result<Offset, AppendError>> {
        Box::pin(MetaLog::append(self, epoch, records))
    }

    fn subscribe(&self) -> Box<dyn Subscription> {
        Box::new(MetaLog::subscribe(self, Offset::ZERO))
    }

    fn offer_snapshot(&self, image: &Image, newest: Timestamp) {
        if self.is_snapshot_due() {
            let image = image.clone();
            MetaLog::offer_snapshot(self, image.next_offset(), newest, move || {
                image.to_records()
            });
        }
    }

    fn quorum(&self) -> BoxFuture<'_, Option<Quorum>> {
        Box::pin(async move {
            let description = self.describe().await?.description;
            let others = description
                .voters
                .iter()
                .map(|voter| voter.key.id)
                .filter(|id| *id != self.node_id());
            Some(Quorum {
                kraft_version: description.kraft_version,
                unready: description.unready,
                own: self.node_id(),
                others: others.collect(),
            })
        })
    }
}

impl Subscription for MetaSubscription {
    fn next(&mut self) -> BoxFuture<'_, Option<MetaEvent>> {
        Box::pin(MetaSubscription::next(self))
    }
}
