//! The groups of the brokers, and the requests about them and their offsets.

use std::collections::BTreeMap;

use milena_types::{ErrorCode, Instant};
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition as Assigned,
};
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::delete_groups_response::{DeletableGroupResult, DeleteGroupsResponse};
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::leave_group_response::{LeaveGroupResponse, MemberResponse};
use milena_wire::messages::list_groups_response::{ListGroupsResponse, ListedGroup};
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use milena_wire::messages::offset_fetch_request::{OffsetFetchRequest, OffsetFetchRequestGroup};
use milena_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use milena_wire::messages::{
    consumer_group_describe_response as consumer, describe_groups_response as classic,
};
use milena_wire::{Str, encode};

use super::brokers::State;
use super::membership::Membership;

/// A group and its coordinator.
pub struct Group {
    pub coordinator: i32,
    pub kind: &'static str,
    /// Members that a test has made up, with their partitions.
    pub members: BTreeMap<String, Vec<(String, i32)>>,
    /// The consumers that have joined.
    pub membership: Membership,
    /// Each with its leader epoch.
    pub offsets: BTreeMap<(String, i32), (i64, i32)>,
}

impl Group {
    pub fn on(coordinator: i32) -> Group {
        Group {
            coordinator,
            kind: "Classic",
            members: BTreeMap::new(),
            membership: Membership::default(),
            offsets: BTreeMap::new(),
        }
    }

    pub fn with_member(mut self, id: &str, partitions: &[(&str, i32)]) -> Group {
        let partitions = partitions
            .iter()
            .map(|(topic, index)| ((*topic).to_owned(), *index));
        self.members.insert(id.to_owned(), partitions.collect());
        self
    }

    pub fn with_offsets<'a>(
        mut self,
        offsets: impl IntoIterator<Item = (&'a str, i32, i64)>,
    ) -> Group {
        let offsets = offsets
            .into_iter()
            .map(|(topic, index, offset)| ((topic.to_owned(), index), (offset, -1)));
        self.offsets.extend(offsets);
        self
    }

    fn state(&self) -> Str {
        Str::from(if self.members.is_empty() {
            "Empty"
        } else {
            "Stable"
        })
    }
}

impl State {
    pub fn group(&mut self, id: &str) -> &mut Group {
        self.groups.get_mut(id).unwrap()
    }

    pub fn add(&mut self, id: &str, group: Group) {
        self.groups.insert(id.to_owned(), group);
    }

    /// The group, if `node` coordinates it and no fault is due.
    pub(super) fn coordinated(
        &mut self,
        node: i32,
        id: &str,
        fault: Option<ErrorCode>,
    ) -> Result<&mut Group, i16> {
        match (fault, self.groups.get_mut(id)) {
            (Some(code), _) => Err(code.code()),
            (None, None) => Err(ErrorCode::GroupIdNotFound.code()),
            (None, Some(group)) if group.coordinator != node => {
                Err(ErrorCode::NotCoordinator.code())
            }
            (None, Some(group)) => Ok(group),
        }
    }

    pub(super) fn find(&self, request: &FindCoordinatorRequest) -> FindCoordinatorResponse {
        let node = |group: &str| self.groups.get(group).map_or(1, |group| group.coordinator);
        let found = |key: &Str| Coordinator {
            key: key.clone(),
            node_id: node(key),
            host: Str::from("node"),
            port: 9000 + node(key),
            ..Default::default()
        };

        if request.coordinator_keys.is_empty() {
            let Coordinator {
                node_id,
                host,
                port,
                ..
            } = found(&request.key);
            return FindCoordinatorResponse {
                node_id,
                host,
                port,
                ..Default::default()
            };
        }

        let coordinators = request.coordinator_keys.iter().map(found).collect();
        FindCoordinatorResponse {
            coordinators,
            ..Default::default()
        }
    }

    pub(super) fn list_groups(&self, node: i32) -> ListGroupsResponse {
        let own = self
            .groups
            .iter()
            .filter(|(_, group)| group.coordinator == node);

        let listed = own.map(|(id, group)| ListedGroup {
            group_id: Str::copy_from(id),
            protocol_type: Str::from("consumer"),
            group_state: group.state(),
            group_type: Str::from(group.kind),
            ..Default::default()
        });

        ListGroupsResponse {
            groups: listed.collect(),
            ..Default::default()
        }
    }

    pub(super) fn describe(
        &mut self,
        node: i32,
        request: &DescribeGroupsRequest,
    ) -> classic::DescribeGroupsResponse {
        let are_old = self.are_old;
        let describe = |id: &Str| {
            let found = self.coordinated(node, id, None);
            let found = found.and_then(|group| match group.kind {
                "Classic" => Ok(group),
                _ => Err(ErrorCode::GroupIdNotFound.code()),
            });
            let mut described = classic::DescribedGroup {
                group_id: id.clone(),
                ..Default::default()
            };

            match found {
                Err(code) if are_old && code == ErrorCode::GroupIdNotFound.code() => {
                    described.group_state = Str::from("Dead");
                }
                Err(code) => described.error_code = code,
                Ok(group) => {
                    described.group_state = group.state();
                    described.protocol_type = Str::from("consumer");
                    described.members = group.members.iter().map(classic_member).collect();
                }
            }

            described
        };
        let groups = request.groups.iter().map(describe).collect();
        classic::DescribeGroupsResponse {
            groups,
            ..Default::default()
        }
    }

