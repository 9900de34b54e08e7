//! Deletes all that never expires. Whatever is missing here shows as a leftover.

use milena_client::{AclFilter, Client, GroupFilter, Permission};
use milena_metadata::{ConfigResource, Image};
use milena_wire::Str;

use super::nodes::{Fallible, Nodes};
use super::users::Users;
use crate::workload::security::all_acls;

pub(super) async fn delete_everything(nodes: &Nodes, users: &Users) -> Fallible {
    let client = users.reconnect();

    let groups = client.list_groups(&GroupFilter::default()).await?;
    let ids = Vec::from_iter(groups.into_iter().map(|group| group.id));
    for deleted in client.delete_groups(&ids).await?.into_values() {
        deleted?;
    }

    let mut topics = client.list_topics().await?.topics;
    topics.retain(|_, topic| !topic.is_internal);
    for deleted in client
        .delete_topics(&Vec::from_iter(topics.into_keys()))
        .await?
    {
        deleted.result?;
    }

    let acls = AclFilter::from_delete(&all_acls(Permission::Any));
    client.delete_acls(&[acls]).await?;

    let snapshot = nodes.cluster.snapshot().await.ok_or("a broker is down")?;
    delete_settings(&client, &snapshot.image).await?;
    delete_passwords(&client, &snapshot.image).await?;
    delete_quotas(&client).await?;
    nodes.settle().await
}

async fn delete_settings(client: &Client, image: &Image) -> Fallible {
    use milena_wire::messages::alter_configs_request::*;

    let mut request = AlterConfigsRequest::default();
    for resource_type in [ConfigResource::GROUP, ConfigResource::CLIENT_METRICS] {
        for name in image.configured(resource_type) {
            request.resources.push(AlterConfigsResource {
                resource_type,
                resource_name: Str::copy_from(name),
                ..Default::default()
            });
        }
    }
    let response = client.any_connection().await?.call(&request).await?;
    check_codes(
        "settings",
        response.responses.iter().map(|result| result.error_code),
    )
}

async fn delete_passwords(client: &Client, image: &Image) -> Fallible {
    use milena_wire::messages::alter_user_scram_credentials_request::*;

    let mut request = AlterUserScramCredentialsRequest::default();
    for (name, mechanism, _) in image.scram_credentials_from("") {
        request.deletions.push(ScramCredentialDeletion {
            name: Str::copy_from(name),
            mechanism,
            ..Default::default()
        });
    }
    let response = client.any_connection().await?.call(&request).await?;
    check_codes(
        "passwords",
        response.results.iter().map(|result| result.error_code),
    )
}

async fn delete_quotas(client: &Client) -> Fallible {
    use milena_wire::messages::alter_client_quotas_request::*;
    use milena_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;

    let connection = client.any_connection().await?;
    let quotas = connection
        .call(&DescribeClientQuotasRequest::default())
        .await?;

    let mut request = AlterClientQuotasRequest::default();
    for quota in quotas.entries.unwrap_or_default() {
        let entity = quota.entity.into_iter().map(|part| EntityData {
            entity_type: part.entity_type,
            entity_name: part.entity_name,
            ..Default::default()
        });
        let removals = quota.values.into_iter().map(|value| OpData {
            key: value.key,
            remove: true,
            ..Default::default()
        });
        request.entries.push(EntryData {
            entity: entity.collect(),
            ops: removals.collect(),
            ..Default::default()
        });
    }
    let response = connection.call(&request).await?;
    check_codes(
        "quotas",
        response.entries.iter().map(|result| result.error_code),
    )
}

/// A refusal would otherwise look like a leak.
fn check_codes(what: &str, mut codes: impl Iterator<Item = i16>) -> Fallible {
    match codes.find(|code| *code != 0) {
        Some(code) => Err(format!("deleting {what} fails with the error code {code}").into()),
        None => Ok(()),
    }
}
