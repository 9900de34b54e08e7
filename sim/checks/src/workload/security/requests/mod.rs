//! A request for each API that nodes serve. A user whose node offers an API that is missing here
//! fails the run.

mod cluster;
mod groups;
mod nodes;
mod records;
mod secrets;
mod share_groups;
mod share_state;
mod topics;
mod transactions;

use std::ops::RangeInclusive;

use bytes::Bytes;
use milena_rpc::{RpcClient, RpcError};
use milena_types::Uuid;
use milena_wire::{ApiKey, TOPIC_IDS_SINCE};

use super::probe::{Probe, Sending};
use crate::observation::{Asked, Form};

/// Builds the request of an API, and sends it.
type Send = fn(&Probe) -> Sending;

/// Sends a request that harms no node, and returns the size of its response.
pub(crate) async fn send_harmless(
    connection: RpcClient,
    asked: Asked,
    topic_id: Uuid,
) -> Result<usize, RpcError> {
    let probe = Probe {
        asked,
        connection,
        is_harmful: false,
        topic_id,
        cluster_id: None,
        hmac: Bytes::new(),
        others: Vec::new(),
        place: 0,
    };
    Ok(sender(probe.asked.api)(&probe).await?.bytes)
}

/// How the request of `api` is sent.
pub(super) fn sender(api: ApiKey) -> Send {
    match api {
        ApiKey::Produce => records::produce,
        ApiKey::Fetch => records::fetch,
        ApiKey::ListOffsets => records::list_offsets,
        ApiKey::OffsetForLeaderEpoch => records::offset_for_leader_epoch,
        ApiKey::DeleteRecords => records::delete_records,
        ApiKey::DescribeProducers => records::describe_producers,

        ApiKey::Metadata => topics::metadata,
        ApiKey::DescribeTopicPartitions => topics::describe_topic_partitions,
        ApiKey::CreateTopics => topics::create_topics,
        ApiKey::DeleteTopics => topics::delete_topics,
        ApiKey::CreatePartitions => topics::create_partitions,
        ApiKey::DescribeConfigs => topics::describe_configs,
        ApiKey::AlterConfigs => topics::alter_configs,
        ApiKey::IncrementalAlterConfigs => topics::incremental_alter_configs,
        ApiKey::ListConfigResources => topics::list_config_resources,

        ApiKey::FindCoordinator => groups::find_coordinator,
        ApiKey::JoinGroup => groups::join_group,
        ApiKey::SyncGroup => groups::sync_group,
        ApiKey::Heartbeat => groups::heartbeat,
        ApiKey::LeaveGroup => groups::leave_group,
        ApiKey::ConsumerGroupHeartbeat => groups::consumer_group_heartbeat,
        ApiKey::ConsumerGroupDescribe => groups::consumer_group_describe,
        ApiKey::StreamsGroupHeartbeat => groups::streams_group_heartbeat,
        ApiKey::StreamsGroupDescribe => groups::streams_group_describe,
        ApiKey::StreamsGroupTopologyDescriptionUpdate => groups::update_topology_description,
        ApiKey::DescribeGroups => groups::describe_groups,
        ApiKey::ListGroups => groups::list_groups,
        ApiKey::DeleteGroups => groups::delete_groups,
        ApiKey::OffsetCommit => groups::offset_commit,
        ApiKey::OffsetFetch => groups::offset_fetch,
        ApiKey::OffsetDelete => groups::offset_delete,

        ApiKey::ShareGroupHeartbeat => share_groups::heartbeat,
        ApiKey::ShareGroupDescribe => share_groups::describe,
        ApiKey::ShareFetch => share_groups::fetch,
        ApiKey::ShareAcknowledge => share_groups::acknowledge,
        ApiKey::DescribeShareGroupOffsets => share_groups::describe_offsets,
        ApiKey::AlterShareGroupOffsets => share_groups::alter_offsets,
        ApiKey::DeleteShareGroupOffsets => share_groups::delete_offsets,

        ApiKey::InitProducerId => transactions::init_producer_id,
        ApiKey::AddPartitionsToTxn => transactions::add_partitions_to_txn,
        ApiKey::AddOffsetsToTxn => transactions::add_offsets_to_txn,
        ApiKey::TxnOffsetCommit => transactions::txn_offset_commit,
        ApiKey::EndTxn => transactions::end_txn,
        ApiKey::WriteTxnMarkers => transactions::write_txn_markers,
        ApiKey::DescribeTransactions => transactions::describe_transactions,
        ApiKey::ListTransactions => transactions::list_transactions,

        ApiKey::InitializeShareGroupState => share_state::initialize,
        ApiKey::ReadShareGroupState => share_state::read,
        ApiKey::WriteShareGroupState => share_state::write,
        ApiKey::DeleteShareGroupState => share_state::delete,
        ApiKey::ReadShareGroupStateSummary => share_state::summary,

        ApiKey::SaslHandshake => secrets::sasl_handshake,
        ApiKey::SaslAuthenticate => secrets::sasl_authenticate,
        ApiKey::DescribeAcls => secrets::describe_acls,
        ApiKey::CreateAcls => secrets::create_acls,
        ApiKey::DeleteAcls => secrets::delete_acls,
        ApiKey::DescribeUserScramCredentials => secrets::describe_credentials,
        ApiKey::AlterUserScramCredentials => secrets::alter_credentials,
        ApiKey::CreateDelegationToken => secrets::create_token,
        ApiKey::RenewDelegationToken => secrets::renew_token,
        ApiKey::ExpireDelegationToken => secrets::expire_token,
        ApiKey::DescribeDelegationToken => secrets::describe_tokens,

        ApiKey::ApiVersions => cluster::api_versions,
        ApiKey::DescribeCluster => cluster::describe_cluster,
        ApiKey::DescribeLogDirs => cluster::describe_log_dirs,
        ApiKey::AlterReplicaLogDirs => cluster::alter_replica_log_dirs,
        ApiKey::ElectLeaders => cluster::elect_leaders,
        ApiKey::AlterPartitionReassignments => cluster::alter_reassignments,
        ApiKey::ListPartitionReassignments => cluster::list_reassignments,
        ApiKey::DescribeClientQuotas => cluster::describe_quotas,
        ApiKey::AlterClientQuotas => cluster::alter_quotas,
        ApiKey::UpdateFeatures => cluster::update_features,
        ApiKey::UnregisterBroker => cluster::unregister_broker,
        ApiKey::UnregisterController => cluster::unregister_controller,
        ApiKey::DescribeQuorum => cluster::describe_quorum,
        ApiKey::AddRaftVoter => cluster::add_voter,
        ApiKey::RemoveRaftVoter => cluster::remove_voter,
        ApiKey::GetTelemetrySubscriptions => cluster::get_telemetry_subscriptions,
        ApiKey::PushTelemetry => cluster::push_telemetry,

        ApiKey::Vote => nodes::vote,
        ApiKey::BeginQuorumEpoch => nodes::begin_quorum_epoch,
        ApiKey::EndQuorumEpoch => nodes::end_quorum_epoch,
        ApiKey::FetchSnapshot => nodes::fetch_snapshot,
        ApiKey::UpdateRaftVoter => nodes::update_voter,
        ApiKey::BrokerRegistration => nodes::register_broker,
        ApiKey::BrokerHeartbeat => nodes::broker_heartbeat,
        ApiKey::ControllerRegistration => nodes::register_controller,
        ApiKey::AlterPartition => nodes::alter_partition,
        ApiKey::AllocateProducerIds => nodes::allocate_producer_ids,
        ApiKey::AssignReplicasToDirs => nodes::assign_replicas_to_dirs,
        ApiKey::Envelope => nodes::envelope,
    }
}

