//! The connection to the active controller, in this process or on the node that leads the metadata
//! log. If a node is not the active controller or does not answer, the request is sent again, as
//! Kafka's brokers do, so it may take effect twice. No attempt begins after the deadline, and only
//! a heartbeat waits longer for its answer.
//!
//! AlterPartition is the exception. The controller may refuse a second copy, and accept the first
//! one afterwards. A leader that saw only the refusal would commit records without the replica that
//! then joins the ISR. So the call fails, and the leader repeats the request itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::select_ok;
use milena_machine::exponential_backoff;
use milena_metadata::{CommittedReply, Reply, Request, Requester};
use milena_metalog::{Endpoint, Leadership, MetaLog};
use milena_probe::sometimes;
use milena_rpc::{
    ClientSecurity, Reply as Sent, Request as Received, RpcClient, RpcConfig, RpcError,
};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, select};
use milena_types::{ErrorCode, Instant, NodeId, Offset};
use milena_wire::messages::describe_quorum_response::PartitionData as DescribedQuorum;

use crate::ControllerService;
use crate::handler::{Outcome, node_metrics};
use crate::messages::is_forwarded;
use crate::port::{LeaderInfo, LocalController};

mod call;
#[cfg(test)]
mod tests;

/// The time between two attempts.
const PAUSE: Duration = Duration::from_millis(50);
/// How long a client waits for the metrics of a voter. Its other requests wait behind that one.
const METRICS_TIMEOUT: Duration = Duration::from_secs(4);

/// The configuration of a channel.
#[derive(Clone, Debug)]
pub struct ChannelConfig {
    /// The listener of the controllers.
    pub listener: String,
    /// The client id of this node.
    pub client_id: String,
    /// The maximum time to open a connection.
    pub connect_timeout: Duration,
    /// The maximum wait for a response.
    pub request_timeout: Duration,
    /// The first wait for the response to a registration. It is short, so that a dead connection is
    /// replaced soon. It doubles with each timeout, so that a slow controller is heard in the end.
    pub registration_timeout: Duration,
    /// How this node authenticates itself and the controllers.
    pub security: ClientSecurity,
}

/// No active controller answered. It is unknown whether the request took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unreachable {
    /// The deadline has passed, or the only attempt of an AlterPartition has failed.
    Late,
    /// The request failed, and a retry would fail as well.
    Final,
    /// This node's metadata log has stopped, so no controller can be found.
    Stopped,
}

/// A channel to the active controller. Clones share its connections.
#[derive(Clone)]
pub struct Channel(Arc<Inner>);

struct Inner {
    runtime: Runtime,
    config: ChannelConfig,
    metalog: Arc<dyn LeaderInfo>,
    /// The controller in this process, if any.
    local: Option<Arc<dyn LocalController>>,
    connections: Shared<BTreeMap<Purpose, Connected>>,
    /// The voter that has last answered [`Channel::send_to_all`]. It counts as the leader for as long
    /// as this node's metadata log shows the same leadership as then.
    found: Shared<Option<(Leadership, Vec<Endpoint>)>>,
}

/// The purpose of a connection. As in Kafka, requests with different purposes do not wait for each
/// other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Purpose {
    /// Registrations and heartbeats.
    Liveness,
    /// Heartbeats to this voter, which may not be the leader.
    Voter(NodeId),
    /// Requests of partition leaders and replicas.
    Partitions,
    /// Requests of clients, and of this node on their behalf.
    Clients,
}

/// A request to the active controller.
enum Query {
    /// Requests a decision, for a client or for this node.
    Decide(Box<Request>, Option<Requester>),
    /// Forwards a client's request unchanged.
    Forward(Received),
    /// Asks for the high watermark of the metadata log.
    HighWatermark,
}

/// The answer to a [`Query`].
enum QueryAnswer {
    /// The reply, and the offset from which on it is visible, if known.
    Decided(Box<Reply>, Option<Offset>),
    Forwarded(Sent),
    HighWatermark(Offset),
}

#[derive(Clone)]
struct Connected {
    to: Endpoint,
    client: RpcClient,
}

