//! Creates topics that a client needs and that do not exist: those that it asks about
//! (`auto.create.topics.enable`), those of coordinators, and the internal topics of streams groups.
//! They are created in the background, so that a request never waits long for a controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_config::{GroupsConfig, ServerConfig, ShareConfig, TieringConfig, TransactionsConfig};
use milena_metadata::{Reply, Request, Requester};
use milena_metrics::Report;
use milena_runtime::{Lane, Runtime, Shared, Signal, select};
use milena_tiering::METADATA_TOPIC;
use milena_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use milena_types::{ErrorCode, Instant, TopicName};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};

use crate::controller::client::ControllerClient;

/// FindCoordinator requests wait this long for a topic, counted from the start of its creation.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The most topics that one metadata request creates. Clients ask again for the others.
const TOPICS_MAX: usize = 100;
/// The most topics that are being created at the same time. Without a limit they would pile up
/// while no controller answers.
const PENDING_MAX: usize = 1_000;
/// The controller is not asked again for a topic that it refused before this time has passed.
/// Clients ask for their coordinator several times a second.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);
/// The same refusal of a topic is logged again after this time.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The controller replaces this value with its own default.
const CONTROLLERS_DEFAULT: i16 = -1;

/// Creates topics in the background. Clones share the list of topics that are being created.
#[derive(Clone)]
pub(crate) struct AutoTopicCreation {
    topics: Shared<Topics>,
    ended: Arc<Signal>,
    runtime: Runtime,
    controller: ControllerClient,
    /// The number of partitions, where this broker sets one.
    partitions: i32,
    /// The replication factor, where this broker sets one.
    replication_factor: i16,
    groups: GroupsConfig,
    share: ShareConfig,
    transactions: TransactionsConfig,
    tiering: Option<TieringConfig>,
}

#[derive(Default)]
struct Topics {
    /// The topics that are being created, each with the time until which requests wait for it.
    pending: BTreeMap<TopicName, Instant>,
    /// The topics that the controller refused a short time ago, at most [`PENDING_MAX`].
    refused: BTreeMap<TopicName, Refusal>,
}

/// Why the controller did not create a topic.
struct Refusal {
    reason: String,
    /// When the controller refused it last.
    refused_at: Instant,
    /// When the reason was logged last.
    logged_at: Instant,
}

impl AutoTopicCreation {
    /// Creates topics over `controller`, with the defaults of `server`.
    pub(crate) fn new(
        runtime: &Runtime,
        controller: &ControllerClient,
        server: &ServerConfig,
    ) -> AutoTopicCreation {
        let is_set = |key| server.settings.get(key).is_some();
        let partitions = if is_set("num.partitions") {
            server.num_partitions
        } else {
            CONTROLLERS_DEFAULT.into()
        };
        let replication_factor = if is_set("default.replication.factor") {
            server.default_replication_factor
        } else {
            CONTROLLERS_DEFAULT
        };

        AutoTopicCreation {
            topics: runtime.shared(Topics::default()),
            ended: Arc::new(Signal::new()),
            runtime: runtime.clone(),
            controller: controller.clone(),
            partitions,
            replication_factor,
            groups: server.groups,
            share: server.share,
            transactions: server.transactions,
            tiering: server.tiering.clone(),
        }
    }

