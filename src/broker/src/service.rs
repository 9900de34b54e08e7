//! The APIs that this broker serves, and their handlers. ApiVersions returns exactly those in `SERVED`.

use std::ops::RangeInclusive;
use std::sync::Arc;

use milena_rpc::{Call, Reply, ReplyFuture, Request, Service};
use milena_runtime::BoxFuture;
use milena_wire::ApiKey;

use crate::broker::Broker;
use crate::handler;

/// The APIs served to clients.
pub const SERVED: &[ApiKey] = &[
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::Metadata,
    ApiKey::ApiVersions,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::DeleteRecords,
    ApiKey::CreatePartitions,
    ApiKey::ElectLeaders,
    ApiKey::UnregisterBroker,
    ApiKey::UnregisterController,
    ApiKey::UpdateFeatures,
    ApiKey::AlterPartitionReassignments,
    ApiKey::ListPartitionReassignments,
    ApiKey::InitProducerId,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
    ApiKey::WriteTxnMarkers,
    ApiKey::DescribeTransactions,
    ApiKey::ListTransactions,
    ApiKey::DescribeCluster,
    ApiKey::DescribeTopicPartitions,
    ApiKey::DescribeQuorum,
    ApiKey::AddRaftVoter,
    ApiKey::RemoveRaftVoter,
    ApiKey::DescribeLogDirs,
    ApiKey::AlterReplicaLogDirs,
    ApiKey::DescribeConfigs,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::AlterConfigs,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::OffsetDelete,
    ApiKey::ListGroups,
    ApiKey::DescribeGroups,
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::StreamsGroupDescribe,
    ApiKey::DeleteGroups,
    ApiKey::ListConfigResources,
    ApiKey::DescribeClientQuotas,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::DescribeProducers,
    ApiKey::DescribeAcls,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
    ApiKey::CreateDelegationToken,
    ApiKey::RenewDelegationToken,
    ApiKey::ExpireDelegationToken,
    ApiKey::DescribeDelegationToken,
];

/// Answers the requests that `rpc` receives.
pub struct BrokerService(pub Arc<Broker>);

impl Service for BrokerService {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        SERVED.contains(&key).then(|| key.versions())
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        Box::pin(self.answer(request))
    }
}

