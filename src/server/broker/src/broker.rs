//! The broker: creates its parts, and starts and stops them in order. Only this file and the
//! handlers know all of them.

use std::sync::Arc;
use std::time::Duration;

use milena_config::Origin;
use milena_history::NodeMetrics;
use milena_metalog::MetaLog;
use milena_metrics::Report;
use milena_probe::sometimes;
use milena_rpc::{ConnectionInfo, Request};
use milena_runtime::sync::{Mutex, Notify};
use milena_runtime::{ObjectStore, OffLane, Padded, PerCore, Runtime, Shared};
use milena_security::acl::{Access, Authorizer, Caller};
use milena_wire::ApiKey;

use crate::batch_validation::Validators;
use crate::broker_config::BrokerConfig;
use crate::commit_gate::CommitGate;
use crate::controller::auto_topic_creation::AutoTopicCreation;
use crate::controller::client::ControllerClient;
use crate::controller::port::ControllerPort;
use crate::controller::producer_ids::ProducerIds;
use crate::coordinators::{CoordinatorServices, Coordinators};
use crate::fetch::purgatory::Purgatory;
use crate::fetch::sessions::FetchSessions;
use crate::lifecycle::Lifecycle;
use crate::listings::Listings;
use crate::log_directories::LogDirectories;
use crate::log_jobs::{LOGS_AT_ONCE, LogJobs};
use crate::maintenance::retention::{self, RetentionSchedule};
use crate::maintenance::{checkpoints, cleaner, producer_expiry, scrubber};
use crate::metadata_updates::{MetadataUpdates, Phase};
use crate::metadata_view::MetadataView;
use crate::metrics::{BrokerMetrics, Turns, UnreadRecords};
use crate::mirror_status::MirrorStatus;
use crate::partition::PartitionServices;
use crate::partition::counters::PartitionCounters;
use crate::partition::holds::Holds;
use crate::partition::producer_memory::ProducerMemory;
use crate::partition::report_queue::ReportQueue;
use crate::partition::settings::BrokerSettings;
use crate::placement::assignments::DirectoryReports;
use crate::placement::clean_shutdown;
use crate::placement::log_opening::LogOpening;
use crate::placement::log_removal::LogRemoval;
use crate::placement::replica_moves::{ReplicaMover, ReplicaMoves};
use crate::quotas::Quotas;
use crate::record_times::RecordTimes;
use crate::recorder::Recorder;
use crate::registration::Registration;
use crate::replication::fetcher::FetcherContext;
use crate::replication::fetchers::Fetchers;
use crate::replication::isr_changes::IsrChanges;
use crate::replication::leader_addresses::LeaderAddresses;
use crate::replication::working_fetchers::WorkingFetchers;
use crate::replication::{lag_checks, replica_repair};
use crate::replication_throttles::Throttles;
use crate::schema_validation::SchemaValidation;
use crate::share::{DeadLetterWriter, ShareServices, Shares, inherited_letters};
use crate::sickness::SicknessWatch;
use crate::snapshot::{Hosted, Snapshot};
use crate::telemetry::Telemetry;
use crate::tier::own_topics::METADATA_WRITER;
use crate::tier::reads::RemoteReads;
use crate::tier::{self, Tier, TierTasks};
use crate::topic_writer::TopicWriter;
use crate::unconfirmed_replicas::UnconfirmedReplicas;
use crate::usage_reports::UsageReports;

/// A start waits for up to so many deferred logs, so that a small node usually begins with all of
/// them open.
const FEW_LOGS: usize = 100;
/// How long it waits for them.
const START_OPENING_WAIT: Duration = Duration::from_millis(500);
/// How long a stop waits for deferred logs. It is clean only if all logs were open.
const STOP_OPENING_WAIT: Duration = Duration::from_secs(1);

