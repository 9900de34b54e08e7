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
        let described = client
            .describe_streams_groups(&[application])
            .await?
            .remove(application);

        let group = match described
            .ok_or_else(|| ClientError::Incomplete("describing the group".to_owned()))?
        {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
                return Err(StreamsError::Group(format!(
                    "there is no streams group {application:?}"
                )));
            }
            group => group?,
        };

        if !group.members.is_empty() {
            return Err(StreamsError::Group(format!(
                "application {application:?} still has members: stop all instances, and wait for the session timeout of those that crashed"
            )));
        }

        let parts = || group.topology.values();
        let sources: BTreeSet<&str> = parts()
            .flat_map(|part| &part.sources)
            .map(String::as_str)
            .collect();
        let internal = parts().flat_map(|part| {
            part.changelogs
                .keys()
                .chain(part.repartition_sources.keys())
        });

        // a source topic may serve as a changelog
        let is_own =
            |name: &&str| !sources.contains(name) && name.starts_with(&format!("{application}-"));
        let internal: BTreeSet<&str> = internal.map(String::as_str).filter(is_own).collect();

        let mut internal_topics = Vec::new();
        let mut inputs = BTreeSet::new();
        for (topic, info) in client.list_topics().await?.topics {
            if internal.contains(topic.as_str()) {
                internal_topics.push(topic);
            } else if sources.contains(topic.as_str()) {
                inputs.extend(info.partitions.into_keys().map(|partition| TopicPartition {
                    topic: topic.clone(),
                    partition,
                }));
            }
        }

        let mut offsets = CommittedOffsets::new();
        for (at, start) in client
            .partition_offsets(&inputs, OffsetSpec::Earliest, Isolation::ReadUncommitted)
            .await?
        {
            offsets.insert(at, CommittedOffset::new(start?.offset));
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

        // the group is the only list of these topics, so it goes last
        if !self.internal_topics.is_empty() {
            for deleted in client.delete_topics(&self.internal_topics).await? {
                unless_gone(deleted.result, ErrorCode::UnknownTopicOrPartition)?;
            }
        }

        for deleted in client
            .delete_groups(&[&self.application])
            .await?
            .into_values()
        {
            unless_gone(deleted, ErrorCode::GroupIdNotFound)?;
        }

        let refused = client
            .alter_offsets(&self.application, &self.offsets)
            .await?;
        refused
            .into_iter()
            .next()
            .map_or(Ok(()), |(_, error)| Err(error.into()))
    }
}
