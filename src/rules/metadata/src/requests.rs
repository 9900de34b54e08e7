//! The requests that the active controller decides, and its replies.

use std::fmt;

use milena_wire::ApiKey;
use milena_wire::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;
use milena_wire::messages::allocate_producer_ids_response::AllocateProducerIdsResponse;
use milena_wire::messages::alter_client_quotas_request::AlterClientQuotasRequest;
use milena_wire::messages::alter_client_quotas_response::AlterClientQuotasResponse;
use milena_wire::messages::alter_configs_request::AlterConfigsRequest;
use milena_wire::messages::alter_configs_response::AlterConfigsResponse;
use milena_wire::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use milena_wire::messages::alter_partition_reassignments_response::AlterPartitionReassignmentsResponse;
use milena_wire::messages::alter_partition_request::AlterPartitionRequest;
use milena_wire::messages::alter_partition_response::AlterPartitionResponse;
use milena_wire::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use milena_wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResponse;
use milena_wire::messages::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
use milena_wire::messages::assign_replicas_to_dirs_response::AssignReplicasToDirsResponse;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use milena_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use milena_wire::messages::broker_registration_response::BrokerRegistrationResponse;
use milena_wire::messages::controller_registration_request::ControllerRegistrationRequest;
use milena_wire::messages::controller_registration_response::ControllerRegistrationResponse;
use milena_wire::messages::create_acls_request::CreateAclsRequest;
use milena_wire::messages::create_acls_response::CreateAclsResponse;
use milena_wire::messages::create_delegation_token_request::CreateDelegationTokenRequest;
use milena_wire::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use milena_wire::messages::create_partitions_request::CreatePartitionsRequest;
use milena_wire::messages::create_partitions_response::CreatePartitionsResponse;
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::create_topics_response::CreateTopicsResponse;
use milena_wire::messages::delete_acls_request::DeleteAclsRequest;
use milena_wire::messages::delete_acls_response::DeleteAclsResponse;
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::messages::delete_topics_response::DeleteTopicsResponse;
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;
use milena_wire::messages::elect_leaders_response::ElectLeadersResponse;
use milena_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use milena_wire::messages::expire_delegation_token_response::ExpireDelegationTokenResponse;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::incremental_alter_configs_response::IncrementalAlterConfigsResponse;
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use milena_wire::messages::list_partition_reassignments_response::ListPartitionReassignmentsResponse;
use milena_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use milena_wire::messages::renew_delegation_token_response::RenewDelegationTokenResponse;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;
use milena_wire::messages::unregister_broker_response::UnregisterBrokerResponse;
use milena_wire::messages::unregister_controller_request::UnregisterControllerRequest;
use milena_wire::messages::unregister_controller_response::UnregisterControllerResponse;
use milena_wire::messages::update_features_request::UpdateFeaturesRequest;
use milena_wire::messages::update_features_response::UpdateFeaturesResponse;

