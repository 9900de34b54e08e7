//! The controller listener, for other replicas of the metadata log, brokers and tools. A node that
//! is not the active controller must never answer in its place.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use milena_history::{History, NodeMetrics, Question};
use milena_metadata::{
    ApiError, CommittedReply, Reply as Decided, Request as Decision, Requester, alter_loggers,
};
use milena_metalog::{MetaLog, RpcPort};
use milena_metrics::Report;
use milena_rpc::{Call, Reply, ReplyFuture, Request, Service};
use milena_runtime::{BoxFuture, Runtime, SecurityProtocol, Shared};
use milena_security::Principal;
use milena_security::acl::Access;
use milena_security::sasl::Credentials;
use milena_types::{ErrorCode, HighWatermark};
use milena_wire::ApiKey;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::incremental_alter_configs_response::IncrementalAlterConfigsResponse;

use crate::authorization::{Authorization, requester_of};
use crate::handler::Outcome;
use crate::handler::refusal::refusal;
use crate::healing::Healing;
use crate::metrics::ClusterCounts;
use crate::service_config::ServiceConfig;
use crate::{
    Controller, NotController, apis, duplicate_node_id, handler, kraft_version, messages,
    quota_hosts,
};

/// How long a scrape waits for the controller's task, which may wait for the metadata disk.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(1);

/// The service of a controller.
pub struct ControllerService {
    config: ServiceConfig,
    controller: Controller,
    healing: Healing,
    runtime: Runtime,
    authorization: Option<Shared<Authorization>>,
    metalog: MetaLog,
    port: RpcPort,
    node_metrics: Shared<Option<NodeMetrics>>,
}

impl ControllerService {
    /// Creates the service. `port` sends the metadata log's requests to other replicas.
    pub fn new(
        runtime: &Runtime,
        config: ServiceConfig,
        controller: Controller,
        metalog: MetaLog,
        port: RpcPort,
    ) -> Arc<ControllerService> {
        let authorization = config
            .authorizer
            .clone()
            .map(|authorizer| runtime.shared(Authorization::new(authorizer)));

        Arc::new(ControllerService {
            healing: Healing::start(runtime, &controller, &config.settings),
            config,
            controller,
            runtime: runtime.clone(),
            authorization,
            metalog,
            port,
            node_metrics: runtime.shared(None),
        })
    }

    /// The committed SCRAM credentials and tokens, for logins on the controller listener.
    pub fn credentials(&self) -> Arc<dyn Credentials> {
        Arc::new(self.controller.clone())
    }

    /// Lets clients ask for the metrics of this node, which has no broker to answer them.
    pub fn offer_node_metrics(&self, collect: NodeMetrics) {
        self.node_metrics.with_now(|slot| *slot = Some(collect));
    }

    /// Adds the controller's metrics. Those of the cluster are missing while its task is stuck.
    pub async fn report_metrics(&self, report: &mut Report) {
        self.controller.metrics.report(report);
        self.healing.report_metrics(report);

        let bytes = self
            .controller
            .history
            .with(|history| history.bytes())
            .await;
        report.add_limit("controller.history.cache.bytes", bytes, History::BYTES_MAX);

        let counting = self.controller.read(ClusterCounts::of);
        if let Ok(Some(counts)) = self.runtime.timeout(SCRAPE_TIMEOUT, counting).await {
            counts.report(report);
        }
    }

    /// Requests a decision of this node's controller; see [`Controller::call`].
    pub async fn call(
        &self,
        request: Decision,
        requester: Option<Requester>,
    ) -> Result<CommittedReply, NotController> {
        if let Decision::RegisterController(registration) = &request {
            return duplicate_node_id::register(
                &self.controller,
                &self.metalog,
                registration,
                requester,
            )
            .await;
        }

        if let Decision::AlterClientQuotas(quotas) = request {
            let altered = quota_hosts::alter(&self.runtime, &self.controller, quotas, requester);
            return Box::pin(altered).await;
        }

        match kraft_version::new_level(&request) {
            Some((update, level)) => {
                kraft_version::update(&self.controller, &self.metalog, update, level, requester)
                    .await
            }
            None => self.controller.call(request, requester).await,
        }
    }

    /// Answers a request of this node's client, if this node is the active controller.
    pub async fn answer(&self, request: Request) -> Result<Reply, NotController> {
        match self.outcome(request, None).await {
            Outcome::Reply(reply) => Ok(reply),
            Outcome::NotController(_) => Err(NotController {
                leader: self.metalog.leadership().leader,
            }),
        }
    }

    /// Whether this node leads the metadata log, as far as it knows.
    pub(crate) fn leads(&self) -> bool {
        self.metalog.leadership().is_self
    }

    /// Whether the cluster's `metadata.version` is known, and too old for controllers to register.
    pub(crate) async fn predates_registrations(&self) -> bool {
        self.controller
            .read_summary(|image| !image.is_empty() && !image.supports_controller_registration())
            .await
    }

