//! Describes groups: their state, their members, and the partitions of each member.

use bytes::{Buf, Bytes};
use milena_rpc::RpcError;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_group_describe_response as consumer;
use milena_wire::messages::consumer_protocol_assignment::ConsumerProtocolAssignment;
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::describe_groups_response as classic;
use milena_wire::messages::share_group_describe_request::ShareGroupDescribeRequest;
use milena_wire::messages::share_group_describe_response as share;
use milena_wire::{Message, Str, decode_prefix};

use super::calls::{PerGroup, owned_ids};
use super::{GroupState, GroupType, check};
use crate::{Client, ClientError};

/// The protocol type of groups of consumers.
const CONSUMER: &str = "consumer";
/// The protocol type of share groups.
const SHARE: &str = "share";

/// The state of a group and its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// Its type.
    pub group_type: GroupType,
    /// The kind of its members, as in
    /// [`GroupListing::protocol_type`](crate::GroupListing::protocol_type).
    pub protocol_type: String,
    /// Its state.
    pub state: GroupState,
    /// The assignor that distributes the partitions; empty if there is none yet.
    pub assignor: String,
    /// The epoch of the group. Brokers do not report the generation of classic groups.
    pub epoch: Option<i32>,
    /// The broker that coordinates it.
    pub coordinator: NodeId,
    /// Its members, sorted by member id.
    pub members: Vec<GroupMember>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member id, which the coordinator has assigned.
    pub id: String,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// The `client.id`.
    pub client_id: String,
    /// The address from which it is connected.
    pub host: String,
    /// Its epoch; `None` in classic groups.
    pub epoch: Option<i32>,
    /// Its partitions; `None` if they are not in the format of consumers, as in groups of Kafka
    /// Connect.
    pub assignment: Option<Vec<TopicPartition>>,
}

impl Client {
    /// Describes `groups`, with a result for each: `GROUP_ID_NOT_FOUND` if it does not exist.
    pub async fn describe_groups(
        &self,
        groups: &[impl AsRef<str>],
    ) -> Result<PerGroup<GroupDescription>, ClientError> {
        self.describe_groups_by_id(&owned_ids(groups)).await
    }

    fn describe_groups_by_id<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<GroupDescription>, ClientError>> {
        Box::pin(async move {
            let retry = self.retry("describing groups");
            let answers = self.ask_coordinators(retry, groups, |batch| {
                Box::pin(async move {
                    let request = DescribeGroupsRequest {
                        groups: batch.ids(),
                        ..Default::default()
                    };
                    let reply = batch.connection.call(&request).await?;

                    let mut described = PerGroup::new();
                    for group in &reply.groups {
                        described.insert(
                            group.group_id.to_string(),
                            of_classic(group, batch.coordinator),
                        );
                    }
                    Ok(described)
                })
            });
            let mut all = answers.await?.by_group;

            // Each type of group has a request of its own, which reports the other types as missing.
            let consumers = self.describe_consumer_groups(&missing(&all)).await?;
            all.extend(consumers);

            let streams = self.describe_streams_groups(&missing(&all)).await?;
            for (id, description) in streams {
                all.insert(id, description.map(|description| description.group));
            }

            let shares = self.describe_share_groups(&missing(&all)).await?;
            all.extend(shares);

            Ok(all)
        })
    }

    /// Describes groups of the type `Consumer`, which DescribeGroups reports as missing.
    fn describe_consumer_groups<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<GroupDescription>, ClientError>> {
        Box::pin(async move {
            let retry = self.retry("describing groups");
            let answers = self.ask_coordinators(retry, groups, |batch| {
                Box::pin(async move {
                    let request = ConsumerGroupDescribeRequest {
                        group_ids: batch.ids(),
                        ..Default::default()
                    };

                    let reply = match batch.connection.call(&request).await {
                        Err(RpcError::Unsupported { .. }) => return Ok(none_found(&batch.groups)),
                        reply => reply?,
                    };

                    let mut described = PerGroup::new();
                    for group in &reply.groups {
                        described.insert(
                            group.group_id.to_string(),
                            of_consumer(group, batch.coordinator),
                        );
                    }
                    Ok(described)
                })
            });
            Ok(answers.await?.by_group)
        })
    }