macro_rules! requests {
    ($($(#[$doc:meta])* $name:ident = $key:ident($request:ty, $response:ty);)*) => {
        /// A request to the controller.
        #[derive(Clone, PartialEq)]
        pub enum Request {
            $($(#[$doc])* $name($request),)*
        }

        /// The controller's reply to the request of the same name.
        #[derive(Clone, PartialEq)]
        pub enum Reply {
            $(#[doc = concat!("To [`Request::", stringify!($name), "`].")] $name($response),)*
        }

        impl Request {
            /// The APIs of all requests.
            pub const KEYS: &[ApiKey] = &[$(ApiKey::$key,)*];

            /// The API of this request.
            pub fn key(&self) -> ApiKey {
                match self {
                    $(Request::$name(_) => ApiKey::$key,)*
                }
            }
        }

        impl Reply {
            /// How long the client must wait before its next request, in milliseconds.
            pub fn throttle_time_ms(&self) -> i32 {
                match self {
                    $(Reply::$name(response) => response.throttle_time_ms,)*
                }
            }
        }

        /// Shows no passwords and no tokens.
        impl fmt::Debug for Request {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    _ if self.may_contain_secrets() => f.write_str(self.key().name()),
                    $(Request::$name(request) => request.fmt(f),)*
                }
            }
        }

        /// Shows no tokens.
        impl fmt::Debug for Reply {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    Reply::CreateToken(response) if !response.hmac.is_empty() => {
                        f.write_str("a new token")
                    }
                    $(Reply::$name(response) => response.fmt(f),)*
                }
            }
        }
    };
}

requests! {
    /// Creates topics.
    CreateTopics = CreateTopics(CreateTopicsRequest, CreateTopicsResponse);
    /// Deletes topics.
    DeleteTopics = DeleteTopics(DeleteTopicsRequest, DeleteTopicsResponse);
    /// Changes single configuration keys (IncrementalAlterConfigs).
    AlterConfigs =
        IncrementalAlterConfigs(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse);
    /// Replaces whole configurations (AlterConfigs).
    ReplaceConfigs = AlterConfigs(AlterConfigsRequest, AlterConfigsResponse);
    /// Registers a broker that has started.
    RegisterBroker = BrokerRegistration(BrokerRegistrationRequest, BrokerRegistrationResponse);
    /// Registers a controller that has started.
    RegisterController =
        ControllerRegistration(ControllerRegistrationRequest, ControllerRegistrationResponse);
    /// The heartbeat of a broker.
    Heartbeat = BrokerHeartbeat(BrokerHeartbeatRequest, BrokerHeartbeatResponse);
    /// Allocates a block of producer ids for a broker.
    AllocateProducerIds =
        AllocateProducerIds(AllocateProducerIdsRequest, AllocateProducerIdsResponse);
    /// Changes the ISR, at the request of a partition's leader.
    AlterPartition = AlterPartition(AlterPartitionRequest, AlterPartitionResponse);
    /// Tells in which of its log directories a broker's replicas are.
    AssignDirectories =
        AssignReplicasToDirs(AssignReplicasToDirsRequest, AssignReplicasToDirsResponse);
    /// Elects leaders.
    ElectLeaders = ElectLeaders(ElectLeadersRequest, ElectLeadersResponse);
    /// Adds partitions to topics.
    CreatePartitions = CreatePartitions(CreatePartitionsRequest, CreatePartitionsResponse);
    /// Unregisters a broker that will not return.
    UnregisterBroker = UnregisterBroker(UnregisterBrokerRequest, UnregisterBrokerResponse);
    /// Unregisters a controller that will not return.
    UnregisterController =
        UnregisterController(UnregisterControllerRequest, UnregisterControllerResponse);
    /// Changes feature levels.
    UpdateFeatures = UpdateFeatures(UpdateFeaturesRequest, UpdateFeaturesResponse);
    /// Moves replicas to other brokers, or cancels such moves.
    AlterReassignments = AlterPartitionReassignments(
        AlterPartitionReassignmentsRequest,
        AlterPartitionReassignmentsResponse
    );
    /// Lists the partitions whose replicas are being moved.
    ListReassignments = ListPartitionReassignments(
        ListPartitionReassignmentsRequest,
        ListPartitionReassignmentsResponse
    );
    /// Creates ACLs.
    CreateAcls = CreateAcls(CreateAclsRequest, CreateAclsResponse);
    /// Deletes the ACLs that match filters.
    DeleteAcls = DeleteAcls(DeleteAclsRequest, DeleteAclsResponse);
    /// Sets or removes client quotas.
    AlterClientQuotas = AlterClientQuotas(AlterClientQuotasRequest, AlterClientQuotasResponse);
    /// Sets or removes SCRAM credentials.
    AlterScramCredentials = AlterUserScramCredentials(
        AlterUserScramCredentialsRequest,
        AlterUserScramCredentialsResponse
    );
    /// Creates a delegation token.
    CreateToken =
        CreateDelegationToken(CreateDelegationTokenRequest, CreateDelegationTokenResponse);
    /// Extends the validity of a delegation token.
    RenewToken = RenewDelegationToken(RenewDelegationTokenRequest, RenewDelegationTokenResponse);
    /// Ends the validity of a delegation token.
    ExpireToken =
        ExpireDelegationToken(ExpireDelegationTokenRequest, ExpireDelegationTokenResponse);
}

impl Request {
    /// How many random numbers the decision needs; see
    /// [`RequestInput::entropy`](crate::RequestInput::entropy).
    pub fn entropy_needed(&self) -> usize {
        match self {
            // A topic id takes two numbers, and the placement of a topic one.
            Request::CreateTopics(request) => 3 * request.topics.len(),
            Request::CreatePartitions(request) => request.topics.len(),
            Request::CreateAcls(_) | Request::CreateToken(_) => 2,
            _ => 0,
        }
    }

    fn may_contain_secrets(&self) -> bool {
        matches!(
            self,
            Request::AlterConfigs(_)
                | Request::ReplaceConfigs(_)
                | Request::AlterScramCredentials(_)
                | Request::RenewToken(_)
                | Request::ExpireToken(_)
        )
    }
}