/// Why an attempt failed.
#[derive(Debug, thiserror::Error)]
enum CallError {
    #[error("the node is not the active controller")]
    NotController,
    #[error("the metadata log has no known leader")]
    NoLeader,
    #[error("no other voter has this id")]
    UnknownVoter,
    #[error("{0}")]
    Rpc(#[from] RpcError),
    #[error("the controller answered {}", .0.name())]
    Envelope(ErrorCode),
    #[error("the response is invalid: {0}")]
    Invalid(String),
}

impl CallError {
    /// Whether a retry would fail as well.
    fn is_final(&self) -> bool {
        match self {
            CallError::NotController | CallError::NoLeader => false,
            CallError::Rpc(error) => {
                matches!(
                    error,
                    RpcError::Unsupported { .. } | RpcError::Encode(_) | RpcError::Decode(_)
                )
            }
            CallError::Envelope(code) => !code.is_retriable(),
            CallError::Invalid(_) | CallError::UnknownVoter => true,
        }
    }
}

impl Channel {
    /// Creates a channel without connections. `metalog` knows the leader; `local` is the controller
    /// in this process.
    pub fn new(
        runtime: &Runtime,
        config: ChannelConfig,
        metalog: MetaLog,
        local: Option<Arc<ControllerService>>,
    ) -> Channel {
        let local = local.map(|local| local as Arc<dyn LocalController>);
        Channel::with(runtime, config, Arc::new(metalog), local)
    }

    fn with(
        runtime: &Runtime,
        config: ChannelConfig,
        metalog: Arc<dyn LeaderInfo>,
        local: Option<Arc<dyn LocalController>>,
    ) -> Channel {
        Channel(Arc::new(Inner {
            runtime: runtime.clone(),
            config,
            metalog,
            local,
            connections: runtime.shared(BTreeMap::new()),
            found: runtime.shared(None),
        }))
    }

    /// Sends `request` to the active controller and waits up to `patience` for its reply. The
    /// controller checks the permissions of the `client`, or without one those of this node.
    pub async fn send(
        &self,
        request: Request,
        client: Option<Requester>,
        patience: Duration,
    ) -> Result<CommittedReply, Unreachable> {
        let deadline = self.0.runtime.now().monotonic.after(patience);
        let query = Query::Decide(Box::new(request), client);
        let QueryAnswer::Decided(reply, visible_at) = self.call(&query, deadline).await? else {
            unreachable!("invariant broken: a decision got another answer")
        };

        let visible_at = match visible_at {
            Some(known) => known,
            // The controller that decided is unreachable, but every later leader has what it
            // committed.
            None => match self.call(&Query::HighWatermark, deadline).await {
                Ok(QueryAnswer::HighWatermark(end)) => end,
                _ => Offset(i64::MAX),
            },
        };

        Ok(CommittedReply {
            reply: *reply,
            visible_at,
        })
    }

    /// Like [`Channel::send`], for the heartbeat of a node whose metadata log may stand still. Such a
    /// node does not learn of a new leader, so it also asks all other voters.
    pub async fn send_to_all(
        &self,
        heartbeat: Request,
        patience: Duration,
    ) -> Result<CommittedReply, Unreachable> {
        let heartbeat = &heartbeat;
        let known = self.0.metalog.leadership();
        let to_leader = self.send(heartbeat.clone(), None, patience);
        let mut attempts: Vec<BoxFuture<'_, _>> = vec![Box::pin(to_leader)];

        for (voter, endpoints) in self.0.metalog.other_voters() {
            attempts.push(Box::pin(async move {
                let calling = self
                    .0
                    .call_alone(Purpose::Voter(voter), &endpoints, heartbeat);
                let reply = calling.await.map_err(|_| Unreachable::Late)?;

                let other = (known.leader != Some(voter)).then_some((known, endpoints));
                self.0.found.with(|found| *found = other).await;
                Ok(CommittedReply {
                    reply,
                    visible_at: Offset::ZERO,
                })
            }));
        }

        let (answer, _) = select_ok(attempts).await?;
        Ok(answer)
    }

