//! Administration: creates, deletes and describes topics, and describes the cluster.

use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, TopicId, TopicName};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use milena_wire::messages::create_topics_response::CreatableTopicResult;
use milena_wire::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use milena_wire::messages::delete_topics_response::DeletableTopicResult;

use super::acls::check;
use crate::{Client, ClientError, Cluster};

/// A topic to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name.
    pub name: String,
    /// The number of partitions; -1 for the brokers' default.
    pub partitions: i32,
    /// The replication factor; -1 for the brokers' default.
    pub replication_factor: i16,
    /// Configuration values that differ from the brokers' defaults.
    pub configs: Vec<(String, String)>,
}

impl NewTopic {
    /// A topic with the brokers' default configuration.
    pub fn new(name: &str, partitions: i32, replication_factor: i16) -> NewTopic {
        NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor,
            configs: Vec::new(),
        }
    }
}

/// The result of creating a topic.
#[derive(Clone, Debug)]
pub struct TopicCreated {
    /// Its name.
    pub name: String,
    /// Its id, or the error.
    pub result: Result<TopicId, ClientError>,
}

/// The result of deleting a topic.
#[derive(Clone, Debug)]
pub struct TopicDeleted {
    /// Its name.
    pub name: String,
    /// The error, if it failed.
    pub result: Result<(), ClientError>,
}

impl Client {
    /// Creates topics and returns one result per topic. If a connection breaks, the request is
    /// repeated and may then find its own topics. So after an attempt that may have arrived,
    /// `TOPIC_ALREADY_EXISTS` counts as success, with an unknown id.
    pub async fn create_topics(
        &self,
        topics: &[NewTopic],
    ) -> Result<Vec<TopicCreated>, ClientError> {
        let timeout_ms = i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX);
        let request = CreateTopicsRequest {
            topics: topics.iter().map(to_wire).collect(),
            timeout_ms,
            ..CreateTopicsRequest::default()
        };

        let mut retry = self.retry_change("creating topics");
        let mut may_be_duplicate = false;
        loop {
            let error = match self.call_any(&request).await {
                Ok(reply) => {
                    let topics = &reply.topics;
                    let Some(failed) = topics.iter().find(|topic| is_transient(topic.error_code))
                    else {
                        let results = topics.iter().map(|topic| created(topic, may_be_duplicate));
                        return Ok(results.collect());
                    };
                    ClientError::api(format!("creating topic {}", failed.name), failed.error_code)
                }
                Err(error) => error,
            };
            may_be_duplicate |= may_have_arrived(&error);
            retry.after(error, None).await?;
        }
    }

    /// Deletes topics and returns one result per topic. If a connection breaks, the request is
    /// repeated. After an attempt that may have arrived, an unknown topic counts as deleted.
    pub fn delete_topics<'a>(
        &'a self,
        topics: &'a [TopicName],
    ) -> BoxFuture<'a, Result<Vec<TopicDeleted>, ClientError>> {
        Box::pin(async move {
            let timeout_ms =
                i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX);
            let states = topics.iter().map(|name| DeleteTopicState {
                name: Some(Str::copy_from(name.as_str())),
                ..DeleteTopicState::default()
            });

            // Older versions of the request carry `topic_names`, and newer ones `topics`.
            let request = DeleteTopicsRequest {
                topics: states.collect(),
                topic_names: topics
                    .iter()
                    .map(|name| Str::copy_from(name.as_str()))
                    .collect(),
                timeout_ms,
                ..DeleteTopicsRequest::default()
            };

            let mut retry = self.retry_change("deleting topics");
            let mut may_be_duplicate = false;
            loop {
                let error = match self.call_any(&request).await {
                    Ok(reply) => {
                        let topics = &reply.responses;
                        let transient = topics
                            .iter()
                            .find(|topic| is_transient_deletion(topic.error_code));
                        let Some(failed) = transient else {
                            let results =
                                topics.iter().map(|topic| deleted(topic, may_be_duplicate));
                            return Ok(results.collect());
                        };
                        ClientError::api("deleting topics", failed.error_code)
                    }
                    Err(error) => error,
                };
                may_be_duplicate |= may_have_arrived(&error);
                retry.after(error, None).await?;
            }
        })
    }

    /// All topics of the cluster.
    pub async fn list_topics(&self) -> Result<Cluster, ClientError> {
        self.describe(None).await
    }

    /// Describes the given topics. Fails if one of them does not exist or cannot be described.
    pub async fn describe_topics(&self, topics: &[TopicName]) -> Result<Cluster, ClientError> {
        self.describe(Some(topics)).await
    }

    /// The brokers, the controller and the id of the cluster.
    pub async fn describe_cluster(&self) -> Result<Cluster, ClientError> {
        self.describe(Some(&[])).await
    }

    fn describe<'a>(
        &'a self,
        topics: Option<&'a [TopicName]>,
    ) -> BoxFuture<'a, Result<Cluster, ClientError>> {
        Box::pin(async move {
            let mut retry = self.retry("asking for metadata");
            loop {
                let error = match self.ask_metadata(topics, false).await {
                    Ok((reply, errors)) => {
                        let Some((topic, code)) = errors.first_key_value() else {
                            let mut cluster = Cluster::default();
                            cluster.learn(&reply);
                            return Ok(cluster);
                        };

                        // Kafka counts an unknown topic as retriable, but here it is the answer.
                        let error =
                            ClientError::api(format!("describing topic {topic}"), code.code());
                        if *code == ErrorCode::UnknownTopicOrPartition {
                            return Err(error);
                        }
                        error
                    }
                    Err(error) => error,
                };
                retry.after(error, None).await?;
            }
        })
    }
}

