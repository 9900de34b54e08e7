//! The coordinators on this broker: one for each partition of `__consumer_offsets`,
//! `__transaction_state` and `__share_group_state` that it leads. They start and stop when new
//! metadata is applied, before it is published.

pub(crate) mod broker_connections;
pub(crate) mod end_offsets;
mod group_core;
pub(crate) mod group_rules;
pub(crate) mod marker_queue;
pub(crate) mod marker_sender;
pub(crate) mod marker_writer;
mod partition_log;
pub(crate) mod persister;
pub(crate) mod share_groups;
pub(crate) mod state_requests;
pub(crate) mod state_rules;
pub(crate) mod topic_coordinators;
pub(crate) mod transaction_requests;
pub(crate) mod transaction_rules;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::Compression;
use milena_coordinator::{Answer, Settings};
use milena_metrics::Counter;
use milena_runtime::{Runtime, Shared};
use milena_share::state::Request as StateRequest;
use milena_transaction::Request as TransactionRequest;
use milena_types::internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use milena_types::{TopicId, TopicName};

use crate::broker_config::BrokerConfig;
use crate::controller::auto_topic_creation::AutoTopicCreation;
use crate::controller::producer_ids::ProducerIds;
use crate::metadata_view::MetadataView;
use crate::recorder::Recorder;
use crate::snapshot::Snapshot;
use broker_connections::BrokerConnections;
use group_core::ClusterSource;
use group_rules::GroupRules;
use marker_sender::{MarkerConnections, MarkerSender};
use marker_writer::MarkerWriter;
use persister::Persister;
use state_rules::StateRules;
use topic_coordinators::{LeaderPartition, TopicCoordinators};
use transaction_requests::TransactionRequests;
use transaction_rules::TransactionRules;

/// The result of a request to a group coordinator.
pub(crate) type GroupAnswer = Answer<GroupRules>;

/// The result of a request to a transaction coordinator.
pub(crate) type TransactionAnswer = Answer<TransactionRules>;

/// How long the reply of a transaction coordinator waits until the records that it depends on are
/// committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The feature whose level decides how transactions end (KIP-890).
const TRANSACTION_VERSION: &str = "transaction.version";

/// All coordinators on this broker.
pub(crate) struct Coordinators {
    pub(crate) groups: Arc<TopicCoordinators<GroupRules>>,
    pub(crate) transactions: Arc<TopicCoordinators<TransactionRules>>,
    pub(crate) share_states: Arc<TopicCoordinators<StateRules>>,
    /// For the state of share partitions, wherever their coordinators are.
    pub(crate) persister: Persister,
    /// For markers of other brokers.
    pub(crate) marker_writer: MarkerWriter,
    /// For the transactions of produce requests.
    pub(crate) transaction_requests: TransactionRequests,
    /// For the lag of groups. Only a scrape opens them.
    pub(crate) lag_connections: Arc<BrokerConnections>,
    /// For the cuts of backups.
    pub(crate) hold_connections: BrokerConnections,
    /// The rebalances of all groups that this process has coordinated.
    pub(crate) rebalances: Counter,
    /// The level of the feature `transaction.version`.
    transaction_version: Shared<i16>,
}

/// What coordinators use.
pub(crate) struct CoordinatorServices<'a> {
    pub(crate) runtime: &'a Runtime,
    pub(crate) config: &'a Arc<BrokerConfig>,
    pub(crate) metadata: &'a MetadataView,
    pub(crate) producer_ids: &'a Arc<ProducerIds>,
    pub(crate) topic_creation: &'a AutoTopicCreation,
    pub(crate) recorder: &'a Recorder,
}

impl Coordinators {
    /// No coordinators yet.
    pub(crate) fn new(services: &CoordinatorServices<'_>) -> Coordinators {
        let CoordinatorServices {
            runtime,
            config,
            metadata,
            ..
        } = services;
        let node_id = config.server.node_id;
        let connections = |purpose| BrokerConnections::new(runtime, metadata, config, purpose);

        let share_states = Arc::new(TopicCoordinators::<StateRules>::new(services));
        let persister = Persister::new(services, &share_states);

        let rebalances = Counter::default();
        let groups = Arc::new(groups(services, &rebalances, &persister));
        let marker_writer = MarkerWriter::new(runtime, metadata, &groups);

        let marker_connections = MarkerConnections {
            regular: connections("markers"),
            retries: connections("markers-retried"),
        };
        let markers = MarkerSender::start(
            runtime,
            node_id,
            metadata,
            &marker_writer,
            marker_connections,
        );

        let transaction_version = runtime.shared(0);
        let transactions = Arc::new(transactions(services, &markers, &transaction_version));
        let transaction_requests = TransactionRequests {
            node_id,
            coordinators: transactions.clone(),
            connections: connections("transactions"),
        };

        Coordinators {
            groups,
            transactions,
            share_states,
            persister,
            marker_writer,
            transaction_requests,
            lag_connections: Arc::new(connections("lag")),
            hold_connections: connections("hold"),
            rebalances,
            transaction_version,
        }
    }

