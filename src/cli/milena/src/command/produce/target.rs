//! Checks the topic and the partitions of `milena produce` before a record is sent. The producer
//! itself would wait for them to appear.

use milena_client::{Client, Configured};
use milena_terminal::Problem;
use milena_types::{ErrorCode, PartitionIndex, TopicName};

use crate::command::contact::{GRACE, PAUSE};

/// The topic that gets the records.
pub struct Target {
    topic: TopicName,
    /// Its last partition, if it exists and can be described.
    last: Option<PartitionIndex>,
}

impl Target {
    /// Fails if the brokers neither have nor create `topic`, or if it lacks `partition`.
    pub async fn find(
        client: &Client,
        topic: &TopicName,
        partition: Option<i32>,
    ) -> Result<Target, Problem> {
        let runtime = client.runtime();
        let deadline = runtime.clock.now().after(GRACE);
        loop {
            let found = Target::find_once(client, topic, partition).await;
            if found.is_ok() || runtime.clock.now() >= deadline {
                return found;
            }
            runtime.sleep(PAUSE).await;
        }
    }

    async fn find_once(
        client: &Client,
        topic: &TopicName,
        partition: Option<i32>,
    ) -> Result<Target, Problem> {
        let last = match client.describe_topics(std::slice::from_ref(topic)).await {
            Ok(cluster) => cluster
                .topics
                .get(topic)
                .and_then(|info| info.partitions.keys().next_back().copied()),
            Err(error) => {
                let is_unknown = error.code() == Some(ErrorCode::UnknownTopicOrPartition);
                if is_unknown && creates_no_topics(client).await {
                    return Err(format!(
                        "{error}; the brokers create no topics by themselves, so run milena topic \
                         create {topic}"
                    ));
                }

                // The producer creates the topic, or reports why it cannot.
                None
            }
        };

        let target = Target {
            topic: topic.clone(),
            last,
        };
        target.check(partition.map(PartitionIndex))?;
        Ok(target)
    }

    /// How many partitions the topic had at the start; 0 if that is not known.
    pub fn partitions(&self) -> i32 {
        self.last.map_or(0, |last| last.get().saturating_add(1))
    }

    /// Fails if the topic is known to lack `partition`.
    pub fn check(&self, partition: Option<PartitionIndex>) -> Result<(), Problem> {
        match (partition, self.last) {
            (Some(partition), Some(last)) if partition > last => Err(format!(
                "topic {} has no partition {partition}; its last is {last}, so choose one with \
                 --partition, or run milena topic add-partitions",
                self.topic
            )),
            _ => Ok(()),
        }
    }
}

/// False also if the user may not see the brokers' settings.
async fn creates_no_topics(client: &Client) -> bool {
    let Some((broker, _)) = client.cluster().await.brokers.pop_first() else {
        return false;
    };

    let settings = client.settings(Configured::Broker(broker)).await;
    settings.unwrap_or_default().iter().any(|setting| {
        setting.name == "auto.create.topics.enable" && setting.value.as_deref() == Some("false")
    })
}
