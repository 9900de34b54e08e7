//! The decisions of Kafka's StandardAuthorizer.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Bound;
use std::sync::Arc;

use milena_config::SecurityConfig;

use super::{
    AclBinding, Acls, DenialLimit, Operation, PatternType, Permission, ResourceType, WILDCARD,
    WILDCARD_PRINCIPAL, host,
};
use crate::Principal;

/// The type of the principals of a node's own services, such as `Service:registry`. They are super
/// users, so no login and no certificate may produce this type.
pub const SERVICE_KIND: &str = "Service";

/// Kafka asks about a resource with this name before it looks for any allowed one. That covers
/// super users and `allow.everyone.if.no.acl.found`; another name would give other answers for some
/// prefixes.
const PROBE_NAME: &str = "hardcode";

/// A node's settings for authorization. Clones share them, and the limit on logged denials.
#[derive(Clone, Debug)]
pub struct Authorizer(Arc<Settings>);

#[derive(Debug)]
struct Settings {
    super_users: BTreeSet<String>,
    allows_without_acls: bool,
    denials: DenialLimit,
}

impl Authorizer {
    /// An authorizer with `super.users`, each written `type:name`, and
    /// `allow.everyone.if.no.acl.found`.
    pub fn new(
        super_users: impl IntoIterator<Item = String>,
        allows_without_acls: bool,
    ) -> Authorizer {
        Authorizer(Arc::new(Settings {
            super_users: super_users.into_iter().collect(),
            allows_without_acls,
            denials: DenialLimit::default(),
        }))
    }

    /// The authorizer of a node; `None` if `authorizer.class.name` is not set.
    pub fn from_config(config: &SecurityConfig) -> Option<Authorizer> {
        let settings = config.authorizer.as_ref()?;
        Some(Authorizer::new(
            settings.super_users.iter().cloned(),
            settings.allow_everyone_if_no_acl_found,
        ))
    }

    /// Whether `principal` may do everything, whatever the ACLs say.
    pub fn is_super_user(&self, principal: &Principal) -> bool {
        principal.kind() == SERVICE_KIND || self.0.super_users.contains(principal.as_str())
    }

    /// Whether `principal`, connected from `address`, may do `operation` to the resource. Logs
    /// nothing.
    pub fn allows(
        &self,
        acls: &Acls,
        (principal, address): (&Principal, IpAddr),
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        if self.is_super_user(principal) {
            return true;
        }

        let mut has_acls = false;
        let mut is_allowed = false;
        let mut is_denied = false;
        acls.each_pattern(resource_type, name, |pattern| {
            has_acls = true;
            for principal in [principal.as_str(), WILDCARD_PRINCIPAL] {
                acls.each_on(pattern, principal, |acl| {
                    let allows = acl.permission == Permission::Allow;
                    let has_operation = names_operation(acl, operation)
                        || (allows && acl.operation.implies(operation));
                    if !has_operation || !host::includes(&acl.host, address) {
                        return;
                    }

                    if allows {
                        is_allowed = true;
                    } else {
                        // As in Kafka, an unknown permission denies.
                        is_denied = true;
                    }
                });
            }
        });

        if !has_acls {
            return self.0.allows_without_acls;
        }
        is_allowed && !is_denied
    }

    /// Whether `principal` may do `operation` to at least one resource of the type, existing or
    /// not. Kafka asks this for idempotent producers (KIP-679). Reads all ACLs of the principal for
    /// that type.
    pub fn allows_any(
        &self,
        acls: &Acls,
        (principal, address): (&Principal, IpAddr),
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let sender = (principal, address);
        if self.allows(acls, sender, operation, resource_type, PROBE_NAME) {
            return true;
        }

        let mut allowed = Vec::new();
        let mut denied_names = BTreeSet::new();
        let mut denied_prefixes = Vec::new();
        for principal in [principal.as_str(), WILDCARD_PRINCIPAL] {
            acls.each_of(resource_type, principal, |acl| {
                if !names_operation(acl, operation) || !host::includes(&acl.host, address) {
                    return;
                }

                match (acl.permission, acl.pattern_type) {
                    (Permission::Allow, PatternType::Literal | PatternType::Prefixed) => {
                        allowed.push(acl)
                    }
                    (Permission::Deny, PatternType::Literal) => {
                        denied_names.insert(acl.name.as_str());
                    }
                    (Permission::Deny, PatternType::Prefixed) => {
                        denied_prefixes.push(acl.name.as_str())
                    }
                    _ => {}
                }
            });
        }

        if denied_names.contains(WILDCARD) {
            return false;
        }

        // Without prefixes of each other, only the greatest one up to a name can be its prefix.
        denied_prefixes.sort_unstable();
        denied_prefixes.dedup_by(|longer, shorter| longer.starts_with(*shorter));
        let denied_prefixes: BTreeSet<&str> = denied_prefixes.into_iter().collect();
        let has_denied_prefix = |name: &str| {
            let mut up_to =
                denied_prefixes.range::<str, _>((Bound::Unbounded, Bound::Included(name)));
            up_to
                .next_back()
                .is_some_and(|prefix| name.starts_with(*prefix))
        };

        allowed
            .iter()
            .any(|acl| match (acl.pattern_type, acl.name.as_str()) {
                (PatternType::Literal, WILDCARD) => true,
                (PatternType::Literal, name) => {
                    !denied_names.contains(name) && !has_denied_prefix(name)
                }
                (_, prefix) => !has_denied_prefix(prefix),
            })
    }

    /// The limit on denials in the audit log.
    pub(super) fn denials(&self) -> &DenialLimit {
        &self.0.denials
    }
}

/// Whether `acl` is about `operation` itself, and does not merely imply it.
fn names_operation(acl: &AclBinding, operation: Operation) -> bool {
    acl.operation == Operation::All || acl.operation == operation
}