/// The requests of `api` that need different permissions.
pub(crate) fn forms(api: ApiKey, is_to_controller: bool) -> &'static [Form] {
    use Form::*;
    match api {
        ApiKey::Fetch if !is_to_controller => &[Usual, InSession, AsBroker],
        ApiKey::Produce | ApiKey::FindCoordinator | ApiKey::InitProducerId => {
            &[Usual, Transactional]
        }
        ApiKey::Metadata => &[Usual, AllTopics, Creating],
        ApiKey::DescribeTopicPartitions
        | ApiKey::OffsetFetch
        | ApiKey::DescribeShareGroupOffsets => &[Usual, AllTopics],
        ApiKey::DescribeConfigs | ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs => {
            &[Usual, AboutGroup, AboutCluster]
        }
        ApiKey::DeleteTopics => &[Usual, ById],
        ApiKey::AddPartitionsToTxn => &[Usual, AsBroker],
        ApiKey::CreateDelegationToken
        | ApiKey::RenewDelegationToken
        | ApiKey::ExpireDelegationToken => &[Usual, ForOther],
        _ => &[Usual],
    }
}

/// The versions that can express the request, and a denial of it.
pub(crate) fn versions(api: ApiKey, form: Form) -> RangeInclusive<i16> {
    let oldest = match (api, form) {
        (ApiKey::Fetch, Form::InSession) => return 7..=TOPIC_IDS_SINCE - 1,
        (ApiKey::AddPartitionsToTxn, Form::Usual) => return 0..=3,
        (ApiKey::DeleteTopics, Form::Usual) => return 1..=5,
        (ApiKey::DeleteTopics, _) => 6,
        (ApiKey::AddPartitionsToTxn | ApiKey::Metadata, _) => 4,
        (ApiKey::DescribeLogDirs, _) | (ApiKey::CreateDelegationToken, Form::ForOther) => 3,
        (ApiKey::OffsetFetch, Form::AllTopics) => 2,
        (ApiKey::FindCoordinator, Form::Transactional) => 1,
        (ApiKey::UpdateFeatures | ApiKey::DescribeCluster, _) => 1,
        _ => *api.versions().start(),
    };
    oldest..=*api.versions().end()
}

/// Whether a success means that the active controller has committed a record for the request.
pub(super) fn writes_metadata(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::CreateTopics
            | ApiKey::DeleteTopics
            | ApiKey::AlterConfigs
            | ApiKey::IncrementalAlterConfigs
            | ApiKey::CreateAcls
            | ApiKey::AlterClientQuotas
            | ApiKey::AlterUserScramCredentials
            | ApiKey::CreateDelegationToken
    )
}
