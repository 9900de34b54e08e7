//! Registration, heartbeats and controlled shutdown of this broker. Runs on the control lane and
//! must never wait for a data disk.

use std::sync::Arc;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_metadata::{
    REPORTS_LOG_ENDS, Reply, Request, SYNCS_BEFORE_ACK, Usage, Verdict, registered_features,
};
use milena_probe::{always, buggify, sometimes};
use milena_runtime::{Lane, Runtime, select};
use milena_types::{BrokerEpoch, DirectoryId, ErrorCode, Uuid};
use milena_wire::Str;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use milena_wire::messages::broker_registration_request::{
    BrokerRegistrationRequest, Feature, Listener,
};

use crate::broker_config::BrokerConfig;
use crate::controller::client::ControllerClient;
use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::placement::assignments::DirectoryReports;
use crate::registration::Registration;
use crate::sickness::SicknessWatch;
use crate::unconfirmed_replicas::UnconfirmedReplicas;
use crate::usage_reports::UsageReports;

/// The first wait after a request that no controller answered.
const RETRY: Duration = Duration::from_millis(20);
/// The longest wait, as it doubles each time.
const RETRY_MAX: Duration = Duration::from_millis(500);
/// The shortest time between two heartbeats, even if connections break.
const HEARTBEAT_INTERVAL_MIN: Duration = Duration::from_millis(50);
/// The time between two heartbeats of a fenced broker.
const FENCED_INTERVAL: Duration = Duration::from_millis(5);
/// When a heartbeat without an answer is repeated, unless the interval is longer. The controller
/// may have a shorter session than this broker's setting: 3 s in earlier releases.
const HEARTBEAT_PATIENCE: Duration = Duration::from_millis(750);

/// The state that a broker asks the controller for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum WantedState {
    /// Fenced, because it is not ready yet.
    Fenced,
    /// Active.
    Active,
    /// Stopped, once other brokers lead its partitions.
    Stopped,
}

/// Tells the controller about the state of this broker.
pub(crate) struct Lifecycle {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<BrokerConfig>,
    /// Identifies this process.
    pub(crate) incarnation: Uuid,
    /// The broker epoch of the previous process, if that ended with a controlled shutdown.
    pub(crate) previous_epoch: Option<BrokerEpoch>,
    pub(crate) controller: ControllerClient,
    pub(crate) directories: LogDirectories,
    pub(crate) metadata: MetadataView,
    pub(crate) registration: Registration,
    pub(crate) reports: Arc<DirectoryReports>,
    pub(crate) sickness: Arc<SicknessWatch>,
    pub(crate) unconfirmed: UnconfirmedReplicas,
    pub(crate) usage: UsageReports,
}

impl Lifecycle {
    /// Registers this broker. Fails with the reason if the controller rejects it for good.
    pub(crate) async fn register(&self) -> Result<(), String> {
        let request = self.registration_request();
        let timeout = self.config.server.broker_registration_timeout;
        let deadline = self.runtime.now().monotonic.after(timeout);

        let mut failures = 0;
        loop {
            self.check_directories().await?;

            let register = Request::RegisterBroker(request.clone());
            let result = self.controller.send(register).await;
            match result.map(|committed| committed.reply) {
                Ok(Reply::RegisterBroker(reply)) => {
                    match ErrorCode::from_wire(reply.error_code) {
                        // An epoch is an offset, so this controller has lost metadata. The node's
                        // own metadata log finds that too, and stops the node with the cure.
                        Some(ErrorCode::None)
                            if reply.broker_epoch <= self.registration.epoch().get() =>
                        {
                            tracing::warn!("the controller gave this broker no new epoch");
                        }
                        Some(ErrorCode::None) => {
                            always!(reply.broker_epoch >= 0, "a registered broker has an epoch");
                            self.registration.set_epoch(BrokerEpoch(reply.broker_epoch));
                            return Ok(());
                        }
                        // the session of an earlier process has not expired yet
                        Some(ErrorCode::DuplicateBrokerRegistration) => {
                            sometimes!(
                                "a registration waited for an earlier incarnation's session to end"
                            );
                            if self.runtime.now().monotonic >= deadline {
                                return Err(self.explain_duplicate(timeout));
                            }
                        }
                        Some(error) if error.is_retriable() => {}
                        other => return Err(self.explain_rejection(reply.error_code, other)),
                    }
                }
                Ok(_) => {
                    return Err(
                        "the controller answered a registration with something else".to_owned()
                    );
                }
                Err(_) => sometimes!("a registration found no controller"),
            }

            let backoff = exponential_backoff(RETRY, RETRY_MAX, failures);
            self.runtime.sleep(backoff).await;
            failures = failures.saturating_add(1);
        }
    }

