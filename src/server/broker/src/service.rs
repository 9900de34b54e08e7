//! The APIs that this broker serves, and their handlers. ApiVersions returns exactly those that
//! `supports` accepts.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use milena_rpc::{Call, ConnectionInfo, Reply, ReplyFuture, Request, Service};
use milena_runtime::BoxFuture;
use milena_security::acl::{Access, Operation};
use milena_wire::ApiKey;

use crate::broker::Broker;
use crate::coordinators::state_requests::STATE_APIS;
use crate::handler::extension::{self, Decoded};
use crate::handler::{self, admin, fetch, groups, produce, transactions};
use crate::listings::Listing;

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
    ApiKey::StreamsGroupTopologyDescriptionUpdate,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareGroupDescribe,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::DeleteShareGroupOffsets,
    ApiKey::DeleteGroups,
    ApiKey::ListConfigResources,
    ApiKey::DescribeClientQuotas,
    ApiKey::AlterClientQuotas,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::AlterUserScramCredentials,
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
    ApiKey::GetTelemetrySubscriptions,
    ApiKey::PushTelemetry,
    ApiKey::InitializeShareGroupState,
    ApiKey::ReadShareGroupState,
    ApiKey::WriteShareGroupState,
    ApiKey::DeleteShareGroupState,
    ApiKey::ReadShareGroupStateSummary,
];

/// The APIs that tell clients where to go. With old metadata, a sick broker would name itself.
const ROUTING: &[ApiKey] = &[
    ApiKey::Metadata,
    ApiKey::FindCoordinator,
    ApiKey::DescribeTopicPartitions,
];

/// Answers the requests that `rpc` receives.
pub struct BrokerService(pub Arc<Broker>);

impl Service for BrokerService {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        (SERVED.contains(&key) && self.0.config.offers(key)).then(|| key.versions())
    }

    fn admits(&self, peer: IpAddr) -> Result<(), Duration> {
        self.0.quotas.admits(peer)
    }

    fn has_broker_rights(&self, connection: &ConnectionInfo) -> bool {
        let access = self.0.connection_access(connection, ApiKey::Fetch);
        access.allows_cluster(Operation::ClusterAction)
    }

    fn disconnected(&self, connection: &Arc<ConnectionInfo>) {
        self.0.shares.disconnected(connection);
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        let Some(listing) = self.listing_of(&request) else {
            return self.answer_within_quota(request);
        };

        let service = BrokerService(self.0.clone());
        let answer = async move { service.answer_within_quota(request).await };
        Box::pin(self.0.listings.run(listing, answer))
    }
}

impl BrokerService {
    /// What `request` lists, if it must be answered outside the lanes.
    fn listing_of(&self, request: &Request) -> Option<Listing> {
        match request.key {
            ApiKey::Metadata => handler::metadata::listing(&self.0, request),
            ApiKey::DescribeConfigs => extension::listing(request),
            ApiKey::DescribeTopicPartitions => Some(Listing::PagesOfTopics),
            ApiKey::DescribeLogDirs => Some(Listing::LogDirectories),
            ApiKey::DescribeProducers => Some(Listing::Producers),
            ApiKey::ListConfigResources
            | ApiKey::DescribeAcls
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::DescribeDelegationToken => Some(Listing::Settings),
            _ => None,
        }
    }

    fn answer_within_quota(&self, request: Request) -> BoxFuture<'_, Call> {
        match self.0.quotas.account(&request) {
            None => Box::pin(self.answer(request)),
            Some(account) => Box::pin(account.serve(request, |request| self.answer(request))),
        }
    }
}

