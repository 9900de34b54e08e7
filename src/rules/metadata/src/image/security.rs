//! ACLs, SCRAM credentials, delegation tokens and client quotas. Their records are also kept
//! unchanged for snapshots (C11), because Apache Kafka or another release may have written what
//! this version does not understand. This file must never reject a record.

use std::fmt;

use bytes::Bytes;
use milena_security::SharedMap;
use milena_security::acl::{AclBinding, Acls};
use milena_security::quota::{ClientQuotas, Entity};
use milena_security::sasl::{Credentials, DelegationToken, ScramCredential, ScramMechanism};
use milena_types::Uuid;
use milena_wire::Str;
use milena_wire::messages::client_quota_record::ClientQuotaRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::Image;

/// Identifies the records that replace or remove each other.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Acl(Uuid),
    /// A user and the code of a SCRAM mechanism.
    Credential(String, i8),
    Token(String),
    /// The entity by type and name, and the limited quantity.
    Quota(Vec<(String, Option<String>)>, String),
    /// The state of a migration from ZooKeeper, which is only stored.
    Migration,
}

/// A clone takes constant time, and a change logarithmic time.
#[derive(Clone, Default)]
pub(crate) struct Security {
    /// The encoded records. The other fields are derived from them.
    records: SharedMap<Key, Bytes>,
    acls: Acls,
    /// By user and the code of the mechanism.
    credentials: SharedMap<(String, i8), ScramCredential>,
    tokens: SharedMap<String, DelegationToken>,
    quotas: ClientQuotas,
}

impl Security {
    /// Applies a record. Returns `false` for records of other types.
    pub(crate) fn apply(&mut self, record: &MetadataRecord) -> bool {
        let (key, is_set) = match record {
            MetadataRecord::AccessControlEntry(entry) => (Key::Acl(entry.id), true),
            MetadataRecord::RemoveAccessControlEntry(entry) => (Key::Acl(entry.id), false),
            MetadataRecord::UserScramCredential(user) => {
                (credential(&user.name, user.mechanism), true)
            }
            MetadataRecord::RemoveUserScramCredential(user) => {
                (credential(&user.name, user.mechanism), false)
            }
            MetadataRecord::DelegationToken(token) => {
                (Key::Token(token.token_id.to_string()), true)
            }
            MetadataRecord::RemoveDelegationToken(token) => {
                (Key::Token(token.token_id.to_string()), false)
            }
            MetadataRecord::ClientQuota(quota) => (quota_key(quota), !quota.remove),
            MetadataRecord::ZkMigrationState(_) => (Key::Migration, true),
            _ => return false,
        };

        self.remove(&key);
        if is_set {
            let encoded = record.encode_at(record.version_newest());
            let encoded = encoded.expect("the newest version has all fields");
            // The fields of `record` may share the buffer of a whole batch, so a copy is kept.
            self.add(&decode(&encoded));
            self.records.insert(key, encoded);
        }

        true
    }

    fn add(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::AccessControlEntry(entry) => {
                self.acls.insert(entry.id, AclBinding::from_record(entry));
            }
            MetadataRecord::UserScramCredential(user) => {
                let key = (user.name.to_string(), user.mechanism);
                self.credentials
                    .insert(key, ScramCredential::from_record(user));
            }
            MetadataRecord::DelegationToken(record) => {
                if let Ok(token) = DelegationToken::from_record(record) {
                    self.tokens.insert(token.id.clone(), token);
                }
            }
            MetadataRecord::ClientQuota(quota) => {
                let parts = quota
                    .entity
                    .iter()
                    .map(|part| (&*part.entity_type, part.entity_name.as_deref()));
                if let Some(entity) = Entity::from_parts(parts) {
                    self.quotas.set(&entity, &quota.key, Some(quota.value));
                }
            }
            _ => {}
        }
    }

    fn remove(&mut self, key: &Key) {
        if !self.records.remove(key) {
            return;
        }

        match key {
            Key::Acl(id) => {
                self.acls.remove(*id);
            }
            Key::Credential(user, mechanism) => {
                self.credentials.remove(&(user.clone(), *mechanism));
            }
            Key::Token(id) => {
                self.tokens.remove(id);
            }
            Key::Quota(parts, key) => {
                let parts = parts
                    .iter()
                    .map(|(kind, name)| (kind.as_str(), name.as_deref()));
                if let Some(entity) = Entity::from_parts(parts) {
                    self.quotas.set(&entity, key, None);
                }
            }
            Key::Migration => {}
        }
    }

    /// The records, unchanged.
    pub(crate) fn records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.records.values().map(decode)
    }
}

impl PartialEq for Security {
    fn eq(&self, other: &Security) -> bool {
        self.records == other.records
    }
}

/// Shows no credential.
impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security")
            .field("acls", &self.acls.len())
            .field("credentials", &self.credentials.len())
            .field("tokens", &self.tokens.len())
            .field("quotas", &self.quotas.len())
            .finish()
    }
}

impl Image {
    /// The ACLs.
    pub fn acls(&self) -> &Acls {
        &self.security.acls
    }

    /// The client quotas.
    pub fn client_quotas(&self) -> &ClientQuotas {
        &self.security.quotas
    }

    /// All delegation tokens by id, including expired ones that were not removed yet.
    pub fn tokens(&self) -> impl Iterator<Item = &DelegationToken> {
        self.security.tokens.values()
    }

    /// The SCRAM credentials by user from `first` on, each with the code of its mechanism.
    pub fn scram_credentials_from(
        &self,
        first: &str,
    ) -> impl Iterator<Item = (&str, i8, &ScramCredential)> + use<'_> {
        let entries = self
            .security
            .credentials
            .range_from(&(first.to_owned(), i8::MIN));
        entries.map(|((user, mechanism), credential)| (user.as_str(), *mechanism, credential))
    }
}

impl Credentials for Image {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.security
            .credentials
            .get(&(user.to_owned(), mechanism.code()))
            .cloned()
    }

    fn token(&self, id: &str) -> Option<DelegationToken> {
        self.security.tokens.get(id).cloned()
    }
}

fn decode(encoded: &Bytes) -> MetadataRecord {
    MetadataRecord::decode(encoded.clone()).expect("an encoded record can be decoded")
}

fn credential(user: &Str, mechanism: i8) -> Key {
    Key::Credential(user.to_string(), mechanism)
}

fn quota_key(quota: &ClientQuotaRecord) -> Key {
    let mut entity = Vec::new();
    for part in &quota.entity {
        let name = part.entity_name.as_ref().map(Str::to_string);
        entity.push((part.entity_type.to_string(), name));
    }
    entity.sort();
    Key::Quota(entity, quota.key.to_string())
}