    /// Fails if the node must stop because of its log directories.
    async fn check_directories(&self) -> Result<(), String> {
        if !self.directories.has_failed() {
            return Ok(());
        }
        sometimes!("the log directories failed before the broker could serve");
        Err(self.directories.failed().await)
    }

    /// Another process sends heartbeats with this node id.
    fn explain_duplicate(&self, timeout: Duration) -> String {
        format!(
            "another broker runs as node {} of cluster {}, and did so for {} s while this one \
             waited to register: stop it, or give this one its own node.id",
            self.config.server.node_id,
            self.config.cluster_id,
            timeout.as_secs()
        )
    }

    /// The response has only an error code; the active controller logs the message.
    fn explain_rejection(&self, code: i16, known: Option<ErrorCode>) -> String {
        let name = known.map_or("an unknown error", ErrorCode::name);
        let reason = match known {
            Some(ErrorCode::InvalidRegistration) => {
                "a log directory belongs to another broker, as in a copy of its data, or two \
                 listeners have the same name"
            }
            Some(ErrorCode::UnsupportedVersion) => {
                "the cluster uses a feature level that this release does not support"
            }
            Some(ErrorCode::InconsistentClusterId) => "the controller belongs to another cluster",
            _ => "see the log of the controller",
        };

        format!(
            "the controller rejected the registration of node {} of cluster {}: {reason}: {name} \
             ({code})",
            self.config.server.node_id, self.config.cluster_id
        )
    }

    fn registration_request(&self) -> BrokerRegistrationRequest {
        let config = &self.config;
        let listeners = config
            .advertised
            .iter()
            .map(|listener| Listener {
                name: Str::copy_from(&listener.name),
                host: Str::copy_from(&listener.endpoint.host),
                port: listener.endpoint.port,
                security_protocol: listener.security.wire(),
                ..Default::default()
            })
            .collect();

        // A broker that syncs every append says so with a feature of its own.
        let syncs_before_ack =
            (config.server.topic_defaults.flush_messages == 1).then_some((SYNCS_BEFORE_ACK, 0..=1));
        let features = registered_features()
            .chain(&syncs_before_ack)
            .chain(&[(REPORTS_LOG_ENDS, 0..=1)])
            .map(|(name, levels)| Feature {
                name: Str::from(*name),
                min_supported_version: *levels.start(),
                max_supported_version: *levels.end(),
                ..Default::default()
            })
            .collect();

        BrokerRegistrationRequest {
            broker_id: config.server.node_id.get(),
            cluster_id: Str::from(config.cluster_id.to_string()),
            incarnation_id: self.incarnation,
            listeners,
            features,
            rack: config.server.rack.as_deref().map(Str::copy_from),
            log_dirs: self.directories.online_ids(),
            previous_broker_epoch: self.previous_epoch.map_or(-1, BrokerEpoch::get),
            ..Default::default()
        }
    }

    /// Sends a heartbeat; `None` if there was no answer. A late answer may mean a dead connection, so
    /// further heartbeats keep the session alive. It may also mean a slow controller, which would
    /// answer none of those in time, so the first one is not given up.
    async fn heartbeat(&self, wanted: WantedState) -> Option<BrokerHeartbeatResponse> {
        let server = &self.config.server;
        let usual = HEARTBEAT_PATIENCE.max(server.broker_heartbeat_interval);
        let patience = (server.broker_session_timeout / 4).clamp(FENCED_INTERVAL, usual);
        let further = async {
            self.runtime.sleep(patience).await;
            loop {
                let next = self.send_heartbeat(wanted);
                if let Ok(answer) = self.runtime.timeout(patience, next).await {
                    return answer;
                }
            }
        };
        let answer = select! {
            answer = self.send_heartbeat(wanted) => answer?,
            answer = further => answer?,
        };

        if Usage::is_requested(&answer) {
            self.usage.prepare();
        }

        // A refusal has no verdict, and must not end a handover that may have taken place.
        if answer.error_code == ErrorCode::None.code() {
            let verdict = Verdict::of(&answer).unwrap_or_default();
            self.sickness.follow(verdict).await;
        }
        Some(answer)
    }

