//! The connection between a node's broker and the active controller, and the settings of the node's
//! own controller. This module never decides which controller is active.

use std::sync::Arc;
use std::time::Duration;

use milena_broker::{ControllerPort, NoController};
use milena_config::{Listener, SecurityConfig, ServerConfig};
use milena_controller::{
    Channel, ChannelConfig, Controller, ControllerService, Registration, ServiceConfig,
};
use milena_log::meta_properties::MetaProperties;
use milena_metadata::{
    CommittedReply, Loggers, Request, Requester, SecuritySettings, Symptoms, TokenRules,
};
use milena_metalog::names::BOOTSTRAP_RECORDS;
use milena_metalog::{MetaLog, MetaLogError};
use milena_rpc::{ClientSecurity, Reply};
use milena_runtime::{BoxFuture, Disk, Runtime, SecurityProtocol};
use milena_security::acl::Authorizer;
use milena_security::sasl::TokenKey;
use milena_wire::messages::user_scram_credential_record::UserScramCredentialRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::error::StartError;
use crate::quorum::{Member, controller_listener};
use crate::rules::TopicRules;

/// What formatting chose for a new cluster.
#[derive(Default)]
pub(crate) struct Bootstrap {
    levels: Vec<(String, i16)>,
    credentials: Vec<UserScramCredentialRecord>,
}

/// Starts this node's controller, and the service that answers its requests.
pub(crate) fn start(
    runtime: &Runtime,
    member: &Member,
    config: &ServerConfig,
    properties: &MetaProperties,
    bootstrap: Bootstrap,
    loggers: Arc<dyn Loggers>,
) -> Arc<ControllerService> {
    let authorizer = Authorizer::from_config(&config.security);
    let settings = milena_metadata::Settings {
        cluster_id: properties.cluster_id.clone(),
        session_timeout: config.broker_session_timeout,
        default_partitions: config.num_partitions,
        default_replication_factor: config.default_replication_factor,
        min_insync_replicas: config.topic_defaults.min_insync_replicas,
        unclean_leader_election: config.topic_defaults.unclean_leader_election,
        unclean_election_interval: config.unclean_election_interval,
        balance_interval: config.leader_balance_interval,
        no_op_interval: config.no_op_interval,
        initial_levels: bootstrap.levels,
        delete_topics: config.delete_topics,
        rules: Arc::new(TopicRules::new(config)),
        security: SecuritySettings {
            authorizer: authorizer.clone(),
            tokens: token_rules(&config.security),
            quota_windows: config.security.controller_quota_window.into(),
            initial_credentials: bootstrap.credentials,
        },
    };

    let controller = Controller::start(
        runtime,
        config.node_id,
        member.metalog.clone(),
        settings,
        config.roles.broker,
    );
    let service_config = ServiceConfig {
        cluster_id: properties.cluster_id.clone(),
        node_id: config.node_id,
        settings: config.settings.clone(),
        loggers,
        authorizer,
    };

    ControllerService::new(
        runtime,
        service_config,
        controller,
        member.metalog.clone(),
        member.port.clone(),
    )
}

fn token_rules(config: &SecurityConfig) -> Option<TokenRules> {
    let tokens = &config.tokens;
    Some(TokenRules {
        key: TokenKey::new(tokens.secret_key.as_ref()?.expose()),
        max_lifetime: tokens.max_lifetime,
        expiry_time: tokens.expiry_time,
        check_interval: tokens.expiry_check_interval,
    })
}

/// The initial feature levels and SCRAM credentials of a new cluster, as stored on `disk` by
/// formatting with Milena or Kafka. They are used only while the metadata log has no content, but
/// read at every start: after an early crash, the log may hold nothing but an election.
pub(crate) async fn bootstrap(
    disk: &Arc<dyn Disk>,
    config: &ServerConfig,
) -> Result<Bootstrap, StartError> {
    // Without its first users, nobody could log in to a secured cluster.
    let security = &config.security;
    let is_secured = security.authorizer.is_some()
        || security
            .listeners
            .values()
            .any(|listener| listener.protocol() != SecurityProtocol::Plaintext);

    let (mut chosen, problem) = match milena_metalog::bootstrap_records(disk).await {
        Ok(records) => {
            let chosen = chosen_by(records);
            let Err(reason) = milena_metadata::check_initial_levels(&chosen.levels) else {
                return Ok(chosen);
            };
            let sentence = format!("`{}/{BOOTSTRAP_RECORDS}`: {reason}", disk.path());
            (chosen, StartError::NotYet(sentence))
        }
        Err(damage @ MetaLogError::BootstrapRecords { .. }) if !is_secured => {
            (Bootstrap::default(), damage.into())
        }
        Err(error) => return Err(error.into()),
    };
    if !milena_metalog::holds_records(disk).await? {
        return Err(problem);
    }

    // The file of a cluster that has run for years may name levels that are long gone, and is not
    // needed. If it is needed after all, low levels can be raised, but high ones not lowered.
    tracing::warn!(%problem, "the feature levels from formatting are ignored");
    chosen.levels = milena_metadata::lowest_levels();
    Ok(chosen)
}

