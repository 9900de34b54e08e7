//! Decides whether somebody may do more on one cluster than on another. Pure.
//!
//! The brokers' own authorizer gives each verdict. It cannot be asked about every user, address and
//! name, but it treats alike all those that no ACL tells apart. So one of each such class is tried.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use milena_mirror_requests::acls::is_fence;
use milena_security::Principal;
use milena_security::acl::{
    AclBinding, Acls, Authorizer, PatternType, Permission, ResourceType, WILDCARD,
};
use milena_types::Uuid;

/// What one cluster allows.
pub(super) struct Access {
    acls: Acls,
    authorizer: Authorizer,
}

impl Access {
    /// Fences are left out: they stop writers for a cut-over, and do not say who should write.
    pub fn new(bindings: &[AclBinding], authorizer: Authorizer) -> Access {
        let mut acls = Acls::new();
        for (number, acl) in (1_u128..).zip(bindings) {
            if !is_fence(acl) {
                acls.insert(Uuid(number.to_be_bytes()), acl.clone());
            }
        }
        Access { acls, authorizer }
    }

    /// Whether some ACL applies to the resource.
    pub fn has_acl(&self, kind: ResourceType, name: &str) -> bool {
        self.of_kind(kind).any(|acl| acl.applies_to(name))
    }

    /// Whether somebody may do something to the resource that `source` forbids.
    pub fn exceeds_on(&self, source: &Access, kind: ResourceType, name: &str) -> bool {
        let everything = Access::new(&[], Authorizer::new([], true));
        self.exceeds(source, &everything, kind, name)
    }

    /// Whether somebody may do something that `acl` is about, and that `source` forbids.
    pub fn exceeds_within(&self, source: &Access, acl: &AclBinding) -> bool {
        let kind = acl.resource_type;
        let grant = AclBinding {
            permission: Permission::Allow,
            ..acl.clone()
        };
        let within = Access::new(&[grant], Authorizer::new([], false));

        let mut names = BTreeSet::from([sample_name(acl)]);
        for other in self.of_kind(kind).chain(source.of_kind(kind)) {
            if acl.applies_to(&other.name) {
                names.insert(sample_name(other));
            }
        }
        names
            .iter()
            .any(|name| self.exceeds(source, &within, kind, name))
    }

    /// Looks only at the requests that `within` allows.
    fn exceeds(&self, source: &Access, within: &Access, kind: ResourceType, name: &str) -> bool {
        // Only the ACLs for all users apply to the user `*`, so it stands for everybody else.
        let mut principals = BTreeSet::from([Principal::user(WILDCARD)]);
        let mut addresses = BTreeSet::from([
            IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED),
        ]);
        for acl in self.of_kind(kind).chain(source.of_kind(kind)) {
            if acl.applies_to(name) {
                principals.extend(acl.principal.parse::<Principal>().ok());
                addresses.extend(borders(&acl.host).into_iter().flatten());
            }
        }

        for principal in &principals {
            for &address in &addresses {
                for &operation in kind.operations() {
                    let allows = |side: &Access| {
                        side.authorizer.allows(
                            &side.acls,
                            (principal, address),
                            operation,
                            kind,
                            name,
                        )
                    };
                    if allows(within) && allows(self) && !allows(source) {
                        return true;
                    }
                }
            }
        }
        false
    }

    fn of_kind(&self, kind: ResourceType) -> impl Iterator<Item = &AclBinding> {
        let all = self.acls.iter().map(|(_, acl)| acl);
        all.filter(move |acl| acl.resource_type == kind)
    }
}

/// A name that `acl` applies to, and no ACL with a narrower pattern.
fn sample_name(acl: &AclBinding) -> String {
    match acl.pattern_type {
        PatternType::Prefixed => format!("{}\0", acl.name),
        _ => acl.name.clone(),
    }
}

/// The first address of an ACL's host or range, and the first address after it.
fn borders(host: &str) -> Option<[IpAddr; 2]> {
    let (address, bits) = host.split_once('/').unwrap_or((host, "128"));
    let bits: u32 = bits.parse().ok()?;
    Some(match address.parse::<IpAddr>().ok()? {
        IpAddr::V4(address) => {
            let free = u32::MAX.checked_shr(bits).unwrap_or(0);
            let last = address.to_bits() | free;
            [last - free, last.wrapping_add(1)].map(|bits| IpAddr::V4(Ipv4Addr::from_bits(bits)))
        }
        IpAddr::V6(address) => {
            let free = u128::MAX.checked_shr(bits).unwrap_or(0);
            let last = address.to_bits() | free;
            [last - free, last.wrapping_add(1)].map(|bits| IpAddr::V6(Ipv6Addr::from_bits(bits)))
        }
    })
}

#[cfg(test)]
mod tests {
    use milena_security::acl::Operation;

    use super::*;

    /// ACLs for reading, such as `+ ann orders *`: allowed or denied, the user, a prefix and a host.
    fn parse(text: &str) -> Vec<AclBinding> {
        let mut acls = Vec::new();
        for line in text.split_terminator(',') {
            let words = Vec::from_iter(line.split_whitespace());
            acls.push(AclBinding {
                resource_type: ResourceType::Topic,
                name: words[2].to_owned(),
                pattern_type: PatternType::Prefixed,
                principal: format!("User:{}", words[1]),
                host: words[3].to_owned(),
                operation: Operation::Read,
                permission: if words[0] == "+" {
                    Permission::Allow
                } else {
                    Permission::Deny
                },
            });
        }
        acls
    }

    fn access(text: &str, is_open: bool) -> Access {
        Access::new(&parse(text), Authorizer::new([], is_open))
    }

    #[test]
    fn a_grant_is_wider_only_if_somebody_gains_by_it() {
        for (here, there, is_wider) in [
            ("+ ann t *", "", true),
            ("+ ann top *", "+ * t *", false),
            ("+ * t *", "+ ann t *", true),
            ("+ ann t *", "+ * t *, - ann top *", true),
            ("+ ann t *, + bob t *", "+ ann t *", false),
            ("+ ann t 10.0.0.7", "+ ann t 10.0.0.0/8", false),
            ("+ ann t 10.0.0.0/8", "+ ann t 10.0.0.0/9", true),
        ] {
            let found = access(here, false).exceeds_within(&access(there, false), &parse(here)[0]);
            assert_eq!(found, is_wider, "{here} beside {there}");
        }
    }

    #[test]
    fn an_open_topic_is_wider_unless_it_was_open_before() {
        let exceeds =
            |source: Access| access("", true).exceeds_on(&source, ResourceType::Topic, "t");
        assert!(exceeds(access("", false)));
        assert!(exceeds(access("+ ann t *", true)));
        assert!(!exceeds(access("", true)));
    }
}
