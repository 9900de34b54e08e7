//! Whether records may be copied into dead letters.
//!
//! A user who may alter a share group chooses where its letters go, and could have records copied
//! from a topic that the user may not read into one that the user may read. The controller cannot
//! refuse that setting, because members can subscribe to any topic later. Nor does the metadata say
//! who has set it. So a broker asks before each write whether the ACLs allow any such user.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use super::{Acls, Authorizer, Operation, ResourceType, WILDCARD_PRINCIPAL};
use crate::Principal;

/// Stands for the hosts that no ACL names.
const OTHER_HOST: IpAddr = IpAddr::V4(Ipv4Addr::BROADCAST);

/// The way of the records that a share group gives up.
#[derive(Clone, Copy, Debug)]
pub struct DeadLetterRoute<'a> {
    /// The group id.
    pub group: &'a str,
    /// The topic of the records.
    pub source: &'a str,
    /// The dead-letter topic.
    pub target: &'a str,
}

impl DeadLetterRoute<'_> {
    /// A user who may alter the group's settings and read the target, but may not read the source.
    /// `User:*` stands for the users that no ACL names.
    pub fn leaks_to(&self, authorizer: &Authorizer, acls: &Acls) -> Option<Principal> {
        let hosts = self.hosts_by_principal(acls);

        for (name, own_hosts) in &hosts {
            let Ok(principal) = name.parse::<Principal>() else {
                continue;
            };

            // A user can take each step from another host.
            let may = |operation, resource_type, resource: &str| {
                own_hosts.union(&hosts[WILDCARD_PRINCIPAL]).any(|host| {
                    authorizer.allows(
                        acls,
                        (&principal, *host),
                        operation,
                        resource_type,
                        resource,
                    )
                })
            };
            if may(Operation::AlterConfigs, ResourceType::Group, self.group)
                && may(Operation::Read, ResourceType::Topic, self.target)
                && !may(Operation::Read, ResourceType::Topic, self.source)
            {
                return Some(principal);
            }
        }
        None
    }

    /// The principals and hosts in the ACLs of the three resources, and always `User:*`. The address
    /// that names a range stands for the range.
    fn hosts_by_principal<'a>(&self, acls: &'a Acls) -> BTreeMap<&'a str, BTreeSet<IpAddr>> {
        let resources = [
            (ResourceType::Group, self.group),
            (ResourceType::Topic, self.source),
            (ResourceType::Topic, self.target),
        ];

        let mut hosts = BTreeMap::from([(WILDCARD_PRINCIPAL, BTreeSet::from([OTHER_HOST]))]);
        for (resource_type, name) in resources {
            acls.each_about(resource_type, name, |acl| {
                let address = acl.host.split('/').next().unwrap_or_default();
                let known = hosts.entry(acl.principal.as_str()).or_default();
                known.extend(address.parse::<IpAddr>().ok());
            });
        }
        hosts
    }
}
