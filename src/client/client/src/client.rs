//! The client: connections, cluster metadata and retries. Each call decides itself whether it is
//! safe to repeat.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_types::{ErrorCode, Instant, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_wire::messages::metadata_response::MetadataResponse;

use crate::connection::backoff::backoff;
use crate::connection::known_coordinators::Coordinators;
use crate::connection::pool::{Pool, Purpose};
use crate::connection::preferred_replica::PreferredReplicas;
use crate::connection::staggered::first_to_succeed;
use crate::metadata::Leader;
use crate::{ClientConfig, ClientError, Cluster, HostPort, Security};

/// The topics for which a Metadata response has an error.
type TopicErrors = BTreeMap<TopicName, ErrorCode>;

/// When a broker has not answered for this long, another one is tried in parallel. The operating
/// system accepts connections even for a frozen process.
const CONNECT_STAGGER: Duration = Duration::from_secs(1);
/// For how many questions the last broker is remembered. When there are more, all are forgotten.
const QUESTIONS_MAX: usize = 10_000;

/// A client of one cluster. Clones share connections and metadata.
#[derive(Clone)]
pub struct Client {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<ClientConfig>,
    bootstrap: Arc<[HostPort]>,
    pool: Pool,
    known: Shared<Known>,
    pub(crate) coordinators: Shared<Coordinators>,
}

/// What a client has learned about its cluster.
#[derive(Default)]
struct Known {
    cluster: Cluster,
    /// When the metadata of each topic was last received.
    fetched: BTreeMap<TopicName, Instant>,
    /// The topics whose metadata an error has shown to be outdated.
    stale: BTreeSet<TopicName>,
    /// For each topic, the leaders that have failed a write since its metadata was read.
    doubted_leaders: BTreeMap<TopicName, BTreeSet<NodeId>>,
    preferred_replica: PreferredReplicas,
    /// The bootstrap server whose turn is next, by position.
    next_bootstrap: usize,
    /// The broker that got each question the last time.
    last_broker: BTreeMap<Question, HostPort>,
}

/// Something that any broker can answer, and that is asked again if the answer was of no use.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Question {
    /// The metadata of some topics, of which this is the first.
    Metadata(Option<TopicName>),
    GroupCoordinator,
    TransactionCoordinator,
    ProducerId,
}

impl Known {
    /// The position of the bootstrap server, among `count`, that is asked first now.
    fn next_turn(&mut self, count: usize) -> usize {
        let turn = self.next_bootstrap % count.max(1);
        self.next_bootstrap = turn + 1;
        turn
    }

    fn broker_addresses(&self) -> Vec<HostPort> {
        self.cluster.brokers.values().cloned().collect()
    }

    /// Whether the metadata of `topic` was never received, or has reached `max_age`.
    fn is_expired(&self, topic: &TopicName, now: Instant, max_age: Duration) -> bool {
        self.fetched
            .get(topic)
            .is_none_or(|fetched| now.since(*fetched) >= max_age)
    }

    /// Whether an error has shown that `leader` may no longer lead its partitions of `topic`.
    fn doubts(&self, topic: &TopicName, leader: NodeId) -> bool {
        let doubted = self.doubted_leaders.get(topic);
        self.stale.contains(topic) || doubted.is_some_and(|leaders| leaders.contains(&leader))
    }

    fn needs_metadata(&self, topic: &TopicName, now: Instant, max_age: Duration) -> bool {
        self.stale.contains(topic) || self.is_expired(topic, now, max_age)
    }
}

impl Client {
    /// Creates a client for the cluster of the `bootstrap` servers. It connects on first use.
    pub fn new(runtime: &Runtime, bootstrap: Vec<HostPort>, config: ClientConfig) -> Client {
        Client::with_security(runtime, bootstrap, config, Security::default())
    }