    /// Describes share groups, with a result for each: `GROUP_ID_NOT_FOUND` if it does not exist or
    /// has another type.
    pub fn describe_share_groups<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<GroupDescription>, ClientError>> {
        Box::pin(async move {
            let retry = self.retry("describing groups");
            let answers = self.ask_coordinators(retry, groups, |batch| {
                Box::pin(async move {
                    let request = ShareGroupDescribeRequest {
                        group_ids: batch.ids(),
                        ..Default::default()
                    };

                    let reply = match batch.connection.call(&request).await {
                        Err(RpcError::Unsupported { .. }) => return Ok(none_found(&batch.groups)),
                        reply => reply?,
                    };

                    let mut described = PerGroup::new();
                    for group in &reply.groups {
                        described.insert(
                            group.group_id.to_string(),
                            of_share(group, batch.coordinator),
                        );
                    }
                    Ok(described)
                })
            });
            Ok(answers.await?.by_group)
        })
    }
}

/// The answers of a broker that lacks the API for a type of group, and so has no such groups.
pub(crate) fn none_found<T>(groups: &[String]) -> PerGroup<T> {
    let missing = |group: &String| (group.clone(), Err(not_found(group)));
    groups.iter().map(missing).collect()
}

/// The groups that were not found. They may have another type.
fn missing(all: &PerGroup<GroupDescription>) -> Vec<String> {
    let mut missing = Vec::new();
    for (group, result) in all {
        if let Err(error) = result
            && error.code() == Some(ErrorCode::GroupIdNotFound)
        {
            missing.push(group.clone());
        }
    }
    missing
}

pub(crate) fn what(group: &str) -> String {
    format!("describing group {group:?}")
}

pub(crate) fn not_found(group: &str) -> ClientError {
    ClientError::api(what(group), ErrorCode::GroupIdNotFound.code())
}

fn of_classic(
    group: &classic::DescribedGroup,
    coordinator: NodeId,
) -> Result<GroupDescription, ClientError> {
    check(
        || what(&group.group_id),
        group.error_code,
        group.error_message.as_ref(),
    )?;

    let state = GroupState::from_wire(&group.group_state);
    if state == GroupState::Dead {
        // Up to version 5 there is no error for a missing group.
        return Err(not_found(&group.group_id));
    }

    let is_consumer = *group.protocol_type == *CONSUMER;
    let members = group.members.iter().map(|member| GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.as_ref().map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: address(&member.client_host),
        epoch: None,
        assignment: if is_consumer {
            read_assignment(member.member_assignment.clone())
        } else {
            None
        },
    });

    Ok(GroupDescription {
        group_type: GroupType::Classic,
        protocol_type: group.protocol_type.to_string(),
        state,
        assignor: group.protocol_data.to_string(),
        epoch: None,
        coordinator,
        members: sorted(members),
    })
}

fn of_consumer(
    group: &consumer::DescribedGroup,
    coordinator: NodeId,
) -> Result<GroupDescription, ClientError> {
    if group.error_code == ErrorCode::UnsupportedVersion.code() {
        // The cluster has switched consumer groups off.
        return Err(not_found(&group.group_id));
    }

    check(
        || what(&group.group_id),
        group.error_code,
        group.error_message.as_ref(),
    )?;

    let members = group.members.iter().map(|member| {
        let topics = member.assignment.topic_partitions.iter();
        let assignment = partitions(topics.map(|topic| (&topic.topic_name, &topic.partitions)));
        GroupMember {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(|id| id.to_string()),
            client_id: member.client_id.to_string(),
            host: address(&member.client_host),
            epoch: Some(member.member_epoch),
            assignment: Some(assignment),
        }
    });

    Ok(GroupDescription {
        group_type: GroupType::Consumer,
        protocol_type: CONSUMER.to_owned(),
        state: GroupState::from_wire(&group.group_state),
        assignor: group.assignor_name.to_string(),
        epoch: Some(group.group_epoch),
        coordinator,
        members: sorted(members),
    })
}

fn of_share(
    group: &share::DescribedGroup,
    coordinator: NodeId,
) -> Result<GroupDescription, ClientError> {
    if group.error_code == ErrorCode::UnsupportedVersion.code() {
        // The cluster has switched share groups off.
        return Err(not_found(&group.group_id));
    }

    check(
        || what(&group.group_id),
        group.error_code,
        group.error_message.as_ref(),
    )?;

    let members = group.members.iter().map(|member| {
        let topics = member.assignment.topic_partitions.iter();
        let assignment = partitions(topics.map(|topic| (&topic.topic_name, &topic.partitions)));
        GroupMember {
            id: member.member_id.to_string(),
            instance_id: None,
            client_id: member.client_id.to_string(),
            host: address(&member.client_host),
            epoch: Some(member.member_epoch),
            assignment: Some(assignment),
        }
    });

    Ok(GroupDescription {
        group_type: GroupType::Share,
        protocol_type: SHARE.to_owned(),
        state: GroupState::from_wire(&group.group_state),
        assignor: group.assignor_name.to_string(),
        epoch: Some(group.group_epoch),
        coordinator,
        members: sorted(members),
    })
}