    async fn send_heartbeat(&self, wanted: WantedState) -> Option<BrokerHeartbeatResponse> {
        let offline_log_dirs = self.directories.failed_ids();
        sometimes!(
            "a node went on without a log directory that failed",
            !offline_log_dirs.is_empty() && !self.directories.has_failed()
        );

        let symptoms = self
            .sickness
            .symptoms()
            .await
            .map(|symptoms| symptoms.to_tags());
        let mut request = BrokerHeartbeatRequest {
            broker_id: self.registration.node_id.get(),
            broker_epoch: self.registration.epoch().get(),
            current_metadata_offset: self.metadata.offset().get(),
            want_fence: wanted == WantedState::Fenced,
            want_shut_down: wanted == WantedState::Stopped,
            offline_log_dirs,
            cordoned_log_dirs: self.cordoned(),
            unknown_tagged_fields: symptoms.unwrap_or_default(),
        };
        if let Some(usage) = self.usage.take() {
            usage.attach(&mut request);
        }
        self.unconfirmed
            .log_ends(&self.metadata.snapshot_now(), &self.registration)
            .attach(&mut request);

        let committed = self
            .controller
            .send(Request::Heartbeat(request))
            .await
            .ok()?;
        match committed.reply {
            Reply::Heartbeat(reply) => Some(reply),
            _ => None,
        }
    }

    /// The cordoned log directories (KIP-1066); `None` if the cluster does not support them, or the
    /// metadata is not known yet.
    fn cordoned(&self) -> Option<Vec<DirectoryId>> {
        let is_supported = self.metadata.snapshot_now().image.supports_cordoned_dirs();
        is_supported.then(|| self.directories.cordoned_ids())
    }

    /// Sends heartbeats until the controller unfences this broker, which then leads its partitions.
    /// Fails if the node must stop: without a log directory it would never be unfenced.
    pub(crate) async fn until_unfenced(&self) -> Result<(), String> {
        let mut wanted = WantedState::Fenced;
        loop {
            self.check_directories().await?;

            // The broker stays fenced until the controller knows of its lost logs. Otherwise it
            // might become leader with an empty log, and the other replicas would truncate theirs.
            if wanted == WantedState::Fenced && self.reports.report_lost_logs().await {
                let unopened = self.metadata.snapshot_now().unopened_logs();
                self.directories.mark_used(&unopened).await;
                wanted = WantedState::Active;
            }

            match self.heartbeat(wanted).await {
                Some(reply) if !reply.is_fenced && reply.error_code == ErrorCode::None.code() => {
                    return Ok(());
                }
                Some(reply) if reply.error_code == ErrorCode::StaleBrokerEpoch.code() => {
                    sometimes!("a broker was forgotten before it could serve");
                    self.register().await?;
                    wanted = WantedState::Fenced;
                }
                Some(_) => self.runtime.sleep(FENCED_INTERVAL).await,
                None => self.runtime.sleep(RETRY).await,
            }
        }
    }

    /// Sends heartbeats until the process ends, and registers again if the controller does not know
    /// this broker any more.
    pub(crate) fn start_heartbeats(self: &Arc<Lifecycle>) {
        let lifecycle = self.clone();
        self.runtime.spawn(Lane::Control, "heartbeats", async move {
            loop {
                lifecycle.until_next_heartbeat().await;

                // a lost heartbeat: the session can expire, and leaders change
                if buggify!("heartbeat: one is left out") {
                    continue;
                }

                let is_stopping = lifecycle.registration.is_stopping();
                let wanted = if is_stopping {
                    WantedState::Stopped
                } else {
                    WantedState::Active
                };
                let Some(reply) = lifecycle.heartbeat(wanted).await else {
                    continue;
                };

                if ErrorCode::from_wire(reply.error_code) == Some(ErrorCode::StaleBrokerEpoch) {
                    sometimes!("a broker that had been unregistered registered again");
                    if let Err(problem) = lifecycle.register().await {
                        lifecycle.directories.end(&problem);
                    }
                }
            }
        });
    }

    /// Waits for `broker.heartbeat.interval.ms`, or until the controller may have lost track of
    /// this broker or must learn of a cordon.
    async fn until_next_heartbeat(&self) {
        let interval = self.config.server.broker_heartbeat_interval;
        let shortest_wait = interval.min(HEARTBEAT_INTERVAL_MIN);
        let lost = self.controller.until_lost();
        self.runtime.sleep(shortest_wait).await;
        select! {
            () = self.runtime.sleep(interval - shortest_wait) => {}
            () = lost => sometimes!("a broker sent a heartbeat early"),
            () = self.directories.until_cordons_change() => {}
        }
    }

    /// Controlled shutdown: asks the controller to move leadership away, and waits for it, but not
    /// longer than `timeout`.
    pub(crate) async fn shut_down(&self, timeout: Duration) {
        let released = async {
            while let Some(reply) = self.heartbeat(WantedState::Stopped).await
                && !reply.should_shut_down
            {
                self.runtime.sleep(RETRY).await;
            }
        };

        if self.runtime.timeout(timeout, released).await.is_err() {
            tracing::warn!(
                "the controller did not move all leaders away in time; the broker stops anyway"
            );
        }
    }
}
