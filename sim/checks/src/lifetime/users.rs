//! What users do in a lifetime. Their requests are those that the seeds about security have for
//! every API, so a new API takes part without a change here.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::time::Duration;

use milena_client::{
    Client, CommittedOffset, ConfigChange, GroupMetadata, NewTopic, Producer, ProducerConfig,
    ProducerRecord, ShareConsumer, ShareConsumerConfig, TransactionConfig, TransactionalProducer,
};
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicName, TopicPartition, Uuid};
use milena_wire::ApiKey;

use super::lines::{Repeated, Session, apis};
use super::nodes::Fallible;
use crate::observation::{Asked, Form};
use crate::workload::security::{forms, send_harmless, versions};
use crate::workload::{BROKERS_CHOICE, RunContext, client};

/// The topics of producers and transactions, of tiny segments, of workers, and of single requests.
pub(super) const RECORDS: &str = "records";
pub(super) const SEGMENTS: &str = "segments";
const JOBS: &str = "jobs";
const REQUESTS: &str = "requests";

/// Requests use their number as the value of settings. From here on it is a valid session timeout.
const FIRST_NUMBER: i32 = 45_000;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Something that a user does once.
#[derive(Clone, Copy)]
pub(super) enum Step {
    Request(Request),
    Session(Session),
}

#[derive(Clone, Copy)]
pub(super) struct Request {
    api: ApiKey,
    form: Form,
    /// How many versions before the newest one it has. This wraps around.
    versions_back: usize,
    has_one_group: bool,
}

impl Step {
    /// Each form of each request, and each session.
    pub(super) fn all() -> Vec<Step> {
        let mut steps = Vec::from_iter(Session::ALL.iter().copied().map(Step::Session));
        for api in apis() {
            let entry = Repeated::Requests {
                api,
                has_one_group: false,
            };
            steps.extend((0..forms(api, false).len()).map(|turn| Step::of(entry, turn)));
        }
        steps
    }

    /// The forms and versions of an API take turns.
    pub(super) fn of(entry: Repeated, turn: usize) -> Step {
        match entry {
            Repeated::Clients(session) => Step::Session(session),
            Repeated::Requests { api, has_one_group } => {
                let forms = forms(api, false);
                Step::Request(Request {
                    api,
                    form: forms[turn % forms.len()],
                    versions_back: turn / forms.len(),
                    has_one_group,
                })
            }
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Request(Request { api, form, .. }) => write!(f, "one {} ({form:?})", api.name()),
            Step::Session(session) => write!(f, "one {session}"),
        }
    }
}

pub(super) struct Users {
    context: RunContext,
    client: RefCell<Client>,
    /// The id of [`REQUESTS`].
    topic_id: Cell<Uuid>,
    next_number: Cell<i32>,
}

impl Users {
    pub(super) fn new(context: &RunContext) -> Users {
        Users {
            context: context.clone(),
            client: RefCell::new(new_client(context, "users")),
            topic_id: Cell::new(Uuid::ZERO),
            next_number: Cell::new(FIRST_NUMBER),
        }
    }

    /// A new client, which has no connection from before a skip or a restart. The steps use it too.
    pub(super) fn reconnect(&self) -> Client {
        let client = new_client(&self.context, "users");
        self.client.replace(client.clone());
        client
    }

    /// Reconnects, creates the topics that the steps use, unless they exist, and writes a job.
    pub(super) async fn create_topics(&self) -> Fallible {
        let client = self.reconnect();
        for topic in [RECORDS, SEGMENTS, JOBS] {
            self.create(&client, topic).await?;
        }
        self.topic_id.set(self.create(&client, REQUESTS).await?);
        produce(&client, JOBS).await
    }

    pub(super) async fn do_everything(&self) -> Fallible {
        for step in Step::all() {
            self.perform(step).await?;
        }
        Ok(())
    }

    /// Performs `step` with names that nobody has used. Returns the size of a request's responses.
    pub(super) async fn perform(&self, step: Step) -> Fallible<usize> {
        let number = self.next_number.replace(self.next_number.get() + 1);
        let client = self.client.borrow().clone();
        let work = async {
            match step {
                Step::Request(request) => self.send(&client, request, number).await,
                Step::Session(session) => self.run(&client, session, number).await.map(|()| 0),
            }
        };

        match client.runtime().timeout(TIMEOUT, work).await {
            Ok(result) => result.map_err(|error| format!("{step} fails: {error}").into()),
            Err(_) => Err(format!("{step} does not end within {TIMEOUT:?}").into()),
        }
    }

