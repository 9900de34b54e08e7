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

use super::member::{Member, Role, Task, Tasks, to_lists};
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
            group_epoch: self.metadata.epoch,
            assignment_epoch: self.target_epoch,
            topology: self
                .topology
                .as_ref()
                .map(|topology| described_topology(topology, cluster)),
            members: self
                .members
                .iter()
                .map(|(id, member)| described_member(id, member))
                .collect(),
            assignor_name: Some(Str::from(assignor::NAME)),
            ..Default::default()
        }
    }

    /// The partitions whose state each endpoint has. The threads of a process share one entry,
    /// because clients up to Kafka 4.3 keep only the last entry of an endpoint.
    pub(super) fn endpoints(&self, cluster: &dyn Cluster) -> Vec<EndpointToPartitions> {
        let mut endpoints: BTreeMap<(&Str, u16), Tasks> = BTreeMap::new();
        for member in self.members.values() {
            let Some(endpoint) = &member.profile.user_endpoint else {
                continue;
            };

            let role = |role| {
                if role == Role::Active {
                    role
                } else {
                    Role::Standby
                }
            };

            let tasks = member
                .current
                .assigned
                .iter()
                .map(|(task, held)| (task.clone(), role(held.role)));
            endpoints
                .entry((&endpoint.host, endpoint.port))
                .or_default()
                .extend(tasks);
        }

        let parts = self.topology.iter().flat_map(Topology::parts);
        let parts: BTreeMap<&Str, &Subtopology> =
            parts.map(|part| (&part.subtopology_id, part)).collect();
        let read = |subtopology: Str, tasks: Vec<i32>| -> Vec<TopicPartition> {
            let of_topic = |topic: &Str| {
                // the inputs of a subtopology may differ in size
                let count = cluster.topic(topic).map_or(0, |topic| topic.partitions);
                let partitions = tasks
                    .iter()
                    .copied()
                    .take_while(|partition| *partition < count)
                    .collect();
                TopicPartition {
                    topic: topic.clone(),
                    partitions,
                    ..Default::default()
                }
            };

            parts
                .get(&subtopology)
                .into_iter()
                .flat_map(|part| inputs(part))
                .map(of_topic)
                .collect()
        };

        let entry = |((host, port), tasks): ((&Str, u16), Tasks)| {
            let [active_partitions, standby_partitions, _] =
                to_lists(&tasks, read).map(|lists| lists.concat());
            let user_endpoint = Endpoint {
                host: host.clone(),
                port,
                ..Default::default()
            };
            EndpointToPartitions {
                user_endpoint,
                active_partitions,
                standby_partitions,
                ..Default::default()
            }
        };
        endpoints.into_iter().map(entry).collect()
    }
}

/// With a `cluster`, internal topics show the partitions that they have there.
fn described_topology(topology: &Topology, cluster: Option<&dyn Cluster>) -> described::Topology {
    let topic = |topic: &TopicInfo| described::TopicInfo {
        name: topic.name.clone(),
        partitions: cluster
            .and_then(|of| of.topic(&topic.name))
            .map_or(topic.partitions, |found| found.partitions),
        replication_factor: topic.replication_factor,
        topic_configs: topic
            .topic_configs
            .iter()
            .map(|config| pair(&config.key, &config.value))
            .collect(),
        ..Default::default()
    };

    let part = |part: &Subtopology| described::Subtopology {
        subtopology_id: part.subtopology_id.clone(),
        source_topics: part.source_topics.clone(),
        repartition_sink_topics: part.repartition_sink_topics.clone(),
        state_changelog_topics: part.state_changelog_topics.iter().map(topic).collect(),
        repartition_source_topics: part.repartition_source_topics.iter().map(topic).collect(),
        ..Default::default()
    };
    let subtopologies = Some(topology.parts().iter().map(part).collect());
    described::Topology {
        epoch: topology.epoch(),
        subtopologies,
        ..Default::default()
    }
}

fn described_member(member_id: &Str, member: &Member) -> described::Member {
    let profile = &member.profile;
    let offset = |(task, offset): (&Task, &i64)| TaskOffset {
        subtopology_id: task.subtopology.clone(),
        partition: task.partition,
        offset: *offset,
        ..Default::default()
    };

    let assignment = |tasks: &Tasks| {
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
    };

    let endpoint = profile.user_endpoint.as_ref();
    described::Member {
        member_id: member_id.clone(),
        member_epoch: member.current.epoch,
        instance_id: profile.instance_id.clone(),
        rack_id: profile.rack_id.clone(),
        client_id: profile.client_id.clone(),
        client_host: profile.client_host.clone(),
        topology_epoch: profile.topology_epoch,
        process_id: profile.process_id.clone(),
        user_endpoint: endpoint.map(|at| described::Endpoint {
            host: at.host.clone(),
            port: at.port,
            ..Default::default()
        }),
        client_tags: profile
            .client_tags
            .iter()
            .map(|tag| pair(&tag.key, &tag.value))
            .collect(),
        task_offsets: member.offsets.iter().map(offset).collect(),
        task_end_offsets: member.end_offsets.iter().map(offset).collect(),
        assignment: assignment(&member.current.tasks()),
        target_assignment: assignment(&member.target),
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
