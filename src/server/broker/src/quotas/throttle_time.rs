//! Reads and sets `throttle_time_ms` in a response that is encoded already, so that handlers need
//! not know about quotas. Only the responses of throttled clients, and those that the controller
//! may have throttled, are decoded again.

use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use milena_rpc::{Response, ResponsePiece, Ticket};
use milena_wire::{ApiKey, Message, frame, messages};

/// The throttle time in `response`; zero if it has none.
pub(super) fn of(ticket: Ticket, response: &Response) -> Duration {
    let millis = edit(ticket, response, None).map_or(0, |edited| edited.old_millis);
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}

/// `response` with this throttle time; unchanged if its API or version has no such field.
pub(super) fn with(ticket: Ticket, response: Response, time: Duration) -> Response {
    let millis = i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
    let edited = edit(ticket, &response, Some(millis));
    edited
        .and_then(|edited| edited.response)
        .unwrap_or(response)
}

/// What [`edit`] found in a response, and made of it.
struct Edited {
    /// The throttle time that the response had.
    old_millis: i32,
    /// The response with the new throttle time, if one was given.
    response: Option<Response>,
}

/// Decodes `response` as an `M` and reads its `field`. With a `new` value, also encodes it again.
fn edit_as<M: Message>(
    ticket: Ticket,
    response: &Response,
    new: Option<i32>,
    field: fn(&mut M) -> &mut i32,
) -> Option<Edited> {
    let mut message: M = milena_wire::decode(body(ticket, response)?, ticket.version).ok()?;
    let old_millis = *field(&mut message);
    let Some(new) = new else {
        return Some(Edited {
            old_millis,
            response: None,
        });
    };

    *field(&mut message) = new;
    Some(Edited {
        old_millis,
        response: Response::of(ticket, &message).ok(),
    })
}

/// The bytes of `response` after its header; `None` if some of them are in files.
fn body(ticket: Ticket, response: &Response) -> Option<Bytes> {
    let mut joined = BytesMut::with_capacity(response.len());
    for piece in &response.pieces {
        let ResponsePiece::Bytes(bytes) = piece else {
            return None;
        };
        joined.extend_from_slice(bytes);
    }

    let mut bytes = joined.freeze();
    let _length = bytes.try_get_i32().ok()?;
    frame::decode_response_header(&mut bytes, ticket.key, ticket.version).ok()?;
    Some(bytes)
}

macro_rules! responses_with_throttle_time {
    ($($key:ident => $module:ident::$message:ident,)*) => {
        fn edit(ticket: Ticket, response: &Response, new: Option<i32>) -> Option<Edited> {
            match ticket.key {
                $(ApiKey::$key => {
                    edit_as::<messages::$module::$message>(ticket, response, new, |message| {
                        &mut message.throttle_time_ms
                    })
                })*
                _ => None,
            }
        }
    };
}

