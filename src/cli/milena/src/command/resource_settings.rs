//! Describes and changes the settings of any type of resource, at one node. The client library has
//! neither loggers and client metrics, nor the synonyms of a value.

use milena_admin::reply::{check, only};
use milena_client::{ClientError, RpcClient};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

// Kafka's numbers of the operations in IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// Keys with their new values. A key without a value is removed.
pub type Changes = Vec<(String, Option<String>)>;

/// Applies all `changes` or none.
pub async fn alter(
    node: &RpcClient,
    resource_type: i8,
    name: &str,
    changes: &Changes,
) -> Result<(), ClientError> {
    const WHAT: &str = "altering settings";

    let configs = changes.iter().map(|(key, value)| AlterableConfig {
        name: Str::copy_from(key),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.as_deref().map(Str::copy_from),
        ..Default::default()
    });
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type,
            resource_name: Str::copy_from(name),
            configs: configs.collect(),
            ..Default::default()
        }],
        ..Default::default()
    };

    let response = node.call(&request).await?;
    let result = only(WHAT, &response.responses)?;
    check(WHAT, result.error_code, result.error_message.as_deref())
}

/// All settings, in the order of their keys.
pub async fn describe(
    node: &RpcClient,
    resource_type: i8,
    name: &str,
) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
    const WHAT: &str = "describing settings";

    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name: Str::copy_from(name),
            configuration_keys: None,
            ..Default::default()
        }],
        include_synonyms: true,
        ..Default::default()
    };

    let response = node.call(&request).await?;
    let result = only(WHAT, &response.results)?;
    check(WHAT, result.error_code, result.error_message.as_deref())?;

    let mut settings = result.configs.clone();
    settings.sort_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
    Ok(settings)
}