    pub(super) fn describe_consumers(
        &mut self,
        node: i32,
        request: &ConsumerGroupDescribeRequest,
    ) -> consumer::ConsumerGroupDescribeResponse {
        let describe = |id: &Str| {
            let found = self.coordinated(node, id, None);
            let mut described = consumer::DescribedGroup {
                group_id: id.clone(),
                ..Default::default()
            };

            match found {
                Ok(group) if group.kind == "Consumer" => {
                    described.group_state = group.state();
                    described.group_epoch = 3;
                    described.members = group.members.iter().map(consumer_member).collect();
                }
                Ok(_) => described.error_code = ErrorCode::GroupIdNotFound.code(),
                Err(code) => described.error_code = code,
            }

            described
        };
        let groups = request.group_ids.iter().map(describe).collect();
        consumer::ConsumerGroupDescribeResponse {
            groups,
            ..Default::default()
        }
    }

    pub(super) fn delete(
        &mut self,
        node: i32,
        request: &DeleteGroupsRequest,
        fault: Option<ErrorCode>,
    ) -> DeleteGroupsResponse {
        let delete = |id: &Str| {
            let error_code = match self.coordinated(node, id, fault) {
                Err(code) => code,
                Ok(group) if !group.members.is_empty() => ErrorCode::NonEmptyGroup.code(),
                Ok(_) => {
                    self.groups.remove(&**id);
                    0
                }
            };

            DeletableGroupResult {
                group_id: id.clone(),
                error_code,
                ..Default::default()
            }
        };
        let results = request.groups_names.iter().map(delete).collect();
        DeleteGroupsResponse {
            results,
            ..Default::default()
        }
    }

    pub(super) fn leave(&mut self, node: i32, request: &LeaveGroupRequest) -> LeaveGroupResponse {
        let group = match self.coordinated(node, &request.group_id, None) {
            Ok(group) => group,
            Err(error_code) => {
                return LeaveGroupResponse {
                    error_code,
                    ..Default::default()
                };
            }
        };

        if group.members.is_empty() {
            group.membership.leave(request);
            return LeaveGroupResponse::default();
        }

        let members = request.members.iter().map(|member| {
            let removed = group.members.remove(&*member.member_id);
            let error_code = removed.map_or(ErrorCode::UnknownMemberId.code(), |_| 0);
            MemberResponse {
                member_id: member.member_id.clone(),
                error_code,
                ..Default::default()
            }
        });

        LeaveGroupResponse {
            members: members.collect(),
            ..Default::default()
        }
    }

    pub(super) fn committed(
        &mut self,
        node: i32,
        request: &OffsetFetchRequest,
    ) -> OffsetFetchResponse {
        if request.groups.is_empty() {
            let (topics, error_code) = match self.coordinated(node, &request.group_id, None) {
                Ok(group) => (group.offsets.iter().map(old_offset).collect(), 0),
                Err(code) if code == ErrorCode::GroupIdNotFound.code() => (Vec::new(), 0),
                Err(code) => (Vec::new(), code),
            };
            return OffsetFetchResponse {
                topics,
                error_code,
                ..Default::default()
            };
        }

        let fetch = |asked: &OffsetFetchRequestGroup| {
            let mut fetched = OffsetFetchResponseGroup {
                group_id: asked.group_id.clone(),
                ..Default::default()
            };

            match self.coordinated(node, &asked.group_id, None) {
                Ok(group) => {
                    fetched.topics = asked_offsets(group, asked).iter().map(new_offset).collect()
                }
                Err(code) if code == ErrorCode::GroupIdNotFound.code() => {}
                Err(code) => fetched.error_code = code,
            }
            fetched
        };

        let groups = request.groups.iter().map(fetch).collect();
        OffsetFetchResponse {
            groups,
            ..Default::default()
        }
    }

