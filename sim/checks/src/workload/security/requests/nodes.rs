//! Requests that only brokers and controllers may send. Those of the quorum have the mark as their
//! epoch, which a voter would store.

use bytes::{BufMut, Bytes, BytesMut};
use milena_types::{Uuid, internal_topics};
use milena_wire::{ApiKey, Piece, Str, frame};

use super::secrets::marked_acl;
use crate::plan::security::APP_USER;
use crate::workload::security::probe::{Probe, Sending};

fn metadata_topic() -> Str {
    internal_topics::CLUSTER_METADATA.into()
}

pub(super) fn vote(probe: &Probe) -> Sending {
    use milena_wire::messages::vote_request::*;

    probe.send(VoteRequest {
        cluster_id: Some(probe.claimed_cluster()),
        topics: vec![TopicData {
            topic_name: metadata_topic(),
            partitions: vec![PartitionData {
                replica_epoch: probe.asked.mark,
                replica_id: probe.node_id(),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn begin_quorum_epoch(probe: &Probe) -> Sending {
    use milena_wire::messages::begin_quorum_epoch_request::*;

    probe.send(BeginQuorumEpochRequest {
        cluster_id: Some(probe.claimed_cluster()),
        topics: vec![TopicData {
            topic_name: metadata_topic(),
            partitions: vec![PartitionData {
                leader_id: probe.node_id(),
                leader_epoch: probe.asked.mark,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn end_quorum_epoch(probe: &Probe) -> Sending {
    use milena_wire::messages::end_quorum_epoch_request::*;

    probe.send(EndQuorumEpochRequest {
        cluster_id: Some(probe.claimed_cluster()),
        topics: vec![TopicData {
            topic_name: metadata_topic(),
            partitions: vec![PartitionData {
                leader_id: probe.node_id(),
                leader_epoch: probe.asked.mark,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn fetch_snapshot(probe: &Probe) -> Sending {
    use milena_wire::messages::fetch_snapshot_request::*;

    probe.send(FetchSnapshotRequest {
        cluster_id: Some(probe.claimed_cluster()),
        topics: vec![TopicSnapshot {
            name: metadata_topic(),
            partitions: vec![PartitionSnapshot::default()],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn update_voter(probe: &Probe) -> Sending {
    use milena_wire::messages::update_raft_voter_request::*;

    probe.send(UpdateRaftVoterRequest {
        cluster_id: Some(probe.claimed_cluster()),
        voter_id: probe.node_id(),
        listeners: vec![Listener {
            name: "CONTROLLER".into(),
            host: probe.mark(),
            port: 1,
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn register_broker(probe: &Probe) -> Sending {
    use milena_wire::messages::broker_registration_request::*;

    probe.send(BrokerRegistrationRequest {
        broker_id: probe.node_id(),
        cluster_id: probe.claimed_cluster(),
        incarnation_id: Uuid::from_entropy(1, 1),
        rack: Some(probe.mark()),
        ..Default::default()
    })
}

pub(super) fn broker_heartbeat(probe: &Probe) -> Sending {
    use milena_wire::messages::broker_heartbeat_request::*;

    probe.send(BrokerHeartbeatRequest {
        broker_id: probe.node_id(),
        want_fence: true,
        ..Default::default()
    })
}

pub(super) fn register_controller(probe: &Probe) -> Sending {
    use milena_wire::messages::controller_registration_request::*;

    probe.send(ControllerRegistrationRequest {
        controller_id: probe.node_id(),
        incarnation_id: Uuid::from_entropy(1, 1),
        listeners: vec![Listener {
            name: "CONTROLLER".into(),
            host: probe.mark(),
            port: 1,
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn alter_partition(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_partition_request::*;

    probe.send(AlterPartitionRequest {
        broker_id: probe.node_id(),
        ..Default::default()
    })
}

pub(super) fn allocate_producer_ids(probe: &Probe) -> Sending {
    use milena_wire::messages::allocate_producer_ids_request::*;

    let request = AllocateProducerIdsRequest {
        broker_id: probe.node_id(),
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = response.producer_id_len > 0;
    })
}

pub(super) fn assign_replicas_to_dirs(probe: &Probe) -> Sending {
    use milena_wire::messages::assign_replicas_to_dirs_request::*;

    probe.send(AssignReplicasToDirsRequest {
        broker_id: probe.node_id(),
        ..Default::default()
    })
}

/// Forwards a request in the name of a super user, as only a broker may.
pub(super) fn envelope(probe: &Probe) -> Sending {
    use milena_wire::messages::default_principal_data::DefaultPrincipalData;
    use milena_wire::messages::envelope_request::*;

    let version = *ApiKey::CreateAcls.versions().end();
    let pieces = frame::encode_request(0, None, version, &marked_acl(probe)).expect("it is valid");
    let mut inner = BytesMut::new();
    for piece in pieces {
        if let Piece::Bytes(bytes) = piece {
            inner.put(bytes);
        }
    }

    let super_user = DefaultPrincipalData {
        r#type: "User".into(),
        name: APP_USER.into(),
        ..Default::default()
    };
    let mut principal = BytesMut::new();
    principal.put_i16(0);
    principal.extend_from_slice(&milena_wire::encode(&super_user, 0).expect("it is valid"));

    probe.send(EnvelopeRequest {
        request_data: inner.freeze().slice(frame::LENGTH_BYTES..),
        request_principal: Some(principal.freeze()),
        client_host_address: Bytes::from_static(&[127, 0, 0, 1]),
        ..Default::default()
    })
}
