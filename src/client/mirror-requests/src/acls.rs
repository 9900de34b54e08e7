//! Gives the target the ACLs of the source. A mirror deletes only ACLs that it has created.

use std::collections::BTreeSet;

use milena_client::{AclBinding, AclFilter, Client, Operation, Permission, ResourceType};
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::{MirrorReport, Phase};
use milena_runtime::BoxFuture;

use crate::control;
use crate::error::Result;
use crate::topics::Topics;

const ACLS_PER_REQUEST: usize = 500;

/// Creates and deletes ACLs, if the mirror asks for that.
pub fn follow<'a>(
    source: &'a Client,
    target: &'a Client,
    mirror: &'a str,
    report: &'a MirrorReport,
    topics: &'a Topics,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        if !report.mirror.options.acls {
            return Ok(());
        }

        // A grant for a topic of the source must not open another topic of the same name here.
        let taken = target.list_topics().await?.topics;
        let mut coming = topics.clone();
        coming.retain(|name, _| !taken.contains_key(name));

        let there = source.describe_acls(&AclFilter::ANY).await?;
        let here = target.describe_acls(&AclFilter::ANY).await?;
        let Changes { new, revoked } = changes(&there, &here, report, &coming);

        for acls in new.chunks(ACLS_PER_REQUEST) {
            let keys = Vec::from_iter(acls.iter().map(key));
            control::send(target, mirror, Command::OwnAcls(keys)).await?;
            target.create_acls(acls).await?;
        }
        for acls in revoked.chunks(ACLS_PER_REQUEST) {
            let keys = Vec::from_iter(acls.iter().map(key));
            let filters = Vec::from_iter(acls.iter().map(only));
            target.delete_acls(&filters).await?;
            control::send(target, mirror, Command::DisownAcls(keys)).await?;
        }
        Ok(())
    })
}

/// What a mirror does to the ACLs of its cluster, in order.
#[derive(Debug, Default)]
pub struct Changes {
    /// Those that it creates.
    pub new: Vec<AclBinding>,
    /// Those that it deletes afterwards.
    pub revoked: Vec<AclBinding>,
}

/// Decides from all ACLs of both sides. `topics` will become copies.
pub fn changes(
    there: &[AclBinding],
    here: &[AclBinding],
    report: &MirrorReport,
    topics: &Topics,
) -> Changes {
    let there = copied(there, report, topics);
    let here = BTreeSet::from_iter(here.iter().cloned());

    // After a wave, operators tidy up or fence the source, which must not lock out the applications
    // that run here. An ACL of a group or a transactional id does not tell which wave it belongs to.
    let has_waves = !report.retired.is_empty()
        || report
            .topics
            .values()
            .any(|copy| copy.origin.wave == Some(Phase::CutOver));
    let may_be_in_use = |acl: &AclBinding| match acl.resource_type {
        ResourceType::Topic => has_moved(acl, report),
        _ => has_waves,
    };

    let mut new = Vec::from_iter(&there - &here);
    new.retain(|acl| !has_moved(acl, report));
    let grants = new.clone();
    new.retain(|acl| {
        !is_denial(acl) || !may_be_in_use(acl) || grants.iter().any(|grant| limits(acl, grant))
    });

    let gone = here.difference(&there).filter(|acl| is_owned(acl, report));
    let (kept, mut revoked): (Vec<_>, Vec<_>) = gone.cloned().partition(may_be_in_use);
    revoked.retain(|acl| !is_denial(acl) || !kept.iter().any(|grant| limits(acl, grant)));

    // Denials come first and go last, so that no step allows more than either side does.
    new.sort_by_key(|acl| !is_denial(acl));
    revoked.sort_by_key(is_denial);
    Changes { new, revoked }
}

fn is_denial(acl: &AclBinding) -> bool {
    acl.permission == Permission::Deny
}

/// Those ACLs of the source that belong to the copies, and to the `topics` that will become copies.
pub fn copied(all: &[AclBinding], report: &MirrorReport, topics: &Topics) -> BTreeSet<AclBinding> {
    let mut copied = BTreeSet::new();
    for acl in all {
        // A copy stays when its source is deleted, and must keep its denials.
        let copies = report.topics.keys().map(String::as_str);
        let mut names = topics.keys().map(|name| name.as_str()).chain(copies);
        let applies = match acl.resource_type {
            ResourceType::Topic => names.any(|name| acl.applies_to(name)),
            ResourceType::Group | ResourceType::TransactionalId => true,
            _ => false,
        };
        if applies {
            copied.insert(acl.clone());
        }
    }

    // A grant for many names comes with its exceptions, also if no such topic exists yet.
    for denial in all.iter().filter(|acl| acl.permission == Permission::Deny) {
        if copied.iter().any(|grant| limits(denial, grant)) {
            copied.insert(denial.clone());
        }
    }

    copied.retain(|acl| !is_fence(acl));
    copied
}

/// Whether `denial` covers a name that `grant` covers.
pub fn limits(denial: &AclBinding, grant: &AclBinding) -> bool {
    grant.permission == Permission::Allow
        && grant.resource_type == denial.resource_type
        && (grant.applies_to(&denial.name) || denial.applies_to(&grant.name))
}

/// Whether this is how an operator stops the writers of a source before a promotion.
pub fn is_fence(acl: &AclBinding) -> bool {
    acl.permission == Permission::Deny
        && acl.operation == Operation::Write
        && acl.principal == "User:*"
        && acl.host == "*"
}

/// Whether `acl` applies to topics of the mirror, and all of them are cut over.
pub fn has_moved(acl: &AclBinding, report: &MirrorReport) -> bool {
    let all = report.topics.keys().chain(&report.retired);
    let mut topics = all.filter(|topic| acl.applies_to(topic)).peekable();
    acl.resource_type == ResourceType::Topic
        && topics.peek().is_some()
        && topics
            .all(|topic| report.retired.contains(topic) || report.phase_of(topic) == Phase::CutOver)
}

/// Whether the mirror has created `acl`.
pub fn is_owned(acl: &AclBinding, report: &MirrorReport) -> bool {
    report.acls.contains(&key(acl))
}

/// The text under which the metadata log stores that the mirror owns `acl`.
pub fn key(acl: &AclBinding) -> String {
    let codes = [
        acl.resource_type.code(),
        acl.pattern_type.code(),
        acl.operation.code(),
        acl.permission.code(),
    ];
    milena_mirror_rules::protocol::encode(&(codes, &acl.name, &acl.principal, &acl.host))
}

fn only(acl: &AclBinding) -> AclFilter {
    AclFilter {
        resource_type: acl.resource_type,
        name: Some(acl.name.clone()),
        pattern_type: acl.pattern_type,
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: acl.operation,
        permission: acl.permission,
    }
}
