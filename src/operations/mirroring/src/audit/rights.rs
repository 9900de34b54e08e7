//! Audits the ACLs, also of a mirror that does not copy them.

use std::collections::BTreeSet;

use milena_client::{
    AclBinding, AclFilter, Client, ClientError, Configured, Permission, ResourceType, RpcError,
};
use milena_mirror::Selection;
use milena_mirror::patterns::listed;
use milena_mirror_client::acls::{Changes, changes, copied, has_moved, is_fence, is_owned, limits};
use milena_mirror_client::topics::values;
use milena_mirror_client::{Error, Result};
use milena_types::{ErrorCode, NodeId};

use super::{Audit, Kind, Scope, is_in};

enum Rights {
    Acls(Vec<AclBinding>),
    NoAuthorizer,
    Hidden,
}

/// `groups` read the topics.
pub(super) async fn check(scope: &Scope<'_>, groups: &[String], audit: &mut Audit) -> Result<()> {
    let there = rights_of(scope.pair.source).await?;
    let here = rights_of(scope.pair.target).await?;
    match (there, here) {
        (Rights::Acls(there), Rights::Acls(here)) => {
            compare(scope, groups, &there, &here, audit)?;
            check_unprotected(scope, &there, &here, audit).await?;
        }
        (Rights::Hidden, Rights::Acls(here))
            if here
                .iter()
                .any(|acl| acl.permission == Permission::Allow && concerns(scope, groups, acl)) =>
        {
            audit.add(
                Kind::WiderRight,
                "the grants here may be wider: to compare them needs Describe on the \
                 source cluster",
            );
        }
        (Rights::NoAuthorizer, Rights::NoAuthorizer) => {}
        (Rights::NoAuthorizer, _) => audit.add(
            Kind::Note,
            "only this cluster has an authorizer, so clients need ACLs here",
        ),
        (_, Rights::NoAuthorizer) => audit.add(
            Kind::WiderRight,
            "only the source has an authorizer, so everybody may do all here",
        ),
        _ => audit.add(
            Kind::Note,
            "ACLs were not compared: that needs Describe on both clusters",
        ),
    }
    Ok(())
}

fn concerns(scope: &Scope<'_>, groups: &[String], acl: &AclBinding) -> bool {
    match acl.resource_type {
        ResourceType::Topic => scope
            .topics
            .keys()
            .any(|topic| acl.applies_to(topic.as_str())),
        ResourceType::Group => groups.iter().any(|id| acl.applies_to(id)),
        _ => false,
    }
}

/// Where a topic without ACLs is open to all, even a missing grant is a wider right.
async fn check_unprotected(
    scope: &Scope<'_>,
    there: &[AclBinding],
    here: &[AclBinding],
    audit: &mut Audit,
) -> Result<()> {
    const KEY: &str = "allow.everyone.if.no.acl.found";

    let has_acl = |acls: &[AclBinding], topic: &str| {
        acls.iter().any(|acl| {
            acl.resource_type == ResourceType::Topic && acl.applies_to(topic) && !is_fence(acl)
        })
    };
    let mut bare = Vec::from_iter(scope.topics.keys().map(ToString::to_string));
    bare.retain(|topic| {
        !scope.is_cut_over(topic) && has_acl(there, topic) && !has_acl(here, topic)
    });
    if bare.is_empty() || scope.report.mirror.options.acls {
        return Ok(());
    }

    let target = scope.pair.target;
    let broker = target
        .describe_cluster()
        .await?
        .brokers
        .into_keys()
        .next()
        .unwrap_or(NodeId::NONE);
    let settings = match target.settings(Configured::Broker(broker)).await {
        Err(error) if error.is_denied() => None,
        found => Some(values(found?)),
    };
    if settings.is_none_or(|settings| settings.get(KEY).is_some_and(|value| value == "true")) {
        audit.add(
            Kind::WiderRight,
            format!("with {KEY}, everybody may use {} here", listed(&bare)),
        );
    }
    Ok(())
}

async fn rights_of(client: &Client) -> Result<Rights> {
    match client.describe_acls(&AclFilter::ANY).await {
        Ok(acls) => Ok(Rights::Acls(acls)),
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(Rights::NoAuthorizer),
        // A hosted service may have no such API.
        Err(error)
            if error.is_denied()
                || matches!(error, ClientError::Rpc(RpcError::Unsupported { .. })) =>
        {
            Ok(Rights::Hidden)
        }
        Err(error) => Err(error.into()),
    }
}

fn compare(
    scope: &Scope<'_>,
    groups: &[String],
    all_there: &[AclBinding],
    all_here: &[AclBinding],
    audit: &mut Audit,
) -> Result<()> {
    let report = scope.report;
    let wave = report.only(|topic| is_in(scope.wave, topic));
    let selection = Selection::of(&report.mirror.options).map_err(Error::Refused)?;
    let is_over = wave.read_only().topics.is_empty();
    let pending = if report.mirror.options.acls {
        changes(all_there, all_here, report, &scope.topics)
    } else {
        Changes::default()
    };

    let wanted = copied(all_there, &wave, &scope.topics);
    let there = BTreeSet::from_iter(all_there);
    let here = BTreeSet::from_iter(all_here);
    audit.covered.acls = wanted.len();

    for acl in &there - &here {
        let kind = if !wanted.contains(acl) {
            // It is a fence, or about the cluster, or about topics that do not exist yet.
            let is_for_later = scope.wave.is_none() && selection.has_topic(&acl.name) == Ok(true);
            if acl.resource_type == ResourceType::Topic && !is_fence(acl) && !is_for_later {
                continue;
            }
            Kind::Note
        } else if is_over || has_moved(acl, report) {
            Kind::Note
        } else if pending.new.contains(acl) {
            Kind::Pending
        } else if acl.permission == Permission::Deny && here.iter().any(|grant| limits(acl, grant))
        {
            Kind::WiderRight
        } else {
            Kind::Note
        };
        audit.add(kind, format!("only the source has the ACL {acl}"));
    }

    for acl in &here - &there {
        let applies = concerns(scope, groups, acl);
        let kind = if is_over || has_moved(acl, report) {
            continue;
        } else if pending.revoked.contains(acl) {
            Kind::Pending
        } else if !applies
            && !is_owned(acl, report)
            && acl.resource_type != ResourceType::TransactionalId
        {
            continue;
        } else if applies && acl.permission == Permission::Allow {
            Kind::WiderRight
        } else {
            Kind::Note
        };
        audit.add(kind, format!("only this cluster has the ACL {acl}"));
    }
    Ok(())
}
