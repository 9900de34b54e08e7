//! Resets an application, so that its next start processes all input again with empty stores.

use std::collections::BTreeSet;

use milena_client::{
    Client, ClientError, CommittedOffset, CommittedOffsets, Isolation, OffsetSpec, TopicName,
    TopicPartition,
};
use milena_runtime::BoxFuture;
use milena_types::ErrorCode;

use crate::StreamsError;

/// What a reset of an application changes. Output topics stay as they are.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Reset {
    /// The application id, which is the id of its group.
    pub application: String,
    /// Its repartition and changelog topics, which are deleted. Instances notice that and discard
    /// their local state.
    pub internal_topics: Vec<TopicName>,
    /// Where it will start in its source topics.
    pub offsets: CommittedOffsets,
}

impl Reset {
    /// Finds out what a reset changes, without changing it. Fails unless the application has a
    /// streams group without members.
    pub async fn plan(client: &Client, application: &str) -> Result<Reset, StreamsError> {
        Reset::plan_boxed(client, application).await
    }

    /// Behind a box, the future is compiled only in this crate.
    fn plan_boxed<'a>(
        client: &'a Client,
        application: &'a str,
    ) -> BoxFuture<'a, Result<Reset, StreamsError>> {
        Box::pin(Reset::find_changes(client, application))
    }

    async fn find_changes(client: &Client, application: &str) -> Result<Reset, StreamsError> {
        let mut groups = client.describe_streams_groups(&[application]).await?;
        let Some(described) = groups.remove(application) else {
            return Err(ClientError::Incomplete("describing the group".to_owned()).into());
        };
        let group = match described {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
                return Err(StreamsError::Group(format!(
                    "there is no streams group {application:?}"
                )));
            }
            group => group?,
        };

        if !group.members.is_empty() {
            return Err(StreamsError::Group(format!(
                "application {application:?} still has members: stop all instances, \
                 and wait for the session timeout of those that crashed"
            )));
        }

        let mut sources = BTreeSet::new();
        let mut internal = BTreeSet::new();
        for subtopology in group.topology.values() {
            sources.extend(subtopology.sources.iter().map(String::as_str));
            internal.extend(subtopology.changelogs.keys().map(String::as_str));
            internal.extend(subtopology.repartition_sources.keys().map(String::as_str));
        }

        // A source topic may serve as a changelog, and must not be deleted.
        let prefix = format!("{application}-");
        internal.retain(|name| !sources.contains(name) && name.starts_with(&prefix));

        let mut internal_topics = Vec::new();
        let mut inputs = BTreeSet::new();
        for (topic, info) in client.list_topics().await?.topics {
            if internal.contains(topic.as_str()) {
                internal_topics.push(topic);
            } else if sources.contains(topic.as_str()) {
                for partition in info.partitions.into_keys() {
                    let topic = topic.clone();
                    inputs.insert(TopicPartition { topic, partition });
                }
            }
        }

        let starts = client
            .partition_offsets(&inputs, OffsetSpec::Earliest, Isolation::ReadUncommitted)
            .await?;
        let mut offsets = CommittedOffsets::new();
        for (partition, start) in starts {
            offsets.insert(partition, CommittedOffset::new(start?.offset));
        }

        Ok(Reset {
            application: application.to_owned(),
            internal_topics,
            offsets,
        })
    }

    /// Deletes the internal topics and the group with its topology, and commits the offsets. After
    /// an error, call it again.
    pub async fn apply(&self, client: &Client) -> Result<(), StreamsError> {
        self.apply_boxed(client).await
    }

    fn apply_boxed<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<(), StreamsError>> {
        Box::pin(self.make_changes(client))
    }

    async fn make_changes(&self, client: &Client) -> Result<(), StreamsError> {
        let unless_gone = |result: Result<(), ClientError>, gone| match result {
            Err(error) if error.code() != Some(gone) => Err(error),
            _ => Ok(()),
        };

        // The group is the only list of these topics, so it is deleted after them.
        if !self.internal_topics.is_empty() {
            for deleted in client.delete_topics(&self.internal_topics).await? {
                unless_gone(deleted.result, ErrorCode::UnknownTopicOrPartition)?;
            }
        }

        let deleted_groups = client.delete_groups(&[&self.application]).await?;
        for deleted in deleted_groups.into_values() {
            unless_gone(deleted, ErrorCode::GroupIdNotFound)?;
        }

        let refused = client
            .alter_offsets(&self.application, &self.offsets)
            .await?;
        match refused.into_iter().next() {
            Some((_, error)) => Err(error.into()),
            None => Ok(()),
        }
    }
}
