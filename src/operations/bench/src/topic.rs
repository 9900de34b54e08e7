//! The topic of a run: chooses, creates and deletes it, and finds its leaders and offsets. Only a
//! topic that this run has created is ever deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, ClientError, HostPort, NewTopic, OffsetSpec};
use milena_types::{
    ErrorCode, Isolation, NodeId, Offset, PartitionIndex, TopicName, TopicPartition,
};

use crate::Problem;
use crate::options::Options;

/// How long it may take until all partitions have a leader.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
const READY_INTERVAL: Duration = Duration::from_millis(50);

/// The topic of a run.
pub struct Topic {
    /// The given name, or a random one.
    pub name: TopicName,
    /// `None` if the user has named an existing topic.
    new: Option<NewTopic>,
    keep: bool,
}

/// Where the partitions are.
pub struct Layout {
    /// The leader of each partition; `NodeId::NONE` if it has none.
    pub leaders: Vec<NodeId>,
    pub brokers: BTreeMap<NodeId, HostPort>,
    pub replicas: usize,
}

/// A topic whose leaders all answer.
pub struct Ready {
    pub layout: Layout,
    /// The end of each partition.
    pub offsets: Vec<Offset>,
}

impl Topic {
    pub(crate) async fn choose(
        client: &Client,
        options: &Options,
        run_id: u32,
    ) -> Result<Topic, Problem> {
        let name = match &options.topic {
            Some(name) => name.clone(),
            None => format!("milena-bench-{run_id:08x}"),
        };
        let new = NewTopic {
            name: name.clone(),
            partitions: options.partitions,
            replication_factor: options.replication_factor.unwrap_or(-1),
            configs: options.settings.clone(),
        };
        let name = TopicName::new(&name).map_err(|error| error.to_string())?;

        // Creating it is no sure test: after a retry, the client takes "exists" for a success.
        let exists = match layout(client, &name).await {
            Ok(_) => true,
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => false,
            Err(error) => return Err(error.to_string()),
        };

        match (exists, options.existing) {
            (true, false) => Err(format!(
                "topic {name} exists; choose another name, or add --existing to write into it"
            )),
            (false, true) => Err(format!("topic {name} does not exist")),
            _ => Ok(Topic {
                name,
                new: (!exists).then_some(new),
                keep: options.keep,
            }),
        }
    }

    /// Creates the topic, unless the run writes into an existing one.
    pub async fn create(&self, client: &Client) -> Result<(), Problem> {
        let Some(new) = &self.new else {
            return Ok(());
        };

        let results = client.create_topics(std::slice::from_ref(new)).await;
        for created in results.map_err(|error| format!("{}: {error}", self.name))? {
            created.result.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Whether the topic outlives the run.
    pub fn stays(&self) -> bool {
        self.keep || self.new.is_none()
    }

    /// Deletes the topic, unless it [stays](Topic::stays).
    pub async fn delete(&self, client: &Client) -> Result<(), Problem> {
        if self.stays() {
            return Ok(());
        }

        let results = client.delete_topics(std::slice::from_ref(&self.name)).await;
        for deleted in results.map_err(|error| error.to_string())? {
            deleted.result.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Waits until the leader of each partition answers.
    pub async fn until_served(&self, client: &Client) -> Result<(), Problem> {
        self.until_ready(client).await.map(drop)
    }

    /// The topic's `flush.messages`. A user who may not see it can still measure.
    pub(crate) async fn records_per_sync(&self, client: &Client) -> Option<u64> {
        let topics = std::slice::from_ref(&self.name);
        let settings = client
            .topic_settings(topics, &["flush.messages"])
            .await
            .ok()?;
        let flush = settings.get(&self.name)?.first()?;
        flush.value.as_ref()?.parse().ok()
    }

    /// As [`Topic::until_served`], and returns what the leaders have answered.
    pub(crate) async fn until_ready(&self, client: &Client) -> Result<Ready, Problem> {
        let runtime = client.runtime();
        let deadline = runtime.clock.now().after(READY_TIMEOUT);
        loop {
            let problem = match self.look(client).await {
                Ok(Some(ready)) => return Ok(ready),
                Ok(None) => "a partition has no leader".to_owned(),
                Err(error) if error.is_denied() => return Err(error.to_string()),
                Err(error) => error.to_string(),
            };

            if runtime.clock.now() >= deadline {
                return Err(format!("topic {} is not ready: {problem}", self.name));
            }
            runtime.sleep(READY_INTERVAL).await;
        }
    }

    async fn look(&self, client: &Client) -> Result<Option<Ready>, ClientError> {
        let layout = layout(client, &self.name).await?;
        let partitions = layout.leaders.len();

        // A broker may know only the first partitions of a new topic.
        let expected = self.new.as_ref().map_or(1, |new| new.partitions as usize);
        if partitions < expected || layout.leaders.contains(&NodeId::NONE) {
            return Ok(None);
        }

        let offsets = end_offsets(client, &self.name, partitions).await?;
        Ok(Some(Ready { layout, offsets }))
    }
}

/// Asks any broker where the partitions are.
pub async fn layout(client: &Client, name: &TopicName) -> Result<Layout, ClientError> {
    let cluster = client.describe_topics(std::slice::from_ref(name)).await?;
    let Some(topic) = cluster.topics.get(name) else {
        return Err(ClientError::Incomplete(format!("describing topic {name}")));
    };

    let mut leaders = Vec::new();
    let mut replicas = 0;
    for partition in topic.partitions.values() {
        leaders.push(partition.leader);
        replicas = replicas.max(partition.replicas.len());
    }

    Ok(Layout {
        leaders,
        brokers: cluster.brokers,
        replicas,
    })
}

/// The high watermarks of the first `count` partitions.
pub async fn end_offsets(
    client: &Client,
    name: &TopicName,
    count: usize,
) -> Result<Vec<Offset>, ClientError> {
    let mut partitions = BTreeSet::new();
    for index in 0..count {
        partitions.insert(TopicPartition {
            topic: name.clone(),
            partition: PartitionIndex(index as i32),
        });
    }

    let found = client
        .partition_offsets(&partitions, OffsetSpec::Latest, Isolation::ReadUncommitted)
        .await?;
    found.into_values().map(|end| Ok(end?.offset)).collect()
}