pub(crate) fn sorted(members: impl Iterator<Item = GroupMember>) -> Vec<GroupMember> {
    let mut members: Vec<GroupMember> = members.collect();
    members.sort_by(|left, right| left.id.cmp(&right.id));
    members
}

/// The address in `host`, which Java writes as `name/address` with an optional name.
pub(crate) fn address(host: &str) -> String {
    host.rsplit('/').next().unwrap_or(host).to_owned()
}

/// Reads an assignment of the consumer protocol. A member that waits for its assignment has empty
/// bytes. A version that is newer than ours starts with the fields of ours.
fn read_assignment(mut bytes: Bytes) -> Option<Vec<TopicPartition>> {
    if bytes.is_empty() {
        return Some(Vec::new());
    }

    let version = bytes.try_get_i16().ok()?;
    let (oldest, newest) = ConsumerProtocolAssignment::VERSIONS.into_inner();
    if version < oldest {
        return None;
    }

    let assignment: ConsumerProtocolAssignment =
        decode_prefix(&mut bytes, version.min(newest)).ok()?;
    let topics = assignment.assigned_partitions.iter();
    Some(partitions(
        topics.map(|topic| (&topic.topic, &topic.partitions)),
    ))
}

/// The partitions in order.
fn partitions<'a>(topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>) -> Vec<TopicPartition> {
    let mut all = Vec::new();
    for (topic, indexes) in topics {
        let Ok(topic) = TopicName::new(topic) else {
            continue;
        };

        all.extend(indexes.iter().map(|index| TopicPartition {
            topic: topic.clone(),
            partition: PartitionIndex(*index),
        }));
    }

    all.sort();
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use milena_wire::encode;
    use milena_wire::messages::consumer_protocol_assignment::TopicPartition as Assigned;

    fn assignment(version: i16) -> Bytes {
        let topic = |name: &'static str, partitions| Assigned {
            topic: name.into(),
            partitions,
        };
        let assigned_partitions = vec![topic("b", vec![1, 0]), topic("a", vec![2])];
        let message = ConsumerProtocolAssignment {
            assigned_partitions,
            user_data: None,
        };
        let fields = encode(&message, version.min(3)).unwrap();
        [&version.to_be_bytes()[..], &fields].concat().into()
    }

    #[test]
    fn assignments_of_all_versions_are_read() {
        for version in [0, 1, 3, 9] {
            let read = read_assignment(assignment(version)).unwrap();
            let names: Vec<String> = read.iter().map(TopicPartition::to_string).collect();
            assert_eq!(names, ["a-2", "b-0", "b-1"], "version {version}");
        }
        assert_eq!(read_assignment(Bytes::new()), Some(Vec::new()));
    }

    #[test]
    fn unreadable_assignments_are_unknown() {
        let whole = assignment(0);
        for length in 1..whole.len() {
            assert_eq!(
                read_assignment(whole.slice(..length)),
                None,
                "{length} bytes"
            );
        }

        assert_eq!(
            read_assignment(Bytes::from_static(&[0xff, 0xff, 0, 0, 0, 0])),
            None
        );
    }

    #[test]
    fn missing_groups_are_errors_in_all_versions() {
        let dead = classic::DescribedGroup {
            group_state: "Dead".into(),
            ..Default::default()
        };
        let missing = classic::DescribedGroup {
            error_code: 69,
            ..Default::default()
        };

        for group in [dead, missing] {
            let error = of_classic(&group, NodeId(1)).unwrap_err();
            assert_eq!(error.code(), Some(ErrorCode::GroupIdNotFound));
        }
    }

    #[test]
    fn only_consumers_have_readable_assignments() {
        let group = |protocol_type: &'static str| classic::DescribedGroup {
            group_state: "Stable".into(),
            protocol_type: protocol_type.into(),
            members: vec![classic::DescribedGroupMember {
                client_host: "/10.0.0.1".into(),
                member_assignment: assignment(0),
                ..Default::default()
            }],
            ..Default::default()
        };
        let consumers = of_classic(&group("consumer"), NodeId(1)).unwrap();
        assert_eq!(
            consumers.members[0].assignment.as_ref().map(Vec::len),
            Some(3)
        );
        assert_eq!(consumers.members[0].host, "10.0.0.1");
        let connect = of_classic(&group("connect"), NodeId(1)).unwrap();
        assert_eq!(connect.members[0].assignment, None);
    }
}