    /// Starts and stops coordinators as `next` says, and lets them delete the offsets of the
    /// `deleted` topics. Called before `next` is published, so that a client that finds its
    /// coordinator reaches it.
    pub(crate) async fn apply(&self, next: &Snapshot, deleted: &[(TopicName, TopicId)]) {
        self.set_transaction_version(next.image.feature(TRANSACTION_VERSION))
            .await;
        self.groups.apply(next).await;
        self.transactions.apply(next).await;
        self.share_states.apply(next).await;

        if !deleted.is_empty() {
            for coordinator in self.groups.all().await {
                coordinator.inform(milena_group::Request::TopicsDeleted(deleted.to_vec()));
            }

            let ids: BTreeSet<TopicId> = deleted.iter().map(|(_, id)| *id).collect();
            for coordinator in self.share_states.all().await {
                coordinator.inform(StateRequest::TopicsDeleted(ids.clone()));
            }
        }
    }

    async fn set_transaction_version(&self, level: i16) {
        let before = self
            .transaction_version
            .with(|known| std::mem::replace(known, level))
            .await;

        if before != level {
            for coordinator in self.transactions.all().await {
                coordinator.inform(TransactionRequest::TransactionVersion(level));
            }
        }
    }

    /// Refuses all waiting and later requests, because the broker is about to stop.
    pub(crate) async fn stop(&self) {
        self.groups.stop().await;
        self.transactions.stop().await;
        self.share_states.stop().await;
    }
}

fn groups(
    services: &CoordinatorServices<'_>,
    rebalances: &Counter,
    persister: &Persister,
) -> TopicCoordinators<GroupRules> {
    let CoordinatorServices {
        runtime,
        config,
        metadata,
        ..
    } = *services;
    let groups = config.server.groups;
    let rules = Arc::new(GroupRules::new(
        runtime,
        &groups,
        ClusterSource::new(config, metadata),
        rebalances.clone(),
        persister.clone(),
        services.recorder.clone(),
    ));

    TopicCoordinators {
        runtime: runtime.clone(),
        node_id: config.server.node_id,
        topic: CONSUMER_OFFSETS,
        settings: Settings {
            commit_timeout: groups.commit_timeout,
            compression: groups.compression,
        },
        load_buffer_bytes: groups.load_buffer_bytes,
        new_rules: Box::new(move |_| rules.clone()),
        running: runtime.shared(Default::default()),
    }
}

fn transactions(
    services: &CoordinatorServices<'_>,
    markers: &MarkerSender,
    level: &Shared<i16>,
) -> TopicCoordinators<TransactionRules> {
    let CoordinatorServices {
        runtime,
        config,
        producer_ids,
        ..
    } = *services;
    let transactions = config.server.transactions;
    let settings = milena_transaction::Settings {
        max_timeout: transactions.max_timeout,
        id_expiration: transactions.id_expiration,
        timeout_check_interval: transactions.timeout_check_interval,
        expiration_check_interval: transactions.expiration_check_interval,
        allows_two_phase_commit: transactions.allows_two_phase_commit,
        // This is a placeholder: `TransactionRules::new_core` sets the current level.
        transaction_version: 0,
    };

    let rules_runtime = runtime.clone();
    let markers = markers.clone();
    let level = level.clone();
    let producer_ids = producer_ids.clone();
    let recorder = services.recorder.clone();
    let new_rules = move |led: &LeaderPartition| {
        Arc::new(TransactionRules {
            settings,
            leader_epoch: led.leader_epoch,
            level: level.clone(),
            runtime: rules_runtime.clone(),
            markers: markers.clone(),
            producer_ids: producer_ids.clone(),
            recorder: recorder.clone(),
        })
    };

    TopicCoordinators {
        runtime: runtime.clone(),
        node_id: config.server.node_id,
        topic: TRANSACTION_STATE,
        settings: Settings {
            commit_timeout: COMMIT_TIMEOUT,
            compression: Compression::None,
        },
        load_buffer_bytes: transactions.load_buffer_bytes,
        new_rules: Box::new(new_rules),
        running: runtime.shared(Default::default()),
    }
}