/// A running broker.
pub struct Broker {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) metadata: MetadataView,
    /// The same, for waiting produces to hold. Each core has a reference count of its own.
    pub(crate) metadata_of_core: PerCore<Arc<Padded<MetadataView>>>,
    /// `None`: every client may do everything.
    authorizer: Option<Authorizer>,
    pub(crate) quotas: Quotas,
    pub(crate) registration: Registration,
    pub(crate) controller: ControllerClient,
    pub(crate) directories: LogDirectories,
    pub(crate) purgatory: Purgatory,
    pub(crate) fetch_sessions: FetchSessions,
    pub(crate) shares: Arc<Shares>,
    /// `None` if tiered storage is off.
    pub(crate) tier: Option<Tier>,
    pub(crate) remote_reads: RemoteReads,
    pub(crate) record_times: RecordTimes,
    /// Runs work that takes long, such as decompression, outside the lanes.
    pub(crate) off_lane: OffLane,
    pub(crate) listings: Listings,
    pub(crate) validators: Validators,
    pub(crate) schemas: Arc<SchemaValidation>,
    pub(crate) telemetry: Telemetry,
    pub(crate) producer_ids: Arc<ProducerIds>,
    pub(crate) auto_topic_creation: AutoTopicCreation,
    pub(crate) coordinators: Arc<Coordinators>,
    pub(crate) moves: Arc<ReplicaMoves>,
    pub(crate) recorder: Recorder,
    pub(crate) sickness: Arc<SicknessWatch>,
    /// `None` until the node has set it.
    pub(crate) node_metrics: Shared<Option<NodeMetrics>>,
    /// `None` until the node has set it.
    pub(crate) mirrors: Shared<Option<Arc<dyn MirrorStatus>>>,
    pub(crate) commit_gate: CommitGate,
    metrics: BrokerMetrics,
    lifecycle: Arc<Lifecycle>,
    updates: Arc<MetadataUpdates>,
}

impl Broker {
    /// Starts a broker over its log directories and a metadata log.
    /// Returns once the controller has unfenced it, so that it can serve; logs may still be opening.
    /// Fails with the reason if the controller rejects it for good, or if the log directories
    /// cannot be used any more.
    pub async fn start(
        runtime: &Runtime,
        config: BrokerConfig,
        directories: LogDirectories,
        controller: Arc<dyn ControllerPort>,
        metalog: &MetaLog,
    ) -> Result<Arc<Broker>, String> {
        let store = match &config.server.tiering {
            Some(tiering) => Some(tier::open_store(runtime, tiering)?),
            None => None,
        };
        let broker = Broker::create(runtime, config, directories, controller, metalog, store).await;

        // Registration comes first: a broker that is rejected must not have changed a log, nor
        // fetched with the id of another broker.
        broker.lifecycle.register().await?;
        broker.updates.start(metalog);
        broker.lifecycle.until_unfenced().await?;
        broker.start_tasks();

        // the first client must find this broker in the metadata
        let id = broker.registration.node_id;
        let is_listed = broker
            .metadata
            .until(|snapshot| snapshot.image.is_active(id));
        let _ = runtime
            .timeout(broker.config.server.broker_session_timeout, is_listed)
            .await;

        broker.warn_of_overridden_minimum();

        if broker.snapshot().await.opening.len() <= FEW_LOGS {
            let all_open = broker.metadata.until_all_open();
            let _ = runtime.timeout(START_OPENING_WAIT, all_open).await;
        }

        Ok(Arc::new(broker))
    }

    /// The first controller stores its `min.insync.replicas` for the cluster, which then hides
    /// whatever an operator puts into the files.
    fn warn_of_overridden_minimum(&self) {
        const KEY: &str = "min.insync.replicas";

        let server = &self.config.server;
        let own = server.topic_defaults.min_insync_replicas.to_string();
        let snapshot = self.metadata.snapshot_now();
        if server.settings.origin(KEY) != Origin::Default
            && let Some(stored) = snapshot.image.cluster_overrides().get(KEY)
            && stored.trim() != own
        {
            tracing::warn!(
                "{KEY}={own} has no effect, as the cluster has stored the value {stored}: change \
                 that with `milena cluster alter --set {KEY}={own}`"
            );
        }
    }

