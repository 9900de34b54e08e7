//! Creates, renews and expires delegation tokens (KIP-48, KIP-373). A token's HMAC is its password.
//! It is derived from the token's id and the secret key, and must never be written to a record or a
//! message.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_security::sasl::{Credentials, DelegationToken, TokenKey};
use milena_security::{Identity, Principal};
use milena_types::{ErrorCode, Timestamp, Uuid};
use milena_wire::Str;
use milena_wire::messages::create_delegation_token_request::CreateDelegationTokenRequest;
use milena_wire::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use milena_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use milena_wire::messages::expire_delegation_token_response::ExpireDelegationTokenResponse;
use milena_wire::messages::remove_delegation_token_record::RemoveDelegationTokenRecord;
use milena_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use milena_wire::messages::renew_delegation_token_response::RenewDelegationTokenResponse;
use milena_wire::metadata_record::MetadataRecord;

use crate::decide::Decision;
use crate::features::{METADATA_VERSION, TOKENS_SINCE};
use crate::image::Image;
use crate::settings::TokenRules;

/// The most expired tokens that one batch removes.
pub(crate) const REMOVALS_MAX: usize = 1000;

/// The length of a token's HMAC.
const HMAC_BYTES: usize = 64;

/// The only type of principals that may own or renew tokens.
const USER: &str = "User";

/// Finds the id of a token by its HMAC, which is all that requests contain. It is derived from the
/// image.
#[derive(Clone, Default)]
pub(crate) struct TokenIndex(BTreeMap<Vec<u8>, String>);

impl TokenIndex {
    /// The index of the tokens in `image`.
    pub(crate) fn of(image: &Image, key: &TokenKey) -> TokenIndex {
        let mut index = BTreeMap::new();
        for token in image.tokens() {
            index.insert(digest(key, &key.hmac(&token.id)), token.id.clone());
        }
        TokenIndex(index)
    }

    /// Follows a change of the image.
    pub(crate) fn apply(&mut self, key: &TokenKey, record: &MetadataRecord) {
        match record {
            MetadataRecord::DelegationToken(token) => {
                self.0.insert(
                    digest(key, &key.hmac(&token.token_id)),
                    token.token_id.to_string(),
                );
            }
            MetadataRecord::RemoveDelegationToken(token) => {
                self.0.remove(&digest(key, &key.hmac(&token.token_id)));
            }
            _ => {}
        }
    }
}

impl fmt::Debug for TokenIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.values()).finish()
    }
}

/// Hides an HMAC with the key, so that the time of a search tells nothing about the stored ones.
fn digest(key: &TokenKey, hmac: &[u8]) -> Vec<u8> {
    // One byte more than a real HMAC is enough to find nothing.
    let bytes = hmac.iter().take(HMAC_BYTES + 1);
    let text: String = bytes.copied().map(char::from).collect();
    key.hmac(&text)
}

/// The inputs of a decision about tokens.
pub(crate) struct Tokens<'a> {
    pub image: &'a Image,
    /// `None` if tokens are disabled.
    pub rules: Option<&'a TokenRules>,
    pub index: &'a TokenIndex,
    /// The sender of the request.
    pub identity: Identity,
    pub now: Timestamp,
}

