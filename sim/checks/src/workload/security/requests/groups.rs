//! Requests to group coordinators.

use bytes::Bytes;
use milena_security::acl::ResourceType;
use milena_wire::Str;

use crate::observation::Form;
use crate::workload::security::probe::{Probe, Sending};

// The first versions in which a request can be about several keys, members or groups.
const SEVERAL_KEYS_SINCE: i16 = 4;
const SEVERAL_MEMBERS_SINCE: i16 = 3;
const SEVERAL_GROUPS_SINCE: i16 = 8;
/// The first version of OffsetCommit and OffsetFetch that names topics by id.
const OFFSETS_BY_ID_SINCE: i16 = 10;
const REBALANCE_TIMEOUT_MS: i32 = 200;

pub(super) fn find_coordinator(probe: &Probe) -> Sending {
    use milena_wire::messages::find_coordinator_request::*;

    let mut request = FindCoordinatorRequest::default();
    let mut key = probe.group();
    if probe.asked.form == Form::Transactional {
        request.key_type = 1;
        key = probe.transactional_id();
    }

    if probe.asked.version < SEVERAL_KEYS_SINCE {
        request.key = key;
    } else {
        request.coordinator_keys.push(key);
    }
    probe.ask(request, |response, outcome| {
        let mut hosts = response.coordinators.iter().map(|found| &found.host);
        outcome.reply.has_data = !response.host.is_empty() || hosts.any(|host| !host.is_empty());
    })
}

pub(super) fn join_group(probe: &Probe) -> Sending {
    use milena_wire::messages::join_group_request::*;

    let request = JoinGroupRequest {
        group_id: probe.group(),
        session_timeout_ms: 1_000,
        rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
        protocol_type: "users".into(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "marks".into(),
            metadata: Bytes::from(probe.asked.mark.to_string()),
            ..Default::default()
        }],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.leader.is_empty() || !response.members.is_empty();
    })
}

pub(super) fn sync_group(probe: &Probe) -> Sending {
    use milena_wire::messages::sync_group_request::*;

    let request = SyncGroupRequest {
        group_id: probe.group(),
        member_id: probe.mark(),
        protocol_type: Some("users".into()),
        protocol_name: Some("marks".into()),
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.assignment.is_empty();
    })
}

pub(super) fn heartbeat(probe: &Probe) -> Sending {
    use milena_wire::messages::heartbeat_request::*;

    probe.send(HeartbeatRequest {
        group_id: probe.group(),
        member_id: probe.mark(),
        ..Default::default()
    })
}

pub(super) fn leave_group(probe: &Probe) -> Sending {
    use milena_wire::messages::leave_group_request::*;

    let mut request = LeaveGroupRequest {
        group_id: probe.group(),
        ..Default::default()
    };
    if probe.asked.version < SEVERAL_MEMBERS_SINCE {
        request.member_id = probe.mark();
    } else {
        request.members.push(MemberIdentity {
            member_id: probe.mark(),
            ..Default::default()
        });
    }
    probe.send(request)
}

pub(super) fn consumer_group_heartbeat(probe: &Probe) -> Sending {
    use milena_wire::messages::consumer_group_heartbeat_request::*;

    let request = ConsumerGroupHeartbeatRequest {
        group_id: probe.group(),
        member_id: probe.mark(),
        rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
        subscribed_topic_names: Some(vec![probe.topic()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = response.assignment.is_some();
    })
}

pub(super) fn consumer_group_describe(probe: &Probe) -> Sending {
    use milena_wire::messages::consumer_group_describe_request::*;

    let request = ConsumerGroupDescribeRequest {
        group_ids: vec![probe.group()],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        for member in response.groups.iter().flat_map(|group| &group.members) {
            outcome.reply.has_data = true;
            for assigned in &member.target_assignment.topic_partitions {
                outcome.list(ResourceType::Topic, &assigned.topic_name);
            }
        }
    })
}

