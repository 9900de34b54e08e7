//! What each request needs. It follows the table "Operations and Resources on Protocols" in Kafka's
//! documentation, and for newer APIs the KIPs that added them.

use std::fmt;

use milena_security::acl::{Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::ApiKey;

use crate::observation::{Asked, Form};
use crate::plan::security::{STRANGER, TOKEN_OWNER, TOPICS};

/// The name of the cluster in ACLs.
const CLUSTER: &str = "kafka-cluster";

/// An operation on a resource.
#[derive(Clone)]
pub(super) struct Right {
    pub(super) operation: Operation,
    pub(super) resource_type: ResourceType,
    /// `None` if any resource of the type is enough.
    pub(super) name: Option<String>,
}

/// One check that a request must pass.
#[derive(Clone)]
pub(crate) struct Need {
    /// One of these rights is enough. If there is none, nobody passes.
    pub(super) one_of: Vec<Right>,
    /// The error of a user who has none of them.
    pub(crate) denial: ErrorCode,
    /// Whether it applies only to what the response would show.
    pub(super) is_conditional: bool,
}

/// Whether `error` says that a user lacks a permission.
pub(crate) fn is_denial(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed
            | ErrorCode::TransactionalIdAuthorizationFailed
            | ErrorCode::DelegationTokenAuthorizationFailed
            | ErrorCode::DelegationTokenOwnerMismatch
    )
}

/// Whether a node may answer with `error` before it has looked at permissions.
pub(super) fn precedes_authorization(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotController
            | ErrorCode::RequestTimedOut
            // ACLs know names, so an id or a token must be found first.
            | ErrorCode::UnknownTopicId
            | ErrorCode::DelegationTokenNotFound
            | ErrorCode::DelegationTokenExpired
    )
}

