//! The interface between a broker and the active controller. The broker does not know whether the
//! controller runs in its own process.

use milena_metadata::{CommittedReply, Request, Requester};
use milena_rpc::Reply;
use milena_runtime::BoxFuture;

/// No active controller was reached, or it resigned before it answered. It is unknown whether the
/// request took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NoController;

/// Sends requests to the active controller.
pub trait ControllerPort: Send + Sync + 'static {
    /// Sends this node's own `request`. The reply comes once everything in it is committed.
    fn send(&self, request: Request) -> BoxFuture<'static, Result<CommittedReply, NoController>>;

    /// As [`ControllerPort::send`], for a client. The controller authorizes the request for
    /// `requester`.
    fn send_for(
        &self,
        request: Request,
        requester: Requester,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>>;

    /// Forwards a client's request unchanged; the reply is the controller's own.
    fn pass_on(
        &self,
        request: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<Reply, NoController>>;

    /// Completes when the controller may have lost track of this broker: the connection for
    /// heartbeats broke, or another controller became active after this call. Never completes where
    /// neither can happen.
    fn until_lost(&self) -> BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }
}
