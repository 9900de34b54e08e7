//! Reads the SCRAM users of a cluster, and gives their logins to another one.

use std::collections::BTreeSet;

use milena_client::{Client, ClientError, Configured, NodeId, RpcError};
use milena_mirror_requests::{check, incomplete};
use milena_mirror_rules::backup::{BackupRequest, ScramLogin, from_result};
use milena_wire::Str;
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialUpsertion,
};

use crate::error::{Result, refuse};

/// The setting with which a broker gives logins out.
pub(crate) const SETTING: &str = "milena.backup.logins.enable";

pub(crate) async fn users(client: &Client) -> Result<BTreeSet<String>> {
    match client.scram_users().await {
        Err(ClientError::Rpc(error @ RpcError::Unsupported { .. })) => refuse(error.to_string()),
        users => Ok(users?.into_keys().collect()),
    }
}

/// `None` if `broker` gives them to nobody.
pub(crate) async fn read(client: &Client, broker: NodeId) -> Result<Option<Vec<ScramLogin>>> {
    const WHAT: &str = "reading the logins, which needs Alter on the cluster";

    // Another Kafka would log an error for each such request.
    let settings = client.settings(Configured::Broker(broker)).await?;
    if !settings
        .iter()
        .any(|setting| setting.name == SETTING && setting.value.as_deref() == Some("true"))
    {
        return Ok(None);
    }

    let response = client
        .connection(broker)
        .await?
        .call(&BackupRequest::Logins.to_request())
        .await?;
    let result = response.results.first().ok_or_else(|| incomplete(WHAT))?;
    check(WHAT, result.error_code, None)?;
    Ok(Some(from_result(result).ok_or_else(|| incomplete(WHAT))?))
}

pub(crate) async fn create(client: &Client, login: &ScramLogin) -> Result<()> {
    let what = format!("restoring the login of user {:?}", login.user);
    let upsertion = ScramCredentialUpsertion {
        name: Str::copy_from(&login.user),
        mechanism: login.mechanism,
        iterations: login.iterations,
        salt: login.salt.clone().into(),
        unknown_tagged_fields: login.to_tags(),
        ..Default::default()
    };
    let request = AlterUserScramCredentialsRequest {
        upsertions: vec![upsertion],
        ..Default::default()
    };

    let response = client.any_connection().await?.call(&request).await?;
    let result = response.results.first().ok_or_else(|| incomplete(&what))?;
    Ok(check(
        &what,
        result.error_code,
        result.error_message.as_ref(),
    )?)
}
