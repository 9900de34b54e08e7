//! Reads the settings of a cluster and of its groups, and gives them to another one.

use std::collections::BTreeMap;

use milena_client::{Client, Configured, ErrorCode};
use milena_mirror_requests::{check, incomplete};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::list_config_resources_request::ListConfigResourcesRequest;

use crate::error::{Result, refuse};
use crate::format::Settings;

// Kafka's codes for resource types, and for the source of a group's own value.
const BROKER: i8 = 4;
const GROUP: i8 = 32;
const SOURCE_GROUP: i8 = 8;

/// The first version of ListConfigResources with groups.
const LISTS_GROUPS: i16 = 1;
const GROUPS_PER_REQUEST: usize = 200;

/// What a request for a change does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Validate,
    Apply,
}

/// The dynamic defaults of all brokers.
pub(crate) async fn of_cluster(client: &Client) -> Result<BTreeMap<String, Option<String>>> {
    let all = client.settings(Configured::Brokers).await?;
    let own = all.into_iter().filter(|setting| setting.is_own);
    Ok(own.map(|setting| (setting.name, setting.value)).collect())
}

/// The settings of each group that has some, and the groups whose settings the login may not read.
pub(crate) async fn of_groups(
    client: &Client,
) -> Result<(BTreeMap<String, Settings>, Vec<String>)> {
    let connection = client.any_connection().await?;
    let version = connection
        .versions()
        .pick_up_to::<ListConfigResourcesRequest>(LISTS_GROUPS);
    if version.ok() != Some(LISTS_GROUPS) {
        return refuse("Kafka lists them since 4.1");
    }
    let request = ListConfigResourcesRequest {
        resource_types: vec![GROUP],
        ..Default::default()
    };
    let listed = connection.call_at(LISTS_GROUPS, &request).await?;
    check("listing the settings of groups", listed.error_code, None)?;

    let mut all = BTreeMap::<String, Settings>::new();
    let mut denied = Vec::new();
    for groups in listed.config_resources.chunks(GROUPS_PER_REQUEST) {
        let mut request = DescribeConfigsRequest::default();
        for group in groups {
            request.resources.push(DescribeConfigsResource {
                resource_type: GROUP,
                resource_name: group.resource_name.clone(),
                configuration_keys: None,
                ..Default::default()
            });
        }

        for result in connection.call(&request).await?.results {
            let group = result.resource_name.as_str();
            if result.error_code == ErrorCode::GroupAuthorizationFailed.code() {
                denied.push(group.to_owned());
                continue;
            }
            check(
                &format!("describing the settings of group {group:?}"),
                result.error_code,
                None,
            )?;
            for entry in &result.configs {
                if let (SOURCE_GROUP, Some(value)) = (entry.config_source, &entry.value) {
                    all.entry(group.to_owned())
                        .or_default()
                        .insert(entry.name.to_string(), value.to_string());
                }
            }
        }
    }
    Ok((all, denied))
}

/// Sets all of `settings` for `group`, or without one for all brokers.
pub(crate) async fn set(
    client: &Client,
    group: Option<&str>,
    settings: &Settings,
    effect: Effect,
) -> Result<()> {
    if settings.is_empty() {
        return Ok(());
    }
    let (resource_type, what) = match group {
        Some(group) => (GROUP, format!("the settings of group {group:?}")),
        None => (BROKER, "the settings of the cluster".to_owned()),
    };

    let configs = settings.iter().map(|(key, value)| AlterableConfig {
        name: Str::copy_from(key),
        value: Some(Str::copy_from(value)),
        ..Default::default()
    });
    let resource = AlterConfigsResource {
        resource_type,
        resource_name: Str::copy_from(group.unwrap_or_default()),
        configs: configs.collect(),
        ..Default::default()
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![resource],
        validate_only: effect == Effect::Validate,
        ..Default::default()
    };

    let response = client.any_connection().await?.call(&request).await?;
    let result = response
        .responses
        .first()
        .ok_or_else(|| incomplete(&what))?;
    let what = format!("restoring {what} (see --without-settings)");
    Ok(check(
        &what,
        result.error_code,
        result.error_message.as_ref(),
    )?)
}
