//! Sends the core's requests to other replicas over Kafka's protocol. Each peer has one connection,
//! which is reused while it works and carries no other request. This file must never judge an
//! answer or wait longer than configured.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_metrics::Report;
use milena_quorum::{
    ChangeVotersRequest, Endpoint, FetchRequest, LogEnd, Peer, ReplicaKey, Request, Response,
    VoteRequest, Voter,
};
use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError, Traffic};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared};
use milena_types::{DirectoryId, ErrorCode, LeaderEpoch, NodeId, Offset};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::fetch_request::FetchRequest as WireFetchRequest;
use milena_wire::messages::vote_request::VoteRequest as WireVoteRequest;
use milena_wire::{Request as WireRequest, Str};

use crate::metrics::report_traffic;
use crate::peers::{QuorumPort, Reply, SendError};
use crate::probes::Probes;
use crate::wire::{self, Context, ResponseError, fetch};

/// The maximum size of a response: the fetched batches, with room for the other fields.
const FRAME_BYTES_MAX: usize = 64 << 20;

/// The feature whose versions a voter must support (KIP-853).
const KRAFT_VERSION: &str = "kraft.version";

/// How many peers are remembered; more than a quorum has replicas and bootstrap servers.
const PEERS_MAX: usize = 256;

/// The configuration of the port.
#[derive(Clone, Debug)]
pub struct RpcPortConfig {
    /// The cluster id.
    pub cluster_id: String,
    /// The name of the listener between controllers.
    pub listener: String,
    /// The client id of this node.
    pub client_id: String,
    /// `controller.quorum.request.timeout.ms`.
    pub request_timeout: Duration,
    /// How long a fetch waits at the leader, and how much it returns.
    pub fetch_limits: fetch::FetchLimits,
    /// TLS and SASL for the listener between controllers.
    pub security: ClientSecurity,
}

/// Sends requests to other replicas. Clones share their connections.
#[derive(Clone)]
pub struct RpcPort(Arc<Inner>);

struct Inner {
    runtime: Runtime,
    config: RpcPortConfig,
    peers: Shared<BTreeMap<(String, u16), PeerState>>,
    traffic: Shared<Traffic>,
    probes: Probes,
}

/// The state of the connection to a peer.
#[derive(Clone)]
enum PeerState {
    Connected(RpcClient),
    /// The last request failed, and a warning was logged.
    Failing,
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error("{0}")]
    Rpc(#[from] RpcError),
    #[error("{0}")]
    Response(#[from] ResponseError),
    #[error("its address is unknown")]
    NoAddress,
    #[error("it supports only version {0} of Vote, which has no pre-votes (KIP-996)")]
    NoPreVote(i16),
    #[error("it does not confirm its identity: {0}")]
    Unidentified(ErrorCode),
    #[error("it supports only version {0} of Fetch, which replicas of the metadata log cannot use")]
    OldFetch(i16),
}

impl RpcPort {
    /// Creates a port without connections.
    pub fn new(runtime: &Runtime, config: RpcPortConfig) -> RpcPort {
        RpcPort(Arc::new(Inner {
            runtime: runtime.clone(),
            config,
            peers: runtime.shared(BTreeMap::new()),
            traffic: runtime.shared(Traffic::default()),
            probes: Probes::new(runtime),
        }))
    }

    /// Adds the metrics of the requests that this port has sent.
    pub fn report_metrics(&self, report: &mut Report) {
        report_traffic(self.0.traffic.with_now(|traffic| *traffic), report);
    }

    /// Cluster and listener of the messages.
    pub(crate) fn context(&self) -> Context<'_> {
        self.0.context()
    }

    pub(crate) fn probes(&self) -> &Probes {
        &self.0.probes
    }

    /// Whether this node would call a voter at the same place with either list of endpoints.
    pub(crate) fn is_same_address(&self, old: &[Endpoint], new: &[Endpoint]) -> bool {
        let address = |endpoints| self.0.preferred(endpoints).map(|at| (&at.host, at.port));
        address(old) == address(new)
    }

    /// Asks `voter` which versions of `kraft.version` it supports. Fails if it does not answer or
    /// if another replica answers at its address. `leader` is this node, which leads `epoch`. The
    /// connection is not kept.
    pub(crate) async fn kraft_versions(
        &self,
        voter: &Voter,
        leader: NodeId,
        epoch: LeaderEpoch,
    ) -> Result<(i16, i16), ErrorCode> {
        let inner = &self.0;
        let endpoint = inner
            .preferred(&voter.endpoints)
            .ok_or(ErrorCode::InvalidRequest)?;
        let Endpoint { host, port, .. } = endpoint;

        let request = async {
            let client = inner.connect(endpoint).await?;
            let versions = client.call(&api_versions_request()).await?;
            let is_voter = inner.is_voter(&client, voter.key, leader, epoch).await?;
            Ok::<_, RequestError>((versions, is_voter))
        };
        let answer = inner.runtime.timeout(inner.config.request_timeout, request);
        let (versions, is_voter) = match answer.await {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) => {
                tracing::debug!(
                    host,
                    port,
                    %error,
                    "a controller that should become a voter does not answer"
                );
                return Err(ErrorCode::RequestTimedOut);
            }
            Err(_) => return Err(ErrorCode::RequestTimedOut),
        };

        if !is_voter {
            tracing::warn!(
                host,
                port,
                voter = %voter.key.id,
                "another node answers at the address of a new voter"
            );
            return Err(ErrorCode::InvalidVoterKey);
        }

        let mut features = versions.supported_features.iter();
        match features.find(|feature| feature.name == *KRAFT_VERSION) {
            Some(feature) => Ok((feature.min_version, feature.max_version)),
            None => Err(ErrorCode::InvalidRequest),
        }
    }
}

