//! Changes the settings of a topic, or lets a broker validate the change.

use std::collections::BTreeMap;

use milena_client::{ClientError, RpcClient};
use milena_types::TopicName;
use milena_wire::Str;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use crate::reply::{check, only};

// Kafka's codes for a resource type and for changes.
const RESOURCE_TOPIC: i8 = 2;
const OPERATION_SET: i8 = 0;
const OPERATION_DELETE: i8 = 1;

/// Changes all `settings` or none. A key without a value returns to its default.
pub async fn alter_settings(
    connection: &RpcClient,
    topic: &TopicName,
    settings: &BTreeMap<String, Option<String>>,
    validate_only: bool,
) -> Result<(), ClientError> {
    if settings.is_empty() {
        return Ok(());
    }

    let mut configs = Vec::new();
    for (key, value) in settings {
        configs.push(AlterableConfig {
            name: Str::copy_from(key),
            config_operation: match value {
                Some(_) => OPERATION_SET,
                None => OPERATION_DELETE,
            },
            value: value.as_deref().map(Str::copy_from),
            ..Default::default()
        });
    }
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: RESOURCE_TOPIC,
            resource_name: Str::from(topic),
            configs,
            ..Default::default()
        }],
        validate_only,
        ..Default::default()
    };

    let what = format!("altering topic {topic}");
    let reply = connection.call(&request).await?;
    let result = only(&what, &reply.responses)?;
    check(&what, result.error_code, result.error_message.as_deref())?;
    Ok(())
}
