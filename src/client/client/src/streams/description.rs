//! Describes streams groups: their topology, and the tasks of each member.

use std::collections::{BTreeMap, BTreeSet};

use milena_rpc::RpcError;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId, TopicName, TopicPartition};
use milena_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use milena_wire::messages::streams_group_describe_response::{self as described, DescribedGroup};

use super::{InternalTopic, StreamsTopology, Subtopology, Tasks};
use crate::groups::calls::owned_ids;
use crate::groups::check;
use crate::groups::description::{address, none_found, not_found, sorted, what};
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
    /// The epoch of the topology; `None` if no member has sent one yet.
    pub topology_epoch: Option<i32>,
    /// The epoch of the group for which the target assignment was computed.
    pub assignment_epoch: i32,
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
    /// Whether it speaks the classic protocol.
    pub is_classic: bool,
}

impl Client {
    /// Describes streams groups, with a result for each: `GROUP_ID_NOT_FOUND` if it does not exist
    /// or has another type.
    pub async fn describe_streams_groups(
        &self,
        groups: &[impl AsRef<str>],
    ) -> Result<PerGroup<StreamsGroupDescription>, ClientError> {
        self.describe_streams_groups_by_id(&owned_ids(groups)).await
    }

    fn describe_streams_groups_by_id<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<StreamsGroupDescription>, ClientError>> {
        Box::pin(async move {
            let answers = self.ask_coordinators(self.retry("describing groups"), groups, |batch| {
                Box::pin(async move {
                    let request = StreamsGroupDescribeRequest {
                        group_ids: batch.ids(),
                        ..Default::default()
                    };

                    let reply = match batch.connection.call(&request).await {
                        Err(RpcError::Unsupported { .. }) => return Ok(none_found(&batch.groups)),
                        reply => reply?,
                    };

                    let mut described = PerGroup::new();
                    for group in &reply.groups {
                        described
                            .insert(group.group_id.to_string(), read(group, batch.coordinator));
                    }
                    Ok(described)
                })
            });
            let mut all = answers.await?.by_group;

            // Which partitions a task reads depends on how many its topics have.
            let mut topics = BTreeSet::<TopicName>::new();
            for group in all.values().flatten() {
                topics.extend(group.topology.values().flat_map(inputs));
            }
            if !topics.is_empty() {
                let mut retry = self.retry("describing groups");
                let names = Vec::from_iter(topics.clone());
                while let Err(error) = self.ask_metadata(Some(&names), false).await {
                    retry.after(error, None).await?;
                }
            }

            let (counts, _) = self.partition_counts(&topics).await;
            for group in all.values_mut().flatten() {
                group.add_partitions(&counts);
            }
            Ok(all)
        })
    }
}

impl StreamsGroupDescription {
    /// A task reads only those inputs of its subtopology that have its partition.
    fn add_partitions(&mut self, counts: &BTreeMap<TopicName, i32>) {
        for member in &mut self.group.members {
            let mut read = BTreeSet::new();
            for task in &self.members[&member.id].tasks.active {
                let Some(subtopology) = self.topology.get(&task.subtopology) else {
                    continue;
                };

                let partition = task.partition;
                for topic in inputs(subtopology) {
                    if counts
                        .get(&topic)
                        .is_some_and(|count| partition.get() < *count)
                    {
                        read.insert(TopicPartition { topic, partition });
                    }
                }
            }

            member.assignment = Some(Vec::from_iter(read));
        }
    }
}

/// The topics that `subtopology` reads.
fn inputs(subtopology: &Subtopology) -> Vec<TopicName> {
    subtopology
        .sources
        .iter()
        .chain(subtopology.repartition_sources.keys())
        .filter_map(|name| TopicName::new(name).ok())
        .collect()
}

fn read(
    group: &DescribedGroup,
    coordinator: NodeId,
) -> Result<StreamsGroupDescription, ClientError> {
    if group.error_code == ErrorCode::UnsupportedVersion.code() {
        // The cluster has switched streams groups off.
        return Err(not_found(&group.group_id));
    }

    check(
        || what(&group.group_id),
        group.error_code,
        group.error_message.as_ref(),
    )?;

    let mut topology = StreamsTopology::new();
    if let Some(described) = &group.topology {
        for part in described.subtopologies.iter().flatten() {
            topology.insert(part.subtopology_id.to_string(), subtopology(part));
        }
    }

    let mut members = BTreeMap::new();
    for member in &group.members {
        members.insert(member.member_id.to_string(), streams_member(member));
    }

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
            members: sorted(group.members.iter().map(group_member)),
        },
        topology,
        topology_epoch: group.topology.as_ref().map(|topology| topology.epoch),
        assignment_epoch: group.assignment_epoch,
        members,
    })
}

fn group_member(member: &described::Member) -> GroupMember {
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: address(&member.client_host),
        epoch: Some(member.member_epoch),
        assignment: None,
    }
}

fn streams_member(member: &described::Member) -> StreamsGroupMember {
    StreamsGroupMember {
        process: member.process_id.to_string(),
        endpoint: member.user_endpoint.as_ref().map(|endpoint| HostPort {
            host: endpoint.host.to_string(),
            port: endpoint.port,
        }),
        tasks: tasks(&member.assignment),
        target: tasks(&member.target_assignment),
        is_classic: member.is_classic,
    }
}

fn tasks(assignment: &described::Assignment) -> Tasks {
    let lists = [
        &assignment.active_tasks[..],
        &assignment.standby_tasks,
        &assignment.warmup_tasks,
    ];
    Tasks::from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions))
}

fn subtopology(part: &described::Subtopology) -> Subtopology {
    Subtopology {
        sources: part.source_topics.iter().map(ToString::to_string).collect(),
        repartition_sources: internal_topics(&part.repartition_source_topics),
        repartition_sinks: part
            .repartition_sink_topics
            .iter()
            .map(ToString::to_string)
            .collect(),
        changelogs: internal_topics(&part.state_changelog_topics),
        copartitioned: Vec::new(),
    }
}

fn internal_topics(topics: &[described::TopicInfo]) -> BTreeMap<String, InternalTopic> {
    let mut by_name = BTreeMap::new();
    for topic in topics {
        let internal = InternalTopic {
            partitions: Some(topic.partitions).filter(|count| *count > 0),
            replication_factor: Some(topic.replication_factor).filter(|count| *count > 0),
            configs: topic
                .topic_configs
                .iter()
                .map(|config| (config.key.to_string(), config.value.to_string()))
                .collect(),
        };
        by_name.insert(topic.name.to_string(), internal);
    }
    by_name
}