    /// Like [`Client::new`], with TLS or a login. If a broker refuses the login, or a certificate
    /// is not trusted, calls fail at once: see [`ClientError::is_denied`].
    pub fn with_security(
        runtime: &Runtime,
        bootstrap: Vec<HostPort>,
        config: ClientConfig,
        security: Security,
    ) -> Client {
        let config = Arc::new(config);
        Client {
            runtime: runtime.clone(),
            bootstrap: bootstrap.into(),
            pool: Pool::new(runtime, config.clone(), security),
            known: runtime.shared(Known::default()),
            coordinators: runtime.shared(Coordinators::default()),
            config,
        }
    }

    /// A client of the same cluster with the same settings, but with its own connections. Its
    /// requests do not wait behind those of this client.
    pub fn with_own_connections(&self) -> Client {
        self.with_other_security(self.pool.security.clone())
    }

    /// Like [`Client::with_own_connections`], with another login or other TLS settings.
    pub fn with_other_security(&self, security: Security) -> Client {
        Client::with_security(
            &self.runtime,
            self.bootstrap.to_vec(),
            (*self.config).clone(),
            security,
        )
    }

    /// Opens a connection that no other call uses. The client's security replaces that of `config`.
    pub async fn connect(
        &self,
        address: &HostPort,
        config: RpcConfig,
    ) -> Result<RpcClient, ClientError> {
        let security = &self.pool.security;
        Ok(security.connect(&self.runtime, address, config).await?)
    }

    /// The runtime that it uses.
    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    /// A connection to broker `node`.
    pub async fn connection(&self, node: NodeId) -> Result<RpcClient, ClientError> {
        self.connection_for(node, Purpose::General).await
    }

    /// A connection to broker `node` for `purpose`.
    pub(crate) async fn connection_for(
        &self,
        node: NodeId,
        purpose: Purpose,
    ) -> Result<RpcClient, ClientError> {
        let address = self
            .known
            .with(|known| known.cluster.brokers.get(&node).cloned())
            .await;
        let Some(address) = address else {
            let code = ErrorCode::LeaderNotAvailable.code();
            return Err(ClientError::api(format!("finding broker {node}"), code));
        };

        Ok(self.pool.get(&address, purpose).await?)
    }

    /// A connection to the broker at `address` for `purpose`.
    pub(crate) async fn connection_to(
        &self,
        address: &HostPort,
        purpose: Purpose,
    ) -> Result<RpcClient, ClientError> {
        Ok(self.pool.get(address, purpose).await?)
    }

    /// A connection to any broker: a random known one first, then the other known ones and the
    /// bootstrap servers. An existing connection is not preferred, because that broker may be
    /// disconnected from the cluster and have old metadata. For the same reason, the bootstrap
    /// servers take turns until brokers are known.
    pub async fn any_connection(&self) -> Result<RpcClient, ClientError> {
        let (_, connection) = self.reach_any(None).await?;
        Ok(connection)
    }