    /// Forwards a client's request to the active controller and waits up to `patience` for the
    /// reply. A question for the metrics of a voter goes to that voter, and only once.
    pub async fn forward(
        &self,
        request: Received,
        patience: Duration,
    ) -> Result<Sent, Unreachable> {
        if let Some(voter) = node_metrics::addressee(&request) {
            let asking = self.0.forward_to(voter, &request);
            return Ok(
                match self.0.runtime.timeout(METRICS_TIMEOUT, asking).await {
                    Ok(Ok(reply)) => reply,
                    Ok(Err(error)) => node_metrics::unanswered(&request, error.to_string()),
                    Err(_) => node_metrics::unanswered(&request, "it does not answer".to_owned()),
                },
            );
        }

        let deadline = self.0.runtime.now().monotonic.after(patience);
        match self.call(&Query::Forward(request), deadline).await? {
            QueryAnswer::Forwarded(reply) => Ok(reply),
            QueryAnswer::Decided(..) | QueryAnswer::HighWatermark(_) => {
                unreachable!("invariant broken: a forwarded request got another answer")
            }
        }
    }

    /// Asks the leader, which must be another node, about the quorum. It asks only once, and may be
    /// dropped. The error is part of a sentence.
    pub async fn describe_quorum(&self) -> Result<DescribedQuorum, String> {
        let asking = async {
            let client = self.0.client(Purpose::Clients).await?;
            call::describe_quorum(&client).await
        };

        match asking.await {
            Ok(Some(described)) => Ok(described),
            Ok(None) => Err("this node needs Describe on the cluster".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Ready when the active controller may no longer know that this node is alive: the connection
    /// for heartbeats breaks, or the leader is no longer the one at the time of this call.
    pub fn until_lost(&self) -> impl Future<Output = ()> + Send + use<> {
        let inner = self.0.clone();
        let leadership = self.0.metalog.leadership();

        // The connection is looked up now, because it may break before the future is polled.
        let known = inner
            .connections
            .with_now(|all| all.get(&Purpose::Liveness).cloned());
        let known = known.filter(|known| known.client.broken().is_none());

        async move {
            let broken = async {
                match known {
                    Some(known) => known.client.until_broken().await,
                    None => std::future::pending().await,
                }
            };
            select! {
                () = broken => {}
                Ok(()) = inner.metalog.until_leadership_changes(leadership) => {}
            }
        }
    }

    /// Repeats `query` until the active controller answers, or `deadline` has passed.
    async fn call(&self, query: &Query, deadline: Instant) -> Result<QueryAnswer, Unreachable> {
        let inner = &self.0;
        let mut tries = 0_u64;
        let mut timeouts = 0;
        loop {
            let leadership = inner.metalog.leadership();
            let until = inner.end_of_attempt(query, deadline, timeouts);
            let reason = match inner.attempt(query, leadership, until).await {
                Ok(answer) => return Ok(answer),
                Err(reason) => reason,
            };

            if matches!(reason, CallError::Rpc(RpcError::TimedOut { .. })) {
                timeouts += 1;
            }

            tries += 1;
            sometimes!("a request to the controller was sent again", tries > 1);
            tracing::debug!(%reason, tries, "the active controller did not answer");
            if reason.is_final() {
                tracing::warn!(%reason, tries, "the active controller cannot answer this request");
                return Err(Unreachable::Final);
            }

            let may_have_been_sent = !matches!(reason, CallError::NoLeader);
            if may_have_been_sent
                && let Query::Decide(request, _) = query
                && let Request::AlterPartition(_) = **request
            {
                return Err(Unreachable::Late);
            }

            let now = inner.runtime.now().monotonic;
            if now >= deadline {
                tracing::warn!(%reason, tries, "no active controller answered in time");
                return Err(Unreachable::Late);
            }

            let changed = inner.metalog.until_leadership_changes(leadership);
            select! {
                () = inner.runtime.sleep_until(deadline.min(now.after(PAUSE))) => {}
                // A node whose metadata log has stopped will never know another leader.
                changed = changed => changed.map_err(|_| Unreachable::Stopped)?,
            }
        }
    }
}

impl Inner {
    fn found_leader(&self) -> Option<Vec<Endpoint>> {
        let (known_then, endpoints) = self.found.with_now(|found| found.clone())?;
        (known_then == self.metalog.leadership()).then_some(endpoints)
    }

    fn leader_endpoints(&self) -> Vec<Endpoint> {
        self.found_leader()
            .unwrap_or_else(|| self.metalog.leader_endpoints())
    }

    /// How long an attempt that begins now waits, after so many `timeouts`.
    fn end_of_attempt(&self, query: &Query, deadline: Instant, timeouts: u32) -> Instant {
        let Query::Decide(request, _) = query else {
            return deadline;
        };

        let now = self.runtime.clock.now();
        let longest = self.config.request_timeout;
        match **request {
            // Its sender does not wait with the next ones.
            Request::Heartbeat(_) => deadline.max(now.after(longest)),
            Request::RegisterBroker(_) | Request::RegisterController(_) => {
                let wait = exponential_backoff(self.config.registration_timeout, longest, timeouts);
                deadline.min(now.after(wait))
            }
            _ => deadline,
        }
    }

    /// One attempt, which ends when the leader changes.
    async fn attempt(
        &self,
        query: &Query,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<QueryAnswer, CallError> {
        let timed_out = || RpcError::TimedOut {
            what: "no answer".to_owned(),
        };

        let is_outdated = self.found_leader().is_some();
        if leadership.is_self && !is_outdated {
            let local = self.local.as_ref().ok_or(CallError::NotController)?;
            return select! {
                answer = self.call_local(local.as_ref(), query) => answer,
                () = self.runtime.sleep_until(deadline) => Err(timed_out().into()),
            };
        }

        if leadership.leader.is_none() && !is_outdated {
            return Err(CallError::NoLeader);
        }

        select! {
            answer = self.call_remote(query) => answer,
            _ = self.metalog.until_leadership_changes(leadership) => Err(CallError::NotController),
            () = self.runtime.sleep_until(deadline) => Err(timed_out().into()),
        }
    }

    async fn call_remote(&self, query: &Query) -> Result<QueryAnswer, CallError> {
        let (request, requester) = match query {
            Query::Decide(request, requester) => (request.as_ref(), requester.as_ref()),
            Query::Forward(request) => {
                let client = self.client(Purpose::Clients).await?;
                let reply = call::forward(&client, request).await?;
                return Ok(QueryAnswer::Forwarded(reply));
            }
            Query::HighWatermark => {
                let client = self.client(Purpose::Clients).await?;
                let high_watermark = call::high_watermark(&client).await?;
                return Ok(QueryAnswer::HighWatermark(high_watermark));
            }
        };

        let purpose = match request {
            Request::RegisterBroker(_) | Request::Heartbeat(_) | Request::RegisterController(_) => {
                let endpoints = self.leader_endpoints();
                let reply = self
                    .call_alone(Purpose::Liveness, &endpoints, request)
                    .await?;
                return Ok(QueryAnswer::Decided(Box::new(reply), Some(Offset::ZERO)));
            }
            Request::AlterPartition(_) | Request::AssignDirectories(_) => Purpose::Partitions,
            _ => Purpose::Clients,
        };
        let client = self.client(purpose).await?;
        let reply = call::call(&client, request, requester).await?;

        let visible_at = if is_forwarded(request.key()) {
            // The high watermark now covers everything that the reply depends on.
            call::high_watermark(&client).await.ok()
        } else {
            Some(Offset::ZERO)
        };
        Ok(QueryAnswer::Decided(Box::new(reply), visible_at))
    }

    /// Calls the controller in this process. Dropping the future does not cancel the request.
    async fn call_local(
        &self,
        local: &dyn LocalController,
        query: &Query,
    ) -> Result<QueryAnswer, CallError> {
        match query {
            Query::Decide(request, requester) => {
                match local
                    .decide(Request::clone(request), requester.clone())
                    .await
                {
                    Ok(CommittedReply { reply, visible_at }) => {
                        Ok(QueryAnswer::Decided(Box::new(reply), Some(visible_at)))
                    }
                    Err(_) => Err(CallError::NotController),
                }
            }
            Query::Forward(request) => match local.outcome(request.clone()).await {
                Outcome::Reply(reply) => Ok(QueryAnswer::Forwarded(reply)),
                Outcome::NotController(_) => Err(CallError::NotController),
            },
            Query::HighWatermark => match self.metalog.committed().await {
                Some(high_watermark) => Ok(QueryAnswer::HighWatermark(high_watermark)),
                None => Err(CallError::NotController),
            },
        }
    }

    /// Sends `request` on a connection that nothing else uses meanwhile. If it is dead, or the answer
    /// is slow, the next request opens another one.
    async fn call_alone(
        &self,
        purpose: Purpose,
        endpoints: &[Endpoint],
        request: &Request,
    ) -> Result<Reply, CallError> {
        let idle = self.connections.with(|all| all.remove(&purpose)).await;
        let connected = self.connect(endpoints, idle).await?;
        let reply = call::call(&connected.client, request, None).await;

        self.connections
            .with(|all| all.insert(purpose, connected))
            .await;
        reply
    }

    /// Uses a new connection: such requests are rare, and must not delay any other.
    async fn forward_to(&self, voter: NodeId, request: &Received) -> Result<Sent, CallError> {
        let voters = BTreeMap::from_iter(self.metalog.other_voters());
        let endpoints = voters.get(&voter).ok_or(CallError::UnknownVoter)?;
        let connected = self.connect(endpoints, None).await?;
        call::forward(&connected.client, request).await
    }

    /// The shared connection to the leader for `purpose`.
    async fn client(&self, purpose: Purpose) -> Result<RpcClient, CallError> {
        let known = self
            .connections
            .with(|all| all.get(&purpose).cloned())
            .await;
        let connected = self.connect(&self.leader_endpoints(), known).await?;

        let client = connected.client.clone();
        self.connections
            .with(|all| all.insert(purpose, connected))
            .await;
        Ok(client)
    }

    /// The `known` connection, or a new one if it broke or leads to another node's endpoint.
    async fn connect(
        &self,
        endpoints: &[Endpoint],
        known: Option<Connected>,
    ) -> Result<Connected, CallError> {
        let named = endpoints
            .iter()
            .find(|endpoint| endpoint.name == self.config.listener);
        let to = named
            .or(endpoints.first())
            .cloned()
            .ok_or(CallError::NoLeader)?;

        if let Some(known) = known.filter(|known| known.to == to && known.client.broken().is_none())
        {
            return Ok(known);
        }

        let config = RpcConfig {
            connect_timeout: self.config.connect_timeout,
            request_timeout: self.config.request_timeout,
            lane: Lane::Control,
            security: self.config.security.clone(),
            ..RpcConfig::new(&self.config.client_id)
        };
        let client = RpcClient::connect_with(&self.runtime, &to.host, to.port, &config).await?;
        Ok(Connected { to, client })
    }
}

fn invalid(error: impl ToString) -> CallError {
    CallError::Invalid(error.to_string())
}

/// Joins the pieces of an encoded request.
fn joined(pieces: Vec<milena_wire::Piece>) -> Result<Bytes, CallError> {
    let mut whole = bytes::BytesMut::new();
    for piece in pieces {
        match piece {
            milena_wire::Piece::Bytes(bytes) => whole.extend_from_slice(&bytes),
            milena_wire::Piece::Hole { .. } => return Err(invalid("a request has no holes")),
        }
    }
    Ok(whole.freeze())
}

/// Returns `reply` unless its error code says that the node is not the active controller.
fn of_active(code: i16, reply: Reply) -> Result<Reply, CallError> {
    if code == ErrorCode::NotController.code() {
        Err(CallError::NotController)
    } else {
        Ok(reply)
    }
}
