//! Checks the rights of a request, sends its records, and waits for their acknowledgements.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_access::{Caller, ClusterLogin, Need, Operation, is_named_like_connect};
use milena_client::{
    Client, ClientConfig, ClientError, Delivered, Delivery, ProduceError, Producer, ProducerConfig,
    ProducerRecord, TopicInfo,
};
use milena_config::HttpConfig;
use milena_http::{Request, Response, Scrape, Service, StatusCode, header};
use milena_metrics::{Counter, Metric};
use milena_runtime::sync::Mutex;
use milena_runtime::{BoxFuture, Runtime};
use milena_types::{ErrorCode, Instant, PartitionIndex, TopicName};

use crate::Error;
use crate::answer::{self, Outcome};
use crate::body::{self, Data, Record};
use crate::route::Route;

const RECORDS: Metric = Metric::counter(
    "milena_rest_records_total",
    "Records that the REST proxy has answered one by one, by their result: written or failed.",
);

/// What the proxy must know of its node.
pub struct Settings {
    /// The limits of its listeners.
    pub http: HttpConfig,
    /// The topics that the node's settings name for the state of Connect and the registry.
    pub state_topics: Vec<String>,
}

/// The service. All requests share one idempotent producer with `acks=all`.
pub struct RestProxy {
    runtime: Runtime,
    client: Client,
    producer: Producer,
    /// Sends one record at a time, so that no other shares its batch.
    lone_producer: Mutex<Producer>,
    /// How long after its start a request may still hand records to the producer.
    queue_timeout: Duration,
    /// Whether the proxy's login may do more than an anonymous client.
    is_protected: bool,
    state_topics: Vec<String>,
    written: Counter,
    failed: Counter,
}

/// A topic to which the caller may write.
struct Destination {
    cluster_id: String,
    topic: TopicName,
    info: TopicInfo,
}

impl RestProxy {
    /// Creates a proxy for the cluster of `login`. It connects on first use.
    pub fn new(runtime: &Runtime, login: &ClusterLogin, settings: Settings) -> Arc<RestProxy> {
        // After `http.timeout` the listener answers 503, and the client does not learn which
        // records were written. So these two together end before that.
        let queue_timeout = settings.http.timeout / 3;
        let delivery_timeout = settings.http.timeout / 2;

        let client_config = ClientConfig {
            client_id: "milena-rest".to_owned(),
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        let client = login.client(runtime, client_config);

        let defaults = ProducerConfig::default();
        let producer_config = ProducerConfig {
            delivery_timeout,
            // This leaves time to try another leader.
            request_timeout: delivery_timeout / 2,
            // A topic may allow records that are as large as a body.
            max_request_bytes: defaults
                .max_request_bytes
                .max(settings.http.max_request_bytes),
            ..defaults
        };

        Arc::new(RestProxy {
            runtime: runtime.clone(),
            producer: Producer::new(&client, producer_config.clone()),
            lone_producer: Mutex::new(Producer::new(&client, producer_config)),
            client,
            queue_timeout,
            is_protected: login.is_protected,
            state_topics: settings.state_topics,
            written: Counter::default(),
            failed: Counter::default(),
        })
    }

    async fn respond(&self, request: &Request) -> Result<Response, Error> {
        let caller = Caller::of(request);
        if let Some(mut scrape) = Scrape::of(request) {
            caller.require_metrics().await?;
            for (result, count) in [("written", &self.written), ("failed", &self.failed)] {
                scrape
                    .report
                    .add(&RECORDS, &[("result", result)], count.get());
            }
            return Ok(scrape.into_response());
        }

        let deadline = self.runtime.clock.now().after(self.queue_timeout);
        let content_type = request.headers().get(header::CONTENT_TYPE);
        let content_type = content_type.and_then(|value| value.to_str().ok());
        let path = request.uri().path();

        match Route::of(request.method(), path, content_type.unwrap_or_default())? {
            Route::ListClusters => {
                let described = self.before(deadline, self.client.describe_cluster()).await;
                let cluster = described.ok_or_else(no_answer)?.map_err(unavailable)?;
                Ok(answer::clusters(&cluster.cluster_id.unwrap_or_default()))
            }
            Route::ProduceV2 {
                topic,
                partition,
                format,
            } => {
                let admitted = self.before(deadline, self.admit(&caller, topic)).await;
                let destination = admitted.ok_or_else(no_answer)??;
                destination.require_partition(partition)?;

                let mut records = Vec::new();
                for mut record in body::read_v2(request.body(), format)? {
                    record.partition = record.partition.or(partition);
                    records.push(Ok(record));
                }

                let outcomes = self.produce(&destination, records, deadline).await;
                Ok(answer::produced_v2(&outcomes))
            }
            Route::ProduceV3 { topic } => {
                let admitted = self.before(deadline, self.admit(&caller, topic)).await;
                let destination = admitted.ok_or_else(no_answer)??;

                let records = body::read_v3(request.body())?;
                let outcomes = self.produce(&destination, records, deadline).await;
                Ok(answer::produced_v3(&destination.cluster_id, &outcomes))
            }
        }
    }

    /// Fails unless `caller` may write to `topic`. The ACLs come first, so that nobody learns
    /// whether a forbidden topic exists.
    async fn admit(&self, caller: &Caller, topic: TopicName) -> Result<Destination, Error> {
        let needs = [Need::topic(Operation::Write, &topic)];
        caller.require(&needs).await?;

        // No ACLs apply to a user of `milena.http.users`. With a record among the state of Connect
        // or SQL, that user could start work that runs as a super user.
        if self.is_protected && !caller.is_limited() && self.may_hold_state(topic.as_str()) {
            let need = format!("a login as a user of the brokers to write to {topic}");
            return Err(caller.forbid(need).into());
        }

        // This also renews the number of partitions among which the producer divides the keys.
        let described = self.client.describe_topics(std::slice::from_ref(&topic));
        let mut cluster = match described.await {
            Ok(cluster) => cluster,
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                return Err(Error::NoTopic(topic));
            }
            Err(error) => return Err(unavailable(error)),
        };

        let Some(info) = cluster.topics.remove(&topic) else {
            return Err(Error::NoTopic(topic));
        };
        if info.is_internal {
            return Err(Error::bad_request(format!("Only brokers write to {topic}")));
        }

        Ok(Destination {
            cluster_id: cluster.cluster_id.unwrap_or_default(),
            topic,
            info,
        })
    }

