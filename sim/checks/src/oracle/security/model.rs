//! What the ACLs, passwords and quotas at one offset of the metadata log permit, by the rules in
//! Kafka's documentation.

use std::collections::BTreeMap;

use milena_security::acl::{AclBinding, Operation, PatternType, Permission, ResourceType};
use milena_types::Uuid;

use super::needs::{Need, Right};
use crate::observation::{AccessChange, EntityName, QuotaEntity};

/// A name that no ACL mentions.
const UNMENTIONED: &str = "~";

/// The state after some records.
#[derive(Clone, Default)]
pub(super) struct Model {
    /// `allow.everyone.if.no.acl.found`.
    is_open: bool,
    acls: BTreeMap<Uuid, AclBinding>,
    passwords: BTreeMap<String, String>,
    quotas: BTreeMap<(QuotaEntity, String), u64>,
}

impl Model {
    pub(super) fn new(is_open: bool) -> Model {
        Model {
            is_open,
            ..Model::default()
        }
    }

    pub(super) fn apply(&mut self, change: &AccessChange) {
        match change.clone() {
            AccessChange::AclCreated(id, acl) => _ = self.acls.insert(id, acl),
            AccessChange::AclDeleted(id) => _ = self.acls.remove(&id),
            AccessChange::Password(user, Some(new)) => _ = self.passwords.insert(user, new),
            AccessChange::Password(user, None) => _ = self.passwords.remove(&user),
            AccessChange::Quota(entity, key, Some(rate)) => {
                self.quotas.insert((entity, key), rate);
            }
            AccessChange::Quota(entity, key, None) => _ = self.quotas.remove(&(entity, key)),
        }
    }

    /// The SCRAM password of `user`.
    pub(super) fn password(&self, user: &str) -> Option<&str> {
        self.passwords.get(user).map(String::as_str)
    }

    /// The quota of the most specific entity that has one: a name comes before the default, and
    /// the user before the client id.
    pub(super) fn quota(&self, user: &str, client_id: &str, key: &str) -> Option<u64> {
        let choices = |name: &str| {
            let named = EntityName::Named(name.to_owned());
            [named, EntityName::Default, EntityName::Absent]
        };

        for user in choices(user) {
            for client_id in choices(client_id) {
                let user = user.clone();
                let entity = QuotaEntity { user, client_id };
                if let Some(rate) = self.quotas.get(&(entity, key.to_owned())) {
                    return Some(*rate);
                }
            }
        }
        None
    }

    /// Whether `user` has one of the rights of `need`.
    pub(super) fn satisfies(&self, user: &str, need: &Need) -> bool {
        need.one_of.iter().any(|right| match &right.name {
            Some(name) => self.allows(user, right, name),
            None => self.allows_for_some_name(user, right),
        })
    }

    /// Tries one name for each pattern, and one that fits only the wildcard.
    fn allows_for_some_name(&self, user: &str, right: &Right) -> bool {
        let examples = self.acls.values().map(|acl| match acl.pattern_type {
            PatternType::Prefixed => format!("{}{UNMENTIONED}", acl.name),
            _ => acl.name.clone(),
        });
        examples
            .chain([UNMENTIONED.to_owned()])
            .any(|name| self.allows(user, right, &name))
    }

    /// A denial wins. A resource that no ACL of any user is about follows the node's setting.
    fn allows(&self, user: &str, right: &Right, name: &str) -> bool {
        let mut has_acls = false;
        let mut is_allowed = false;

        for acl in self.acls.values() {
            if !is_about(acl, right.resource_type, name) {
                continue;
            }
            has_acls = true;

            // The operator names only hosts that no client has.
            let principal = acl.principal.strip_prefix("User:");
            let is_for_user = principal == Some(user) || principal == Some("*");
            if !is_for_user || acl.host != "*" {
                continue;
            }

            let names_it = [right.operation, Operation::All].contains(&acl.operation);
            match acl.permission {
                Permission::Deny if names_it => return false,
                Permission::Allow => {
                    is_allowed |= names_it || implies(acl.operation, right.operation);
                }
                _ => {}
            }
        }

        if has_acls { is_allowed } else { self.is_open }
    }
}

fn is_about(acl: &AclBinding, resource_type: ResourceType, name: &str) -> bool {
    let fits_name = match acl.pattern_type {
        PatternType::Prefixed => name.starts_with(&acl.name),
        _ => acl.name == name || acl.name == "*",
    };
    acl.resource_type == resource_type && fits_name
}

/// Whoever is allowed to use or change something may also describe it.
fn implies(allowed: Operation, wanted: Operation) -> bool {
    use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    match wanted {
        Describe => [Read, Write, Delete, Alter].contains(&allowed),
        DescribeConfigs => allowed == AlterConfigs,
        _ => false,
    }
}