fn chosen_by(records: Vec<MetadataRecord>) -> Bootstrap {
    let mut chosen = Bootstrap::default();
    for record in records {
        match record {
            MetadataRecord::FeatureLevel(level) => chosen
                .levels
                .push((level.name.to_string(), level.feature_level)),
            MetadataRecord::UserScramCredential(user) => chosen.credentials.push(user),
            other => tracing::warn!(
                record = other.name(),
                "an initial record from formatting is not supported and was ignored"
            ),
        }
    }

    if chosen.levels.is_empty() {
        chosen.levels = milena_metadata::initial_levels();
    }
    chosen
}

/// The channel to the active controller, for a node with other controllers; `own` is the controller
/// in this process.
pub(crate) fn channel(
    runtime: &Runtime,
    config: &ServerConfig,
    metalog: &MetaLog,
    own: Option<Arc<ControllerService>>,
    security: ClientSecurity,
) -> Channel {
    let channel = ChannelConfig {
        listener: controller_listener(config),
        client_id: format!("node-{}-to-controller", config.node_id),
        connect_timeout: config.quorum.request_timeout,
        request_timeout: config.request_timeout,
        registration_timeout: config.broker_session_timeout / 4,
        security,
    };
    Channel::new(runtime, channel, metalog.clone(), own)
}

/// Registers the controller in this process with the active controller.
pub(crate) fn register(
    runtime: &Runtime,
    own: &Arc<ControllerService>,
    member: &Member,
    channel: &Channel,
    config: &ServerConfig,
    advertised: &[Listener],
) {
    let listener = |listener: &Listener| {
        let endpoint = &listener.endpoint;
        (
            listener.name.clone(),
            endpoint.host.clone(),
            endpoint.port,
            listener.security.wire(),
        )
    };

    let registration = Registration {
        node_id: config.node_id,
        incarnation: runtime.entropy.uuid(),
        listeners: advertised.iter().map(listener).collect(),
    };
    milena_controller::register(
        runtime,
        own.clone(),
        channel.clone(),
        member.metalog.clone(),
        registration,
    );
}

/// The connection to the controller in the same process, for a single node.
pub(crate) struct OwnController {
    runtime: Runtime,
    own: Arc<ControllerService>,
    timeout: Duration,
}

impl OwnController {
    pub(crate) fn new(
        runtime: &Runtime,
        own: Arc<ControllerService>,
        config: &ServerConfig,
    ) -> OwnController {
        OwnController {
            runtime: runtime.clone(),
            own,
            timeout: config.request_timeout,
        }
    }
}

/// Waits for `answer` up to the request timeout, because a disk may hang forever. The request
/// itself is not cancelled.
async fn with_timeout<T, E>(
    runtime: Runtime,
    timeout: Duration,
    answer: impl Future<Output = Result<T, E>>,
) -> Result<T, NoController> {
    match runtime.timeout(timeout, answer).await {
        Ok(Ok(answered)) => Ok(answered),
        Ok(Err(_)) | Err(_) => Err(NoController),
    }
}

impl ControllerPort for OwnController {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        let own = self.own.clone();
        let runtime = self.runtime.clone();
        let timeout = self.timeout;
        Box::pin(async move { with_timeout(runtime, timeout, own.call(request, None)).await })
    }

    fn send_for(
        &self,
        request: Request,
        requester: Requester,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        let own = self.own.clone();
        let runtime = self.runtime.clone();
        let timeout = self.timeout;
        Box::pin(
            async move { with_timeout(runtime, timeout, own.call(request, Some(requester))).await },
        )
    }

    fn pass_on(
        &self,
        request: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<Reply, NoController>> {
        let own = self.own.clone();
        let runtime = self.runtime.clone();
        let timeout = self.timeout;
        Box::pin(async move { with_timeout(runtime, timeout, own.answer(request)).await })
    }
}

/// The connection to the active controller, wherever it is.
pub(crate) struct AnyController {
    channel: Channel,
    /// How long a heartbeat is repeated. After that, its content is out of date.
    heartbeat_timeout: Duration,
    timeout: Duration,
}

impl AnyController {
    pub(crate) fn new(channel: Channel, config: &ServerConfig) -> AnyController {
        AnyController {
            channel,
            heartbeat_timeout: config.broker_session_timeout / 2,
            timeout: config.request_timeout,
        }
    }
}

impl ControllerPort for AnyController {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        let channel = self.channel.clone();
        let (timeout, symptoms) = match &request {
            Request::Heartbeat(heartbeat) => (self.heartbeat_timeout, Symptoms::of(heartbeat)),
            _ => (self.timeout, None),
        };

        Box::pin(async move {
            let answered = if symptoms.is_some_and(|symptoms| symptoms.is_metadata_disk_sick) {
                channel.send_to_all(request, timeout).await
            } else {
                channel.send(request, None, timeout).await
            };
            answered.map_err(|_| NoController)
        })
    }

    fn send_for(
        &self,
        request: Request,
        requester: Requester,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        let channel = self.channel.clone();
        let timeout = self.timeout;
        Box::pin(async move {
            channel
                .send(request, Some(requester), timeout)
                .await
                .map_err(|_| NoController)
        })
    }

    fn until_lost(&self) -> BoxFuture<'static, ()> {
        Box::pin(self.channel.until_lost())
    }

    fn pass_on(
        &self,
        request: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<Reply, NoController>> {
        let channel = self.channel.clone();
        let timeout = self.timeout;
        Box::pin(async move {
            channel
                .forward(request, timeout)
                .await
                .map_err(|_| NoController)
        })
    }
}