    /// The permissions of the sender of `request`, or the reply if it may not use the API.
    pub(crate) async fn admit(
        &self,
        request: &Request,
        client: Option<&Requester>,
    ) -> Result<Access, Outcome> {
        let Some(authorization) = &self.authorization else {
            return Ok(Access::OPEN);
        };

        let requester = client.cloned().unwrap_or_else(|| requester_of(request));
        let high_watermark = self
            .metalog
            .known_high_watermark()
            .map(HighWatermark::offset);
        let now = self.runtime.clock.now();

        let admitted = self.controller.read_summary(|image| {
            authorization.with_now(|authorization| {
                authorization.admit(image, high_watermark, &requester, request.key, now)
            })
        });
        admitted.await.map_err(|error| match error.code {
            ErrorCode::NotController => Outcome::NotController(refusal(request, &error)),
            _ => Outcome::Reply(refusal(request, &error)),
        })
    }

    /// Answers `request`, whose API and version must be supported, and which must not be an
    /// Envelope. `client` is its sender if a broker has forwarded it.
    pub(crate) fn outcome(
        &self,
        request: Request,
        client: Option<Requester>,
    ) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            // These requests need no permission.
            match request.key {
                ApiKey::ApiVersions => {
                    let reply = handler::api_versions::answer(
                        &self.config,
                        &self.controller,
                        &self.metalog,
                        &request,
                    );
                    return Outcome::Reply(reply.await);
                }
                ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => {
                    return Outcome::Reply(handler::sasl::answer(&request));
                }
                _ => {}
            }

            let access = match self.admit(&request, client.as_ref()).await {
                Ok(access) => access,
                Err(refused) => return refused,
            };

            let node = self.config.node_id;
            if handler::node_metrics::addressee(&request) == Some(node) {
                let collect = self.node_metrics.with(|collect| collect.clone()).await;
                let reply =
                    handler::node_metrics::answer(&self.runtime, node, collect, &access, &request);
                return Outcome::Reply(reply.await);
            }

            if let Some(question) = handler::questions::question_in(&request) {
                let response = handler::questions::answer(
                    &self.controller,
                    &self.healing,
                    self.config.node_id,
                    self.runtime.clock.wall(),
                    &access,
                    &question,
                );
                let reply = Reply::of(&request, &response);

                // Only the active controller knows the reasons of its decisions. Before its first
                // round of healing, the broker should ask again too.
                let is_early = response == Question::refusal(ErrorCode::NotController, None);
                return if self.leads() && !is_early {
                    Outcome::Reply(reply)
                } else {
                    Outcome::NotController(reply)
                };
            }

