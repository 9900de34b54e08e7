//! The reply to a request that fails as a whole: every part gets the same error.

use std::collections::BTreeSet;

use milena_security::Principal;
use milena_types::{Timestamp, TopicId};
use milena_wire::messages::allocate_producer_ids_response::AllocateProducerIdsResponse;
use milena_wire::messages::alter_client_quotas_request::AlterClientQuotasRequest;
use milena_wire::messages::alter_client_quotas_response::AlterClientQuotasResponse;
use milena_wire::messages::alter_configs_request::AlterConfigsRequest;
use milena_wire::messages::alter_configs_response::AlterConfigsResponse;
use milena_wire::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use milena_wire::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};
use milena_wire::messages::alter_partition_response::AlterPartitionResponse;
use milena_wire::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use milena_wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResponse;
use milena_wire::messages::assign_replicas_to_dirs_response::AssignReplicasToDirsResponse;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use milena_wire::messages::broker_registration_response::BrokerRegistrationResponse;
use milena_wire::messages::controller_registration_response::ControllerRegistrationResponse;
use milena_wire::messages::create_acls_request::CreateAclsRequest;
use milena_wire::messages::create_acls_response::CreateAclsResponse;
use milena_wire::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use milena_wire::messages::create_partitions_response::CreatePartitionsResponse;
use milena_wire::messages::create_topics_response::CreateTopicsResponse;
use milena_wire::messages::delete_acls_request::DeleteAclsRequest;
use milena_wire::messages::delete_acls_response::DeleteAclsResponse;
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::messages::delete_topics_response::{DeletableTopicResult, DeleteTopicsResponse};
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;
use milena_wire::messages::elect_leaders_response::{
    ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use milena_wire::messages::expire_delegation_token_response::ExpireDelegationTokenResponse;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::incremental_alter_configs_response::IncrementalAlterConfigsResponse;
use milena_wire::messages::list_partition_reassignments_response::ListPartitionReassignmentsResponse;
use milena_wire::messages::renew_delegation_token_response::RenewDelegationTokenResponse;
use milena_wire::messages::unregister_broker_response::UnregisterBrokerResponse;
use milena_wire::messages::unregister_controller_response::UnregisterControllerResponse;

use crate::api_error::ApiError;
use crate::decide::{
    acl_created, altered, credential_altered, failed_filter, failed_topic, features_updated,
    partitions_created, quota_altered, replaced, token_response,
};
use crate::requests::{Reply, Request};

/// The reply `$name` with these fields of its response.
macro_rules! reply {
    ($name:ident, $response:ident { $($field:ident $(: $value:expr)?),* }) => {
        Reply::$name($response { $($field $(: $value)?,)* ..Default::default() })
    };
}

impl Request {
    /// The reply that gives `error` to all parts of this request.
    pub fn error_reply(&self, error: &ApiError) -> Reply {
        let error_code = error.code.code();
        let error_message = error.text();
        let expiry_timestamp_ms = Timestamp::NONE.get();

        match self {
            Request::CreateTopics(request) => {
                let topics = request
                    .topics
                    .iter()
                    .map(|topic| failed_topic(&topic.name, error))
                    .collect();
                reply!(CreateTopics, CreateTopicsResponse { topics })
            }
            Request::DeleteTopics(request) => {
                Reply::DeleteTopics(delete_topics_error(request, error))
            }
            Request::AlterConfigs(request) => {
                Reply::AlterConfigs(alter_configs_error(request, error))
            }
            Request::ReplaceConfigs(request) => {
                Reply::ReplaceConfigs(replace_configs_error(request, error))
            }
            Request::RegisterBroker(_) => {
                reply!(RegisterBroker, BrokerRegistrationResponse { error_code })
            }
            Request::RegisterController(_) => {
                reply!(
                    RegisterController,
                    ControllerRegistrationResponse {
                        error_code,
                        error_message
                    }
                )
            }
            Request::Heartbeat(_) => reply!(Heartbeat, BrokerHeartbeatResponse { error_code }),
            Request::AllocateProducerIds(_) => {
                reply!(
                    AllocateProducerIds,
                    AllocateProducerIdsResponse { error_code }
                )
            }
            Request::AlterPartition(_) => {
                reply!(AlterPartition, AlterPartitionResponse { error_code })
            }
            Request::AssignDirectories(_) => {
                reply!(
                    AssignDirectories,
                    AssignReplicasToDirsResponse { error_code }
                )
            }
            Request::ElectLeaders(request) => {
                Reply::ElectLeaders(elect_leaders_error(request, error))
            }
            Request::CreatePartitions(request) => {
                let results = request
                    .topics
                    .iter()
                    .map(|topic| partitions_created(&topic.name, Some(error)));
                reply!(
                    CreatePartitions,
                    CreatePartitionsResponse {
                        results: results.collect()
                    }
                )
            }
            Request::UpdateFeatures(request) => {
                Reply::UpdateFeatures(features_updated(request, Some(error)))
            }
            Request::AlterReassignments(request) => {
                Reply::AlterReassignments(reassignments_error(request, error))
            }
            Request::ListReassignments(_) => {
                reply!(
                    ListReassignments,
                    ListPartitionReassignmentsResponse {
                        error_code,
                        error_message
                    }
                )
            }
            Request::UnregisterController(_) => {
                reply!(
                    UnregisterController,
                    UnregisterControllerResponse {
                        error_code,
                        error_message
                    }
                )
            }
            Request::UnregisterBroker(_) => {
                reply!(
                    UnregisterBroker,
                    UnregisterBrokerResponse {
                        error_code,
                        error_message
                    }
                )
            }
            Request::CreateAcls(request) => Reply::CreateAcls(create_acls_error(request, error)),
            Request::DeleteAcls(request) => Reply::DeleteAcls(delete_acls_error(request, error)),
            Request::AlterClientQuotas(request) => {
                Reply::AlterClientQuotas(quotas_error(request, error))
            }
            Request::AlterScramCredentials(request) => {
                Reply::AlterScramCredentials(scram_error(request, error))
            }
            Request::CreateToken(_) => Reply::CreateToken(create_token_error(error)),
            Request::RenewToken(_) => {
                reply!(
                    RenewToken,
                    RenewDelegationTokenResponse {
                        error_code,
                        expiry_timestamp_ms
                    }
                )
            }
            Request::ExpireToken(_) => {
                reply!(
                    ExpireToken,
                    ExpireDelegationTokenResponse {
                        error_code,
                        expiry_timestamp_ms
                    }
                )
            }
        }
    }
}

fn create_acls_error(request: &CreateAclsRequest, error: &ApiError) -> CreateAclsResponse {
    CreateAclsResponse {
        results: vec![acl_created(Some(error)); request.creations.len()],
        ..Default::default()
    }
}

fn delete_acls_error(request: &DeleteAclsRequest, error: &ApiError) -> DeleteAclsResponse {
    DeleteAclsResponse {
        filter_results: vec![failed_filter(error); request.filters.len()],
        ..Default::default()
    }
}

fn quotas_error(request: &AlterClientQuotasRequest, error: &ApiError) -> AlterClientQuotasResponse {
    let entries = request
        .entries
        .iter()
        .map(|entry| quota_altered(entry, Some(error)));
    AlterClientQuotasResponse {
        entries: entries.collect(),
        ..Default::default()
    }
}

fn scram_error(
    request: &AlterUserScramCredentialsRequest,
    error: &ApiError,
) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|deletion| &deletion.name);
    let upserted = request.upsertions.iter().map(|upsertion| &upsertion.name);
    let users: BTreeSet<_> = deleted.chain(upserted).collect();
    let results = users
        .into_iter()
        .map(|user| credential_altered(user, Some(error)));
    AlterUserScramCredentialsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

