//! Delegation tokens (KIP-48) as Kafka stores them. The secret of a token is not stored: every node
//! computes it from the token's id and `delegation.token.secret.key`.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use milena_types::Timestamp;
use milena_wire::Str;
use milena_wire::messages::delegation_token_record::DelegationTokenRecord;
use ring::hmac;

use crate::{InvalidPrincipal, Principal};

/// A delegation token without its secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DelegationToken {
    /// The id, which is the user name in SCRAM.
    pub id: String,
    /// The principal of connections that use the token.
    pub owner: Principal,
    /// The principal that created it.
    pub requester: Principal,
    /// Further principals that may renew, expire and describe it.
    pub renewers: Vec<Principal>,
    /// When it was created.
    pub issued: Timestamp,
    /// No renewal goes beyond this time.
    pub max: Timestamp,
    /// When it expires unless it is renewed.
    pub expires: Timestamp,
}

impl DelegationToken {
    /// From a metadata record.
    pub fn from_record(
        record: &DelegationTokenRecord,
    ) -> Result<DelegationToken, InvalidPrincipal> {
        Ok(DelegationToken {
            id: record.token_id.as_str().to_owned(),
            owner: record.owner.parse()?,
            requester: record.requester.parse()?,
            renewers: record
                .renewers
                .iter()
                .map(|renewer| renewer.parse())
                .collect::<Result<_, _>>()?,
            issued: Timestamp(record.issue_timestamp),
            max: Timestamp(record.max_timestamp),
            expires: Timestamp(record.expiration_timestamp),
        })
    }

    /// The metadata record that stores it.
    pub fn to_record(&self) -> DelegationTokenRecord {
        let text = |principal: &Principal| Str::copy_from(principal.as_str());
        DelegationTokenRecord {
            owner: text(&self.owner),
            requester: text(&self.requester),
            renewers: self.renewers.iter().map(text).collect(),
            issue_timestamp: self.issued.get(),
            max_timestamp: self.max.get(),
            expiration_timestamp: self.expires.get(),
            token_id: Str::copy_from(&self.id),
            ..Default::default()
        }
    }

    /// Whether `principal` is its owner, its requester or one of its renewers.
    pub fn is_owner_or_renewer(&self, principal: &Principal) -> bool {
        self.owner == *principal
            || self.requester == *principal
            || self.renewers.contains(principal)
    }

    /// Whether it can no longer be used or renewed.
    pub fn is_expired(&self, now: Timestamp) -> bool {
        self.max < now || self.expires < now
    }
}

/// `delegation.token.secret.key`. `Debug` does not show it.
#[derive(Clone)]
pub struct TokenKey(hmac::Key);

impl TokenKey {
    /// The key with this text.
    pub fn new(secret: &str) -> TokenKey {
        TokenKey(hmac::Key::new(hmac::HMAC_SHA512, secret.as_bytes()))
    }

    /// The secret of the token `id`: 64 bytes.
    pub fn hmac(&self, id: &str) -> Vec<u8> {
        hmac::sign(&self.0, id.as_bytes()).as_ref().to_vec()
    }

    /// Whether `secret` belongs to the token `id`, in constant time.
    pub fn matches(&self, id: &str, secret: &[u8]) -> bool {
        hmac::verify(&self.0, id.as_bytes(), secret).is_ok()
    }

    /// The SCRAM password of the token `id`.
    pub(super) fn password(&self, id: &str) -> String {
        BASE64_STANDARD.encode(self.hmac(id))
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey([hidden])")
    }
}
