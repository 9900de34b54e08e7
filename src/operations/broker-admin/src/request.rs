//! Sends requests for which the client library has no call, and reads their error codes.

use milena_client::Client;
use milena_metadata::METADATA_VERSION;
use milena_types::ErrorCode;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::{Request, Str};

use crate::error::Error;

/// Sends `request` once, to any node.
pub async fn ask_any<R: Request>(client: &Client, request: &R) -> Result<R::Response, Error> {
    let connection = client.any_connection().await?;
    connection.call(request).await.map_err(Error::from)
}

/// The question for a node's versions and features.
pub fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: Str::from_static("milena"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    }
}

/// The cluster's level of `metadata.version`; 0 if it has none.
pub async fn metadata_version(client: &Client) -> Result<i16, Error> {
    let versions = ask_any(client, &api_versions()).await?;
    check(versions.error_code, None)?;

    let mut features = versions.finalized_features.iter();
    let found = features.find(|feature| feature.name.as_str() == METADATA_VERSION);
    Ok(found.map_or(0, |feature| feature.max_version_level))
}

/// Turns the error code of a response into an error.
pub fn check(code: i16, message: Option<&Str>) -> Result<(), Error> {
    if code == ErrorCode::None.code() {
        return Ok(());
    }

    let name = match ErrorCode::from_wire(code) {
        Some(known) => known.name().to_owned(),
        None => code.to_string(),
    };
    let text = match message {
        Some(message) if !message.is_empty() => format!("{message} ({name})"),
        _ => name,
    };
    Err(Error::Answer { code, text })
}