pub(super) fn streams_group_heartbeat(probe: &Probe) -> Sending {
    use milena_wire::messages::streams_group_heartbeat_request::*;

    let topology = Topology {
        subtopologies: vec![Subtopology {
            subtopology_id: "0".into(),
            source_topics: vec![probe.topic()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let request = StreamsGroupHeartbeatRequest {
        group_id: probe.group(),
        member_id: probe.mark(),
        process_id: Some(probe.mark()),
        rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
        topology: Some(topology),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = response.active_tasks.is_some();
    })
}

pub(super) fn streams_group_describe(probe: &Probe) -> Sending {
    use milena_wire::messages::streams_group_describe_request::*;

    let request = StreamsGroupDescribeRequest {
        group_ids: vec![probe.group()],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        for group in &response.groups {
            outcome.reply.has_data |= !group.members.is_empty();

            let parts = group
                .topology
                .iter()
                .flat_map(|topology| &topology.subtopologies);
            for topic in parts.flatten().flat_map(|part| &part.source_topics) {
                outcome.list(ResourceType::Topic, topic);
            }
        }
    })
}

pub(super) fn update_topology_description(probe: &Probe) -> Sending {
    use milena_wire::messages::streams_group_topology_description_update_request::*;

    let request = StreamsGroupTopologyDescriptionUpdateRequest {
        group_id: probe.group(),
        member_id: probe.mark(),
        ..Default::default()
    };
    probe.ask(request, |_, _| {})
}

pub(super) fn describe_groups(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_groups_request::*;

    let request = DescribeGroupsRequest {
        groups: probe.parts(Probe::group),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .groups
                .retain(|group| group.group_id == own.group())
        },
        |response, outcome| {
            for group in &response.groups {
                outcome.reply.has_data |=
                    !group.members.is_empty() || !group.group_state.is_empty();
            }
        },
    )
}

pub(super) fn list_groups(probe: &Probe) -> Sending {
    use milena_wire::messages::list_groups_request::*;

    probe.ask(ListGroupsRequest::default(), |response, outcome| {
        for group in &response.groups {
            outcome.list(ResourceType::Group, &group.group_id);
        }
    })
}

pub(super) fn delete_groups(probe: &Probe) -> Sending {
    use milena_wire::messages::delete_groups_request::*;

    let request = DeleteGroupsRequest {
        groups_names: probe.parts(Probe::group),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .results
                .retain(|result| result.group_id == own.group())
        },
        |_, _| {},
    )
}

pub(super) fn offset_commit(probe: &Probe) -> Sending {
    use milena_wire::messages::offset_commit_request::*;

    let request = OffsetCommitRequest {
        group_id: probe.group(),
        topics: probe.parts(|part| {
            let (name, topic_id) = part.name_or_id(OFFSETS_BY_ID_SINCE);
            OffsetCommitRequestTopic {
                name,
                topic_id,
                partitions: vec![OffsetCommitRequestPartition {
                    committed_offset: 1,
                    committed_metadata: Some(part.mark()),
                    ..Default::default()
                }],
                ..Default::default()
            }
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .topics
                .retain(|topic| own.is_topic(&topic.name, topic.topic_id))
        },
        |_, _| {},
    )
}

pub(super) fn offset_fetch(probe: &Probe) -> Sending {
    use milena_wire::messages::offset_fetch_request::*;

    let is_named = probe.asked.form != Form::AllTopics;
    let mut request = OffsetFetchRequest::default();
    if probe.asked.version < SEVERAL_GROUPS_SINCE {
        let topic = OffsetFetchRequestTopic {
            name: probe.topic(),
            partition_indexes: vec![0],
            ..Default::default()
        };
        request.group_id = probe.group();
        request.topics = is_named.then(|| vec![topic]);
    } else {
        let (name, topic_id) = probe.name_or_id(OFFSETS_BY_ID_SINCE);
        let topic = OffsetFetchRequestTopics {
            name,
            topic_id,
            partition_indexes: vec![0],
            ..Default::default()
        };
        request.groups.push(OffsetFetchRequestGroup {
            group_id: probe.group(),
            topics: is_named.then(|| vec![topic]),
            ..Default::default()
        });
    }

    probe.ask(request, |response, outcome| {
        let mut offsets: Vec<(&Str, i64)> = Vec::new();
        for topic in &response.topics {
            offsets.extend(
                topic
                    .partitions
                    .iter()
                    .map(|found| (&topic.name, found.committed_offset)),
            );
        }
        for topic in response.groups.iter().flat_map(|group| &group.topics) {
            offsets.extend(
                topic
                    .partitions
                    .iter()
                    .map(|found| (&topic.name, found.committed_offset)),
            );
        }

        for (topic, offset) in offsets {
            outcome.reply.has_data |= offset >= 0;
            if offset >= 0 && !topic.is_empty() {
                outcome.list(ResourceType::Topic, topic);
            }
        }
    })
}

pub(super) fn offset_delete(probe: &Probe) -> Sending {
    use milena_wire::messages::offset_delete_request::*;

    let request = OffsetDeleteRequest {
        group_id: probe.group(),
        topics: probe.parts(|part| OffsetDeleteRequestTopic {
            name: part.topic(),
            partitions: vec![OffsetDeleteRequestPartition { partition_index: 0 }],
        }),
    };
    probe.ask_in_parts(
        request,
        |response, own| response.topics.retain(|topic| topic.name == own.topic()),
        |_, _| {},
    )
}