impl Tokens<'_> {
    /// Creates a token. `entropy` has at least two numbers.
    pub(crate) fn create(
        &self,
        access: &Access,
        request: &CreateDelegationTokenRequest,
        entropy: &[u64],
    ) -> (Decision, CreateDelegationTokenResponse) {
        let requester = &self.identity.principal;
        let owner = match request.owner_principal_name.as_deref() {
            None | Some("") => requester.clone(),
            Some(name) => {
                Principal::new(request.owner_principal_type.as_deref().unwrap_or(""), name)
            }
        };

        let response = token_response(&owner, requester);
        let (token, rules) = match self.new_token(access, request, owner, entropy) {
            Ok(created) => created,
            Err(code) => {
                let refused = CreateDelegationTokenResponse {
                    error_code: code.code(),
                    ..response
                };
                return (Decision::nothing(), refused);
            }
        };

        let response = CreateDelegationTokenResponse {
            issue_timestamp_ms: token.issued.get(),
            expiry_timestamp_ms: token.expires.get(),
            max_timestamp_ms: token.max.get(),
            token_id: Str::copy_from(&token.id),
            hmac: Bytes::from(rules.key.hmac(&token.id)),
            ..response
        };

        let record = MetadataRecord::DelegationToken(token.to_record());
        (Decision::of(vec![record]), response)
    }

    fn new_token(
        &self,
        access: &Access,
        request: &CreateDelegationTokenRequest,
        owner: Principal,
        entropy: &[u64],
    ) -> Result<(DelegationToken, &TokenRules), ErrorCode> {
        let requester = self.identity.principal.clone();
        if owner != requester && !self.identity.is_token {
            access.check(Operation::CreateTokens, ResourceType::User, owner.as_str())?;
        }

        let rules = self.rules()?;

        // Other types belong to the node's own services, which may do everything.
        let has_valid_types = owner.kind() == USER
            && request
                .renewers
                .iter()
                .all(|renewer| renewer.principal_type == USER);
        if !has_valid_types {
            return Err(ErrorCode::InvalidPrincipalType);
        }

        let renewers = request
            .renewers
            .iter()
            .map(|renewer| Principal::user(&renewer.principal_name))
            .collect();

        let id = (0..)
            .map(|step| Uuid::from_entropy(entropy[0], entropy[1].wrapping_add(step)).to_string())
            .find(|id| self.image.token(id).is_none())
            .expect("there are more ids than tokens");

        let max = self.after(rules.max_lifetime, request.max_lifetime_ms);
        let expires = max.min(self.after(rules.expiry_time, 0));
        let token = DelegationToken {
            id,
            owner,
            requester,
            renewers,
            issued: self.now,
            max,
            expires,
        };
        Ok((token, rules))
    }

    /// Extends the validity of a token, up to its maximum lifetime.
    pub(crate) fn renew(
        &self,
        request: &RenewDelegationTokenRequest,
    ) -> (Decision, RenewDelegationTokenResponse) {
        let (decision, code, expires) = match self.try_renew(request) {
            Ok((record, expires)) => (Decision::of(vec![record]), ErrorCode::None, expires),
            Err(code) => (Decision::nothing(), code, expiry_after_error(code)),
        };
        let response = RenewDelegationTokenResponse {
            error_code: code.code(),
            expiry_timestamp_ms: expires.get(),
            ..Default::default()
        };
        (decision, response)
    }

    fn try_renew(
        &self,
        request: &RenewDelegationTokenRequest,
    ) -> Result<(MetadataRecord, Timestamp), ErrorCode> {
        let (token, rules) = self.find(&request.hmac)?;
        self.check_valid(&token)?;
        self.check_renewer(&token)?;

        let wanted = self.after(rules.expiry_time, request.renew_period_ms);
        Ok(valid_until(token, wanted))
    }

    /// Sets the end of a token's validity. A negative period removes the token.
    pub(crate) fn expire(
        &self,
        request: &ExpireDelegationTokenRequest,
    ) -> (Decision, ExpireDelegationTokenResponse) {
        let (decision, code, expires) = match self.try_expire(request) {
            Ok((record, expires)) => (Decision::of(vec![record]), ErrorCode::None, expires),
            Err(code) => (Decision::nothing(), code, expiry_after_error(code)),
        };
        let response = ExpireDelegationTokenResponse {
            error_code: code.code(),
            expiry_timestamp_ms: expires.get(),
            ..Default::default()
        };
        (decision, response)
    }

    fn try_expire(
        &self,
        request: &ExpireDelegationTokenRequest,
    ) -> Result<(MetadataRecord, Timestamp), ErrorCode> {
        let (token, _) = self.find(&request.hmac)?;
        self.check_renewer(&token)?;
        if request.expiry_time_period_ms < 0 {
            return Ok((removal(&token), self.now));
        }

        self.check_valid(&token)?;
        let wanted = self.now.get().saturating_add(request.expiry_time_period_ms);
        Ok(valid_until(token, Timestamp(wanted)))
    }

    /// The rules, if this sender can manage tokens in this cluster.
    fn rules(&self) -> Result<&TokenRules, ErrorCode> {
        if self.identity.is_token {
            return Err(ErrorCode::DelegationTokenRequestNotAllowed);
        }

        let rules = self.rules.ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
        if self.image.feature(METADATA_VERSION) >= TOKENS_SINCE {
            Ok(rules)
        } else {
            Err(ErrorCode::UnsupportedVersion)
        }
    }

    fn find(&self, hmac: &[u8]) -> Result<(DelegationToken, &TokenRules), ErrorCode> {
        let rules = self.rules()?;
        let token = self
            .index
            .0
            .get(&digest(&rules.key, hmac))
            .and_then(|id| self.image.token(id));
        Ok((token.ok_or(ErrorCode::DelegationTokenNotFound)?, rules))
    }

    fn check_valid(&self, token: &DelegationToken) -> Result<(), ErrorCode> {
        if token.is_expired(self.now) {
            Err(ErrorCode::DelegationTokenExpired)
        } else {
            Ok(())
        }
    }

    /// As in Kafka, it is not enough to have requested the token for its owner.
    fn check_renewer(&self, token: &DelegationToken) -> Result<(), ErrorCode> {
        let sender = &self.identity.principal;
        if token.owner == *sender || token.renewers.contains(sender) {
            Ok(())
        } else {
            Err(ErrorCode::DelegationTokenOwnerMismatch)
        }
    }

    /// The time after `wanted_ms` if that is above zero, but after `max` at the latest.
    fn after(&self, max: Duration, wanted_ms: i64) -> Timestamp {
        let max_ms = i64::try_from(max.as_millis()).unwrap_or(i64::MAX);
        let period_ms = if wanted_ms > 0 {
            wanted_ms.min(max_ms)
        } else {
            max_ms
        };
        Timestamp(self.now.get().saturating_add(period_ms))
    }
}

