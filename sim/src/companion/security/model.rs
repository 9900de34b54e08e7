//! What the records of the metadata log permit. It is written plainly, and shares no code with the
//! brokers.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_wire::messages::access_control_entry_record::AccessControlEntryRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::SAMPLES;

// Kafka's codes of resource types, pattern types, operations and permissions
pub(super) const ANY: i8 = 1;
pub(super) const TOPIC: i8 = 2;
pub(super) const GROUP: i8 = 3;
pub(super) const LITERAL: i8 = 3;
pub(super) const PREFIXED: i8 = 4;
pub(super) const ALL: i8 = 2;
pub(super) const READ: i8 = 3;
pub(super) const WRITE: i8 = 4;
pub(super) const ALTER_CONFIGS: i8 = 11;
pub(super) const DENY: i8 = 2;
pub(super) const ALLOW: i8 = 3;

pub(super) const PRODUCE_RATE: &str = "producer_byte_rate";
pub(super) const FETCH_RATE: &str = "consumer_byte_rate";

/// An operation, a resource type and a name.
pub(super) type Need = (i8, i8, &'static str);

/// What an answer of a broker says about the metadata.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Fact {
    /// A login with SCRAM.
    Login {
        user: &'static str,
        mechanism: i8,
        password: String,
        is_accepted: bool,
    },
    /// A request that needs all of `needs`.
    Access {
        user: &'static str,
        needs: Vec<Need>,
        is_allowed: bool,
    },
    /// A request that was charged at least `bytes`.
    Charge {
        user: &'static str,
        client_id: &'static str,
        key: &'static str,
        bytes: usize,
        is_throttled: bool,
    },
}

/// A user and a client id: `None` if the entity has none, `Some(None)` for the default.
type Entity = (Option<Option<String>>, Option<Option<String>>);

/// The state after some records.
#[derive(Clone, Default)]
pub(super) struct Model {
    /// `allow.everyone.if.no.acl.found`.
    is_open: bool,
    acls: Vec<AccessControlEntryRecord>,
    /// By user and mechanism. The operator uses each password as its own salt, so the log shows it.
    passwords: BTreeMap<(String, i8), Bytes>,
    quotas: BTreeMap<(Entity, String), f64>,
}

impl Model {
    pub(super) fn new(is_open: bool) -> Model {
        Model {
            is_open,
            ..Model::default()
        }
    }

    /// Returns whether the record concerns the model.
    pub(super) fn apply(&mut self, record: &MetadataRecord) -> bool {
        match record {
            MetadataRecord::AccessControlEntry(acl) => self.acls.push(acl.clone()),
            MetadataRecord::RemoveAccessControlEntry(removed) => {
                self.acls.retain(|acl| acl.id != removed.id)
            }
            MetadataRecord::UserScramCredential(user) => {
                self.passwords
                    .insert((user.name.to_string(), user.mechanism), user.salt.clone());
            }
            MetadataRecord::RemoveUserScramCredential(user) => {
                self.passwords
                    .remove(&(user.name.to_string(), user.mechanism));
            }
            MetadataRecord::ClientQuota(quota) => {
                let name = |entity_type: &str| {
                    let part = quota
                        .entity
                        .iter()
                        .find(|part| part.entity_type.as_str() == entity_type)?;
                    Some(part.entity_name.as_ref().map(|name| name.to_string()))
                };

                let key = ((name("user"), name("client-id")), quota.key.to_string());
                if quota.remove {
                    self.quotas.remove(&key)
                } else {
                    self.quotas.insert(key, quota.value)
                };
            }
            _ => return false,
        }

        true
    }

    /// Whether a broker with this metadata may have answered so.
    pub(super) fn explains(&self, fact: &Fact) -> bool {
        match fact {
            Fact::Login {
                user,
                mechanism,
                password,
                is_accepted,
            } => *is_accepted == (self.password(user, *mechanism) == Some(password.as_bytes())),
            Fact::Access {
                user,
                needs,
                is_allowed,
            } => *is_allowed == needs.iter().all(|need| self.allows(user, *need)),
            Fact::Charge {
                user,
                client_id,
                key,
                bytes,
                is_throttled,
            } => {
                match self.quota(user, client_id, key) {
                    // a sample may have started before the window
                    Some(rate) => *is_throttled || *bytes as f64 <= rate * f64::from(SAMPLES + 2),
                    None => !is_throttled,
                }
            }
        }
    }

    pub(super) fn password(&self, user: &str, mechanism: i8) -> Option<&[u8]> {
        self.passwords
            .get(&(user.to_owned(), mechanism))
            .map(|salt| &salt[..])
    }

    fn allows(&self, user: &str, (operation, resource_type, name): Need) -> bool {
        let is_of_resource = |acl: &&AccessControlEntryRecord| {
            let pattern = acl.resource_name.as_str();
            let matches_name = match acl.pattern_type {
                PREFIXED => name.starts_with(pattern),
                _ => pattern == name || pattern == "*",
            };
            acl.resource_type == resource_type && matches_name
        };
        let acls: Vec<_> = self.acls.iter().filter(is_of_resource).collect();
        if acls.is_empty() {
            return self.is_open;
        }

        let mut permissions = Vec::new();
        for acl in acls {
            let principal = acl.principal.strip_prefix("User:");
            let is_for_user = principal == Some(user) || principal == Some("*");
            // The operator names only hosts that no client has.
            let is_for_host = acl.host.as_str() == "*";
            if is_for_user && is_for_host && [operation, ALL].contains(&acl.operation) {
                permissions.push(acl.permission_type);
            }
        }
        permissions.contains(&ALLOW) && !permissions.contains(&DENY)
    }

    /// The quota of the most specific entity that has one: a name comes before the default, and
    /// the user before the client id.
    fn quota(&self, user: &str, client_id: &str, key: &str) -> Option<f64> {
        let choices = |name: &str| [Some(Some(name.to_owned())), Some(None), None];
        for user in choices(user) {
            for client_id in choices(client_id) {
                let entity = (user.clone(), client_id);
                if let Some(rate) = self.quotas.get(&(entity, key.to_owned())) {
                    return Some(*rate);
                }
            }
        }
        None
    }
}