    /// Reports how many topics are being created.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let pending = self.topics.with_now(|topics| topics.pending.len());
        report.add_limit("auto.create.pending.topics", pending, PENDING_MAX);
    }

    /// Begins to create `names` for a client, or for this broker itself, and does not wait for the
    /// result.
    pub(crate) async fn begin(&self, requester: Option<Requester>, names: &BTreeSet<TopicName>) {
        self.begin_with(requester, names, |name| self.topic(name))
            .await;
    }

    /// Begins to create `topics` with their own settings. Returns why the controller refused one of
    /// them a short time ago.
    pub(crate) async fn begin_as_given(
        &self,
        requester: Requester,
        topics: &[CreatableTopic],
    ) -> Option<String> {
        let mut given = BTreeMap::new();
        for topic in topics {
            if let Ok(name) = TopicName::new(&topic.name) {
                given.insert(name, topic);
            }
        }
        let names: BTreeSet<TopicName> = given.keys().cloned().collect();

        self.begin_with(Some(requester), &names, |name| {
            let mut topic = given[name].clone();
            if topic.replication_factor == CONTROLLERS_DEFAULT {
                topic.replication_factor = self.replication_factor;
            }
            topic
        })
        .await;

        self.topics
            .with(|topics| {
                names
                    .iter()
                    .find_map(|name| Some(topics.refused.get(name)?.reason.clone()))
            })
            .await
    }

    /// Begins to create a topic that accepts dead letters.
    pub(crate) async fn begin_for_dead_letters(&self, name: TopicName) {
        let accepts = CreatableTopicConfig {
            name: Str::from_static("errors.deadletterqueue.group.enable"),
            value: Some(Str::from_static("true")),
            ..Default::default()
        };
        self.begin_with(None, &BTreeSet::from([name]), |name| CreatableTopic {
            configs: vec![accepts.clone()],
            ..self.topic(name)
        })
        .await;
    }

    /// Begins to create the metadata topic of tiered storage, in a cluster of so many `brokers`.
    pub(crate) async fn begin_for_tiering(&self, brokers: usize) {
        let Some(tiering) = &self.tiering else {
            return;
        };

        let name = TopicName::new(METADATA_TOPIC).expect("it is a valid name");
        let brokers = i16::try_from(brokers).unwrap_or(i16::MAX);
        self.begin_with(None, &BTreeSet::from([name]), |_| {
            tiering_topic(tiering, brokers)
        })
        .await;
    }

    async fn begin_with(
        &self,
        requester: Option<Requester>,
        names: &BTreeSet<TopicName>,
        topic: impl Fn(&TopicName) -> CreatableTopic,
    ) {
        let until = self.runtime.clock.now().after(WAIT_MAX);
        let names = self.add(names, until).await;
        if names.is_empty() {
            return;
        }

        let creation = self.clone();
        let topics = names.iter().map(topic).collect();
        self.runtime.spawn(Lane::Data, "create-topics", async move {
            creation.create(requester, &names, topics).await;
            creation.remove(&names).await;
        });
    }

    /// Waits until none of `names` is being created any more, or until the time to wait for them is
    /// over. A client that asks again while no controller answers does not wait again.
    pub(crate) async fn until_ended(&self, names: &BTreeSet<TopicName>) {
        let last_deadline = || {
            self.topics.with_now(|topics| {
                names
                    .iter()
                    .filter_map(|name| topics.pending.get(name))
                    .max()
                    .copied()
            })
        };
        let Some(deadline) = last_deadline() else {
            return;
        };

        select! {
            () = self.ended.until(|| last_deadline().is_none()) => {}
            () = self.runtime.sleep_until(deadline) => {}
        }
    }

    /// Adds those of `names` that are not being created yet, within the limits, and returns them.
    async fn add(&self, names: &BTreeSet<TopicName>, until: Instant) -> BTreeSet<TopicName> {
        let now = self.runtime.clock.now();
        self.topics
            .with(|Topics { pending, refused }| {
                refused.retain(|_, refusal| refusal.logged_at.after(LOG_INTERVAL) > now);

                let room = PENDING_MAX.saturating_sub(pending.len()).min(TOPICS_MAX);
                let mut added = BTreeSet::new();
                for name in names {
                    if added.len() == room {
                        break;
                    }

                    let is_paused = refused
                        .get(name)
                        .is_some_and(|refusal| refusal.refused_at.after(REFUSAL_PAUSE) > now);
                    if !is_paused && !pending.contains_key(name) {
                        pending.insert(name.clone(), until);
                        added.insert(name.clone());
                    }
                }
                added
            })
            .await
    }

    async fn remove(&self, names: &BTreeSet<TopicName>) {
        self.topics
            .with(|topics| topics.pending.retain(|name, _| !names.contains(name)))
            .await;
        self.ended.raise();
    }

    /// Why the controller refused to create `name` a short time ago.
    pub(crate) async fn refusal(&self, name: &TopicName) -> Option<String> {
        self.topics
            .with(|topics| {
                topics
                    .refused
                    .get(name)
                    .map(|refusal| refusal.reason.clone())
            })
            .await
    }

    /// How to create `name`: with this broker's defaults, or as the topic of a coordinator.
    fn topic(&self, name: &TopicName) -> CreatableTopic {
        let topic = CreatableTopic {
            name: Str::from(name),
            num_partitions: self.partitions,
            replication_factor: self.replication_factor,
            ..Default::default()
        };

        // A client that asks for it must not create it with a retention.
        if let Some(tiering) = &self.tiering
            && name.as_str() == METADATA_TOPIC
        {
            return tiering_topic(tiering, i16::MAX);
        }

        match name.as_str() {
            CONSUMER_OFFSETS => CreatableTopic {
                num_partitions: self.groups.topic_partitions,
                replication_factor: self.groups.topic_replication_factor,
                configs: coordinator_configs(
                    "compact",
                    "producer",
                    self.groups.topic_segment_bytes,
                    &[],
                ),
                ..topic
            },
            TRANSACTION_STATE => {
                let min_isr = self.transactions.topic_min_isr.to_string();
                let durability = [
                    ("min.insync.replicas", min_isr.as_str()),
                    ("unclean.leader.election.enable", "false"),
                ];
                CreatableTopic {
                    num_partitions: self.transactions.topic_partitions,
                    replication_factor: self.transactions.topic_replication_factor,
                    configs: coordinator_configs(
                        "compact",
                        "uncompressed",
                        self.transactions.topic_segment_bytes,
                        &durability,
                    ),
                    ..topic
                }
            }
            // Only its coordinators know which records can go.
            SHARE_GROUP_STATE => {
                let min_isr = self.share.topic_min_isr.to_string();
                let durability = [
                    ("min.insync.replicas", min_isr.as_str()),
                    ("retention.ms", "-1"),
                    ("retention.bytes", "-1"),
                ];
                CreatableTopic {
                    num_partitions: self.share.topic_partitions,
                    replication_factor: self.share.topic_replication_factor,
                    configs: coordinator_configs(
                        "delete",
                        "producer",
                        self.share.topic_segment_bytes,
                        &durability,
                    ),
                    ..topic
                }
            }
            _ => topic,
        }
    }

    /// Returns once this broker shows the topics. Failures are only logged: clients see that the
    /// topic is missing.
    async fn create(
        &self,
        requester: Option<Requester>,
        names: &BTreeSet<TopicName>,
        topics: Vec<CreatableTopic>,
    ) {
        let request = CreateTopicsRequest {
            topics,
            timeout_ms: WAIT_MAX.as_millis() as i32,
            ..Default::default()
        };

        // The version of the client's request belongs to another API, so the newest one of
        // CreateTopics is used.
        let requester = requester.map(|requester| Requester {
            version: i16::MAX,
            ..requester
        });

        let result = self
            .controller
            .change(requester, Request::CreateTopics(request), WAIT_MAX)
            .await;
        let Ok(Reply::CreateTopics(response)) = result.map(|changed| changed.reply) else {
            let names: Vec<&str> = names.iter().map(TopicName::as_str).collect();
            tracing::warn!(
                "no active controller answered, so these topics were not created: {}",
                names.join(", ")
            );
            return;
        };

        for topic in response.topics {
            match ErrorCode::from_wire(topic.error_code).unwrap_or(ErrorCode::UnknownServerError) {
                ErrorCode::None | ErrorCode::TopicAlreadyExists => {}
                code => {
                    let reason = topic.error_message.as_deref().unwrap_or_default();
                    self.note_refusal(names, &topic.name, format!("{}: {reason}", code.name()))
                        .await;
                }
            }
        }
    }

    /// Notes why the controller refused to create `name`, one of `names`.
    async fn note_refusal(&self, names: &BTreeSet<TopicName>, name: &str, reason: String) {
        let Some(name) = names.iter().find(|known| known.as_str() == name) else {
            return;
        };

        let reason = format!("topic {name} was not created automatically: {reason}");
        let now = self.runtime.clock.now();
        let is_new = self
            .topics
            .with(|topics| {
                // `add` removes a refusal once it is due to be logged again.
                let logged_at = match topics.refused.get(name) {
                    Some(known) if known.reason == reason => Some(known.logged_at),
                    _ => None,
                };

                if topics.refused.len() < PENDING_MAX || topics.refused.contains_key(name) {
                    let refusal = Refusal {
                        reason: reason.clone(),
                        refused_at: now,
                        logged_at: logged_at.unwrap_or(now),
                    };
                    topics.refused.insert(name.clone(), refusal);
                }

                logged_at.is_none()
            })
            .await;

        if is_new {
            tracing::warn!("{reason}");
        }
    }
}