// the handler of Fetch sets the field itself
responses_with_throttle_time! {
    AddOffsetsToTxn => add_offsets_to_txn_response::AddOffsetsToTxnResponse,
    AddPartitionsToTxn => add_partitions_to_txn_response::AddPartitionsToTxnResponse,
    AddRaftVoter => add_raft_voter_response::AddRaftVoterResponse,
    AlterClientQuotas => alter_client_quotas_response::AlterClientQuotasResponse,
    AlterConfigs => alter_configs_response::AlterConfigsResponse,
    AlterPartitionReassignments =>
        alter_partition_reassignments_response::AlterPartitionReassignmentsResponse,
    AlterReplicaLogDirs => alter_replica_log_dirs_response::AlterReplicaLogDirsResponse,
    AlterShareGroupOffsets => alter_share_group_offsets_response::AlterShareGroupOffsetsResponse,
    AlterUserScramCredentials =>
        alter_user_scram_credentials_response::AlterUserScramCredentialsResponse,
    ApiVersions => api_versions_response::ApiVersionsResponse,
    ConsumerGroupDescribe => consumer_group_describe_response::ConsumerGroupDescribeResponse,
    ConsumerGroupHeartbeat => consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse,
    CreateAcls => create_acls_response::CreateAclsResponse,
    CreateDelegationToken => create_delegation_token_response::CreateDelegationTokenResponse,
    CreatePartitions => create_partitions_response::CreatePartitionsResponse,
    CreateTopics => create_topics_response::CreateTopicsResponse,
    DeleteAcls => delete_acls_response::DeleteAclsResponse,
    DeleteGroups => delete_groups_response::DeleteGroupsResponse,
    DeleteRecords => delete_records_response::DeleteRecordsResponse,
    DeleteShareGroupOffsets => delete_share_group_offsets_response::DeleteShareGroupOffsetsResponse,
    DeleteTopics => delete_topics_response::DeleteTopicsResponse,
    DescribeAcls => describe_acls_response::DescribeAclsResponse,
    DescribeClientQuotas => describe_client_quotas_response::DescribeClientQuotasResponse,
    DescribeCluster => describe_cluster_response::DescribeClusterResponse,
    DescribeConfigs => describe_configs_response::DescribeConfigsResponse,
    DescribeDelegationToken => describe_delegation_token_response::DescribeDelegationTokenResponse,
    DescribeGroups => describe_groups_response::DescribeGroupsResponse,
    DescribeLogDirs => describe_log_dirs_response::DescribeLogDirsResponse,
    DescribeProducers => describe_producers_response::DescribeProducersResponse,
    DescribeShareGroupOffsets =>
        describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse,
    DescribeTopicPartitions => describe_topic_partitions_response::DescribeTopicPartitionsResponse,
    DescribeTransactions => describe_transactions_response::DescribeTransactionsResponse,
    DescribeUserScramCredentials =>
        describe_user_scram_credentials_response::DescribeUserScramCredentialsResponse,
    ElectLeaders => elect_leaders_response::ElectLeadersResponse,
    EndTxn => end_txn_response::EndTxnResponse,
    ExpireDelegationToken => expire_delegation_token_response::ExpireDelegationTokenResponse,
    FindCoordinator => find_coordinator_response::FindCoordinatorResponse,
    GetTelemetrySubscriptions =>
        get_telemetry_subscriptions_response::GetTelemetrySubscriptionsResponse,
    Heartbeat => heartbeat_response::HeartbeatResponse,
    IncrementalAlterConfigs => incremental_alter_configs_response::IncrementalAlterConfigsResponse,
    InitProducerId => init_producer_id_response::InitProducerIdResponse,
    JoinGroup => join_group_response::JoinGroupResponse,
    LeaveGroup => leave_group_response::LeaveGroupResponse,
    ListConfigResources => list_config_resources_response::ListConfigResourcesResponse,
    ListGroups => list_groups_response::ListGroupsResponse,
    ListOffsets => list_offsets_response::ListOffsetsResponse,
    ListPartitionReassignments =>
        list_partition_reassignments_response::ListPartitionReassignmentsResponse,
    ListTransactions => list_transactions_response::ListTransactionsResponse,
    Metadata => metadata_response::MetadataResponse,
    OffsetCommit => offset_commit_response::OffsetCommitResponse,
    OffsetDelete => offset_delete_response::OffsetDeleteResponse,
    OffsetFetch => offset_fetch_response::OffsetFetchResponse,
    OffsetForLeaderEpoch => offset_for_leader_epoch_response::OffsetForLeaderEpochResponse,
    Produce => produce_response::ProduceResponse,
    PushTelemetry => push_telemetry_response::PushTelemetryResponse,
    RemoveRaftVoter => remove_raft_voter_response::RemoveRaftVoterResponse,
    RenewDelegationToken => renew_delegation_token_response::RenewDelegationTokenResponse,
    ShareAcknowledge => share_acknowledge_response::ShareAcknowledgeResponse,
    ShareFetch => share_fetch_response::ShareFetchResponse,
    ShareGroupDescribe => share_group_describe_response::ShareGroupDescribeResponse,
    ShareGroupHeartbeat => share_group_heartbeat_response::ShareGroupHeartbeatResponse,
    StreamsGroupDescribe => streams_group_describe_response::StreamsGroupDescribeResponse,
    StreamsGroupHeartbeat => streams_group_heartbeat_response::StreamsGroupHeartbeatResponse,
    StreamsGroupTopologyDescriptionUpdate =>
        streams_group_topology_description_update_response::
            StreamsGroupTopologyDescriptionUpdateResponse,
    SyncGroup => sync_group_response::SyncGroupResponse,
    TxnOffsetCommit => txn_offset_commit_response::TxnOffsetCommitResponse,
    UnregisterBroker => unregister_broker_response::UnregisterBrokerResponse,
    UnregisterController => unregister_controller_response::UnregisterControllerResponse,
    UpdateFeatures => update_features_response::UpdateFeaturesResponse,
}

#[cfg(test)]
mod tests {
    use milena_wire::{ApiListener, MessageVisitor, every_message};

    use super::*;

    struct Throttle(usize);

    impl MessageVisitor for Throttle {
        fn visit<M: Message>(&mut self) {
            let is_its_api = |key: &ApiKey| M::NAME.strip_suffix("Response") == Some(key.name());
            let Some(key) = (0..200).filter_map(ApiKey::from_wire).find(is_its_api) else {
                return;
            };
            if !key.is_served_by(ApiListener::Broker) || key == ApiKey::Fetch {
                return;
            }

            for version in key.versions() {
                let ticket = Ticket {
                    key,
                    version,
                    correlation_id: 7,
                };
                let encoded = Response::of(ticket, &M::default()).expect("a default message");
                let len = encoded.len();
                let time = Duration::from_millis(1234);
                let throttled = with(ticket, encoded, time);
                assert_eq!(throttled.len(), len, "{key} {version}");

                if version == *key.versions().end() {
                    let has_field = format!("{:?}", M::default()).contains("throttle_time_ms");
                    assert_eq!(of(ticket, &throttled) == time, has_field, "{key}");
                    self.0 += usize::from(has_field);
                }
            }
        }
    }

    #[test]
    fn every_response_of_a_broker_gets_its_throttle_time() {
        let mut throttle = Throttle(0);
        every_message(&mut throttle);
        assert!(throttle.0 > 60, "{}", throttle.0);
    }
}