/// The response to CreateDelegationToken without a token.
pub(crate) fn token_response(
    owner: &Principal,
    requester: &Principal,
) -> CreateDelegationTokenResponse {
    CreateDelegationTokenResponse {
        principal_type: Str::copy_from(owner.kind()),
        principal_name: Str::copy_from(owner.name()),
        token_requester_principal_type: Str::copy_from(requester.kind()),
        token_requester_principal_name: Str::copy_from(requester.name()),
        issue_timestamp_ms: Timestamp::NONE.get(),
        expiry_timestamp_ms: Timestamp::NONE.get(),
        max_timestamp_ms: Timestamp::NONE.get(),
        ..Default::default()
    }
}

/// The record that makes `token` valid until `wanted`, within its lifetime, and the time at which
/// it then expires.
fn valid_until(token: DelegationToken, wanted: Timestamp) -> (MetadataRecord, Timestamp) {
    let expires = wanted.min(token.max);
    let record = DelegationToken { expires, ..token }.to_record();
    (MetadataRecord::DelegationToken(record), expires)
}

fn removal(token: &DelegationToken) -> MetadataRecord {
    MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord {
        token_id: Str::copy_from(&token.id),
        ..Default::default()
    })
}

/// The expiry time in a response with an error. Kafka has -1 only for one of them.
fn expiry_after_error(code: ErrorCode) -> Timestamp {
    match code {
        ErrorCode::DelegationTokenRequestNotAllowed => Timestamp::NONE,
        _ => Timestamp(0),
    }
}

/// Removes up to [`REMOVALS_MAX`] expired tokens.
pub(crate) fn remove_expired_tokens(image: &Image, now: Timestamp) -> Decision {
    let expired = image
        .tokens()
        .filter(|token| token.is_expired(now))
        .take(REMOVALS_MAX);

    let mut decision = Decision::of(expired.map(removal).collect());
    if !decision.records.is_empty() {
        decision.note(format!(
            "{} expired delegation tokens are removed",
            decision.records.len()
        ));
    }

    decision
}
