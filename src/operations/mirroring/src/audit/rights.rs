//! Audits the ACLs, also of a mirror that does not copy them.

use std::collections::BTreeSet;

use milena_client::{
    AclBinding, AclFilter, Client, ClientError, Permission, ResourceType, RpcError,
};
use milena_mirror::Selection;
use milena_mirror_client::acls::{copied, has_moved, is_fence, is_owned, limits};
use milena_mirror_client::{Error, Result};
use milena_types::ErrorCode;

use super::{Audit, Kind, Scope, is_in};

enum Rights {
    Acls(Vec<AclBinding>),
    NoAuthorizer,
    Hidden,
}

pub(super) async fn check(scope: &Scope<'_>, audit: &mut Audit) -> Result<()> {
    let there = rights_of(scope.pair.source).await?;
    let here = rights_of(scope.pair.target).await?;
    match (there, here) {
        (Rights::Acls(there), Rights::Acls(here)) => compare(scope, &there, &here, audit)?,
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
    all_there: &[AclBinding],
    all_here: &[AclBinding],
    audit: &mut Audit,
) -> Result<()> {
    let report = scope.report;
    let wave = report.only(|topic| is_in(scope.wave, topic));
    let selection = Selection::of(&report.mirror.options).map_err(Error::Refused)?;
    let is_over = wave.read_only().topics.is_empty();
    let follows = report.mirror.options.acls;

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
        } else if follows {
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
        let applies = acl.resource_type == ResourceType::Topic
            && wave.topics.keys().any(|topic| acl.applies_to(topic));
        let kind = if is_over || has_moved(acl, report) {
            continue;
        } else if follows && is_owned(acl, report) {
            Kind::Pending
        } else if !applies {
            continue;
        } else if acl.permission == Permission::Allow {
            Kind::WiderRight
        } else {
            Kind::Note
        };
        audit.add(kind, format!("only this cluster has the ACL {acl}"));
    }
    Ok(())
}
