//! `milena produce --encode`: fetches the schemas that the options name.

use milena_client::registry::{Registry, RegistryError};
use milena_records::Encoder;
use milena_runtime::Runtime;
use milena_terminal::Problem;

use super::options::Produce;
use crate::command::schema;

/// The encoders of keys and of values, as far as the options ask for them.
pub async fn encoders(
    runtime: &Runtime,
    produce: &Produce,
) -> Result<[Option<Encoder>; 2], Problem> {
    let value_schema = produce.value_schema();
    if produce.key_schema.is_none() && value_schema.is_none() {
        return Ok([None, None]);
    }

    let given = produce.registry.as_deref();
    let url = schema::url_beside(&produce.bootstrap, given, &produce.login)?;
    let registry = Registry::new(runtime, url);

    let key = match &produce.key_schema {
        Some(name) => Some(fetch(&registry, name, None).await?),
        None => None,
    };
    let value = match &value_schema {
        Some(name) => Some(fetch(&registry, name, produce.message.as_deref()).await?),
        None => None,
    };
    Ok([key, value])
}

async fn fetch(registry: &Registry, name: &str, message: Option<&str>) -> Result<Encoder, Problem> {
    match Encoder::fetch(registry, name, message).await {
        Ok(Some(encoder)) => Ok(encoder),
        Ok(None) => Err(format!(
            "the schema {name} has no such Protobuf message; --message takes its name with its \
             package, as in shop.Order"
        )),
        Err(error @ RegistryError::Refused { status: 404, .. }) => Err(format!(
            "the registry has no schema {name}: {error}; milena schema list shows those that it \
             has, and milena schema register adds one"
        )),
        Err(error) => Err(schema::explain(&error)),
    }
}
