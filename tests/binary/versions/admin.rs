//! Tests of the requests that admin tools send to any broker, at every version, with a node that
//! has no authorizer and no authentication. The answers must be those of such a Kafka.

use milena_rpc::RpcClient;
use milena_types::ErrorCode;
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use milena_wire::messages::alter_configs_request::{
    AlterConfigsRequest, AlterConfigsResource, AlterableConfig,
};
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion,
};
use milena_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use milena_wire::messages::create_delegation_token_request::CreateDelegationTokenRequest;
use milena_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use milena_wire::messages::describe_acls_request::DescribeAclsRequest;
use milena_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_delegation_token_request::DescribeDelegationTokenRequest;
use milena_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use milena_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use milena_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use milena_wire::messages::list_config_resources_request::ListConfigResourcesRequest;
use milena_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use milena_wire::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use milena_wire::messages::sasl_handshake_request::SaslHandshakeRequest;
use milena_wire::{ApiKey, Str};

use super::TOPIC;
use crate::support::Ask;

/// The APIs that are tested here. They must be advertised, because clients fail or disable features
/// otherwise.
pub(super) const ASKED: [ApiKey; 16] = [
    ApiKey::AlterConfigs,
    ApiKey::ListConfigResources,
    ApiKey::DescribeProducers,
    ApiKey::DescribeClientQuotas,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::AlterClientQuotas,
    ApiKey::AlterUserScramCredentials,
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

/// Sends `key` at `version`, and checks the answer.
pub(super) async fn ask(client: &RpcClient, key: ApiKey, version: i16) {
    match key {
        ApiKey::AlterConfigs => alter_configs(client, version).await,
        ApiKey::ListConfigResources => list_config_resources(client, version).await,
        ApiKey::DescribeProducers => describe_producers(client, version).await,
        ApiKey::DescribeClientQuotas => {
            let reply = client
                .answer_at(version, &DescribeClientQuotasRequest::default())
                .await;
            assert_eq!((reply.error_code, reply.entries), (0, Some(Vec::new())));
        }
        ApiKey::DescribeUserScramCredentials => {
            let reply = client
                .answer_at(version, &DescribeUserScramCredentialsRequest::default())
                .await;
            assert_eq!((reply.error_code, reply.results), (0, Vec::new()));
        }
        ApiKey::AlterClientQuotas => {
            let entity_type = Str::from("user");
            let entity_name = Some(Str::from("ann"));
            let entity = vec![EntityData {
                entity_type,
                entity_name,
                ..Default::default()
            }];
            let ops = vec![OpData {
                key: Str::from("producer_byte_rate"),
                value: 1e6,
                ..Default::default()
            }];
            let entries = vec![EntryData {
                entity,
                ops,
                ..Default::default()
            }];
            let request = AlterClientQuotasRequest {
                entries,
                validate_only: true,
                ..Default::default()
            };

            assert_eq!(
                client.answer_at(version, &request).await.entries[0].error_code,
                0
            );
        }
        ApiKey::AlterUserScramCredentials => {
            let deletions = vec![ScramCredentialDeletion {
                name: Str::from("ann"),
                mechanism: 1,
                ..Default::default()
            }];
            let request = AlterUserScramCredentialsRequest {
                deletions,
                ..Default::default()
            };
            let reply = client.answer_at(version, &request).await;
            assert_eq!(
                reply.results[0].error_code,
                ErrorCode::ResourceNotFound.code()
            );
        }
        other => {
            assert_eq!(
                refusal(client, other, version).await,
                expected_refusal(other),
                "{}",
                other.name()
            )
        }
    }
}

fn expected_refusal(key: ApiKey) -> i16 {
    match key {
        ApiKey::DescribeAcls | ApiKey::CreateAcls | ApiKey::DeleteAcls => {
            ErrorCode::SecurityDisabled.code()
        }
        ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => ErrorCode::IllegalSaslState.code(),
        _ => ErrorCode::DelegationTokenRequestNotAllowed.code(),
    }
}

async fn refusal(client: &RpcClient, key: ApiKey, version: i16) -> i16 {
    match key {
        ApiKey::DescribeAcls => {
            client
                .answer_at(version, &DescribeAclsRequest::default())
                .await
                .error_code
        }
        ApiKey::CreateAcls => {
            let request = CreateAclsRequest {
                creations: vec![AclCreation::default()],
                ..Default::default()
            };
            client.answer_at(version, &request).await.results[0].error_code
        }
        ApiKey::DeleteAcls => {
            let request = DeleteAclsRequest {
                filters: vec![DeleteAclsFilter::default()],
                ..Default::default()
            };
            client.answer_at(version, &request).await.filter_results[0].error_code
        }
        ApiKey::SaslHandshake => {
            let request = SaslHandshakeRequest {
                mechanism: Str::from("PLAIN"),
            };
            client.answer_at(version, &request).await.error_code
        }
        ApiKey::SaslAuthenticate => {
            client
                .answer_at(version, &SaslAuthenticateRequest::default())
                .await
                .error_code
        }
        ApiKey::CreateDelegationToken => {
            client
                .answer_at(version, &CreateDelegationTokenRequest::default())
                .await
                .error_code
        }
        ApiKey::RenewDelegationToken => {
            client
                .answer_at(version, &RenewDelegationTokenRequest::default())
                .await
                .error_code
        }
        ApiKey::ExpireDelegationToken => {
            client
                .answer_at(version, &ExpireDelegationTokenRequest::default())
                .await
                .error_code
        }
        ApiKey::DescribeDelegationToken => {
            client
                .answer_at(version, &DescribeDelegationTokenRequest::default())
                .await
                .error_code
        }
        other => panic!("{} is advertised, but has no test", other.name()),
    }
}

/// Replaces the topic's configuration by a single key. The key of the previous version must have
/// its default value again.
async fn alter_configs(client: &RpcClient, version: i16) {
    const KEYS: [&str; 3] = ["flush.ms", "segment.ms", "file.delete.delay.ms"];

    let key = KEYS[version as usize];
    let config = AlterableConfig {
        name: Str::from(key),
        value: Some(Str::from("86400000")),
        ..Default::default()
    };
    let resource = AlterConfigsResource {
        resource_type: 2,
        resource_name: Str::from(TOPIC),
        configs: vec![config],
        ..Default::default()
    };
    let request = AlterConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    assert_eq!(reply.responses[0].error_code, 0, "{reply:?}");

    let resource = DescribeConfigsResource {
        resource_type: 2,
        resource_name: Str::from(TOPIC),
        configuration_keys: None,
        ..Default::default()
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    };
    let reply = client.answer_at(4, &request).await;
    const DYNAMIC_TOPIC: i8 = 1;

    let set = reply.results[0]
        .configs
        .iter()
        .filter(|config| config.config_source == DYNAMIC_TOPIC);
    let set: Vec<_> = set
        .map(|config| (config.name.as_str(), config.value.as_deref()))
        .collect();
    assert_eq!(set, [(key, Some("86400000"))], "version {version}");
}

async fn list_config_resources(client: &RpcClient, version: i16) {
    let ask = async |resource_types| {
        let request = ListConfigResourcesRequest {
            resource_types,
            ..Default::default()
        };
        client.answer_at(version, &request).await
    };
    let all = ask(Vec::new()).await;
    let names: Vec<_> = all
        .config_resources
        .iter()
        .map(|resource| (resource.resource_type, resource.resource_name.as_str()))
        .collect();

    // version 0 lists client metrics only
    assert_eq!(
        names,
        if version == 0 {
            vec![]
        } else {
            vec![(8, "1"), (4, "1"), (2, TOPIC)]
        }
    );

    if version > 0 {
        assert_eq!(ask(vec![4]).await.config_resources.len(), 1);
        assert_eq!(
            ask(vec![3]).await.error_code,
            ErrorCode::UnsupportedVersion.code()
        );
    }
}

async fn describe_producers(client: &RpcClient, version: i16) {
    let topic = |name| TopicRequest {
        name: Str::from(name),
        partition_indexes: vec![0, 0],
        ..Default::default()
    };
    let request = DescribeProducersRequest {
        topics: vec![topic(TOPIC), topic("missing")],
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    let answers: Vec<_> = reply
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .collect();
    let codes: Vec<i16> = answers.iter().map(|answer| answer.error_code).collect();
    assert_eq!(
        codes,
        [0, ErrorCode::UnknownTopicOrPartition.code()],
        "there is one answer per partition"
    );
    assert_eq!(
        answers[0].active_producers,
        [],
        "the records were sent without a producer id"
    );
}