fn to_wire(topic: &NewTopic) -> CreatableTopic {
    let configs = topic
        .configs
        .iter()
        .map(|(name, value)| CreatableTopicConfig {
            name: Str::copy_from(name),
            value: Some(Str::copy_from(value)),
            ..CreatableTopicConfig::default()
        });

    CreatableTopic {
        name: Str::copy_from(&topic.name),
        num_partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: configs.collect(),
        ..CreatableTopic::default()
    }
}

/// Whether the request should be repeated because of this error, for example when there is no
/// active controller.
fn is_transient(code: i16) -> bool {
    let code = ErrorCode::from_wire(code);
    code.is_some_and(|code| code.is_retriable() && code != ErrorCode::ThrottlingQuotaExceeded)
}

/// Whether a request that failed with `error` may have taken effect.
fn may_have_arrived(error: &ClientError) -> bool {
    match error {
        ClientError::NoBroker { .. } => false,
        ClientError::Rpc(error) => !error.is_unsent(),
        _ => true,
    }
}

/// Like [`is_transient`], except that an unknown topic is not a reason to repeat a deletion.
fn is_transient_deletion(code: i16) -> bool {
    is_transient(code)
        && code != ErrorCode::UnknownTopicOrPartition.code()
        && code != ErrorCode::UnknownTopicId.code()
}

/// The result for one topic. If the request may be a duplicate, an earlier one may have deleted it.
fn deleted(topic: &DeletableTopicResult, may_be_duplicate: bool) -> TopicDeleted {
    let name = topic.name.as_ref().map(Str::to_string).unwrap_or_default();

    let is_unknown = topic.error_code == ErrorCode::UnknownTopicOrPartition.code();
    let result = if is_unknown && may_be_duplicate {
        Ok(())
    } else {
        let what = format!("deleting topic {name}");
        check(&what, topic.error_code, topic.error_message.as_ref())
    };

    TopicDeleted { name, result }
}

/// The result for one topic. If the request may be a duplicate, an earlier one may have created it.
fn created(topic: &CreatableTopicResult, may_be_duplicate: bool) -> TopicCreated {
    let exists = topic.error_code == ErrorCode::TopicAlreadyExists.code();
    let result = if exists && may_be_duplicate {
        Ok(topic.topic_id)
    } else {
        let what = format!("creating topic {}", topic.name);
        check(&what, topic.error_code, topic.error_message.as_ref()).map(|()| topic.topic_id)
    };

    TopicCreated {
        name: topic.name.to_string(),
        result,
    }
}