    /// Whether a service may keep its state in `topic`, as in `_schemas`.
    fn may_hold_state(&self, topic: &str) -> bool {
        let is_named = self.state_topics.iter().any(|name| name == topic);
        is_named || topic.starts_with('_') || is_named_like_connect(topic)
    }

    /// Queues all records in their order before it waits for any, so that they share batches.
    async fn produce(
        &self,
        destination: &Destination,
        records: Vec<Result<Record, Error>>,
        deadline: Instant,
    ) -> Vec<Outcome> {
        let mut queued = Vec::new();
        for record in &records {
            queued.push(match record {
                Ok(record) => {
                    self.queue(&self.producer, destination, record, deadline)
                        .await
                }
                Err(error) => Err(error.clone()),
            });
        }

        let mut results = Vec::new();
        for delivery in queued {
            results.push(match delivery {
                Ok(delivery) => delivery.await.map_err(Error::from),
                Err(error) => Err(error),
            });
        }

        for (index, record) in to_send_alone(&records, &results) {
            results[index] = self.send_alone(destination, record, deadline).await;
        }

        let mut outcomes = Vec::new();
        for (record, result) in records.into_iter().zip(results) {
            if result.is_ok() {
                self.written.inc();
            } else {
                self.failed.inc();
            }
            outcomes.push(record.and_then(|record| Ok((record, result?))));
        }
        outcomes
    }

    async fn send_alone(
        &self,
        destination: &Destination,
        record: &Record,
        deadline: Instant,
    ) -> Result<Delivered, Error> {
        let turn = self.before(deadline, self.lone_producer.lock()).await;
        let producer = turn.ok_or(Error::NotSent)?;
        let delivery = self.queue(&producer, destination, record, deadline).await?;
        Ok(delivery.await?)
    }

    async fn queue(
        &self,
        producer: &Producer,
        destination: &Destination,
        record: &Record,
        deadline: Instant,
    ) -> Result<Delivery, Error> {
        destination.require_partition(record.partition)?;

        let sending = producer.send(ProducerRecord {
            topic: destination.topic.clone(),
            partition: record.partition,
            timestamp: record.timestamp,
            key: bytes_of(record.key.as_ref()).cloned(),
            value: bytes_of(record.value.as_ref()).cloned(),
            headers: record.headers.clone(),
        });

        // A call of `send` that is dropped while it waits has not queued its record.
        let delivery = self.before(deadline, sending).await;
        Ok(delivery.ok_or(Error::NotSent)??)
    }

    /// `None` if `wait` has not ended by `deadline`. After the deadline it does not even start, so
    /// that a small record cannot overtake a large one that found no room in the producer.
    async fn before<T>(&self, deadline: Instant, wait: impl Future<Output = T>) -> Option<T> {
        let now = self.runtime.clock.now();
        if now >= deadline {
            return None;
        }
        self.runtime.timeout(deadline.since(now), wait).await.ok()
    }
}

impl Destination {
    fn require_partition(&self, partition: Option<PartitionIndex>) -> Result<(), Error> {
        match partition {
            Some(index) if !self.info.partitions.contains_key(&index) => {
                Err(Error::NoPartition(index))
            }
            _ => Ok(()),
        }
    }
}

impl Service for RestProxy {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let responded = self.respond(&request).await;
            responded.unwrap_or_else(|error| answer::refusal(&error))
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        answer::refusal(&Error::Refused(status, message.to_owned()))
    }
}

fn bytes_of(data: Option<&Data>) -> Option<&Bytes> {
    data?.bytes.as_ref()
}

/// A broker refuses a whole batch for one invalid record, which may be another user's. Returns the
/// records that get a second attempt for that reason, in their order. None of them may overtake a later
/// one with the same key and partition that is written already.
fn to_send_alone<'a>(
    records: &'a [Result<Record, Error>],
    results: &[Result<Delivered, Error>],
) -> Vec<(usize, &'a Record)> {
    let mut written_later = BTreeSet::new();
    let mut again = Vec::new();
    for (index, (record, result)) in records.iter().zip(results).enumerate().rev() {
        let Ok(record) = record else {
            continue;
        };

        let sequence = (bytes_of(record.key.as_ref()), record.partition);
        match result {
            Ok(_) if sequence != (None, None) => {
                written_later.insert(sequence);
            }
            Err(Error::Produce(ProduceError::Refused {
                code: ErrorCode::InvalidRecord | ErrorCode::InvalidTimestamp,
                maybe_appended: false,
                ..
            })) if !written_later.contains(&sequence) => again.push((index, record)),
            _ => {}
        }
    }

    again.reverse();
    again
}

fn no_answer() -> Error {
    let message = "Nothing was written: the brokers did not answer in time".to_owned();
    Error::Refused(StatusCode::SERVICE_UNAVAILABLE, message)
}

fn unavailable(error: ClientError) -> Error {
    let message = format!("Nothing was written: {error}");
    Error::Refused(StatusCode::SERVICE_UNAVAILABLE, message)
}