            match request.key {
                ApiKey::DescribeCluster if self.predates_registrations().await => {
                    Outcome::Reply(handler::describe_cluster::too_old(&self.config, &request))
                }
                ApiKey::DescribeCluster => {
                    let active = self.metalog.leadership().leader;
                    let reply = handler::describe_cluster::answer(
                        &self.config,
                        &self.controller,
                        &access,
                        active,
                        &request,
                    );
                    Outcome::Reply(reply.await)
                }
                ApiKey::DescribeConfigs => {
                    let reply = handler::describe_configs::answer(
                        &self.config,
                        &self.controller,
                        &access,
                        &request,
                    );
                    Outcome::Reply(reply.await)
                }
                ApiKey::DescribeAcls | ApiKey::DescribeUserScramCredentials => {
                    let reply = handler::describe_security::answer(
                        &self.config,
                        &self.controller,
                        &request,
                    );
                    Outcome::Reply(reply.await)
                }
                // Kafka's controllers also list this API, and fail every request.
                ApiKey::DescribeDelegationToken => {
                    let message = "Only brokers describe delegation tokens.";
                    let error = ApiError::new(ErrorCode::DelegationTokenRequestNotAllowed, message);
                    Outcome::Reply(refusal(&request, &error))
                }
                ApiKey::IncrementalAlterConfigs if client.is_none() => match request.decode() {
                    Ok(body) => self.alter_configs(&request, &access, body).await,
                    Err(error) => Outcome::Reply(handler::undecodable(error)),
                },
                key if Decision::KEYS.contains(&key) => self.decide(&request, client).await,
                key => {
                    let is_misdirected = apis::is_leaders(key) && !self.leads();
                    let reply = milena_metalog::serve(&self.metalog, &self.port, request).await;
                    if is_misdirected {
                        Outcome::NotController(reply)
                    } else {
                        Outcome::Reply(reply)
                    }
                }
            }
        })
    }

    /// Changes the log levels of this node, which needs no active controller, and requests a
    /// decision about all other resources.
    async fn alter_configs(
        &self,
        request: &Request,
        access: &Access,
        mut body: IncrementalAlterConfigsRequest,
    ) -> Outcome {
        let loggers = &*self.config.loggers;
        let of_loggers = alter_loggers(loggers, self.config.node_id, access, &mut body);
        if of_loggers.is_empty() {
            return self.decide(request, None).await;
        }

        let mut response = IncrementalAlterConfigsResponse {
            responses: of_loggers,
            ..Default::default()
        };
        if !body.resources.is_empty() {
            let rest = Decision::AlterConfigs(body);
            let decided = match self.check_direct(&rest).await {
                Ok(()) => self
                    .call(rest.clone(), Some(requester_of(request)))
                    .await
                    .map_err(|error| ApiError::new(ErrorCode::NotController, error.to_string())),
                Err(error) => Err(error),
            };
            let reply = match decided {
                Ok(committed) => committed.reply,
                Err(error) => rest.error_reply(&error),
            };
            if let Decided::AlterConfigs(decided) = reply {
                response.responses.extend(decided.responses);
            }
        }

        Outcome::Reply(Reply::of(request, &response))
    }

    /// Checks a request that no broker has seen. It must not set what only a broker can check:
    /// nobody would find out whether that broker can apply the setting.
    async fn check_direct(&self, request: &Decision) -> Result<(), ApiError> {
        if let Some(key) = request.listener_rule() {
            let message =
                format!("Only the broker itself can check {key}: send the request there.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }

        if !request.sets_cordons() {
            return Ok(());
        }

        // Another controller may have an old image. It must not leave the refusal to the decision:
        // by then it may be the active one, and would store a cordon that nobody has checked.
        let not_active = ApiError::new(ErrorCode::NotController, "This controller is not active.");
        if !self.leads() {
            return Err(not_active);
        }

        let request = request.clone();
        let checked = self
            .controller
            .read(move |image| request.check_direct_cordons(image));
        checked.await.unwrap_or(Err(not_active))
    }

    async fn decide(&self, request: &Request, client: Option<Requester>) -> Outcome {
        let ticket = request.ticket();
        let is_direct = client.is_none();

        let decoded = match messages::decode(request) {
            Ok(decoded) => decoded,
            Err(error) => return Outcome::Reply(handler::undecodable(error)),
        };

        // For a forwarded request, the broker has checked its client's connection.
        if is_direct && is_about_tokens(request.key) && !is_authenticated(request) {
            let message = "Delegation tokens need an authenticated connection.";
            let error = ApiError::new(ErrorCode::DelegationTokenRequestNotAllowed, message);
            return Outcome::Reply(messages::encode(ticket, decoded.error_reply(&error)));
        }

        if is_direct && let Err(error) = self.check_direct(&decoded).await {
            return Outcome::Reply(messages::encode(ticket, decoded.error_reply(&error)));
        }

        let requester = client.unwrap_or_else(|| requester_of(request));
        let reply = match self.call(decoded.clone(), Some(requester)).await {
            Ok(committed) => committed.reply,
            Err(not_controller) => {
                let error = ApiError::new(ErrorCode::NotController, not_controller.to_string());
                return Outcome::NotController(messages::encode(
                    ticket,
                    decoded.error_reply(&error),
                ));
            }
        };

        // A broker that forwards a request throttles its client itself.
        let throttle_ms = u64::try_from(reply.throttle_time_ms()).unwrap_or(0);
        if is_direct && throttle_ms > 0 {
            let now = self.runtime.clock.now();
            request
                .connection
                .mute_until(now.after(Duration::from_millis(throttle_ms)));
        }

        Outcome::Reply(messages::encode(ticket, reply))
    }

    async fn reply(self: Arc<Self>, request: Request) -> Reply {
        if request.key != ApiKey::Envelope {
            return self.outcome(request, None).await.reply();
        }

        if let Err(refused) = self.admit(&request, None).await {
            return refused.reply();
        }
        let (inner, client) = match handler::envelope::unwrap(&request) {
            Ok(unwrapped) => unwrapped,
            Err(reply) => return reply,
        };

        let outcome = self.outcome(inner, Some(client)).await;
        handler::envelope::wrap(&request, outcome)
    }
}

fn is_about_tokens(key: ApiKey) -> bool {
    matches!(
        key,
        ApiKey::CreateDelegationToken
            | ApiKey::RenewDelegationToken
            | ApiKey::ExpireDelegationToken
    )
}

/// Whether the sender has logged in, or has shown a certificate.
fn is_authenticated(request: &Request) -> bool {
    match request.connection.security.protocol {
        SecurityProtocol::Plaintext => false,
        SecurityProtocol::Ssl => request.connection.identity.principal != Principal::anonymous(),
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => true,
    }
}

/// The service as `rpc` needs it.
pub(crate) struct Served(pub Arc<ControllerService>);

impl ControllerService {
    /// The service for a listener.
    pub fn served(self: &Arc<Self>) -> Arc<dyn Service> {
        Arc::new(Served(self.clone()))
    }
}

impl Service for Served {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        apis::versions(key)
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        let key = request.key;
        let reply: ReplyFuture = Box::pin(self.0.clone().reply(request));

        // Decisions are made in the order of the requests, but their replies may wait for commits
        // at the same time.
        let is_decided = Decision::KEYS.contains(&key) || key == ApiKey::Envelope;
        let call = if is_decided {
            Call::pipelined(reply)
        } else if key == ApiKey::Fetch {
            // Kafka's metrics count the replicas of the metadata log as followers.
            Call::barrier(reply).also_named("FetchFollower")
        } else {
            Call::barrier(reply)
        };
        Box::pin(std::future::ready(call))
    }
}
