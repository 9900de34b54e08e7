//! The requests that create, grow and delete a topic.

use milena_client::{Client, ClientError, NewTopic};
use milena_sim_cluster::client::BROKERS_CHOICE;
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};

/// A topic with these `settings`, and as many replicas as the brokers choose.
pub(crate) fn new_topic(name: &str, partitions: i32, settings: &[(&str, &str)]) -> NewTopic {
    let mut topic = NewTopic::new(name, partitions, BROKERS_CHOICE);
    for (key, value) in settings {
        topic.configs.push(((*key).to_owned(), (*value).to_owned()));
    }
    topic
}

/// Creates `topic`, and returns its id.
pub(crate) async fn create_topic(
    client: &Client,
    topic: &NewTopic,
) -> Result<TopicId, ClientError> {
    let mut created = client.create_topics(std::slice::from_ref(topic)).await?;
    created.pop().expect("each topic has a result").result
}

/// Creates `topic` unless it exists. Returns its id, which is zero if it has existed. `None` calls for
/// another attempt.
pub(crate) async fn ensure_topic(client: &Client, topic: &NewTopic) -> Option<TopicId> {
    match create_topic(client, topic).await {
        Ok(id) => Some(id),
        Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => Some(TopicId::ZERO),
        Err(_) => None,
    }
}

/// Asks for `count` partitions in all.
pub(crate) fn create_partitions(name: Str, count: i32, timeout_ms: i32) -> CreatePartitionsRequest {
    CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic {
            name,
            count,
            assignments: None,
            ..Default::default()
        }],
        timeout_ms,
        ..Default::default()
    }
}

/// Deletes a topic by its id.
pub(crate) fn delete_topic(topic_id: TopicId, timeout_ms: i32) -> DeleteTopicsRequest {
    DeleteTopicsRequest {
        topics: vec![DeleteTopicState {
            topic_id,
            ..Default::default()
        }],
        timeout_ms,
        ..Default::default()
    }
}