impl BrokerService {
    /// Produce requests are pipelined. After any other request, the next one of the same connection waits for the
    /// answer, and sees its effects.
    async fn answer(&self, request: Request) -> Call {
        let broker = &self.0;
        match request.key {
            ApiKey::Produce => Call::pipelined(handler::produce::handle(broker, request).await),
            ApiKey::Fetch => handler::fetch::handle(broker, request).await,
            ApiKey::ListOffsets => handler::list_offsets::handle(broker, request).await.into(),
            ApiKey::OffsetForLeaderEpoch => {
                handler::offset_for_leader_epoch::handle(broker, request).await.into()
            }
            ApiKey::Metadata => handler::metadata::handle(broker, request).await.into(),
            ApiKey::ApiVersions => handler::api_versions::handle(broker, SERVED, request).await.into(),
            ApiKey::CreateTopics => handler::create_topics::handle(broker, request).await.into(),
            ApiKey::DeleteTopics => handler::delete_topics::handle(broker, request).await.into(),
            ApiKey::DeleteRecords => handler::delete_records::handle(broker, request).await.into(),
            ApiKey::CreatePartitions => handler::create_partitions::handle(broker, request).await.into(),
            ApiKey::ElectLeaders => handler::elect_leaders::handle(broker, request).await.into(),
            ApiKey::UnregisterBroker | ApiKey::UnregisterController => {
                handler::unregister::handle(broker, request).await.into()
            }
            ApiKey::UpdateFeatures => handler::update_features::handle(broker, request).await.into(),
            ApiKey::AlterPartitionReassignments | ApiKey::ListPartitionReassignments => {
                handler::reassignments::handle(broker, request).await.into()
            }
            ApiKey::InitProducerId => handler::init_producer_id::handle(broker, request).await.into(),
            ApiKey::AddPartitionsToTxn => {
                handler::add_partitions_to_txn::handle(broker, request).await.into()
            }
            ApiKey::AddOffsetsToTxn => handler::add_offsets_to_txn::handle(broker, request).await.into(),
            ApiKey::TxnOffsetCommit => handler::txn_offset_commit::handle(broker, request).await.into(),
            ApiKey::EndTxn => handler::end_txn::handle(broker, request).await.into(),
            ApiKey::WriteTxnMarkers => handler::write_txn_markers::handle(broker, request).await.into(),
            ApiKey::DescribeTransactions => {
                handler::describe_transactions::handle(broker, request).await.into()
            }
            ApiKey::ListTransactions => handler::list_transactions::handle(broker, request).await.into(),
            ApiKey::DescribeCluster => handler::describe_cluster::handle(broker, request).await.into(),
            ApiKey::DescribeTopicPartitions => {
                handler::describe_topic_partitions::handle(broker, request).await.into()
            }
            ApiKey::DescribeQuorum | ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter => {
                handler::pass_on::handle(broker, request).await.into()
            }
            ApiKey::AlterReplicaLogDirs => {
                handler::alter_replica_log_dirs::handle(broker, request).await.into()
            }
            ApiKey::DescribeLogDirs => handler::describe_log_dirs::handle(broker, request).await.into(),
            ApiKey::DescribeConfigs => handler::describe_configs::handle(broker, request).await.into(),
            ApiKey::IncrementalAlterConfigs => {
                handler::alter_configs::handle_incremental(broker, request).await.into()
            }
            ApiKey::AlterConfigs => handler::alter_configs::handle(broker, request).await.into(),
            ApiKey::FindCoordinator => handler::find_coordinator::handle(broker, request).await.into(),
            ApiKey::ListConfigResources
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeUserScramCredentials => {
                handler::describe_metadata::handle(broker, request).await.into()
            }
            ApiKey::DescribeProducers => handler::describe_producers::handle(broker, request).await.into(),
            ApiKey::DescribeAcls | ApiKey::CreateAcls | ApiKey::DeleteAcls => {
                handler::acls::handle(request).await.into()
            }
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => handler::sasl::handle(request).await.into(),
            ApiKey::CreateDelegationToken
            | ApiKey::RenewDelegationToken
            | ApiKey::ExpireDelegationToken
            | ApiKey::DescribeDelegationToken => handler::delegation_tokens::handle(request).await.into(),
            _ => self.answer_member(request).await.into(),
        }
    }

    /// Answers requests of groups and their members.
    async fn answer_member(&self, request: Request) -> ReplyFuture {
        let broker = &self.0;
        match request.key {
            ApiKey::JoinGroup => handler::join_group::handle(broker, request).await,
            ApiKey::SyncGroup => handler::sync_group::handle(broker, request).await,
            ApiKey::Heartbeat => handler::heartbeat::handle(broker, request).await,
            ApiKey::LeaveGroup => handler::leave_group::handle(broker, request).await,
            ApiKey::ConsumerGroupHeartbeat => {
                handler::consumer_group_heartbeat::handle(broker, request).await
            }
            ApiKey::ConsumerGroupDescribe => handler::consumer_group_describe::handle(broker, request).await,
            ApiKey::OffsetCommit => handler::offset_commit::handle(broker, request).await,
            ApiKey::OffsetFetch => handler::offset_fetch::handle(broker, request).await,
            ApiKey::OffsetDelete => handler::offset_delete::handle(broker, request).await,
            ApiKey::ListGroups => handler::list_groups::handle(broker, request).await,
            ApiKey::StreamsGroupHeartbeat => handler::streams_group_heartbeat::handle(broker, request).await,
            ApiKey::StreamsGroupDescribe => handler::streams_group_describe::handle(broker, request).await,
            ApiKey::DescribeGroups => handler::describe_groups::handle(broker, request).await,
            ApiKey::DeleteGroups => handler::delete_groups::handle(broker, request).await,
            other => {
                let reason = format!("{} is not served here", other.name());
                Reply::Close { reason }.ready()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use milena_wire::ApiListener;

    use super::*;

    #[test]
    fn served_apis_are_listed_once_and_belong_to_brokers() {
        let once: BTreeSet<i16> = SERVED.iter().map(|key| key.code()).collect();
        assert_eq!(once.len(), SERVED.len());
        for key in SERVED {
            assert!(key.is_served_by(ApiListener::Broker), "{key} is no API of a broker");
        }
    }
}