/// The checks of a request, in their order.
pub(crate) fn needs(asked: &Asked) -> Vec<Need> {
    use ApiKey as Api;
    use Operation::*;

    let topic = |operation| on(ResourceType::Topic, operation, &asked.topic);
    let group = |operation| on(ResourceType::Group, operation, &asked.group);
    let transaction = |operation| {
        on(
            ResourceType::TransactionalId,
            operation,
            &asked.transactional_id,
        )
    };
    let configuration = |operation| match asked.form {
        Form::AboutGroup => group(operation),
        Form::AboutCluster => cluster(operation),
        _ => topic(operation),
    };

    match (asked.api, asked.form) {
        (Api::ApiVersions | Api::SaslHandshake | Api::SaslAuthenticate, _) => vec![],
        _ if asked.user == STRANGER => vec![nobody(ErrorCode::IllegalSaslState)],

        // Records
        (Api::Produce, Form::Transactional) => vec![transaction(Write), topic(Write)],
        (Api::Produce, _) => vec![topic(Write)],
        (Api::Fetch, _) if asked.is_to_controller => vec![cluster(ClusterAction)],
        (Api::Fetch, Form::AsBroker) => vec![Need {
            denial: ErrorCode::TopicAuthorizationFailed,
            ..cluster(ClusterAction)
        }],
        (Api::Fetch | Api::DescribeProducers, _) => vec![topic(Read)],
        (Api::ListOffsets, _) => vec![topic(Describe)],
        (Api::OffsetForLeaderEpoch, _) => vec![topic(Describe).or(cluster(ClusterAction))],
        (Api::DeleteRecords, _) => vec![topic(Delete)],

        // Topics and configurations
        (Api::Metadata | Api::DescribeTopicPartitions, Form::AllTopics) => vec![],
        (Api::Metadata, Form::Creating) => vec![topic(Describe), topic(Create).or(cluster(Create))],
        (Api::Metadata | Api::DescribeTopicPartitions, _) => vec![topic(Describe)],
        (Api::CreateTopics, _) => vec![topic(Create).or(cluster(Create))],
        // Describe guards only the answer to whether a name exists.
        (Api::DeleteTopics, Form::ById) => vec![topic(Delete).or(cluster(Delete))],
        (Api::DeleteTopics, _) => vec![
            topic(Describe).or(cluster(Delete)),
            topic(Delete).or(cluster(Delete)),
        ],
        (Api::CreatePartitions, _) => vec![topic(Alter)],
        (Api::DescribeConfigs, _) => vec![configuration(DescribeConfigs)],
        (Api::AlterConfigs | Api::IncrementalAlterConfigs, _) => vec![configuration(AlterConfigs)],

        // Groups
        (Api::FindCoordinator, Form::Transactional) => vec![transaction(Describe)],
        (Api::FindCoordinator | Api::DescribeGroups, _) => vec![group(Describe)],
        (Api::StreamsGroupTopologyDescriptionUpdate, _) => vec![group(Read)],
        (Api::JoinGroup | Api::SyncGroup | Api::Heartbeat | Api::LeaveGroup, _) => {
            vec![group(Read)]
        }
        (
            Api::ConsumerGroupHeartbeat | Api::ShareGroupHeartbeat | Api::StreamsGroupHeartbeat,
            _,
        ) => {
            vec![group(Read), topic(Describe)]
        }
        (Api::ConsumerGroupDescribe | Api::ShareGroupDescribe | Api::StreamsGroupDescribe, _) => {
            let of_members = TOPICS.map(|name| on(ResourceType::Topic, Describe, name));
            let mut needs = vec![group(Describe)];
            needs.extend(of_members.map(Need::conditional));
            needs
        }
        (Api::ShareFetch | Api::ShareAcknowledge, _) => vec![group(Read)],
        (Api::OffsetCommit | Api::AlterShareGroupOffsets, _) => vec![group(Read), topic(Read)],
        (Api::OffsetFetch | Api::DescribeShareGroupOffsets, Form::AllTopics) => {
            vec![group(Describe)]
        }
        (Api::OffsetFetch | Api::DescribeShareGroupOffsets, _) => {
            vec![group(Describe), topic(Describe)]
        }
        (Api::OffsetDelete | Api::DeleteShareGroupOffsets, _) => vec![group(Delete), topic(Read)],
        (Api::DeleteGroups, _) => vec![group(Delete)],

        // Transactions
        (Api::InitProducerId, Form::Transactional) => vec![transaction(Write)],
        (Api::InitProducerId, _) => vec![cluster(IdempotentWrite).or(topic(Write).any_name())],
        (Api::AddPartitionsToTxn, Form::AsBroker) => vec![cluster(ClusterAction)],
        (Api::AddPartitionsToTxn, _) => vec![transaction(Write), topic(Write)],
        (Api::AddOffsetsToTxn, _) => vec![transaction(Write), group(Read)],
        (Api::TxnOffsetCommit, _) => vec![transaction(Write), group(Read), topic(Read)],
        (Api::EndTxn, _) => vec![transaction(Write)],
        (Api::WriteTxnMarkers, _) => vec![cluster(ClusterAction).or(cluster(Alter))],
        (Api::DescribeTransactions, _) => vec![transaction(Describe)],

        // The state of share partitions
        (
            Api::InitializeShareGroupState
            | Api::ReadShareGroupState
            | Api::WriteShareGroupState
            | Api::DeleteShareGroupState
            | Api::ReadShareGroupStateSummary,
            _,
        ) => vec![cluster(ClusterAction)],

        // Delegation tokens
        (Api::CreateDelegationToken, Form::ForOther) => {
            let owner = format!("User:{TOKEN_OWNER}");
            vec![on(ResourceType::User, CreateTokens, &owner)]
        }
        (Api::RenewDelegationToken | Api::ExpireDelegationToken, Form::ForOther) => {
            vec![nobody(ErrorCode::DelegationTokenOwnerMismatch)]
        }
        (
            Api::CreateDelegationToken | Api::RenewDelegationToken | Api::ExpireDelegationToken,
            _,
        ) => {
            vec![]
        }

        // The cluster
        (Api::DescribeCluster, _) if asked.is_to_controller => vec![cluster(Alter)],
        (Api::DescribeCluster | Api::GetTelemetrySubscriptions | Api::PushTelemetry, _) => vec![],
        (
            Api::DescribeAcls
            | Api::DescribeLogDirs
            | Api::DescribeQuorum
            | Api::DescribeUserScramCredentials
            | Api::ListPartitionReassignments,
            _,
        ) => vec![cluster(Describe)],
        (Api::DescribeClientQuotas | Api::ListConfigResources, _) => vec![cluster(DescribeConfigs)],
        (Api::AlterClientQuotas, _) => vec![cluster(AlterConfigs)],
        (
            Api::CreateAcls
            | Api::DeleteAcls
            | Api::AlterUserScramCredentials
            | Api::AlterReplicaLogDirs
            | Api::AlterPartitionReassignments
            | Api::ElectLeaders
            | Api::UpdateFeatures
            | Api::UnregisterBroker
            | Api::UnregisterController
            | Api::AddRaftVoter
            | Api::RemoveRaftVoter,
            _,
        ) => vec![cluster(Alter)],

        // Lists leave out what a user may not see: `need_to_see`.
        (Api::ListGroups | Api::ListTransactions | Api::DescribeDelegationToken, _) => vec![],

        // Requests of brokers and controllers
        (
            Api::Vote
            | Api::BeginQuorumEpoch
            | Api::EndQuorumEpoch
            | Api::FetchSnapshot
            | Api::UpdateRaftVoter
            | Api::BrokerRegistration
            | Api::BrokerHeartbeat
            | Api::ControllerRegistration
            | Api::AlterPartition
            | Api::AllocateProducerIds
            | Api::AssignReplicasToDirs
            | Api::Envelope,
            _,
        ) => vec![cluster(ClusterAction)],
    }
}