/// The metadata topic of tiered storage, with no more replicas than there are `brokers`.
fn tiering_topic(tiering: &TieringConfig, brokers: i16) -> CreatableTopic {
    const SEGMENT_BYTES: i32 = 100 << 20;

    let replicas = tiering.metadata_replication_factor.min(brokers);
    let min_isr = tiering.metadata_min_isr.min(replicas.into()).to_string();
    let durability = [
        ("min.insync.replicas", min_isr.as_str()),
        ("unclean.leader.election.enable", "false"),
        ("retention.ms", "-1"),
        ("retention.bytes", "-1"),
    ];

    CreatableTopic {
        name: Str::from_static(METADATA_TOPIC),
        num_partitions: tiering.metadata_partitions,
        replication_factor: replicas,
        configs: coordinator_configs("delete", "producer", SEGMENT_BYTES, &durability),
        ..Default::default()
    }
}

/// The settings of a coordinator's topic, as in Kafka.
fn coordinator_configs(
    cleanup_policy: &str,
    compression: &str,
    segment_bytes: i32,
    others: &[(&str, &str)],
) -> Vec<CreatableTopicConfig> {
    let segment_bytes = segment_bytes.to_string();
    let configs = [
        ("cleanup.policy", cleanup_policy),
        ("compression.type", compression),
        ("segment.bytes", &segment_bytes),
    ];

    configs
        .iter()
        .chain(others)
        .map(|(name, value)| CreatableTopicConfig {
            name: Str::copy_from(name),
            value: Some(Str::copy_from(value)),
            ..Default::default()
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use milena_config::parse_properties;
    use milena_metadata::CommittedReply;
    use milena_runtime::BoxFuture;
    use milena_security::Identity;
    use milena_world::{CrashDisk, block_on};

    use super::*;
    use crate::controller::port::{ControllerPort, NoController};
    use crate::metadata_view::MetadataView;

    type Answer<T> = BoxFuture<'static, Result<T, NoController>>;

    /// Records the topics that are requested in the name of a client.
    struct RecordingPort(Shared<Vec<CreatableTopic>>);

    impl ControllerPort for RecordingPort {
        fn send(&self, _: Request) -> Answer<CommittedReply> {
            panic!("the controller must authorize the client, not the broker");
        }

        fn send_for(&self, request: Request, _: Requester) -> Answer<CommittedReply> {
            if let Request::CreateTopics(request) = request {
                self.0.with_now(|topics| topics.extend(request.topics));
            }
            Box::pin(async { Err(NoController) })
        }

        fn pass_on(&self, _: milena_rpc::Request) -> Answer<milena_rpc::Reply> {
            panic!("there is no request to forward");
        }
    }

    /// What a broker with `properties` asks the controller for when it is given `topic`.
    fn requested(properties: &str, topic: CreatableTopic) -> Vec<CreatableTopic> {
        let settings = parse_properties(properties, "the test").unwrap();
        let (server, _) = ServerConfig::new(settings).unwrap();
        let disk = CrashDisk::new(1);
        let runtime = disk.runtime();

        let topics = runtime.shared(Vec::new());
        let port = Arc::new(RecordingPort(topics.clone()));
        let metadata = MetadataView::new(&runtime, &server.settings);
        let controller = ControllerClient::new(&runtime, port, &metadata);
        let creation = AutoTopicCreation::new(&runtime, &controller, &server);

        let requester = Requester {
            identity: Identity::anonymous(),
            address: Ipv4Addr::LOCALHOST.into(),
            client_id: String::new(),
            version: 0,
        };
        let names = BTreeSet::from([TopicName::new(&topic.name).unwrap()]);
        block_on(creation.begin_as_given(requester, &[topic]));
        block_on(creation.until_ended(&names));
        topics.with_now(std::mem::take)
    }

    #[test]
    fn a_given_topic_keeps_its_settings_and_gets_a_default_only_for_a_missing_factor() {
        let topic = |replication_factor| CreatableTopic {
            name: Str::from("counts-changelog"),
            num_partitions: 7,
            replication_factor,
            configs: coordinator_configs("compact", "producer", 1 << 20, &[]),
            ..Default::default()
        };

        for (properties, default) in [
            ("", CONTROLLERS_DEFAULT),
            ("default.replication.factor=2\nnum.partitions=4", 2),
        ] {
            for (given, expected) in [(1, 1), (3, 3), (CONTROLLERS_DEFAULT, default)] {
                assert_eq!(requested(properties, topic(given)), [topic(expected)]);
            }
        }
    }
}