    /// Each broker gets the request, so it reaches whichever leads or coordinates.
    async fn send(&self, client: &Client, request: Request, number: i32) -> Fallible<usize> {
        let Request { api, form, .. } = request;
        let name = format!("name-{number}");
        let (topic, topic_id) = match (api, form) {
            (ApiKey::CreateTopics, _) | (_, Form::Creating) => (name.as_str(), Uuid::ZERO),
            (ApiKey::DeleteTopics, _) => (name.as_str(), self.create(client, &name).await?),
            _ => (REQUESTS, self.topic_id.get()),
        };
        let group = if request.has_one_group {
            api.name()
        } else {
            &name
        };

        let mut bytes = 0;
        for broker in self.context.cluster.members() {
            let connection = client.connection(broker.node_id()).await?;
            let offered = connection.versions().of_peer(api);
            let is_offered =
                |version: &i16| offered.as_ref().is_some_and(|all| all.contains(version));
            let usable = versions(api, form).rev().filter(is_offered);
            let Some(version) = usable.cycle().nth(request.versions_back) else {
                continue;
            };

            let asked = Asked {
                user: "ANONYMOUS",
                api,
                version,
                form,
                is_to_controller: false,
                topic: topic.to_owned(),
                group: group.to_owned(),
                transactional_id: name.clone(),
                mark: number,
            };
            bytes += send_harmless(connection, asked, topic_id).await?;
        }
        Ok(bytes)
    }

    async fn run(&self, client: &Client, session: Session, number: i32) -> Fallible {
        let name = format!("name-{number}");
        match session {
            // This one also has a client id and connections of its own.
            Session::Producer => produce(&new_client(&self.context, &name), RECORDS).await,
            Session::Segment => produce(client, SEGMENTS).await,
            Session::Commit | Session::Abort => transact(client, session).await,
            Session::Worker => finish_job(client, &name).await,
        }
    }

    /// Returns the id of the topic once all brokers know it.
    async fn create(&self, client: &Client, name: &str) -> Fallible<Uuid> {
        let mut topic = NewTopic::new(name, 1, BROKERS_CHOICE);
        if name == SEGMENTS {
            topic.configs = vec![("internal.segment.bytes".to_owned(), "100".to_owned())];
        }
        if let Err(error) = client.create_topics(&[topic]).await?.remove(0).result
            && error.code() != Some(ErrorCode::TopicAlreadyExists)
        {
            return Err(error.into());
        }

        let cluster = &self.context.cluster;
        let deadline = cluster.world.now() + TIMEOUT;
        while !cluster.has_applied_all_metadata().await {
            if cluster.world.now() > deadline {
                return Err("not all brokers learn of a new topic".into());
            }
            cluster.world.sleep(Duration::from_millis(5)).await;
        }
        let snapshot = cluster.snapshot().await.ok_or("a broker is down")?;
        Ok(snapshot
            .image
            .topic(name)
            .ok_or("a new topic is missing")?
            .id)
    }
}

pub(super) fn first_partition(topic: &str) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).expect("the name is valid"),
        partition: PartitionIndex(0),
    }
}

fn new_client(context: &RunContext, id: &str) -> Client {
    let runtime = context.cluster.client(0).runtime();
    client(
        context,
        &runtime.expect("client machines never go down"),
        id,
        TIMEOUT / 6,
    )
}

fn record(topic: &str) -> ProducerRecord {
    ProducerRecord::new(first_partition(topic).topic, "value")
}

async fn produce(client: &Client, topic: &str) -> Fallible {
    // As in Kafka, each segment has a snapshot of all producers.
    let config = ProducerConfig {
        idempotent: topic != SEGMENTS,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(client, config);
    let delivery = producer.send(record(topic)).await?;
    producer.close().await;
    delivery.await?;
    Ok(())
}

async fn transact(client: &Client, end: Session) -> Fallible {
    let config = TransactionConfig::new(end.word());
    let mut producer = TransactionalProducer::init(client, config).await?;
    let mut transaction = producer.begin().await?;
    transaction.send(record(RECORDS)).await?.await?;

    let group = GroupMetadata {
        group: end.to_string(),
        member_id: String::new(),
        generation: -1,
        instance: None,
    };
    let offsets = [(first_partition(RECORDS), CommittedOffset::new(Offset::ZERO))];
    transaction.send_offsets(&group, &offsets.into()).await?;

    if end == Session::Commit {
        transaction.commit().await?;
    } else {
        transaction.abort().await?;
    }
    Ok(())
}

async fn finish_job(client: &Client, group: &str) -> Fallible {
    let earliest = ConfigChange::Set("share.auto.offset.reset".into(), "earliest".into());
    client.alter_group(group, &[earliest]).await?;

    let mut consumer = ShareConsumer::new(client, ShareConsumerConfig::new(group), [JOBS])?;
    drop(consumer.next().await?.accept());
    Ok(consumer.close().await?)
}