    pub(super) fn commit(
        &mut self,
        node: i32,
        request: &OffsetCommitRequest,
        fault: Option<ErrorCode>,
        now: Instant,
    ) -> OffsetCommitResponse {
        let found = self.coordinated(node, &request.group_id, fault);
        let checked = found.and_then(|group| {
            let verdict = match request.generation_id_or_member_epoch {
                -1 if group.members.is_empty() => Ok(()),
                -1 => Err(ErrorCode::UnknownMemberId),
                generation => group.membership.check(&request.member_id, generation, now),
            };
            verdict.map_err(ErrorCode::code)
        });

        let mut topics = Vec::new();
        for topic in &request.topics {
            let name = self
                .name_of(topic.topic_id)
                .unwrap_or_else(|| topic.name.to_string());
            let partition_count = self.topics.get(&name).map_or(0, |(_, logs)| logs.len());

            let mut partitions = Vec::new();
            for one in &topic.partitions {
                let partition_index = one.partition_index;
                let error_code = match checked {
                    Err(code) => code,
                    Ok(()) if name.is_empty() => ErrorCode::UnknownTopicId.code(),
                    Ok(()) if partition_index as usize >= partition_count => {
                        ErrorCode::UnknownTopicOrPartition.code()
                    }
                    Ok(()) => {
                        let offset = (one.committed_offset, one.committed_leader_epoch);
                        let group = self.group(&request.group_id);
                        group
                            .offsets
                            .insert((name.clone(), partition_index), offset);
                        0
                    }
                };
                partitions.push(OffsetCommitResponsePartition {
                    partition_index,
                    error_code,
                    ..Default::default()
                });
            }

            topics.push(OffsetCommitResponseTopic {
                name: topic.name.clone(),
                topic_id: topic.topic_id,
                partitions,
                ..Default::default()
            });
        }

        OffsetCommitResponse {
            topics,
            ..Default::default()
        }
    }

    pub(super) fn delete_offsets(
        &mut self,
        node: i32,
        request: &OffsetDeleteRequest,
    ) -> OffsetDeleteResponse {
        let group = match self.coordinated(node, &request.group_id, None) {
            Ok(group) => group,
            Err(error_code) => {
                return OffsetDeleteResponse {
                    error_code,
                    ..Default::default()
                };
            }
        };

        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let partition_index = partition.partition_index;
                let is_read = !group.members.is_empty();
                if !is_read {
                    group
                        .offsets
                        .remove(&(topic.name.to_string(), partition_index));
                }

                let error_code = if is_read {
                    ErrorCode::GroupSubscribedToTopic.code()
                } else {
                    0
                };
                OffsetDeleteResponsePartition {
                    partition_index,
                    error_code,
                }
            });

            OffsetDeleteResponseTopic {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            }
        });

        OffsetDeleteResponse {
            topics: topics.collect(),
            ..Default::default()
        }
    }
}

fn classic_member(
    (id, partitions): (&String, &Vec<(String, i32)>),
) -> classic::DescribedGroupMember {
    let assigned = partitions.iter().map(|(topic, index)| Assigned {
        topic: Str::copy_from(topic),
        partitions: vec![*index],
    });
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: assigned.collect(),
        user_data: None,
    };
    let bytes = [&[0, 0], &encode(&assignment, 0).unwrap()[..]].concat();
    classic::DescribedGroupMember {
        member_id: Str::copy_from(id),
        member_assignment: bytes.into(),
        ..Default::default()
    }
}

fn consumer_member((id, partitions): (&String, &Vec<(String, i32)>)) -> consumer::Member {
    let topic = |(topic, index): &(String, i32)| consumer::TopicPartitions {
        topic_name: Str::copy_from(topic),
        partitions: vec![*index],
        ..Default::default()
    };
    let topic_partitions = partitions.iter().map(topic).collect();
    let assignment = consumer::Assignment {
        topic_partitions,
        ..Default::default()
    };
    consumer::Member {
        member_id: Str::copy_from(id),
        assignment,
        ..Default::default()
    }
}

fn asked_offsets(
    group: &Group,
    asked: &OffsetFetchRequestGroup,
) -> BTreeMap<(String, i32), (i64, i32)> {
    let Some(topics) = &asked.topics else {
        return group.offsets.clone();
    };

    let mut offsets = BTreeMap::new();
    for topic in topics {
        for index in &topic.partition_indexes {
            let partition = (topic.name.to_string(), *index);
            let offset = group.offsets.get(&partition).unwrap_or(&(-1, -1));
            offsets.insert(partition, *offset);
        }
    }
    offsets
}

fn new_offset(
    ((topic, partition_index), offset): (&(String, i32), &(i64, i32)),
) -> OffsetFetchResponseTopics {
    let partition_index = *partition_index;
    let (committed_offset, committed_leader_epoch) = *offset;
    let partition = OffsetFetchResponsePartitions {
        partition_index,
        committed_offset,
        committed_leader_epoch,
        ..Default::default()
    };
    OffsetFetchResponseTopics {
        name: Str::copy_from(topic),
        partitions: vec![partition],
        ..Default::default()
    }
}

fn old_offset(
    ((topic, partition_index), offset): (&(String, i32), &(i64, i32)),
) -> OffsetFetchResponseTopic {
    let partition_index = *partition_index;
    let (committed_offset, committed_leader_epoch) = *offset;
    let partition = OffsetFetchResponsePartition {
        partition_index,
        committed_offset,
        committed_leader_epoch,
        ..Default::default()
    };
    OffsetFetchResponseTopic {
        name: Str::copy_from(topic),
        partitions: vec![partition],
        ..Default::default()
    }
}
