//! Creates the topics of the plan, by CreateTopics or by a Metadata request with their name.

use std::time::Duration;

use milena_client::{Client, ClientError};
use milena_runtime::Runtime;
use milena_types::TopicId;
use milena_wire::Str;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_world::Node;

use super::operation::queue::jobs::configure_group_of;
use super::requests::{ensure_topic, new_topic};
use super::{RunContext, call_any_broker, client};
use crate::observation::{Observation, Shown};
use crate::plan::tiering::ARCHIVE_TOPICS;
use crate::plan::topics::{ADMIN_TOPICS, STRICT, UNUSED_TOPICS};
use crate::plan::{Made, Plan, queues};

/// How long to wait before a retry.
const AGAIN: Duration = Duration::from_millis(50);

/// Creates all topics, however long it takes.
pub(crate) async fn create_topics(context: RunContext, runtime: Runtime) {
    let client = client(&context, &runtime, "admin", Duration::from_secs(3));

    for (index, topic) in (0..).zip(&context.cluster.plan().topics) {
        configure_group_of(&context, &client, &runtime, index).await;

        let name = Plan::topic_name(index);
        let settings = Vec::from_iter(topic.config.iter());
        let new = new_topic(&name, topic.partitions.into(), &settings);
        let id = loop {
            let made = match topic.made {
                Made::Admin => ensure_topic(&client, &new).await,
                Made::Auto => request_by_name(&client, &name).await,
            };
            match made {
                Some(id) => break id,
                None => runtime.sleep(AGAIN).await,
            }
        };

        // Without an id, an earlier attempt without a reply has created it. The id is known at the end.
        if !id.is_zero() {
            context.observe(&Observation::TopicMade { topic: index, id });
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

/// Asks for the topic like a consumer that allows its creation.
async fn request_by_name(client: &Client, name: &str) -> Option<TopicId> {
    let topic = MetadataRequestTopic {
        name: Some(Str::copy_from(name)),
        ..Default::default()
    };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: true,
        ..MetadataRequest::default()
    };
    let topic = call_any_broker(client, &request).await?.topics.pop()?;
    (topic.error_code == 0).then_some(topic.topic_id)
}
