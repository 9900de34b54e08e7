//! Reads a topic for a source, with the login that the connector's consumer would have.

use std::time::Duration;

use milena_client::state_topic::StateTopic;
use milena_client::{ClientConfig, ClientError, Isolation, OffsetSpec, PartitionIndex, TopicName};
use milena_connect_api::{BoxFuture, Config, Error, Result, Topics};

use super::Task;
use crate::failure::Failure;
use crate::security::Role;

const FETCH_WAIT: Duration = Duration::from_millis(500);

pub(super) struct TaskTopics<'t> {
    pub task: &'t Task,
    pub config: &'t Config,
    pub client_config: &'t ClientConfig,
}

impl Topics for TaskTopics<'_> {
    fn read<'a>(
        &'a self,
        topic: &'a str,
        visit: &'a mut (dyn FnMut(&[u8]) + Send),
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let worker = &self.task.worker;
            let topic = StateTopic {
                name: TopicName::new(topic).map_err(|error| Error::Fatal(error.to_string()))?,
                client: worker
                    .client_of(Role::Consumer, self.config, self.client_config)
                    .await?,
                isolation: Isolation::ReadCommitted,
            };
            read_all(&topic, visit).await.map_err(Failure::into_error)
        })
    }
}

async fn read_all(
    topic: &StateTopic,
    visit: &mut (dyn FnMut(&[u8]) + Send),
) -> std::result::Result<(), ClientError> {
    let partitions = topic.find().await?.map_or(0, |info| info.partitions.len());
    for partition in (0..partitions as i32).map(PartitionIndex) {
        let mut offset = topic.offset(partition, OffsetSpec::Earliest).await?;
        let end = topic.offset(partition, OffsetSpec::Latest).await?;

        while offset < end {
            let fetched = topic.read(partition, offset, FETCH_WAIT).await?;
            for value in fetched
                .records
                .iter()
                .filter_map(|record| record.value.as_deref())
            {
                visit(value);
            }
            offset = fetched.next_offset;
        }
    }
    Ok(())
}
