//! A client that keeps the controller busy: through any broker it creates and deletes topics of its
//! own, and gets producer ids. It sends each request once, and then asks the same broker what it
//! shows.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, ProducerId, TopicId};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_world::{Salt, Stream};

use crate::observation::{Observation, OfAdmin};
use crate::plan::act::ADMIN_REQUESTS;
use crate::plan::topics::ADMIN_TOPICS;
use crate::plan::typed::arguments;
use crate::plan::{PORT, Plan};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{delete_topic, init_producer};
use crate::workload::{BROKERS_CHOICE, RunContext};

/// The time limit of a connection and of a request.
const TIMEOUT: Duration = Duration::from_secs(6);
/// `timeout_ms` of requests.
const TIMEOUT_MS: i32 = 4_000;
/// The most requests on one connection.
const REQUESTS_MAX: u64 = 8;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: ADMIN_REQUESTS,
    what: "creates and deletes topics and gets producer ids, each time through any broker",
    guarantees: &["C8", "I3"],
    draw: |work| {
        let args = AdminRequestsArgs {
            number: 0,
            requests: work.random.between(2, 10),
            pause_us: work.pick(&[1_000, 100_000, 600_000]),
        };
        work.add(ADMIN_REQUESTS, args.into());
    },
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct AdminRequestsArgs {
        number: u64,
        requests: u64,
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: AdminRequestsArgs) {
    let name = format!("{ADMIN_REQUESTS}{}", args.number);
    let mut admin = Admin {
        random: Stream::new(context.cluster.plan().seed, Salt::Workload, &name),
        context,
        runtime,
        existing: Vec::new(),
    };
    admin.run(args.requests, args.pause_us).await;
}

/// A connection to one broker.
pub(crate) struct AdminConnection {
    context: RunContext,
    broker: String,
    connection: RpcClient,
}

impl AdminConnection {
    /// Connects to the broker with this number.
    pub(crate) async fn open(
        context: &RunContext,
        runtime: &Runtime,
        broker: u16,
    ) -> Result<AdminConnection, RpcError> {
        let config = RpcConfig {
            connect_timeout: TIMEOUT,
            request_timeout: TIMEOUT,
            ..RpcConfig::new(ADMIN_REQUESTS)
        };
        let broker = Plan::node_name(broker);
        let cluster = &context.cluster;
        let connection = cluster.connect(runtime, &broker, PORT, config).await?;
        Ok(AdminConnection {
            context: context.clone(),
            broker,
            connection,
        })
    }

    fn observe(&self, what: OfAdmin) {
        self.context.observe(&Observation::Admin(what));
    }

    fn did(&self, what: &'static str) {
        self.context.observe(&Observation::Did { what });
    }

    /// The topics of all such clients that the broker shows.
    pub(crate) async fn list(&self) -> Result<BTreeMap<u16, TopicId>, RpcError> {
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..Default::default()
        };

        let mut topics = BTreeMap::new();
        for topic in self.connection.call(&request).await?.topics {
            if let Some(name) = &topic.name
                && let Some(number) = name.as_str().strip_prefix('t')
                && let Ok(number) = number.parse()
                && ADMIN_TOPICS.contains(&number)
            {
                topics.insert(number, topic.topic_id);
            }
        }
        Ok(topics)
    }

    /// Creates a new topic. Returns its number and id if the reply has them.
    pub(crate) async fn create(&self, partitions: i32) -> Result<Option<(u16, TopicId)>, RpcError> {
        let Some(topic) = self.context.progress.next_admin_topic() else {
            return Ok(None);
        };
        let new = CreatableTopic {
            name: Str::from(Plan::topic_name(topic)),
            num_partitions: partitions,
            replication_factor: BROKERS_CHOICE,
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![new],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };

        self.observe(OfAdmin::CreateAsked(topic));
        let response = self.connection.call(&request).await?;
        let result = response.topics.first().expect("each topic has a result");
        match ErrorCode::from_wire(result.error_code) {
            Some(ErrorCode::None) => {
                self.observe(OfAdmin::Created(topic, Some(result.topic_id)));
                self.did(ADMIN_REQUESTS);
                self.show(topic).await?;
                return Ok(Some((topic, result.topic_id)));
            }
            // a broker repeats a request to the controller if it does not know whether it arrived
            Some(ErrorCode::TopicAlreadyExists) => self.observe(OfAdmin::Created(topic, None)),
            _ => {}
        }
        Ok(None)
    }

    async fn delete(&self, topic: u16, id: TopicId) -> Result<(), RpcError> {
        self.observe(OfAdmin::DeleteAsked(topic, id));
        let response = self.connection.call(&delete_topic(id, TIMEOUT_MS)).await?;
        let result = response.responses.first().expect("each topic has a result");
        match ErrorCode::from_wire(result.error_code) {
            Some(ErrorCode::None) => {
                self.observe(OfAdmin::Deleted(topic, id));
                self.did("admin-requests: deleted a topic");
                self.show(topic).await?;
            }
            // a repeated request of the broker, of which the first arrived
            Some(ErrorCode::UnknownTopicId) => self.observe(OfAdmin::Deleted(topic, id)),
            _ => {}
        }
        Ok(())
    }

    /// Reports what the broker shows of a topic that it has just changed.
    async fn show(&self, topic: u16) -> Result<(), RpcError> {
        let id = self.list().await?.get(&topic).copied();
        let broker = self.broker.clone();
        self.observe(OfAdmin::Shown { broker, topic, id });
        Ok(())
    }

    async fn get_producer_id(&self) -> Result<(), RpcError> {
        let response = self.connection.call(&init_producer(None, 0)).await?;
        if response.error_code == ErrorCode::None.code() {
            self.observe(OfAdmin::ProducerId(ProducerId(response.producer_id)));
            self.did("admin-requests: got a producer id");
        }
        Ok(())
    }
}

struct Admin {
    context: RunContext,
    runtime: Runtime,
    random: Stream,
    /// The topics that it has created and not tried to delete.
    existing: Vec<(u16, TopicId)>,
}

impl Admin {
    /// Makes this many attempts, or as many as it can until the faults end.
    async fn run(&mut self, attempts: u64, pause_us: u64) {
        let brokers = u64::from(self.context.cluster.plan().nodes);
        let mut connection = None;
        for _ in 0..attempts {
            if self.context.progress.is_over() {
                return;
            }

            if connection.is_none() || self.random.below(REQUESTS_MAX) == 0 {
                let broker = self.random.below(brokers) as u16;
                let opened = AdminConnection::open(&self.context, &self.runtime, broker);
                connection = opened.await.ok();
            }
            if let Some(open) = &connection
                && self.send_one(open).await.is_err()
            {
                open.did("admin-requests: got no response");
                connection = None;
            }

            let pause = Duration::from_micros(self.random.between(0, pause_us));
            self.runtime.sleep(pause).await;
        }
    }

    async fn send_one(&mut self, connection: &AdminConnection) -> Result<(), RpcError> {
        match self.random.below(8) {
            0 | 1 => connection.get_producer_id().await,
            2..=4 if !self.existing.is_empty() => {
                let which = self.random.below(self.existing.len() as u64) as usize;
                let (topic, id) = self.existing.swap_remove(which);
                connection.delete(topic, id).await
            }
            _ => {
                let partitions = self.random.between(1, 2) as i32;
                self.existing.extend(connection.create(partitions).await?);
                Ok(())
            }
        }
    }
}