fn create_token_error(error: &ApiError) -> CreateDelegationTokenResponse {
    let unknown = Principal::anonymous();
    CreateDelegationTokenResponse {
        error_code: error.code.code(),
        ..token_response(&unknown, &unknown)
    }
}

fn reassignments_error(
    request: &AlterPartitionReassignmentsRequest,
    error: &ApiError,
) -> AlterPartitionReassignmentsResponse {
    let error_code = error.code.code();
    let error_message = error.text();

    let mut responses = Vec::new();
    for topic in &request.topics {
        let partitions = topic
            .partitions
            .iter()
            .map(|partition| ReassignablePartitionResponse {
                partition_index: partition.partition_index,
                error_code,
                error_message: error_message.clone(),
                ..Default::default()
            });
        responses.push(ReassignableTopicResponse {
            name: topic.name.detached(),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    AlterPartitionReassignmentsResponse {
        error_code,
        error_message,
        responses,
        ..Default::default()
    }
}

/// Version 0 has errors only for partitions.
fn elect_leaders_error(request: &ElectLeadersRequest, error: &ApiError) -> ElectLeadersResponse {
    let error_code = error.code.code();
    let error_message = error.text();
    let failed = |id: &i32| PartitionResult {
        partition_id: *id,
        error_code,
        error_message: error_message.clone(),
        ..Default::default()
    };

    let results = request
        .topic_partitions
        .iter()
        .flatten()
        .map(|topic| ReplicaElectionResult {
            topic: topic.topic.detached(),
            partition_result: topic.partitions.iter().map(failed).collect(),
            ..Default::default()
        });

    ElectLeadersResponse {
        error_code,
        replica_election_results: results.collect(),
        ..Default::default()
    }
}

fn alter_configs_error(
    request: &IncrementalAlterConfigsRequest,
    error: &ApiError,
) -> IncrementalAlterConfigsResponse {
    let responses = request
        .resources
        .iter()
        .map(|resource| altered(resource, Some(error)));
    IncrementalAlterConfigsResponse {
        responses: responses.collect(),
        ..Default::default()
    }
}

fn replace_configs_error(request: &AlterConfigsRequest, error: &ApiError) -> AlterConfigsResponse {
    let responses = request
        .resources
        .iter()
        .map(|resource| replaced(resource, Some(error)));
    AlterConfigsResponse {
        responses: responses.collect(),
        ..Default::default()
    }
}

/// An error for every topic, whether the request names it or gives its id.
fn delete_topics_error(request: &DeleteTopicsRequest, error: &ApiError) -> DeleteTopicsResponse {
    let failed = |name, topic_id| DeletableTopicResult {
        name,
        topic_id,
        error_code: error.code.code(),
        error_message: error.text(),
        ..Default::default()
    };

    let mut responses = Vec::new();
    for name in &request.topic_names {
        responses.push(failed(Some(name.detached()), TopicId::ZERO));
    }
    for topic in &request.topics {
        let name = topic.name.as_ref().map(|name| name.detached());
        responses.push(failed(name, topic.topic_id));
    }

    DeleteTopicsResponse {
        responses,
        ..Default::default()
    }
}
