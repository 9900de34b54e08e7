//! Requests about share groups to group coordinators and to leaders.

use milena_security::acl::ResourceType;
use milena_share::session::FINAL_EPOCH;
use milena_types::Uuid;

use crate::observation::Form;
use crate::workload::security::probe::{Probe, Sending};

pub(super) fn heartbeat(probe: &Probe) -> Sending {
    use milena_wire::messages::share_group_heartbeat_request::*;

    let request = ShareGroupHeartbeatRequest {
        group_id: probe.group(),
        member_id: probe.mark(),
        subscribed_topic_names: Some(vec![probe.topic()]),
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = response.assignment.is_some();
    })
}

pub(super) fn describe(probe: &Probe) -> Sending {
    use milena_wire::messages::share_group_describe_request::*;

    let request = ShareGroupDescribeRequest {
        group_ids: vec![probe.group()],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        for member in response.groups.iter().flat_map(|group| &group.members) {
            outcome.reply.has_data = true;
            for assigned in &member.assignment.topic_partitions {
                outcome.list(ResourceType::Topic, &assigned.topic_name);
            }
        }
    })
}

pub(super) fn describe_offsets(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_share_group_offsets_request::*;

    let topic = DescribeShareGroupOffsetsRequestTopic {
        topic_name: probe.topic(),
        partitions: vec![0],
        ..Default::default()
    };
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![DescribeShareGroupOffsetsRequestGroup {
            group_id: probe.group(),
            topics: (probe.asked.form != Form::AllTopics).then(|| vec![topic]),
            ..Default::default()
        }],
        ..Default::default()
    };

    probe.ask(request, |response, outcome| {
        let topics = response.groups.iter().flat_map(|group| &group.topics);
        for topic in topics.filter(|topic| topic.topic_id != Uuid::ZERO) {
            outcome.reply.has_data = true;
            outcome.list(ResourceType::Topic, &topic.topic_name);
        }
    })
}

pub(super) fn alter_offsets(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_share_group_offsets_request::*;

    probe.send(AlterShareGroupOffsetsRequest {
        group_id: probe.group(),
        topics: vec![AlterShareGroupOffsetsRequestTopic {
            topic_name: probe.topic(),
            partitions: vec![AlterShareGroupOffsetsRequestPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn delete_offsets(probe: &Probe) -> Sending {
    use milena_wire::messages::delete_share_group_offsets_request::*;

    probe.send(DeleteShareGroupOffsetsRequest {
        group_id: probe.group(),
        topics: vec![DeleteShareGroupOffsetsRequestTopic {
            topic_name: probe.topic(),
            ..Default::default()
        }],
        ..Default::default()
    })
}

/// Closes a session that was never opened, so that it takes none away from the workers of queues.
pub(super) fn fetch(probe: &Probe) -> Sending {
    use milena_wire::messages::share_fetch_request::*;

    probe.send(ShareFetchRequest {
        group_id: Some(probe.group()),
        member_id: Some(probe.mark()),
        share_session_epoch: FINAL_EPOCH,
        ..Default::default()
    })
}

/// Closes a session that was never opened.
pub(super) fn acknowledge(probe: &Probe) -> Sending {
    use milena_wire::messages::share_acknowledge_request::*;

    probe.send(ShareAcknowledgeRequest {
        group_id: Some(probe.group()),
        member_id: Some(probe.mark()),
        share_session_epoch: FINAL_EPOCH,
        ..Default::default()
    })
}
