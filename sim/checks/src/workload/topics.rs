//! Creates the topics of the plan, by CreateTopics or by a Metadata request with their name.

use std::time::Duration;

use milena_client::{Client, ClientError, NewTopic};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_world::Node;

use super::operation::queue::jobs::configure_group_of;
use super::{BROKERS_CHOICE, RunContext, client};
use crate::observation::{Observation, Shown};
use crate::plan::tiering::ARCHIVE_TOPICS;
use crate::plan::topics::{ADMIN_TOPICS, STRICT, UNUSED_TOPICS};
use crate::plan::{Made, Plan, Topic, queues};

/// How long to wait before a retry.
const AGAIN: Duration = Duration::from_millis(50);

/// Creates all topics, however long it takes.
pub(crate) async fn create_topics(context: RunContext, runtime: Runtime) {
    let client = client(&context, &runtime, "admin", Duration::from_secs(3));
    let node = context.client_of(&runtime);

    for (index, topic) in (0..).zip(&context.cluster.plan().topics) {
        configure_group_of(&context, &client, &runtime, index).await;

        let name = Plan::topic_name(index);
        loop {
            let made = match topic.made {
                Made::Admin => create(&client, &name, topic).await,
                Made::Auto => request_by_name(&client, &name).await,
            };

            match made {
                Ok(Some(id)) if !id.is_zero() => {
                    context
                        .judge
                        .observe(&node, &Observation::TopicMade { topic: index, id });
                    break;
                }
                // an earlier attempt without a reply created it; its id is known at the end
                Ok(Some(_)) => break,
                Ok(None) | Err(_) => runtime.sleep(AGAIN).await,
            }
        }

        context.progress.topic_made();
    }
}

/// Reports the list of topics to the judge.
pub(crate) async fn show_topics(
    context: &RunContext,
    node: &Node,
    client: &Client,
) -> Result<(), ClientError> {
    let asked = context.judge.tick();
    let cluster = client.list_topics().await?;
    let count = context.cluster.plan().topics.len() as u16;

    let mut topics = Vec::new();
    for (name, info) in &cluster.topics {
        let number = name
            .as_str()
            .strip_prefix('t')
            .and_then(|number| number.parse::<u16>().ok());
        if let Some(topic) = number
            && (topic < count || topic >= UNUSED_TOPICS)
            && !ADMIN_TOPICS.contains(&topic)
            && !ARCHIVE_TOPICS.contains(&topic)
            && topic != queues::ADMIN_TOPIC
            && topic != queues::GROWING_TOPIC
            && topic != STRICT.topic
        {
            topics.push(Shown {
                topic,
                id: info.id,
                partitions: info.partitions.len(),
            });
        }
    }

    context
        .judge
        .observe(node, &Observation::Topics { asked, topics });
    Ok(())
}

async fn create(
    client: &Client,
    name: &str,
    topic: &Topic,
) -> Result<Option<TopicId>, ClientError> {
    let mut new = NewTopic::new(name, i32::from(topic.partitions), BROKERS_CHOICE);
    new.configs = topic
        .config
        .iter()
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect();

    let made = client.create_topics(&[new]).await?;
    match made.into_iter().next().map(|made| made.result) {
        Some(Ok(id)) => Ok(Some(id)),
        Some(Err(error)) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
            Ok(Some(TopicId::ZERO))
        }
        Some(Err(error)) => Err(error),
        None => Ok(None),
    }
}

/// Asks for the topic like a consumer that allows its creation.
async fn request_by_name(client: &Client, name: &str) -> Result<Option<TopicId>, ClientError> {
    let topic = MetadataRequestTopic {
        name: Some(Str::copy_from(name)),
        ..Default::default()
    };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: true,
        ..MetadataRequest::default()
    };
    let reply = client.any_connection().await?.call(&request).await?;
    let topic = reply.topics.into_iter().next();
    Ok(topic
        .filter(|topic| topic.error_code == 0)
        .map(|topic| topic.topic_id))
}
