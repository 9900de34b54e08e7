//! The active controller on the metadata log: the shell of [`milena_metadata::Metadata`].
//!
//! Every controller node runs one. While another node leads the metadata log, it keeps its
//! committed image up to date and rejects requests. While this node leads, it is the active
//! controller and makes the decisions:
//! 1. *Follow* (`shell.rs`): apply each committed batch to the committed image, active or not.
//! 2. *Activate*: when the log reports that this node leads, all records of earlier leaders have
//!    been applied. The active controller starts with the committed image and logs its first
//!    records.
//! 3. *Decide* (`active_controller.rs`): one request at a time, with time and entropy as
//!    parameters.
//! 4. *Append, then apply*: the records of a decision are appended as one batch in the controller's
//!    epoch and applied to its image before the next decision.
//! 5. *Acknowledge*: a reply is sent when everything that its decision depends on is committed,
//!    even if the decision changed nothing.
//! 6. *Expire*: at the core's deadline, after all earlier requests, fence the brokers whose
//!    sessions are over.
//! 7. *Resign*: when an append is rejected or another node leads, drop the image that is ahead of
//!    the log, and answer all waiting requests with `NOT_CONTROLLER`. Nothing is undone.
//!
//! The controller must never expose uncommitted state or retry an append: only the log knows
//! whether it took effect. It runs on the control lane and never waits for a data disk.
//!
//! `broker_liveness.rs` watches the brokers' processes through a connection to each. `service.rs`
//! and `handler/` serve the controller listener, and `channel.rs` connects to the active controller
//! on any node. `messages.rs` maps Kafka's messages to requests and replies, and `authorization.rs`
//! admits them. `healing.rs` runs the rounds of healing beside this task.

mod active_controller;
mod apis;
mod authorization;
mod broker_liveness;
mod channel;
mod duplicate_node_id;
mod handler;
mod healing;
mod http_users;
mod kraft_version;
mod messages;
mod metrics;
mod port;
mod principal_data;
mod quota_hosts;
mod registration;
mod service;
mod service_config;
mod shell;
#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use channel::{Channel, ChannelConfig, Unreachable};
use milena_healing_rules::{Round, View};
use milena_history::History;
use milena_metadata::{CommittedReply, Image, Request, Requester, Settings};
use milena_metalog::MetaLog;
use milena_runtime::sync::{Notify, mpsc, oneshot};
use milena_runtime::{Lane, Runtime, Shared};
use milena_security::sasl::{Credentials, DelegationToken, ScramCredential, ScramMechanism};
use milena_types::{LeaderEpoch, NodeId};

use broker_liveness::BrokerLiveness;
use metrics::ControllerMetrics;
use port::Log;
pub use registration::{Registration, register};
pub use service::ControllerService;
pub use service_config::ServiceConfig;
use shell::Shell;

/// The maximum number of requests that wait for a decision. Further callers must wait.
const CALLS_WAITING_MAX: usize = 256;

/// The maximum number of ended broker processes that wait to be handled. Each is reported
/// repeatedly.
const ENDED_WAITING_MAX: usize = 16;

/// This node is not the active controller, or was replaced before the request was committed. Then
/// it is unknown whether the request took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("this node is not the active controller{}", match .leader {
    Some(leader) => format!(": ask node {leader}"),
    None => ", and none is known: ask again later".to_owned(),
})]
pub struct NotController {
    /// The active controller, if known.
    pub leader: Option<NodeId>,
}

type Answer = Result<CommittedReply, NotController>;

/// A message for the controller's task.
enum Call {
    /// Requests a decision.
    Decide {
        request: Box<Request>,
        requester: Option<Requester>,
        answer: oneshot::Sender<Answer>,
    },
    /// Reads the committed image.
    Read(Box<dyn FnOnce(&Image) + Send>),
    /// Takes the view for a round of healing, with the epoch, if this node is the active controller.
    View(oneshot::Sender<Option<(LeaderEpoch, View)>>),
    /// Carries out a round, if this node is still the active controller of that epoch.
    Heal(LeaderEpoch, Box<Round>),
}

/// The controller of this node. Clones share it. It ends with the metadata log.
#[derive(Clone, Debug)]
pub struct Controller {
    calls: mpsc::Sender<Call>,
    summary: Shared<Image>,
    history: Shared<History>,
    metrics: ControllerMetrics,
    /// Notified when healing has something new to look at.
    round_due: Arc<Notify>,
}

impl Controller {
    /// Starts the controller of node `own`. It follows `metalog` from its start and is active
    /// whenever this node leads. It leaves the snapshots to the node's broker if it `has_broker`, since
    /// they must wait for the logs that the broker deletes.
    pub fn start(
        runtime: &Runtime,
        own: NodeId,
        metalog: MetaLog,
        settings: Settings,
        has_broker: bool,
    ) -> Controller {
        Controller::start_on(runtime, own, Arc::new(metalog), settings, has_broker)
    }

    fn start_on(
        runtime: &Runtime,
        own: NodeId,
        log: Arc<dyn Log>,
        settings: Settings,
        has_broker: bool,
    ) -> Controller {
        let (calls, waiting) = mpsc::channel(CALLS_WAITING_MAX);
        let (ended_sender, ended) = mpsc::channel(ENDED_WAITING_MAX);
        let summary = runtime.shared(Image::new());
        let liveness = BrokerLiveness::new(runtime, own, ended_sender);
        let history = runtime.shared(History::new(own));
        let shell = Shell::new(
            runtime.clone(),
            log,
            settings,
            summary.clone(),
            history.clone(),
            liveness,
            has_broker,
        );
        let metrics = shell.metrics.clone();
        let round_due = shell.round_due.clone();
        runtime.spawn(Lane::Control, "controller", shell.run(waiting, ended));
        Controller {
            calls,
            summary,
            history,
            metrics,
            round_due,
        }
    }

    /// Requests a decision, if this node is the active controller. Returns the reply when
    /// everything that it depends on is committed. Dropping the future does not cancel the request.
    /// A request without a `requester` is this node's own and needs no permission.
    pub async fn call(
        &self,
        request: Request,
        requester: Option<Requester>,
    ) -> Result<CommittedReply, NotController> {
        let (answer, answered) = oneshot::channel();
        let call = Call::Decide {
            request: Box::new(request),
            requester,
            answer,
        };

        let stopped = NotController { leader: None };
        self.calls.send(call).await.map_err(|_| stopped)?;
        answered.await.unwrap_or(Err(stopped))
    }

    /// Reads the committed image, as far as this node has applied the log, active or not. `None`
    /// after the controller has stopped. Decisions wait meanwhile.
    pub(crate) async fn read<R: Send + 'static>(
        &self,
        read: impl FnOnce(&Image) -> R + Send + 'static,
    ) -> Option<R> {
        let (sender, result) = oneshot::channel();
        // The caller may have stopped waiting.
        let call = move |image: &Image| drop(sender.send(read(image)));
        self.calls.send(Call::Read(Box::new(call))).await.ok()?;
        result.await.ok()
    }

    /// Reads the committed features, controllers, ACLs and credentials, as far as this node has
    /// applied the log, active or not. Does not wait for decisions or disks.
    pub async fn read_summary<R>(&self, read: impl FnOnce(&Image) -> R) -> R {
        self.summary.with(|summary| read(summary)).await
    }
}

/// The committed credentials, for logins on the controller listener.
impl Credentials for Controller {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.summary
            .with_now(|summary| summary.scram(user, mechanism))
    }

    fn token(&self, id: &str) -> Option<DelegationToken> {
        self.summary.with_now(|summary| summary.token(id))
    }
}
