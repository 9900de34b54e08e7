//! Clients that create and delete topics and get producer ids through any broker, and the
//! comparison of brokers with what these clients were told.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::{Runtime, Task};
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_world::{Random, Salt, World};

use super::known_state::{Fate, KnownState};
use super::nodes::{Nodes, PORT};

/// The time limit of a connection and of a request.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The longest pause between two requests of a client.
const PAUSE: Duration = Duration::from_millis(600);
/// The most requests of a client on one connection.
const REQUESTS_MAX: u64 = 8;
/// `timeout_ms` of requests.
const TIMEOUT_MS: i32 = 10_000;
/// How often the final checks are repeated until they pass.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// One client.
struct Client {
    world: World,
    random: Random,
    known: KnownState,
    runtime: Runtime,
    /// The beginning of the names of its topics.
    name: String,
    brokers: Vec<String>,
    /// How many topics it has tried to create.
    topics: u64,
}

/// Starts client `number` on its own machine, which has no faults.
pub(super) fn begin(nodes: &Nodes, known: &KnownState, number: u16) -> Task {
    let machine = nodes.world.node(&format!("c{number}"));
    machine.boot_idle();

    let client = Client {
        world: nodes.world.clone(),
        random: nodes.world.random(Salt::Workload),
        known: known.clone(),
        runtime: machine.runtime().expect("it was booted"),
        name: format!("c{number}-"),
        brokers: nodes.brokers(),
        topics: 0,
    };
    machine.spawn("client", client.run())
}

async fn connect(runtime: &Runtime, host: &str) -> Result<RpcClient, RpcError> {
    let config = RpcConfig {
        connect_timeout: TIMEOUT,
        request_timeout: TIMEOUT,
        ..RpcConfig::new("several")
    };
    RpcClient::connect_with(runtime, host, PORT, &config).await
}

impl Client {
    async fn run(mut self) {
        while !self.known.is_over() {
            let broker = self.random.pick(&self.brokers).clone();
            if let Ok(connection) = connect(&self.runtime, &broker).await {
                for _ in 0..self.random.between(1, REQUESTS_MAX) {
                    if self.known.is_over() || self.act(&connection).await.is_err() {
                        break;
                    }
                    let pause = self.random.span(Duration::ZERO, PAUSE);
                    self.world.sleep(pause).await;
                }
            }

            let pause = self.random.span(Duration::from_millis(1), PAUSE);
            self.world.sleep(pause).await;
        }
    }

    async fn act(&mut self, connection: &RpcClient) -> Result<(), RpcError> {
        let done = match self.random.below(8) {
            0..=3 => self.create(connection).await,
            4 | 5 => self.delete(connection).await,
            _ => self.producer_id(connection).await,
        };
        if done.is_err() {
            self.known.unanswered();
        }
        done
    }

    async fn create(&mut self, connection: &RpcClient) -> Result<(), RpcError> {
        let name = format!("{}{}", self.name, self.topics);
        self.topics += 1;
        self.known.learn(&name, Fate::CreateRequested);

        let topic = CreatableTopic {
            name: Str::copy_from(&name),
            num_partitions: self.random.between(1, 4) as i32,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };

        let response = connection.call(&request).await?;
        let result = response.topics.first().expect("an answer a topic");
        match ErrorCode::from_wire(result.error_code) {
            Some(ErrorCode::None) => {
                self.known.learn(&name, Fate::Made(Some(result.topic_id)));
                self.check_shown(connection, &name, Some(result.topic_id))
                    .await?;
            }
            // a broker repeats a request to the controller if it does not know whether it was
            // received
            Some(ErrorCode::TopicAlreadyExists) => self.known.learn(&name, Fate::Made(None)),
            _ => self.known.unanswered(),
        }

        Ok(())
    }

    async fn delete(&mut self, connection: &RpcClient) -> Result<(), RpcError> {
        let made = self.known.made_by(&self.name);
        if made.is_empty() {
            return Ok(());
        }

        let (name, topic_id) = self.random.pick(&made).clone();
        self.known.learn(&name, Fate::DeleteRequested);

        let topic = DeleteTopicState {
            name: None,
            topic_id,
            ..Default::default()
        };
        let request = DeleteTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };

        let response = connection.call(&request).await?;
        let result = response.responses.first().expect("an answer a topic");
        match ErrorCode::from_wire(result.error_code) {
            Some(ErrorCode::None) => {
                self.known.learn(&name, Fate::Deleted);
                self.check_shown(connection, &name, None).await?;
            }
            // a repeated request of the broker, of which the first was received
            Some(ErrorCode::UnknownTopicId) => self.known.learn(&name, Fate::Deleted),
            _ => self.known.unanswered(),
        }

        Ok(())
    }

    /// Checks that a broker shows a change once it has answered the request.
    async fn check_shown(
        &self,
        connection: &RpcClient,
        name: &str,
        expected: Option<TopicId>,
    ) -> Result<(), RpcError> {
        let topic = MetadataRequestTopic {
            name: Some(Str::copy_from(name)),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };

        let response = connection.call(&request).await?;
        let shown = response.topics.first().expect("an answer a topic");
        let exists = shown.error_code != ErrorCode::UnknownTopicOrPartition.code();
        if exists.then_some(shown.topic_id) != expected {
            let message = format!(
                "{name} was changed to {expected:?}, but the broker that answered shows {shown:?}"
            );
            self.world.fail("topics-shown", message);
        }

        Ok(())
    }

    async fn producer_id(&mut self, connection: &RpcClient) -> Result<(), RpcError> {
        let request = InitProducerIdRequest {
            transactional_id: None,
            ..Default::default()
        };

        let response = connection.call(&request).await?;
        if response.error_code == ErrorCode::None.code()
            && !self.known.is_new_producer_id(response.producer_id)
        {
            let message = format!("producer id {} was given out twice", response.producer_id);
            self.world.fail("producer-id-shared", message);
        }

        Ok(())
    }
}

/// Checks that every broker comes to show what clients were told, that all show the same, and that
/// each can create a topic.
pub(super) async fn check_brokers(nodes: &Nodes, known: &KnownState, patience: Duration) {
    let machine = nodes.world.node("c0");
    let runtime = machine.runtime().expect("nothing happens to clients");
    let until = nodes.world.now() + patience;

    let mut first: Option<BTreeMap<String, TopicId>> = None;
    for broker in nodes.brokers() {
        let shown = loop {
            let wrong = match topics_of(&runtime, &broker).await {
                Ok(topics) => match known.contradiction(&topics) {
                    None if first.as_ref().is_none_or(|first| *first == topics) => break topics,
                    None => "another broker shows other topics".to_owned(),
                    Some(wrong) => wrong,
                },
                Err(error) => error.to_string(),
            };

            if nodes.world.now() >= until {
                let message = format!("{broker}, long after all faults were repaired: {wrong}");
                return nodes.world.fail("topics-agree", message);
            }

            nodes.world.sleep(POLL_INTERVAL).await;
        };
        first.get_or_insert(shown);
    }

    for broker in nodes.brokers() {
        while let Err(wrong) = create_topic(&runtime, &broker).await {
            if nodes.world.now() >= until {
                let message = format!(
                    "{broker} cannot create a topic, long after all faults were repaired: {wrong}"
                );
                return nodes.world.fail("liveness", message);
            }
            nodes.world.sleep(POLL_INTERVAL).await;
        }
    }
}

async fn topics_of(runtime: &Runtime, broker: &str) -> Result<BTreeMap<String, TopicId>, RpcError> {
    let connection = connect(runtime, broker).await?;
    let request = MetadataRequest {
        topics: None,
        allow_auto_topic_creation: false,
        ..Default::default()
    };

    let response = connection.call(&request).await?;
    let topics = response
        .topics
        .iter()
        .filter_map(|topic| Some((topic.name.as_ref()?.to_string(), topic.topic_id)));
    Ok(topics.collect())
}

async fn create_topic(runtime: &Runtime, broker: &str) -> Result<(), String> {
    let connection = connect(runtime, broker)
        .await
        .map_err(|error| error.to_string())?;

    let topic = CreatableTopic {
        name: Str::copy_from(&format!("after-{broker}")),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    let response = connection
        .call(&request)
        .await
        .map_err(|error| error.to_string())?;

    let result = response.topics.first();
    match result.and_then(|topic| ErrorCode::from_wire(topic.error_code)) {
        Some(ErrorCode::None | ErrorCode::TopicAlreadyExists) => Ok(()),
        other => Err(format!("{other:?}")),
    }
}
