//! Views of a whole streams group: for administrators, and for members that route interactive
//! queries.

use std::collections::BTreeMap;

use milena_wire::Str;
use milena_wire::messages::streams_group_describe_response::{
    self as described, Assignment, DescribedGroup, KeyValue, TaskIds, TaskOffset,
};
use milena_wire::messages::streams_group_heartbeat_response::{
    Endpoint, EndpointToPartitions, TopicPartition,
};
use milena_wire::messages::streams_group_topology_value::{Subtopology, TopicInfo};

use super::member::{Member, Role, Session, Task, Tasks, to_lists};
use super::topology::{Topology, inputs};
use super::{Streams, assignor};
use crate::Cluster;
use crate::membership::Membership;

impl Streams {
    pub(crate) fn described(&self, group_id: Str, cluster: &dyn Cluster) -> DescribedGroup {
        let cluster = self.is_ready().then_some(cluster);
        DescribedGroup {
            group_id,
            group_state: Str::from(self.state()),
            group_epoch: self.hard.metadata.epoch,
            assignment_epoch: self.hard.target_epoch,
            topology: self
                .hard
                .topology
                .as_ref()
                .map(|topology| described_topology(topology, cluster)),
            members: self
                .hard
                .members
                .iter()
                .map(|(id, member)| described_member(id, member, &self.sessions[id]))
                .collect(),
            assignor_name: Some(Str::from(assignor::NAME)),
            ..Default::default()
        }
    }

    /// The partitions whose state each endpoint has. The threads of a process share one entry,
    /// because clients up to Kafka 4.3 keep only the last entry of an endpoint.
    pub(super) fn endpoints(&self, cluster: &dyn Cluster) -> Vec<EndpointToPartitions> {
        let mut endpoints: BTreeMap<(&Str, u16), Tasks> = BTreeMap::new();
        for (member_id, member) in &self.hard.members {
            let Some(endpoint) = &member.profile.user_endpoint else {
                continue;
            };

            let tasks = endpoints
                .entry((&endpoint.host, endpoint.port))
                .or_default();
            for (task, held) in &self.told(member_id).assigned {
                let role = match held.role {
                    Role::Active => Role::Active,
                    Role::Standby | Role::Warmup => Role::Standby,
                };
                tasks.insert(task.clone(), role);
            }
        }

        let subtopologies = self.hard.topology.iter().flat_map(Topology::subtopologies);
        let subtopologies: BTreeMap<&Str, &Subtopology> = subtopologies
            .map(|subtopology| (&subtopology.subtopology_id, subtopology))
            .collect();

        let mut entries = Vec::new();
        for ((host, port), tasks) in endpoints {
            let [active, standby, _] = to_lists(&tasks, |subtopology_id, partitions| {
                match subtopologies.get(&subtopology_id) {
                    Some(subtopology) => input_partitions(cluster, subtopology, &partitions),
                    None => Vec::new(),
                }
            });
            entries.push(EndpointToPartitions {
                user_endpoint: Endpoint {
                    host: host.clone(),
                    port,
                    ..Default::default()
                },
                active_partitions: active.concat(),
                standby_partitions: standby.concat(),
                ..Default::default()
            });
        }
        entries
    }
}

/// The partitions that some tasks of a subtopology read. `tasks` has their numbers, sorted.
fn input_partitions(
    cluster: &dyn Cluster,
    subtopology: &Subtopology,
    tasks: &[i32],
) -> Vec<TopicPartition> {
    let mut topics = Vec::new();
    for topic in inputs(subtopology) {
        // The inputs of a subtopology may differ in size.
        let count = cluster.topic(topic).map_or(0, |topic| topic.partitions);
        let partitions = tasks
            .iter()
            .copied()
            .take_while(|partition| *partition < count)
            .collect();
        topics.push(TopicPartition {
            topic: topic.clone(),
            partitions,
            ..Default::default()
        });
    }
    topics
}

/// With a `cluster`, internal topics show the partitions that they have there.
fn described_topology(topology: &Topology, cluster: Option<&dyn Cluster>) -> described::Topology {
    let topic = |topic: &TopicInfo| described::TopicInfo {
        name: topic.name.clone(),
        partitions: cluster
            .and_then(|cluster| cluster.topic(&topic.name))
            .map_or(topic.partitions, |found| found.partitions),
        replication_factor: topic.replication_factor,
        topic_configs: topic
            .topic_configs
            .iter()
            .map(|config| pair(&config.key, &config.value))
            .collect(),
        ..Default::default()
    };

    let subtopologies = topology
        .subtopologies()
        .iter()
        .map(|subtopology| described::Subtopology {
            subtopology_id: subtopology.subtopology_id.clone(),
            source_topics: subtopology.source_topics.clone(),
            repartition_sink_topics: subtopology.repartition_sink_topics.clone(),
            state_changelog_topics: subtopology
                .state_changelog_topics
                .iter()
                .map(topic)
                .collect(),
            repartition_source_topics: subtopology
                .repartition_source_topics
                .iter()
                .map(topic)
                .collect(),
            ..Default::default()
        });

    described::Topology {
        epoch: topology.epoch(),
        subtopologies: Some(subtopologies.collect()),
        ..Default::default()
    }
}

fn described_member(member_id: &Str, member: &Member, session: &Session) -> described::Member {
    let profile = &member.profile;
    described::Member {
        member_id: member_id.clone(),
        member_epoch: member.current.epoch,
        instance_id: profile.instance_id.clone(),
        rack_id: profile.rack_id.clone(),
        client_id: profile.client_id.clone(),
        client_host: profile.client_host.clone(),
        topology_epoch: profile.topology_epoch,
        process_id: profile.process_id.clone(),
        user_endpoint: profile
            .user_endpoint
            .as_ref()
            .map(|endpoint| described::Endpoint {
                host: endpoint.host.clone(),
                port: endpoint.port,
                ..Default::default()
            }),
        client_tags: profile
            .client_tags
            .iter()
            .map(|tag| pair(&tag.key, &tag.value))
            .collect(),
        task_offsets: described_offsets(&session.offsets),
        task_end_offsets: described_offsets(&session.end_offsets),
        assignment: described_assignment(&session.told(member).tasks()),
        target_assignment: described_assignment(&member.target),
        ..Default::default()
    }
}

fn described_offsets(offsets: &BTreeMap<Task, i64>) -> Vec<TaskOffset> {
    offsets
        .iter()
        .map(|(task, offset)| TaskOffset {
            subtopology_id: task.subtopology.clone(),
            partition: task.partition,
            offset: *offset,
            ..Default::default()
        })
        .collect()
}

fn described_assignment(tasks: &Tasks) -> Assignment {
    let ids = |subtopology_id, partitions| TaskIds {
        subtopology_id,
        partitions,
        ..Default::default()
    };
    let [active_tasks, standby_tasks, warmup_tasks] = to_lists(tasks, ids);
    Assignment {
        active_tasks,
        standby_tasks,
        warmup_tasks,
        ..Default::default()
    }
}

fn pair(key: &Str, value: &Str) -> KeyValue {
    KeyValue {
        key: key.clone(),
        value: value.clone(),
        ..Default::default()
    }
}