/// Each handler gets the request's [`Access`] and checks it, unless its API is open to every client
/// or is authorized by the controller.
impl BrokerService {
    /// Produce requests and those to share coordinators are pipelined. After any other request, the
    /// next one of the same connection waits for the answer, and sees its effects.
    async fn answer(&self, request: Request) -> Call {
        let broker = &self.0;
        if ROUTING.contains(&request.key) && broker.sickness.sends_away(&request.connection) {
            // Kafka has no error for this. A client that loses its connection asks another broker.
            let reason = "this broker's metadata is out of date, since its disk is sick".to_owned();
            return Call::ready(Reply::Close { reason });
        }

        if broker.metadata.is_opening() {
            Box::pin(handler::unopened::wait_for_logs(broker, &request)).await;
        }
        let access = &broker.access(&request);

        match extension::decode(&request) {
            Ok(Decoded::Ordinary) => {}
            Ok(Decoded::Produce(body)) => {
                return Call::pipelined(produce::handle(broker, access, request, body).await);
            }
            Ok(Decoded::ListOffsets(body)) => {
                let handled = handler::list_offsets::handle(broker, access, request, *body);
                return Box::pin(handled).await.into();
            }
            Ok(Decoded::Private(private)) => {
                return Box::pin(extension::handle(broker, access, request, *private)).await;
            }
            Err(error) => return handler::undecodable(&error).into(),
        }

        match request.key {
            ApiKey::Fetch => Box::pin(fetch::handle(broker, access, request)).await,
            // open to every client
            ApiKey::ApiVersions => handler::api_versions::handle(broker, SERVED, request)
                .await
                .into(),
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => {
                handler::sasl::handle(request).await.into()
            }
            key if STATE_APIS.contains(&key) => {
                let handled = Box::pin(handler::share_state::handle(broker, access, request));
                Call::pipelined(handled.await)
            }
            // Boxed, so that the future of a Produce is not as large as that of the largest
            // handler.
            _ => Box::pin(self.answer_other(access, request)).await.into(),
        }
    }