/// What a user needs to see a resource in a response of `api` that it has not named.
pub(super) fn need_to_see(api: ApiKey, resource_type: ResourceType, name: &str) -> Need {
    let need = |operation| on(resource_type, operation, name);
    match api {
        ApiKey::ListGroups => need(Operation::Describe).or(cluster(Operation::Describe)),
        ApiKey::CreateTopics => need(Operation::DescribeConfigs),
        // The resource is the token's owner. No ACL of a plan names a token.
        ApiKey::DescribeDelegationToken => {
            let token = on(ResourceType::DelegationToken, Operation::Describe, name);
            need(Operation::DescribeTokens).or(token)
        }
        _ => need(Operation::Describe),
    }
}

fn on(resource_type: ResourceType, operation: Operation, name: &str) -> Need {
    let denial = match resource_type {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
        _ => ErrorCode::DelegationTokenAuthorizationFailed,
    };
    let right = Right {
        operation,
        resource_type,
        name: Some(name.to_owned()),
    };

    Need {
        one_of: vec![right],
        ..nobody(denial)
    }
}

fn cluster(operation: Operation) -> Need {
    on(ResourceType::Cluster, operation, CLUSTER)
}

fn nobody(denial: ErrorCode) -> Need {
    Need {
        one_of: Vec::new(),
        denial,
        is_conditional: false,
    }
}

impl Need {
    /// The rights of `other` are enough too. The error stays.
    fn or(mut self, other: Need) -> Need {
        self.one_of.extend(other.one_of);
        self
    }

    fn any_name(mut self) -> Need {
        for right in &mut self.one_of {
            right.name = None;
        }
        self
    }

    fn conditional(self) -> Need {
        Need {
            is_conditional: true,
            ..self
        }
    }
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.one_of.is_empty() {
            return f.write_str("a permission that no ACL can give");
        }

        for (index, right) in self.one_of.iter().enumerate() {
            let separator = if index == 0 { "" } else { " or " };
            let name = right.name.as_deref().unwrap_or("of any name");
            write!(
                f,
                "{separator}{} on {} {name}",
                right.operation, right.resource_type
            )?;
        }
        Ok(())
    }
}
