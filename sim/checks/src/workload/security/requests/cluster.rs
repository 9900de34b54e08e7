//! Requests with which operators look at a cluster and change it.

use milena_types::{Uuid, internal_topics};

use crate::plan::security::PRODUCE_RATE;
use crate::workload::security::probe::{Probe, Sending};

const TIMEOUT_MS: i32 = 1_000;

pub(super) fn api_versions(probe: &Probe) -> Sending {
    use milena_wire::messages::api_versions_request::*;

    probe.send(ApiVersionsRequest {
        client_software_name: "user".into(),
        client_software_version: "1".into(),
        ..Default::default()
    })
}

pub(super) fn describe_cluster(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_cluster_request::*;

    let request = DescribeClusterRequest {
        endpoint_type: if probe.asked.is_to_controller { 2 } else { 1 },
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.brokers.is_empty();
    })
}

pub(super) fn describe_log_dirs(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_log_dirs_request::*;

    let request = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.results.is_empty();
    })
}

pub(super) fn alter_replica_log_dirs(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_replica_log_dirs_request::*;

    probe.send(AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: "/nowhere".into(),
            topics: vec![AlterReplicaLogDirTopic {
                name: probe.topic(),
                partitions: vec![0],
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

/// Elects the preferred leader.
pub(super) fn elect_leaders(probe: &Probe) -> Sending {
    use milena_wire::messages::elect_leaders_request::*;

    probe.send(ElectLeadersRequest {
        topic_partitions: Some(vec![TopicPartitions {
            topic: probe.topic(),
            partitions: vec![0],
            ..Default::default()
        }]),
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    })
}

pub(super) fn alter_reassignments(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_partition_reassignments_request::*;

    probe.send(AlterPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        topics: vec![ReassignableTopic {
            name: probe.topic(),
            partitions: vec![ReassignablePartition {
                replicas: Some(vec![probe.node_id()]),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn list_reassignments(probe: &Probe) -> Sending {
    use milena_wire::messages::list_partition_reassignments_request::*;

    let request = ListPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        topics: None,
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.topics.is_empty();
    })
}

pub(super) fn describe_quotas(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_client_quotas_request::*;

    probe.ask(
        DescribeClientQuotasRequest::default(),
        |response, outcome| {
            outcome.reply.has_data = response.entries.iter().flatten().next().is_some();
        },
    )
}

pub(super) fn alter_quotas(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_client_quotas_request::*;

    probe.send(AlterClientQuotasRequest {
        entries: vec![EntryData {
            entity: vec![EntityData {
                entity_type: "user".into(),
                entity_name: Some(probe.mark()),
                ..Default::default()
            }],
            ops: vec![OpData {
                key: PRODUCE_RATE.into(),
                value: 1_000.0,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn update_features(probe: &Probe) -> Sending {
    use milena_wire::messages::update_features_request::*;

    probe.send(UpdateFeaturesRequest {
        timeout_ms: TIMEOUT_MS,
        feature_updates: vec![FeatureUpdateKey {
            feature: "group.version".into(),
            max_version_level: 0,
            // a safe downgrade
            upgrade_type: 2,
            ..Default::default()
        }],
        validate_only: !probe.is_harmful,
        ..Default::default()
    })
}

pub(super) fn unregister_broker(probe: &Probe) -> Sending {
    use milena_wire::messages::unregister_broker_request::*;

    probe.send(UnregisterBrokerRequest {
        broker_id: probe.node_id(),
        ..Default::default()
    })
}

pub(super) fn unregister_controller(probe: &Probe) -> Sending {
    use milena_wire::messages::unregister_controller_request::*;

    probe.send(UnregisterControllerRequest {
        controller_id: probe.node_id(),
        ..Default::default()
    })
}

pub(super) fn describe_quorum(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_quorum_request::*;

    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: internal_topics::CLUSTER_METADATA.into(),
            partitions: vec![PartitionData::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let has_voters = partitions.any(|partition| !partition.current_voters.is_empty());
        outcome.reply.has_data = has_voters || !response.nodes.is_empty();
    })
}

pub(super) fn add_voter(probe: &Probe) -> Sending {
    use milena_wire::messages::add_raft_voter_request::*;

    probe.send(AddRaftVoterRequest {
        cluster_id: Some(probe.claimed_cluster()),
        timeout_ms: TIMEOUT_MS,
        voter_id: probe.node_id(),
        voter_directory_id: Uuid::from_entropy(1, 1),
        listeners: vec![Listener {
            name: "CONTROLLER".into(),
            host: probe.mark(),
            port: 1,
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn remove_voter(probe: &Probe) -> Sending {
    use milena_wire::messages::remove_raft_voter_request::*;

    probe.send(RemoveRaftVoterRequest {
        cluster_id: Some(probe.claimed_cluster()),
        voter_id: probe.node_id(),
        voter_directory_id: Uuid::from_entropy(1, 1),
        ..Default::default()
    })
}

pub(super) fn get_telemetry_subscriptions(probe: &Probe) -> Sending {
    use milena_wire::messages::get_telemetry_subscriptions_request::*;

    probe.send(GetTelemetrySubscriptionsRequest::default())
}

pub(super) fn push_telemetry(probe: &Probe) -> Sending {
    use milena_wire::messages::push_telemetry_request::*;

    probe.send(PushTelemetryRequest::default())
}
