//! Delegation tokens (KIP-48). The controller creates, renews and expires them; this broker
//! describes them. Only a client that has authenticated, and not with a token, may ask.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_metadata::{ApiError, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{ConnectionInfo, Reply, ReplyFuture, Request};
use milena_runtime::SecurityProtocol;
use milena_security::Principal;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_security::sasl::{DelegationToken, TokenKey};
use milena_types::ErrorCode;
use milena_wire::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use milena_wire::messages::describe_delegation_token_request::DescribeDelegationTokenRequest;
use milena_wire::messages::describe_delegation_token_response::{
    DescribeDelegationTokenResponse, DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use milena_wire::{ApiKey, DecodeError, Str};

use super::{UNREACHABLE, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::TIMEOUT_MAX;
use crate::handler::undecodable;

/// The first version of CreateDelegationToken and DescribeDelegationToken with a token's requester.
const REQUESTER_SINCE: i16 = 3;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let reply = match request.key {
        ApiKey::DescribeDelegationToken => describe(broker, access, &request).await,
        _ => change(broker, &request).await,
    };
    reply.map_or_else(|error| undecodable(&error), Reply::ready)
}

/// Whether the client has authenticated, and not with a token.
fn may_ask(connection: &ConnectionInfo) -> bool {
    let is_authenticated = match connection.security.protocol {
        SecurityProtocol::Plaintext => false,
        SecurityProtocol::Ssl => connection.identity.principal != Principal::anonymous(),
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => true,
    };
    is_authenticated && !connection.identity.is_token
}

async fn change(broker: &Broker, request: &Request) -> Result<Reply, DecodeError> {
    let wanted = match request.key {
        ApiKey::CreateDelegationToken => ControllerRequest::CreateToken(request.decode()?),
        ApiKey::RenewDelegationToken => ControllerRequest::RenewToken(request.decode()?),
        _ => ControllerRequest::ExpireToken(request.decode()?),
    };

    let reply = if may_ask(&request.connection) {
        let error_reply =
            wanted.error_reply(&ApiError::new(ErrorCode::RequestTimedOut, UNREACHABLE));
        match broker
            .controller
            .change_for(request, wanted, TIMEOUT_MAX)
            .await
        {
            Ok(changed) => changed.reply,
            Err(_) => error_reply,
        }
    } else {
        not_allowed(&wanted, &request.connection.identity.principal)
    };

    Ok(match reply {
        ControllerReply::CreateToken(mut response) => {
            if request.version < REQUESTER_SINCE {
                response.token_requester_principal_type = Str::default();
                response.token_requester_principal_name = Str::default();
            }
            Reply::of(request, &response)
        }
        ControllerReply::RenewToken(response) => Reply::of(request, &response),
        ControllerReply::ExpireToken(response) => Reply::of(request, &response),
        _ => unexpected_reply(),
    })
}

/// As in Kafka, the refusal to create a token names its owner and the requester.
fn not_allowed(wanted: &ControllerRequest, requester: &Principal) -> ControllerReply {
    let error = ApiError::new(ErrorCode::DelegationTokenRequestNotAllowed, "");
    match (wanted, wanted.error_reply(&error)) {
        (ControllerRequest::CreateToken(body), ControllerReply::CreateToken(refusal)) => {
            let (requester_type, requester_name) = parts(requester);
            let (principal_type, principal_name) = match &body.owner_principal_name {
                Some(name) if !name.is_empty() => (
                    body.owner_principal_type.clone().unwrap_or_default(),
                    name.clone(),
                ),
                _ => parts(requester),
            };

            ControllerReply::CreateToken(CreateDelegationTokenResponse {
                principal_type,
                principal_name,
                token_requester_principal_type: requester_type,
                token_requester_principal_name: requester_name,
                ..refusal
            })
        }
        (_, refusal) => refusal,
    }
}

async fn describe(
    broker: &Broker,
    access: &Access,
    request: &Request,
) -> Result<Reply, DecodeError> {
    let body: DescribeDelegationTokenRequest = request.decode()?;

    let refusal = |code: ErrorCode| {
        let response = DescribeDelegationTokenResponse {
            error_code: code.code(),
            ..Default::default()
        };
        Ok(Reply::of(request, &response))
    };
    if !may_ask(&request.connection) {
        return refusal(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    let Some(secret) = &broker.config.server.security.tokens.secret_key else {
        return refusal(ErrorCode::DelegationTokenAuthDisabled);
    };

    let owners: Option<BTreeSet<Principal>> = body.owners.map(|owners| {
        owners
            .iter()
            .map(|owner| Principal::new(&owner.principal_type, &owner.principal_name))
            .collect()
    });

    let is_wanted = |token: &DelegationToken| {
        let Some(owners) = &owners else {
            return true;
        };

        owners.contains(&token.owner)
            || owners.contains(&token.requester)
            || token
                .renewers
                .iter()
                .any(|renewer| owners.contains(renewer))
    };

    let is_visible = |token: &DelegationToken| {
        token.is_owner_or_renewer(&request.connection.identity.principal)
            || access.allows(
                Operation::Describe,
                ResourceType::DelegationToken,
                &token.id,
            )
            || access.allows(
                Operation::DescribeTokens,
                ResourceType::User,
                token.owner.as_str(),
            )
    };

    let key = TokenKey::new(secret.expose());
    let snapshot = broker.snapshot().await;
    let tokens = snapshot
        .image
        .tokens()
        .filter(|token| is_wanted(token) && is_visible(token))
        .map(|token| described(token, &key, request.version))
        .collect();

    let response = DescribeDelegationTokenResponse {
        tokens,
        ..Default::default()
    };
    Ok(Reply::of(request, &response))
}

fn described(token: &DelegationToken, key: &TokenKey, version: i16) -> DescribedDelegationToken {
    let (principal_type, principal_name) = parts(&token.owner);
    let (requester_type, requester_name) = if version < REQUESTER_SINCE {
        Default::default()
    } else {
        parts(&token.requester)
    };
    let renewer = |(principal_type, principal_name)| DescribedDelegationTokenRenewer {
        principal_type,
        principal_name,
        ..Default::default()
    };

    DescribedDelegationToken {
        principal_type,
        principal_name,
        token_requester_principal_type: requester_type,
        token_requester_principal_name: requester_name,
        issue_timestamp: token.issued.get(),
        expiry_timestamp: token.expires.get(),
        max_timestamp: token.max.get(),
        token_id: Str::copy_from(&token.id),
        hmac: key.hmac(&token.id).into(),
        renewers: token.renewers.iter().map(parts).map(renewer).collect(),
        ..Default::default()
    }
}

/// The type and the name of `principal`.
fn parts(principal: &Principal) -> (Str, Str) {
    (
        Str::copy_from(principal.kind()),
        Str::copy_from(principal.name()),
    )
}