    /// Like [`Client::any_connection`], but the broker that got this `question` the last time comes
    /// last. Each answer of a broker with old metadata can cost a request timeout.
    pub(crate) fn connection_to_ask(
        &self,
        question: Question,
    ) -> BoxFuture<'_, Result<RpcClient, ClientError>> {
        Box::pin(async move {
            let last = self
                .known
                .with(|known| known.last_broker.get(&question).cloned())
                .await;
            let (address, connection) = self.reach_any(last).await?;

            self.known
                .with(|known| {
                    if known.last_broker.len() >= QUESTIONS_MAX {
                        known.last_broker.clear();
                    }
                    known.last_broker.insert(question, address);
                })
                .await;
            Ok(connection)
        })
    }

    /// Connects to the first broker that answers. `avoided` is tried after the other known brokers.
    fn reach_any(
        &self,
        avoided: Option<HostPort>,
    ) -> BoxFuture<'_, Result<(HostPort, RpcClient), ClientError>> {
        Box::pin(async move {
            let brokers = self.known.with(|known| known.broker_addresses()).await;
            let mut candidates = brokers;
            let mut last_choice = Vec::new();
            if candidates.len() > 1 {
                last_choice
                    .extend(candidates.extract_if(.., |address| avoided.as_ref() == Some(address)));
            }

            // Start at a random known broker, or else at the bootstrap server whose turn it is.
            let first = if candidates.is_empty() {
                candidates.extend_from_slice(&self.bootstrap);
                self.known
                    .with(|known| known.next_turn(candidates.len()))
                    .await
            } else {
                self.runtime.random_below(candidates.len() as u64) as usize
            };
            candidates.rotate_left(first);

            for address in last_choice.iter().chain(self.bootstrap.iter()) {
                if !candidates.contains(address) {
                    candidates.push(address.clone());
                }
            }

            // A refused login ends the search like a success, because other brokers have the same
            // users. So it is the inner error, and a failure to connect is the outer one.
            let mut attempts: Vec<BoxFuture<'_, Result<_, RpcError>>> = Vec::new();
            for address in &candidates {
                attempts.push(Box::pin(async move {
                    match self.pool.get(address, Purpose::General).await {
                        Ok(connection) => Ok(Ok((address.clone(), connection))),
                        Err(error) if error.is_authentication() => Ok(Err(error)),
                        Err(error) => Err(error),
                    }
                }));
            }

            let last = match first_to_succeed(&self.runtime, attempts, CONNECT_STAGGER).await {
                Some(Ok(decided)) => return Ok(decided?),
                Some(Err(error)) => error.to_string(),
                None => "no bootstrap address was given".to_owned(),
            };
            let tried: Vec<String> = candidates.iter().map(HostPort::to_string).collect();
            Err(ClientError::NoBroker {
                tried: tried.join(", "),
                last,
            })
        })
    }

    /// Requests metadata of `topics` (`None`: all) once from any broker and stores it. With
    /// `create`, the broker may create missing topics.
    pub(crate) fn ask_metadata<'a>(
        &'a self,
        topics: Option<&'a [TopicName]>,
        create: bool,
    ) -> BoxFuture<'a, Result<(MetadataResponse, TopicErrors), ClientError>> {
        Box::pin(async move {
            let first_topic = topics.and_then(|topics| topics.first()).cloned();
            let connection = self
                .connection_to_ask(Question::Metadata(first_topic))
                .await?;

            let named = |name: &TopicName| MetadataRequestTopic {
                name: Some(Str::from(name)),
                ..Default::default()
            };
            let request = MetadataRequest {
                topics: topics.map(|topics| topics.iter().map(named).collect()),
                allow_auto_topic_creation: create,
                ..MetadataRequest::default()
            };

            let reply = connection.call(&request).await?;
            if reply.error_code == ErrorCode::RebootstrapRequired.code() {
                self.rebootstrap().await;
            }
            if reply.error_code != 0 {
                return Err(ClientError::api("asking for metadata", reply.error_code));
            }

            let now = self.runtime.clock.now();
            let errors = self
                .known
                .with(|known| {
                    let errors = known.cluster.learn(&reply);

                    // A broker with old metadata may not know a new topic, so the next use asks again.
                    for topic in errors.keys() {
                        known.fetched.remove(topic);
                    }

                    // The reply has refreshed the requested topics, or all of them if none were named.
                    for topic in known.cluster.topics.keys() {
                        if topics.is_none_or(|requested| requested.contains(topic)) {
                            known.fetched.insert(topic.clone(), now);
                            known.stale.remove(topic);
                            known.doubted_leaders.remove(topic);
                        }
                    }

                    errors
                })
                .await;

            let mut keep = self.known.with(|known| known.broker_addresses()).await;
            keep.extend_from_slice(&self.bootstrap);
            self.pool.keep(&keep).await;

            Ok((reply, errors))
        })
    }

    /// Forgets all brokers, so that the next request goes to a bootstrap server (KIP-1102). A proxy
    /// asks for this when the addresses that it has handed out no longer lead to the right brokers.
    async fn rebootstrap(&self) {
        self.known
            .with(|known| {
                known.cluster.brokers.clear();
                known.fetched.clear();
            })
            .await;
        self.coordinators
            .with(|coordinators| *coordinators = Coordinators::default())
            .await;
        self.pool.keep(&[]).await;
    }

    /// The current cluster metadata.
    pub async fn cluster(&self) -> Cluster {
        self.known.with(|known| known.cluster.clone()).await
    }

    /// Marks the metadata of `topic` as outdated. It is requested again before its next use.
    pub(crate) async fn mark_stale(&self, topic: &TopicName) {
        self.known
            .with(|known| known.stale.insert(topic.clone()))
            .await;
    }

    /// Makes the partitions of `topic` that `leader` has wait for new metadata. The others go on:
    /// a request for metadata can take seconds, just when a broker is in trouble.
    pub(crate) async fn doubt_leader(&self, topic: &TopicName, leader: NodeId) {
        self.known
            .with(|known| {
                let doubted = known.doubted_leaders.entry(topic.clone()).or_default();
                doubted.insert(leader);
            })
            .await;
    }

    /// Whether the metadata of `topic` must be requested (again).
    pub(crate) async fn needs_metadata(&self, topic: &TopicName) -> bool {
        let now = self.runtime.clock.now();
        let max_age = self.config.metadata_max_age;
        self.known
            .with(|known| known.needs_metadata(topic, now, max_age))
            .await
    }

    /// The leader of `partition` according to the current metadata.
    pub(crate) async fn known_leader(
        &self,
        partition: &TopicPartition,
    ) -> Result<Leader, ClientError> {
        self.known
            .with(|known| known.cluster.leader(partition))
            .await
    }

    /// The replica to read `partition` from, and whether it may redirect this client to another
    /// one.
    pub(crate) async fn source(
        &self,
        partition: &TopicPartition,
        leader: NodeId,
    ) -> (NodeId, bool) {
        let now = self.runtime.clock.now();
        self.known
            .with(|known| known.preferred_replica.source(partition, leader, now))
            .await
    }

    /// The leader redirected reads of `partition` to `follower`.
    pub(crate) async fn set_read_replica(&self, partition: &TopicPartition, follower: NodeId) {
        let until = self.runtime.clock.now().after(self.config.metadata_max_age);
        self.known
            .with(|known| {
                known
                    .preferred_replica
                    .set_follower(partition, follower, until)
            })
            .await;
    }

    /// A fetch failed. Returns whether it went to a follower; if so, the next fetches go to the
    /// leader.
    pub(crate) async fn read_from_leader(&self, partition: &TopicPartition) -> bool {
        let now = self.runtime.clock.now();
        self.known
            .with(|known| known.preferred_replica.failed(partition, now))
            .await
    }

    /// The partitions of `topic` according to the current metadata, and whether each has a leader.
    pub(crate) async fn partitions(&self, topic: &TopicName) -> Vec<(PartitionIndex, bool)> {
        self.known
            .with(|known| {
                let topic = known.cluster.topics.get(topic);
                let partitions = topic.iter().flat_map(|topic| &topic.partitions);
                partitions
                    .map(|(index, info)| (*index, info.leader.get() >= 0))
                    .collect()
            })
            .await
    }

    /// Whether the current metadata has the topic of `partition`, but not the partition itself.
    pub(crate) fn lacks_partition(&self, partition: &TopicPartition) -> bool {
        self.known.with_now(|known| {
            let topic = known.cluster.topics.get(&partition.topic);
            topic.is_some_and(|topic| !topic.partitions.contains_key(&partition.partition))
        })
    }

    /// The number of partitions of each of `topics` that exists, according to the current metadata,
    /// and those whose metadata must be requested.
    pub(crate) async fn partition_counts(
        &self,
        topics: &BTreeSet<TopicName>,
    ) -> (BTreeMap<TopicName, i32>, Vec<TopicName>) {
        let now = self.runtime.clock.now();
        let max_age = self.config.metadata_max_age;
        self.known
            .with(|known| {
                let mut counts = BTreeMap::new();
                let mut outdated = Vec::new();
                for topic in topics {
                    if let Some(info) = known.cluster.topics.get(topic) {
                        counts.insert(topic.clone(), info.partitions.len() as i32);
                    }
                    if known.needs_metadata(topic, now, max_age) {
                        outdated.push(topic.clone());
                    }
                }

                (counts, outdated)
            })
            .await
    }

    /// The leaders of `partitions` according to the current metadata, and the topics whose metadata
    /// must be requested. Leaders from outdated metadata are left out.
    pub(crate) fn known_leaders<'a>(
        &'a self,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, (BTreeMap<TopicPartition, Leader>, BTreeSet<TopicName>)> {
        Box::pin(async move {
            let now = self.runtime.clock.now();
            let max_age = self.config.metadata_max_age;
            self.known
                .with(|known| {
                    let mut leaders = BTreeMap::new();
                    let mut outdated = BTreeSet::new();
                    for partition in partitions {
                        let topic = &partition.topic;
                        match known.cluster.leader(partition) {
                            Ok(leader) if !known.doubts(topic, leader.node) => {
                                leaders.insert(partition.clone(), leader);
                                if known.is_expired(topic, now, max_age) {
                                    outdated.insert(topic.clone());
                                }
                            }
                            _ => {
                                outdated.insert(topic.clone());
                            }
                        }
                    }

                    (leaders, outdated)
                })
                .await
        })
    }

    /// Requests the metadata of `topic` if it is missing or outdated.
    pub(crate) async fn ensure_topic(&self, topic: &TopicName) -> Result<(), ClientError> {
        if !self.needs_metadata(topic).await {
            return Ok(());
        }

        let topics = std::slice::from_ref(topic);
        let create = self.config.allow_auto_create_topics;
        let (_, errors) = self.ask_metadata(Some(topics), create).await?;

        match errors.get(topic) {
            Some(error) => Err(ClientError::api(
                format!("asking about topic {topic}"),
                error.code(),
            )),
            None => Ok(()),
        }
    }

    /// The leader of `partition` and a connection to it.
    pub(crate) async fn leader(
        &self,
        partition: &TopicPartition,
    ) -> Result<(Leader, RpcClient), ClientError> {
        self.ensure_topic(&partition.topic).await?;
        let leader = self.known_leader(partition).await?;
        Ok((leader, self.connection(leader.node).await?))
    }

    /// Starts the time limit and backoff of one call that may be repeated.
    pub(crate) fn retry(&self, what: impl Into<String>) -> Retry<'_> {
        let until = self.runtime.clock.now().after(self.config.api_timeout);
        Retry {
            client: self,
            what: what.into(),
            changes: false,
            was_sent: false,
            until,
            failures: 0,
        }
    }

    /// Like [`Client::retry`], for a call that may take effect although its answer is lost.
    pub(crate) fn retry_change(&self, what: impl Into<String>) -> Retry<'_> {
        Retry {
            changes: true,
            ..self.retry(what)
        }
    }
}