    /// Answers the requests that carry no records and need a login.
    async fn answer_other(&self, access: &Access, request: Request) -> ReplyFuture {
        let broker = &self.0;
        match request.key {
            ApiKey::OffsetForLeaderEpoch => {
                handler::offset_for_leader_epoch::handle(broker, access, request).await
            }
            ApiKey::Metadata => handler::metadata::handle(broker, access, request).await,
            ApiKey::DeleteRecords => admin::delete_records::handle(broker, access, request).await,
            ApiKey::InitProducerId => {
                transactions::init_producer_id::handle(broker, access, request).await
            }
            ApiKey::AddPartitionsToTxn => {
                transactions::add_partitions_to_txn::handle(broker, access, request).await
            }
            ApiKey::AddOffsetsToTxn => {
                transactions::add_offsets_to_txn::handle(broker, access, request).await
            }
            ApiKey::TxnOffsetCommit => {
                groups::txn_offset_commit::handle(broker, access, request).await
            }
            ApiKey::EndTxn => transactions::end_txn::handle(broker, access, request).await,
            ApiKey::WriteTxnMarkers => {
                transactions::write_txn_markers::handle(broker, access, request).await
            }
            ApiKey::DescribeTransactions => {
                transactions::describe_transactions::handle(broker, access, request).await
            }
            ApiKey::ListTransactions => {
                transactions::list_transactions::handle(broker, access, request).await
            }
            ApiKey::DescribeCluster => {
                handler::describe_cluster::handle(broker, access, request).await
            }
            ApiKey::DescribeTopicPartitions => {
                handler::describe_topic_partitions::handle(broker, access, request).await
            }
            ApiKey::AlterReplicaLogDirs => {
                admin::alter_replica_log_dirs::handle(broker, access, request).await
            }
            ApiKey::DescribeLogDirs => {
                admin::describe_log_dirs::handle(broker, access, request).await
            }
            ApiKey::DescribeConfigs => {
                admin::describe_configs::handle(broker, access, request).await
            }
            ApiKey::FindCoordinator => {
                handler::find_coordinator::handle(broker, access, request).await
            }
            ApiKey::DescribeProducers => {
                transactions::describe_producers::handle(broker, access, request).await
            }
            ApiKey::ListConfigResources
            | ApiKey::DescribeAcls
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeUserScramCredentials => {
                admin::describe_metadata::handle(broker, access, request).await
            }
            ApiKey::CreateDelegationToken
            | ApiKey::RenewDelegationToken
            | ApiKey::ExpireDelegationToken
            | ApiKey::DescribeDelegationToken => {
                admin::delegation_tokens::handle(broker, access, request).await
            }

            // open to every client that has logged in
            ApiKey::GetTelemetrySubscriptions => {
                handler::telemetry::subscriptions(broker, request).await
            }
            ApiKey::PushTelemetry => handler::telemetry::push(broker, request).await,

            ApiKey::JoinGroup => groups::join_group::handle(broker, access, request).await,
            ApiKey::SyncGroup => groups::sync_group::handle(broker, access, request).await,
            ApiKey::Heartbeat => groups::heartbeat::handle(broker, access, request).await,
            ApiKey::LeaveGroup => groups::leave_group::handle(broker, access, request).await,
            ApiKey::ConsumerGroupHeartbeat => {
                groups::consumer_group_heartbeat::handle(broker, access, request).await
            }
            ApiKey::ConsumerGroupDescribe => {
                groups::consumer_group_describe::handle(broker, access, request).await
            }
            ApiKey::OffsetCommit => groups::offset_commit::handle(broker, access, request).await,
            ApiKey::OffsetFetch => groups::offset_fetch::handle(broker, access, request).await,
            ApiKey::OffsetDelete => groups::offset_delete::handle(broker, access, request).await,
            ApiKey::ListGroups => groups::list_groups::handle(broker, access, request).await,
            ApiKey::StreamsGroupHeartbeat => {
                groups::streams_group_heartbeat::handle(broker, access, request).await
            }
            ApiKey::StreamsGroupDescribe => {
                groups::streams_group_describe::handle(broker, access, request).await
            }
            ApiKey::StreamsGroupTopologyDescriptionUpdate => {
                groups::streams_topology_description::handle(access, &request)
            }
            ApiKey::ShareFetch => handler::share::fetch::handle(broker, access, request).await,
            ApiKey::ShareAcknowledge => {
                handler::share::acknowledge::handle(broker, access, request).await
            }
            ApiKey::ShareGroupHeartbeat => {
                groups::share_group_heartbeat::handle(broker, access, request).await
            }
            ApiKey::ShareGroupDescribe => {
                groups::share_group_describe::handle(broker, access, request).await
            }
            ApiKey::DescribeShareGroupOffsets => {
                groups::describe_share_group_offsets::handle(broker, access, request).await
            }
            ApiKey::AlterShareGroupOffsets => {
                groups::alter_share_group_offsets::handle(broker, access, request).await
            }
            ApiKey::DeleteShareGroupOffsets => {
                groups::delete_share_group_offsets::handle(broker, access, request).await
            }
            ApiKey::DescribeGroups => {
                groups::describe_groups::handle(broker, access, request).await
            }
            ApiKey::DeleteGroups => groups::delete_groups::handle(broker, access, request).await,

            // These go with the client's identity to the controller, which authorizes them.
            ApiKey::CreateTopics => admin::create_topics::handle(broker, request).await,
            ApiKey::DeleteTopics => admin::delete_topics::handle(broker, request).await,
            ApiKey::CreatePartitions => admin::create_partitions::handle(broker, request).await,
            ApiKey::ElectLeaders => admin::elect_leaders::handle(broker, request).await,
            ApiKey::UpdateFeatures => admin::update_features::handle(broker, request).await,
            ApiKey::AlterConfigs => admin::alter_configs::handle(broker, request).await,
            ApiKey::IncrementalAlterConfigs => {
                admin::alter_configs::handle_incremental(broker, access, request).await
            }
            ApiKey::UnregisterBroker | ApiKey::UnregisterController => {
                admin::unregister::handle(broker, request).await
            }
            ApiKey::AlterPartitionReassignments | ApiKey::ListPartitionReassignments => {
                admin::reassignments::handle(broker, request).await
            }
            ApiKey::DescribeQuorum | ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter => {
                admin::pass_on::handle(broker, request).await
            }
            ApiKey::CreateAcls
            | ApiKey::DeleteAcls
            | ApiKey::AlterClientQuotas
            | ApiKey::AlterUserScramCredentials => {
                admin::alter_security::handle(broker, request).await
            }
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
            assert!(
                key.is_served_by(ApiListener::Broker),
                "{key} is no API of a broker"
            );
        }
    }

    /// A new API needs a decision about its permissions: a row for operators, and a comparison with
    /// Kafka.
    #[test]
    fn every_served_api_has_documented_and_compared_permissions() {
        let words = |text: &'static str| text.split(|letter: char| !letter.is_ascii_alphanumeric());
        let rows = include_str!("../../../../docs/operate/acls.md")
            .lines()
            .filter_map(|line| line.strip_prefix("| "));
        let documented: BTreeSet<&str> = rows
            .filter_map(|row| row.split('|').next())
            .flat_map(words)
            .collect();
        let compared: BTreeSet<&str> = words(include_str!(
            "../../../../tests/proofs/security/matrix_cases.py"
        ))
        .collect();

        for key in SERVED {
            assert!(
                documented.contains(key.name()),
                "docs/operate/acls.md has no row for {}",
                key.name()
            );
            assert!(
                compared.contains(key.name()),
                "tests/proofs/security/matrix_cases.py has no case for {}",
                key.name()
            );
        }
    }
}