    /// Creates all parts.
    async fn create(
        runtime: &Runtime,
        config: BrokerConfig,
        directories: LogDirectories,
        controller: Arc<dyn ControllerPort>,
        metalog: &MetaLog,
        store: Option<Arc<dyn ObjectStore>>,
    ) -> Broker {
        let previous_epoch = clean_shutdown::take_all(&directories).await;
        let incarnation = runtime.entropy.uuid();
        let config = Arc::new(config);
        let metadata = MetadataView::new(runtime, &config.server.settings);
        let registration = Registration::new(runtime, config.server.node_id);
        let controller = ControllerClient::new(runtime, controller, &metadata);
        let off_lane = OffLane::new(runtime);
        let recorder = Recorder::new(runtime, config.server.node_id);
        let tier = store.map(|store| Tier::new(runtime, &metadata, &config, store));
        let remote_reads =
            RemoteReads::new(runtime, &config.server, tier.as_ref(), &metadata, &off_lane);

        let services = PartitionServices {
            node_id: config.server.node_id,
            purgatory: Purgatory::start(runtime),
            isr_changes: ReportQueue::new(runtime),
            directory_reports: ReportQueue::new(runtime),
            throttles: Throttles::new(runtime),
            cache_memory: Default::default(),
            producer_memory: ProducerMemory::new(runtime, config.server.producer_entries_max),
            counters: Arc::new(PartitionCounters::new(runtime)),
            holds: Arc::new(Holds::new(runtime)),
        };

        let reports = Arc::new(DirectoryReports {
            runtime: runtime.clone(),
            queue: services.directory_reports.clone(),
            metadata: metadata.clone(),
            controller: controller.clone(),
            registration: registration.clone(),
            directories: directories.clone(),
        });

        let sickness = Arc::new(SicknessWatch::new(
            runtime,
            &config,
            &directories,
            &metadata,
            &recorder,
            &services.holds,
        ));
        let lifecycle = Lifecycle {
            runtime: runtime.clone(),
            config: config.clone(),
            incarnation,
            previous_epoch,
            controller: controller.clone(),
            directories: directories.clone(),
            metadata: metadata.clone(),
            registration: registration.clone(),
            reports: reports.clone(),
            sickness: sickness.clone(),
            unconfirmed: UnconfirmedReplicas::new(runtime),
            usage: UsageReports::new(runtime, &directories, &metadata),
        };

        let producer_ids = Arc::new(ProducerIds::new(&controller, &registration));
        let auto_topic_creation = AutoTopicCreation::new(runtime, &controller, &config.server);
        let coordinators = Arc::new(Coordinators::new(&CoordinatorServices {
            runtime,
            config: &config,
            metadata: &metadata,
            producer_ids: &producer_ids,
            topic_creation: &auto_topic_creation,
            recorder: &recorder,
        }));

        let schemas = SchemaValidation::new(runtime, &metadata, &config, &off_lane);
        let share_services = ShareServices {
            runtime,
            metadata: &metadata,
            off_lane: &off_lane,
            remote_reads: &remote_reads,
            persister: &coordinators.persister,
            dead_letters: DeadLetterWriter {
                producer: TopicWriter::new(
                    runtime,
                    &metadata,
                    &config,
                    &off_lane,
                    &schemas,
                    "dead-letters",
                ),
                topic_creation: auto_topic_creation.clone(),
                authorizer: Authorizer::from_config(&config.server.security),
            },
        };
        let shares = Shares::new(share_services, config.server.share.max_sessions);

        let logs = LogRemoval {
            directories: directories.clone(),
            delay_ms: config.server.topic_defaults.file_delete_delay_ms,
            entropy: runtime.entropy.clone(),
        };

        let fetchers = Fetchers::new(FetcherContext {
            runtime: runtime.clone(),
            config: config.clone(),
            metadata: metadata.clone(),
            registration: registration.clone(),
            directories: directories.clone(),
            throttle: services.throttles.follower.clone(),
            unreachable: runtime.shared(Default::default()),
            addresses: LeaderAddresses::new(runtime),
            working: WorkingFetchers::new(runtime),
            peers: sickness.peers.clone(),
            tier: tier.clone(),
            recorder: recorder.clone(),
        });

        let opening = LogOpening {
            runtime: runtime.clone(),
            directories: directories.clone(),
            removal: logs,
            services: services.clone(),
            recorder: recorder.clone(),
            settings: BrokerSettings::new(runtime, &config.server, &metadata.snapshot_now().config),
        };

        let moves = Arc::new(ReplicaMoves::new(runtime, &directories));
        let updates = MetadataUpdates {
            runtime: runtime.clone(),
            config: config.clone(),
            directories: directories.clone(),
            metadata: metadata.clone(),
            registration: registration.clone(),
            throttles: services.throttles.clone(),
            opening: Arc::new(opening),
            fetchers,
            moves: moves.clone(),
            reports,
            coordinators: coordinators.clone(),
            phase: Mutex::new(Phase::Running),
            open_failed: Notify::new(),
        };

        let record_times = RecordTimes::new(runtime, &off_lane, &remote_reads);
        let metrics = BrokerMetrics {
            runtime: runtime.clone(),
            config: config.clone(),
            metadata: metadata.clone(),
            metalog: metalog.clone(),
            directories: directories.clone(),
            coordinators: coordinators.clone(),
            services: services.clone(),
            turns: Turns::new(runtime),
            unread_records: UnreadRecords::new(runtime, record_times.clone()),
        };

        Broker {
            runtime: runtime.clone(),
            authorizer: Authorizer::from_config(&config.server.security),
            metadata_of_core: PerCore::new(runtime, || Arc::new(Padded(metadata.clone()))),
            quotas: Quotas::new(runtime, &metadata, &config.server),
            purgatory: services.purgatory.clone(),
            fetch_sessions: FetchSessions::new(runtime, config.server.fetch_session_slots),
            shares,
            tier,
            remote_reads,
            validators: Validators::new(runtime, &off_lane),
            schemas,
            telemetry: Telemetry::new(runtime, config.server.telemetry, &metadata, &off_lane),
            record_times,
            off_lane,
            producer_ids,
            auto_topic_creation,
            moves,
            recorder,
            sickness,
            node_metrics: runtime.shared(None),
            mirrors: runtime.shared(None),
            listings: Listings::new(runtime),
            commit_gate: CommitGate::new(runtime),
            metrics,
            lifecycle: Arc::new(lifecycle),
            updates: Arc::new(updates),
            coordinators,
            config,
            metadata,
            registration,
            controller,
            directories,
        }
    }