fn api_versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: Str::from("milena"),
        client_software_version: Str::from(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    }
}

impl QuorumPort for RpcPort {
    fn ask(
        &self,
        _: Peer,
        endpoints: Vec<Endpoint>,
        request: Request,
    ) -> BoxFuture<'static, Result<Reply, SendError>> {
        let inner = self.0.clone();
        Box::pin(async move {
            let endpoint = inner.preferred(&endpoints).cloned();
            let timeout = inner.config.request_timeout;
            let answer = inner
                .runtime
                .timeout(timeout, inner.ask(endpoint.as_ref(), request));

            let (error, reason) = match answer.await {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(RequestError::Rpc(error))) if error.is_refused() => {
                    (SendError::Refused, error.to_string())
                }
                Ok(Err(error)) => (SendError::Lost, error.to_string()),
                Err(_) => (SendError::Lost, format!("no answer within {timeout:?}")),
            };
            inner.log_failure(endpoint.as_ref(), &reason).await;
            Err(error)
        })
    }
}

impl Inner {
    fn context(&self) -> Context<'_> {
        Context {
            cluster_id: &self.config.cluster_id,
            listener: &self.config.listener,
        }
    }

    /// The endpoint to use: that of the listener between controllers, otherwise the first one.
    fn preferred<'e>(&self, endpoints: &'e [Endpoint]) -> Option<&'e Endpoint> {
        let named = endpoints
            .iter()
            .find(|endpoint| endpoint.name == self.config.listener);
        named.or(endpoints.first())
    }

    /// Logs a warning for the first of several failures in a row, and debug messages for the
    /// others.
    async fn log_failure(&self, endpoint: Option<&Endpoint>, reason: &str) {
        let Some(Endpoint { host, port, .. }) = endpoint else {
            tracing::debug!(reason, "a controller has no known endpoint");
            return;
        };

        let address = (host.clone(), *port);
        let before = self.remember(address, PeerState::Failing).await;
        match before {
            Some(PeerState::Failing) => {
                tracing::debug!(host, port, reason, "a controller does not answer")
            }
            _ => tracing::warn!(
                host,
                port,
                reason,
                "a controller does not answer; requests to it are repeated"
            ),
        }
    }

    /// Takes a connection that carries no other request, or opens one. A server answers requests in
    /// order, so a request must not wait behind a fetch: a replica that fetches from a node may
    /// have to tell it a moment later that it leads now.
    async fn client(&self, endpoint: &Endpoint) -> Result<RpcClient, RpcError> {
        let address = (endpoint.host.clone(), endpoint.port);
        let idle = self.peers.with(|peers| match peers.get(&address) {
            Some(PeerState::Connected(_)) => peers.remove(&address),
            _ => None,
        });
        if let Some(PeerState::Connected(client)) = idle.await
            && client.broken().is_none()
        {
            return Ok(client);
        }

        let client = self.connect(endpoint).await?;
        let before = self.peers.with(|peers| peers.remove(&address)).await;
        if let Some(PeerState::Failing) = before {
            tracing::info!(
                host = endpoint.host,
                port = endpoint.port,
                "a controller answers again"
            );
        }

        Ok(client)
    }

    async fn connect(&self, endpoint: &Endpoint) -> Result<RpcClient, RpcError> {
        let config = RpcConfig {
            connect_timeout: self.config.request_timeout,
            request_timeout: self.config.request_timeout,
            max_frame_bytes: FRAME_BYTES_MAX,
            lane: Lane::Control,
            security: self.config.security.clone(),
            traffic: Some(self.traffic.clone()),
            ..RpcConfig::new(&self.config.client_id)
        };
        RpcClient::connect_with(&self.runtime, &endpoint.host, endpoint.port, &config).await
    }

    /// Stores the state of a peer and returns the previous one. If there are too many peers, the
    /// first is forgotten and gets a new connection next time.
    async fn remember(&self, address: (String, u16), state: PeerState) -> Option<PeerState> {
        self.peers
            .with(|peers| {
                if peers.len() >= PEERS_MAX && !peers.contains_key(&address) {
                    peers.pop_first();
                }
                peers.insert(address, state)
            })
            .await
    }

    async fn ask(
        &self,
        endpoint: Option<&Endpoint>,
        request: Request,
    ) -> Result<Reply, RequestError> {
        let endpoint = endpoint.ok_or(RequestError::NoAddress)?;
        let client = self.client(endpoint).await?;
        let reply = self.ask_over(&client, request).await;

        if client.broken().is_none() {
            let address = (endpoint.host.clone(), endpoint.port);
            self.remember(address, PeerState::Connected(client)).await;
        }

        reply
    }

    async fn ask_over(&self, client: &RpcClient, request: Request) -> Result<Reply, RequestError> {
        let context = self.context();
        let response = match request {
            Request::Vote(request) => self.vote(client, &request).await?,
            Request::BeginQuorumEpoch(request) => {
                let to_wire =
                    |version| wire::begin_epoch::request_to_wire(context, version, &request);
                let response = call(client, to_wire).await?;
                wire::begin_epoch::response_from_wire(context, &response)?
            }
            Request::EndQuorumEpoch(request) => {
                let to_wire =
                    |version| wire::end_epoch::request_to_wire(context, version, &request);
                let response = call(client, to_wire).await?;
                wire::end_epoch::response_from_wire(context, &response)?
            }
            Request::Fetch(request) => return self.fetch(client, &request).await,
            Request::FetchSnapshot(request) => {
                let max_bytes = self.config.fetch_limits.max_bytes;
                let to_wire = |version| {
                    wire::fetch_snapshot::request_to_wire(context, version, &request, max_bytes)
                };
                let response = call(client, to_wire).await?;
                return Ok(wire::fetch_snapshot::response_from_wire(context, response)?);
            }
            Request::ChangeVoters(request) => self.change_voters(client, &request).await?,
        };

        Ok(Reply {
            response,
            records: Bytes::new(),
        })
    }

    async fn vote(
        &self,
        client: &RpcClient,
        request: &VoteRequest,
    ) -> Result<Response, RequestError> {
        let version = client.versions().pick::<WireVoteRequest>()?;
        if request.pre_vote && version < wire::vote::PRE_VOTE_SINCE {
            return Err(RequestError::NoPreVote(version));
        }

        let request = wire::vote::request_to_wire(self.context(), version, request);
        let response = client.call_at(version, &request).await?;
        Ok(wire::vote::response_from_wire(self.context(), &response)?)
    }

    /// Whether the peer is `voter`. Sends a pre-vote request that cannot change anything: a replica
    /// rejects it if it is meant for another one (KIP-853). A peer without pre-votes (KIP-996) is
    /// trusted.
    async fn is_voter(
        &self,
        client: &RpcClient,
        voter: ReplicaKey,
        leader: NodeId,
        epoch: LeaderEpoch,
    ) -> Result<bool, RequestError> {
        let request = VoteRequest {
            voter: Some(voter),
            candidate: ReplicaKey {
                id: leader,
                directory: DirectoryId::ZERO,
            },
            epoch,
            log: LogEnd {
                end: Offset::ZERO,
                epoch: LeaderEpoch(0),
            },
            pre_vote: true,
        };

        match self.vote(client, &request).await {
            Ok(response) => match response.error {
                ErrorCode::None => Ok(true),
                // A leader answers a request that is meant for another replica with the latter.
                ErrorCode::InvalidVoterKey | ErrorCode::InvalidRequest => Ok(false),
                other => Err(RequestError::Unidentified(other)),
            },
            Err(RequestError::NoPreVote(_)) => Ok(true),
            // The address is that of a listener for clients.
            Err(RequestError::Rpc(RpcError::Unsupported { .. })) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn fetch(
        &self,
        client: &RpcClient,
        request: &FetchRequest,
    ) -> Result<Reply, RequestError> {
        let version = client.versions().pick::<WireFetchRequest>()?;
        if version < fetch::OLDEST {
            return Err(RequestError::OldFetch(version));
        }

        let request =
            fetch::request_to_wire(self.context(), version, request, self.config.fetch_limits);
        let response = client.call_at(version, &request).await?;
        Ok(fetch::response_from_wire(self.context(), response)?)
    }

    async fn change_voters(
        &self,
        client: &RpcClient,
        request: &ChangeVotersRequest,
    ) -> Result<Response, RequestError> {
        let timeout_ms = i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX);

        // The responses to Add and Remove have no epoch.
        let epoch = request.epoch.unwrap_or(LeaderEpoch(0));
        let response = match wire::voters::request_to_wire(self.context(), request, timeout_ms) {
            wire::voters::WireRequest::Add(request) => {
                let response = client.call(&request).await?;
                wire::voters::response_from_wire(response.error_code, epoch)
            }
            wire::voters::WireRequest::Remove(request) => {
                let response = client.call(&request).await?;
                wire::voters::response_from_wire(response.error_code, epoch)
            }
            wire::voters::WireRequest::Update(request) => {
                let response = client.call(&request).await?;
                wire::voters::update_response_from_wire(self.context(), &response)
            }
        };
        Ok(response)
    }
}

/// Sends a request in the newest version that both ends support.
async fn call<R: WireRequest>(
    client: &RpcClient,
    to_wire: impl FnOnce(i16) -> R,
) -> Result<R::Response, RpcError> {
    let version = client.versions().pick::<R>()?;
    client.call_at(version, &to_wire(version)).await
}