/// The time limit and backoff of one call.
pub(crate) struct Retry<'c> {
    client: &'c Client,
    what: String,
    /// Whether an attempt without an answer may have taken effect.
    changes: bool,
    /// Whether an attempt may have reached a broker.
    was_sent: bool,
    until: Instant,
    failures: u32,
}

impl Retry<'_> {
    /// Waits before the next attempt. Returns the error if it is permanent or the time is up. If
    /// `error` suggests that the leader has moved, the metadata of `topic` is requested again.
    pub(crate) async fn after(
        &mut self,
        error: ClientError,
        topic: Option<&TopicName>,
    ) -> Result<(), ClientError> {
        if let Some(topic) = topic
            && error.is_stale_metadata()
        {
            self.client.mark_stale(topic).await;
        }

        if !error.is_retriable() {
            return Err(error);
        }

        self.was_sent |= !error.is_unsent();

        let runtime = &self.client.runtime;
        let config = &self.client.config;
        let random = runtime.entropy.next_u64();
        let wait = backoff(
            config.retry_backoff,
            config.retry_backoff_max,
            self.failures,
            random,
        );
        self.failures += 1;

        let resume = runtime.clock.now().after(wait);
        if resume >= self.until {
            let warning = if self.changes && self.was_sent {
                "; the request may still take effect, so check before you repeat it"
            } else {
                ""
            };
            return Err(ClientError::TimedOut {
                what: self.what.clone(),
                last: format!("{error}{warning}"),
            });
        }

        runtime.sleep_until(resume).await;
        Ok(())
    }
}
