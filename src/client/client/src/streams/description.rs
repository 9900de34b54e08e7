//! Describes streams groups: their topology, and the tasks of each member.

use std::collections::{BTreeMap, BTreeSet};

use milena_rpc::RpcError;
use milena_types::{ErrorCode, NodeId, TopicName, TopicPartition};
use milena_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use milena_wire::messages::streams_group_describe_response::{self as described, DescribedGroup};

use super::{InternalTopic, StreamsTopology, Subtopology, TaskId, Tasks};
use crate::groups::check;
use crate::groups::description::{address, not_found, sorted, what};
use crate::{
    Client, ClientError, GroupDescription, GroupMember, GroupState, GroupType, HostPort, PerGroup,
};

/// A streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamsGroupDescription {
    /// What all types of groups have. The partitions of a member are those that its active tasks
    /// read.
    pub group: GroupDescription,
    /// The topology of the application.
    pub topology: StreamsTopology,
    /// The processes and tasks of the members, by member id.
    pub members: BTreeMap<String, StreamsGroupMember>,
}

/// What only a member of a streams group has.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamsGroupMember {
    /// The id of its process.
    pub process: String,
    /// Where its process answers interactive queries.
    pub endpoint: Option<HostPort>,
    /// Its tasks.
    pub tasks: Tasks,
    /// The tasks that it will have at the end of the rebalance.
    pub target: Tasks,
}

impl Client {
    /// Describes streams groups, with a result for each: `GROUP_ID_NOT_FOUND` if it does not exist
    /// or has another type.
    pub async fn describe_streams_groups(
        &self,
        groups: &[impl AsRef<str>],
    ) -> Result<PerGroup<StreamsGroupDescription>, ClientError> {
        let answers = self.ask_coordinators(self.retry("describing groups"), groups, |batch| {
            Box::pin(async move {
                let request = StreamsGroupDescribeRequest {
                    group_ids: batch.ids(),
                    ..Default::default()
                };

                let reply = match batch.connection.call(&request).await {
                    // this broker has no groups of this type
                    Err(RpcError::Unsupported { .. }) => {
                        return Ok(batch
                            .groups
                            .iter()
                            .map(|id| (id.clone(), Err(not_found(id))))
                            .collect());
                    }
                    reply => reply?,
                };

                Ok(reply
                    .groups
                    .iter()
                    .map(|one| (one.group_id.to_string(), read(one, batch.coordinator)))
                    .collect())
            })
        });
        let mut all = answers.await?.by_group;
        let parts = all
            .values()
            .flatten()
            .flat_map(|group| group.topology.values());

        let topics: BTreeSet<TopicName> = parts.flat_map(inputs).collect();
        if !topics.is_empty() {
            let mut retry = self.retry("describing groups");
            let names = Vec::from_iter(topics.clone());
            while let Err(error) = self.ask_metadata(Some(&names), false).await {
                retry.after(error, None).await?;
            }
        }

        let (counts, _) = self.partition_counts(&topics).await;
        all.values_mut()
            .flatten()
            .for_each(|group| group.add_partitions(&counts));
        Ok(all)
    }
}

impl StreamsGroupDescription {
    /// A task reads only those inputs of its subtopology that have its partition.
    fn add_partitions(&mut self, counts: &BTreeMap<TopicName, i32>) {
        for member in &mut self.group.members {
            let mut read = BTreeSet::new();
            for TaskId {
                subtopology,
                partition,
            } in &self.members[&member.id].tasks.active
            {
                let topics = self.topology.get(subtopology).into_iter().flat_map(inputs);
                let topics = topics.filter(|topic| {
                    counts
                        .get(topic)
                        .is_some_and(|count| partition.get() < *count)
                });
                read.extend(topics.map(|topic| TopicPartition {
                    topic,
                    partition: *partition,
                }));
            }

            member.assignment = Some(Vec::from_iter(read));
        }
    }
}

fn inputs(part: &Subtopology) -> Vec<TopicName> {
    part.sources
        .iter()
        .chain(part.repartition_sources.keys())
        .filter_map(|name| TopicName::new(name).ok())
        .collect()
}

fn read(
    group: &DescribedGroup,
    coordinator: NodeId,
) -> Result<StreamsGroupDescription, ClientError> {
    if group.error_code == ErrorCode::UnsupportedVersion.code() {
        // the cluster has switched streams groups off
        return Err(not_found(&group.group_id));
    }

    check(
        || what(&group.group_id),
        group.error_code,
        group.error_message.as_ref(),
    )?;

    let common = |member: &described::Member| GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: address(&member.client_host),
        epoch: Some(member.member_epoch),
        assignment: None,
    };

    let tasks = |of: &described::Assignment| {
        let lists = [&of.active_tasks[..], &of.standby_tasks, &of.warmup_tasks];
        Tasks::from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions))
    };

    let special = |member: &described::Member| StreamsGroupMember {
        process: member.process_id.to_string(),
        endpoint: member.user_endpoint.as_ref().map(|at| HostPort {
            host: at.host.to_string(),
            port: at.port,
        }),
        tasks: tasks(&member.assignment),
        target: tasks(&member.target_assignment),
    };

    let parts = group
        .topology
        .iter()
        .flat_map(|topology| topology.subtopologies.iter().flatten());

    Ok(StreamsGroupDescription {
        group: GroupDescription {
            group_type: GroupType::Streams,
            protocol_type: "streams".to_owned(),
            state: GroupState::from_wire(&group.group_state),
            assignor: group
                .assignor_name
                .as_deref()
                .unwrap_or_default()
                .to_owned(),
            epoch: Some(group.group_epoch),
            coordinator,
            members: sorted(group.members.iter().map(common)),
        },
        topology: parts
            .map(|part| (part.subtopology_id.to_string(), subtopology(part)))
            .collect(),
        members: group
            .members
            .iter()
            .map(|member| (member.member_id.to_string(), special(member)))
            .collect(),
    })
}

fn subtopology(part: &described::Subtopology) -> Subtopology {
    let topic = |topic: &described::TopicInfo| {
        let internal = InternalTopic {
            partitions: Some(topic.partitions).filter(|count| *count > 0),
            replication_factor: Some(topic.replication_factor).filter(|count| *count > 0),
            configs: topic
                .topic_configs
                .iter()
                .map(|one| (one.key.to_string(), one.value.to_string()))
                .collect(),
        };
        (topic.name.to_string(), internal)
    };

    Subtopology {
        sources: part.source_topics.iter().map(ToString::to_string).collect(),
        repartition_sources: part.repartition_source_topics.iter().map(topic).collect(),
        repartition_sinks: part
            .repartition_sink_topics
            .iter()
            .map(ToString::to_string)
            .collect(),
        changelogs: part.state_changelog_topics.iter().map(topic).collect(),
        copartitioned: Vec::new(),
    }
}
