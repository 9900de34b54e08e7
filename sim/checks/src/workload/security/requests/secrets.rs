//! Requests about logins, ACLs and delegation tokens. What they create is named by the mark, so
//! that it changes the rights of no user.

use bytes::Bytes;
use milena_security::acl::{Operation, PatternType, Permission, ResourceType};
use milena_security::sasl::ScramMechanism;
use milena_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};

use crate::observation::Form;
use crate::plan::security::TOKEN_OWNER;
use crate::workload::security::probe::{Probe, Sending};

/// How long a token is to stay valid.
const TOKEN_MS: i64 = 3_600_000;

pub(super) fn sasl_handshake(probe: &Probe) -> Sending {
    use milena_wire::messages::sasl_handshake_request::*;

    probe.send(SaslHandshakeRequest {
        mechanism: "PLAIN".into(),
    })
}

pub(super) fn sasl_authenticate(probe: &Probe) -> Sending {
    use milena_wire::messages::sasl_authenticate_request::*;

    probe.send(SaslAuthenticateRequest::default())
}

pub(super) fn describe_acls(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_acls_request::*;

    let request = DescribeAclsRequest {
        resource_type_filter: ResourceType::Any.code(),
        resource_name_filter: None,
        pattern_type_filter: PatternType::Any.code(),
        principal_filter: None,
        host_filter: None,
        operation: Operation::Any.code(),
        permission_type: Permission::Any.code(),
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.resources.is_empty();
    })
}

/// Creates an ACL for a user and a topic that do not exist.
pub(super) fn marked_acl(probe: &Probe) -> CreateAclsRequest {
    CreateAclsRequest {
        creations: vec![AclCreation {
            resource_type: ResourceType::Topic.code(),
            resource_name: probe.mark(),
            resource_pattern_type: PatternType::Literal.code(),
            principal: "User:nobody".into(),
            host: "*".into(),
            operation: Operation::Read.code(),
            permission_type: Permission::Allow.code(),
            ..Default::default()
        }],
        ..Default::default()
    }
}

pub(super) fn create_acls(probe: &Probe) -> Sending {
    probe.send(marked_acl(probe))
}

pub(super) fn delete_acls(probe: &Probe) -> Sending {
    use milena_wire::messages::delete_acls_request::*;

    let request = DeleteAclsRequest {
        filters: vec![DeleteAclsFilter {
            resource_type_filter: ResourceType::Any.code(),
            resource_name_filter: (!probe.is_harmful).then(|| probe.mark()),
            pattern_type_filter: PatternType::Any.code(),
            principal_filter: None,
            host_filter: None,
            operation: Operation::Any.code(),
            permission_type: Permission::Any.code(),
            ..Default::default()
        }],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        let mut filters = response.filter_results.iter();
        outcome.reply.has_data = filters.any(|filter| !filter.matching_acls.is_empty());
    })
}

pub(super) fn describe_credentials(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_user_scram_credentials_request::*;

    let request = DescribeUserScramCredentialsRequest {
        users: None,
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.results.is_empty();
    })
}

pub(super) fn alter_credentials(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_user_scram_credentials_request::*;

    probe.send(AlterUserScramCredentialsRequest {
        upsertions: vec![ScramCredentialUpsertion {
            name: probe.mark(),
            mechanism: ScramMechanism::Sha256.code(),
            iterations: ScramMechanism::MIN_ITERATIONS,
            salt: Bytes::from_static(b"salt"),
            salted_password: Bytes::from_static(&[1; 32]),
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn create_token(probe: &Probe) -> Sending {
    use milena_wire::messages::create_delegation_token_request::*;

    let mut request = CreateDelegationTokenRequest {
        renewers: vec![CreatableRenewers {
            principal_type: "User".into(),
            principal_name: probe.mark(),
            ..Default::default()
        }],
        max_lifetime_ms: TOKEN_MS,
        ..Default::default()
    };
    if probe.asked.form == Form::ForOther {
        request.owner_principal_type = Some("User".into());
        request.owner_principal_name = Some(TOKEN_OWNER.into());
    }

    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = !response.hmac.is_empty();
        outcome.hmac = outcome.reply.has_data.then(|| response.hmac.clone());
    })
}

pub(super) fn renew_token(probe: &Probe) -> Sending {
    use milena_wire::messages::renew_delegation_token_request::*;

    probe.send(RenewDelegationTokenRequest {
        hmac: probe.hmac.clone(),
        renew_period_ms: TOKEN_MS,
        ..Default::default()
    })
}

pub(super) fn expire_token(probe: &Probe) -> Sending {
    use milena_wire::messages::expire_delegation_token_request::*;

    probe.send(ExpireDelegationTokenRequest {
        hmac: probe.hmac.clone(),
        expiry_time_period_ms: TOKEN_MS,
        ..Default::default()
    })
}

/// Lists the owner of each token. The user's own tokens, and those that it has requested, are no
/// secret to it.
pub(super) fn describe_tokens(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_delegation_token_request::*;

    let request = DescribeDelegationTokenRequest {
        owners: None,
        ..Default::default()
    };
    let sending = probe.ask(request, |response, outcome| {
        // Only newer versions tell who has requested a token for its owner.
        for token in &response.tokens {
            if token.principal_name != TOKEN_OWNER {
                outcome.list(
                    ResourceType::User,
                    &format!("User:{}", token.principal_name),
                );
            }
        }
    });

    let own = format!("User:{}", probe.asked.user);
    Box::pin(async move {
        let mut outcome = sending.await?;
        outcome.reply.listed.retain(|(_, owner)| *owner != own);
        Ok(outcome)
    })
}