    /// Starts the tasks that run until the process ends.
    fn start_tasks(&self) {
        let Broker {
            runtime,
            metadata,
            registration,
            directories,
            ..
        } = self;

        let server = &self.config.server;
        let reports = &self.lifecycle.reports;

        let isr_changes = IsrChanges {
            runtime: runtime.clone(),
            queue: self.updates.opening.services.isr_changes.clone(),
            metadata: metadata.clone(),
            controller: self.controller.clone(),
            registration: registration.clone(),
        };

        let mover = ReplicaMover {
            runtime: runtime.clone(),
            moves: self.moves.clone(),
            directories: directories.clone(),
            metadata: metadata.clone(),
            registration: registration.clone(),
            removal: self.updates.opening.removal.clone(),
        };

        let retention = RetentionSchedule {
            initial_delay: server.initial_task_delay,
            interval: server.retention_check_interval,
        };

        self.lifecycle.start_heartbeats();
        self.sickness.start(registration);
        checkpoints::start(
            runtime,
            directories,
            metadata,
            self.config.checkpoint_interval,
        );
        isr_changes.start();
        reports.start();
        lag_checks::start(runtime, metadata, server.replication.lag_time_max);
        producer_expiry::start(
            runtime,
            directories,
            metadata,
            &self.updates.opening.services.counters.traffic,
            &self.recorder,
            server.producer_expiry_interval,
        );
        mover.start();
        inherited_letters::start(&self.shares, server.node_id);
        retention::start_retention(runtime, directories, metadata, retention);
        retention::start_trash(runtime, directories);
        cleaner::start(runtime, directories, metadata, registration);
        scrubber::start(
            runtime,
            directories,
            metadata,
            registration,
            reports,
            server.scrubber,
        );
        replica_repair::start_checks(runtime, metadata, registration, reports);
        retention::start_reserves(runtime, directories);
        self.start_tiering();
    }

    fn start_tiering(&self) {
        let Broker {
            runtime,
            metadata,
            config,
            ..
        } = self;
        let (Some(tier), Some(tiering)) = (&self.tier, &config.server.tiering) else {
            return;
        };

        let writer = TopicWriter::new(
            runtime,
            metadata,
            config,
            &self.off_lane,
            &self.schemas,
            METADATA_WRITER,
        );
        let node_id = config.server.node_id;
        let topic_creation = &self.auto_topic_creation;
        TierTasks::new(
            runtime,
            metadata,
            node_id,
            tiering,
            tier,
            writer,
            topic_creation,
        )
        .start();
    }

    /// Prepares for a stop: waiting fetches and group members are answered, and heartbeats do not
    /// ask to stay active.
    pub async fn prepare_to_stop(&self) {
        self.registration.stop().await;
        self.coordinators.stop().await;
        self.purgatory.expire_fetches().await;
    }

    /// The controlled shutdown: waits for a while until other brokers lead its partitions.
    pub async fn hand_over(&self) {
        if self.config.server.controlled_shutdown {
            self.lifecycle
                .shut_down(self.config.shutdown_patience)
                .await;
        }
    }

    /// Whether it stays a leader although it is sick, because no follower gets its records.
    pub fn keeps_lone_records(&self) -> bool {
        self.sickness.keeps_lone_records()
    }

    /// Stops the broker after [`Broker::hand_over`], and syncs everything. The listeners must have
    /// stopped already. Fails with what could not be synced.
    /// `close_metadata_log` is awaited after the logs of the partitions are closed.
    pub async fn stop(
        self: Arc<Broker>,
        close_metadata_log: impl Future<Output = Result<(), String>>,
    ) -> Result<(), String> {
        let all_open = self.metadata.until_all_open();
        let waited = self.runtime.timeout(STOP_OPENING_WAIT, all_open).await;
        sometimes!(
            "a broker stopped before all logs were open",
            waited.is_err()
        );

        // Logs that are being created are published first, so that they are closed too, and
        // nothing changes after the clean shutdown.
        self.updates.close().await;
        checkpoints::note_high_watermarks(&self.directories, &self.metadata).await;
        let closed = self.close_all().await;

        // the clean-shutdown file covers the metadata log too
        let metadata_log = close_metadata_log.await;
        if self.directories.has_failed() {
            return Err(self.directories.failed().await);
        }

        closed.and(metadata_log)?;

        // a log that was never opened was not synced by this process, so the next start must read
        // it (KAFKA-15375); the same holds for one that has broken an invariant
        let node_id = self.config.server.node_id;
        if !self.snapshot().await.holds_all_of(node_id) {
            tracing::warn!("a log is not open, so the next start will check all logs");
            return Ok(());
        }

        clean_shutdown::write_all(&self.directories, self.registration.epoch()).await
    }

    /// Closes all partitions, several at the same time, and returns the first error.
    async fn close_all(&self) -> Result<(), String> {
        let jobs = LogJobs::new(&self.runtime, "close-log", LOGS_AT_ONCE);
        for hosted in self.snapshot().await.hosted.values() {
            let Hosted::Online(partition) = hosted.clone() else {
                continue;
            };

            // the failure was reported when it happened, and the next start recovers the log
            if partition.directory().has_failed() && !partition.directory().role().metadata {
                continue;
            }

            let close = async move { partition.close().await.map_err(|error| error.to_string()) };
            jobs.start(close).await;
        }

        jobs.finish().await.into_iter().collect()
    }

    /// Whether no log on this node is being opened, deleted, or moved to another log directory.
    pub fn is_settled(&self) -> bool {
        self.moves.is_idle() && self.metadata.log_queue().with_now(|queue| queue.is_empty())
    }

    /// Adds the broker's metrics to a scrape. Returns within a few seconds even if a disk or
    /// another broker hangs; their series are then left out.
    pub async fn report_metrics(&self, report: &mut Report) {
        self.quotas.report_metrics(report);
        self.fetch_sessions.report_metrics(report);
        self.shares.report_metrics(report);
        self.auto_topic_creation.report_metrics(report);
        self.telemetry.report_metrics(report);
        self.recorder.report_metrics(report);
        self.sickness.report_metrics(report);
        self.remote_reads.report_metrics(report);
        if let Some(mirrors) = self.mirrors.with(|slot| slot.clone()).await {
            mirrors.report_metrics(&self.snapshot_now(), report);
        }
        if let Some(tier) = &self.tier {
            tier.report_metrics(report);
        }

        let (jobs, jobs_max) = self.off_lane.slots_in_use();
        report.add_limit("decompression.jobs", jobs, jobs_max);

        self.metrics.report(report).await;
    }

    /// Lets clients ask this broker for some of the metrics that `collect` returns.
    pub fn offer_node_metrics(&self, collect: NodeMetrics) {
        self.node_metrics.with_now(|slot| *slot = Some(collect));
    }

    /// Lets clients and scrapes ask this broker about its mirrors.
    pub fn offer_mirrors(&self, status: Arc<dyn MirrorStatus>) {
        self.mirrors.with_now(|slot| *slot = Some(status));
    }

    /// The newest published metadata.
    pub async fn snapshot(&self) -> Arc<Snapshot> {
        self.metadata.snapshot().await
    }

    /// As [`Broker::snapshot`], for callers that cannot await.
    pub fn snapshot_now(&self) -> Arc<Snapshot> {
        self.metadata.snapshot_now()
    }

    /// Waits until a snapshot is published that meets `condition`.
    pub async fn until(&self, condition: impl FnMut(&Snapshot) -> bool) {
        self.metadata.until(condition).await;
    }

    /// What `request` may do under the newest published ACLs.
    pub(crate) fn access(&self, request: &Request) -> Access {
        self.connection_access(&request.connection, request.key)
    }

    /// What the client of `connection` may do in a request of `api`.
    pub(crate) fn connection_access(&self, connection: &ConnectionInfo, api: ApiKey) -> Access {
        let Some(authorizer) = &self.authorizer else {
            return Access::OPEN;
        };

        let caller = Caller {
            principal: connection.identity.principal.clone(),
            address: connection.peer.ip(),
            api,
        };
        Access::new(
            authorizer,
            self.snapshot_now().image.acls(),
            caller,
            self.runtime.clock.now(),
        )
    }

    /// Waits until the node must stop, and returns the reason. The failure of one of several log
    /// directories is not one.
    pub async fn failed(&self) -> String {
        self.directories.failed().await
    }
}
