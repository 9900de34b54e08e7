//! Audits who may do what, also for a mirror that does not copy ACLs. Each ACL that only one side has
//! is named, but it is a wider right only if somebody gains by the difference.

use std::collections::BTreeSet;

use milena_client::{
    AclBinding, AclFilter, Client, ClientError, Configured, Permission, ResourceType, RpcError,
};
use milena_mirror_requests::acls::{
    Changes, changes, copied, has_moved, is_fence, is_owned, limits,
};
use milena_mirror_requests::{Error, Result};
use milena_mirror_rules::Selection;
use milena_mirror_rules::patterns::listed;
use milena_security::acl::{Authorizer, CLUSTER_NAME, Operation, WILDCARD, WILDCARD_PRINCIPAL};
use milena_types::{ErrorCode, NodeId};

use super::access::Access;
use super::{Audit, Kind, Scope, is_in};

const NOT_COMPARED: &str = "ACLs were not compared: that needs Describe on both clusters";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// The settings of an authorizer. Each is `None` if it is hidden, as Kafka does once it is set.
#[derive(Default)]
struct Defaults {
    /// Whether everybody may use a resource without ACLs.
    is_open: Option<bool>,
    super_users: Option<BTreeSet<String>>,
}

/// What both clusters allow. A hidden setting counts as closed at the source, and as open here.
struct Sides {
    source: Access,
    now: Access,
    /// This cluster after the `pending` changes.
    promoted: Access,
    pending: Changes,
    /// The source's grants for single transactional ids and prefixes. Those producers may move here.
    producers: Vec<AclBinding>,
}

impl Sides {
    /// Whether a grant reaches the copies without naming them. With the transactional id of a producer,
    /// one can abort its transactions. With the cluster, one can change ACLs or fetch as a replica;
    /// a single user with such a grant is an administrator, like a super user.
    fn reaches_copies(&self, acl: &AclBinding) -> bool {
        match acl.resource_type {
            ResourceType::TransactionalId => self.producers.iter().any(|grant| limits(acl, grant)),
            ResourceType::Cluster => {
                let is_powerful = matches!(
                    acl.operation,
                    Operation::All
                        | Operation::Alter
                        | Operation::AlterConfigs
                        | Operation::ClusterAction
                );
                is_powerful && acl.principal == WILDCARD_PRINCIPAL
            }
            _ => false,
        }
    }

    fn is_widened_by(&self, acl: &AclBinding) -> bool {
        self.now.exceeds_within(&self.source, acl)
            || self.promoted.exceeds_within(&self.source, acl)
    }
}

enum Rights {
    Acls(Vec<AclBinding>),
    NoAuthorizer,
    Hidden,
}

/// `groups` read the topics.
pub(super) async fn check(scope: &Scope<'_>, groups: &[String], audit: &mut Audit) -> Result<()> {
    let there = rights_of(scope.pair.source).await?;
    let here = rights_of(scope.pair.target).await?;
    if is_msk(scope) {
        audit.add(
            Kind::Note,
            "the IAM policies of the source were not seen, and its ACLs do not apply to IAM logins",
        );
    }

    match (there, here) {
        (Rights::Acls(there), Rights::Acls(here)) => {
            Box::pin(check_access(
                scope,
                groups,
                Some(there.as_slice()),
                &here,
                audit,
            ))
            .await?;
        }
        (Rights::Hidden, Rights::Acls(here)) => {
            Box::pin(check_access(scope, groups, None, &here, audit)).await?;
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
        _ => audit.add(Kind::Note, NOT_COMPARED),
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

fn is_msk(scope: &Scope<'_>) -> bool {
    let mut servers = scope.report.mirror.source.servers.iter();
    servers.any(|server| server.contains(".kafka") && server.contains(".amazonaws.com"))
}

/// For two clusters with authorizers. `there` is `None` if the source hides its ACLs.
async fn check_access(
    scope: &Scope<'_>,
    groups: &[String],
    there: Option<&[AclBinding]>,
    here: &[AclBinding],
    audit: &mut Audit,
) -> Result<()> {
    let of_target = defaults_of(scope.pair.target).await?;
    // Without its ACLs, or beside IAM policies, the settings of the source do not tell what is open.
    let of_source = match there {
        Some(_) if !is_msk(scope) => defaults_of(scope.pair.source).await?,
        _ => Defaults::default(),
    };

    let pending = match there {
        Some(there) if scope.report.mirror.options.acls => {
            changes(there, here, scope.report, &scope.topics)
        }
        _ => Changes::default(),
    };
    let mut promoted = [here, pending.new.as_slice()].concat();
    promoted.retain(|acl| !pending.revoked.contains(acl));

    let mut producers = there.unwrap_or_default().to_vec();
    producers.retain(|acl| {
        acl.resource_type == ResourceType::TransactionalId
            && acl.permission == Permission::Allow
            && acl.name != WILDCARD
    });

    let source = Authorizer::new(
        of_source.super_users.clone().unwrap_or_default(),
        of_source.is_open == Some(true),
    );
    let target = Authorizer::new([], of_target.is_open != Some(false));
    let sides = Sides {
        source: Access::new(there.unwrap_or_default(), source),
        now: Access::new(here, target.clone()),
        promoted: Access::new(&promoted, target),
        pending,
        producers,
    };

    let is_grant = |acl: &AclBinding| {
        acl.permission == Permission::Allow
            && (concerns(scope, groups, acl) || sides.reaches_copies(acl))
    };
    match there {
        Some(there) => compare(scope, groups, there, here, &sides, audit)?,
        None if here.iter().any(is_grant) => audit.add(
            Kind::WiderRight,
            "the grants here may be wider: to compare them needs Describe on the source cluster",
        ),
        None => audit.add(Kind::Note, NOT_COMPARED),
    }
    if of_target.is_open != Some(false) {
        check_unprotected(scope, groups, &sides, of_target.is_open.is_some(), audit);
    }
    if of_target.is_open == Some(true) && of_source.is_open.is_none() {
        audit.add(
            Kind::Note,
            format!("the source does not show {ALLOW_EVERYONE}, so it counts as false there"),
        );
    }

    // Nearly every cluster has administrators of its own, so they do not stop a promotion.
    let known = of_source.super_users.unwrap_or_default();
    let further = Vec::from_iter(&of_target.super_users.unwrap_or_default() - &known);
    if !further.is_empty() {
        audit.add(
            Kind::Note,
            format!("super users may do everything here: {}", listed(&further)),
        );
    }
    Ok(())
}

/// Names the resources that will have no ACL here, and so be open to more than at the source.
fn check_unprotected(
    scope: &Scope<'_>,
    groups: &[String],
    sides: &Sides,
    is_known_open: bool,
    audit: &mut Audit,
) {
    let mut topics = Vec::from_iter(scope.topics.keys().map(ToString::to_string));
    topics.retain(|topic| !scope.is_cut_over(topic));
    if topics.is_empty() {
        return;
    }

    let ids = BTreeSet::from_iter(sides.producers.iter().map(|grant| grant.name.clone()));
    for (kind, noun, mut names) in [
        (ResourceType::Topic, "", topics),
        (ResourceType::Group, "the groups ", groups.to_vec()),
        (
            ResourceType::TransactionalId,
            "the transactional ids ",
            Vec::from_iter(ids),
        ),
        (
            ResourceType::Cluster,
            "the cluster resource ",
            vec![CLUSTER_NAME.to_owned()],
        ),
    ] {
        names.retain(|name| {
            !sides.promoted.has_acl(kind, name)
                && sides.promoted.exceeds_on(&sides.source, kind, name)
        });
        if names.is_empty() {
            continue;
        }

        // The setting is off by default. If it is hidden, only a lost ACL stops a promotion. The
        // ACLs of the cluster are never copied, so they do not count as lost.
        let loses_acl = kind != ResourceType::Cluster
            && names.iter().any(|name| sides.source.has_acl(kind, name));
        let finding = if is_known_open || loses_acl {
            Kind::WiderRight
        } else {
            Kind::Note
        };
        audit.add(
            finding,
            format!(
                "with {ALLOW_EVERYONE}, everybody may use {noun}{} here",
                listed(&names)
            ),
        );
    }
}

async fn defaults_of(client: &Client) -> Result<Defaults> {
    let brokers = client.describe_cluster().await?.brokers;
    let broker = brokers.into_keys().next().unwrap_or(NodeId::NONE);
    let settings = match client.settings(Configured::Broker(broker)).await {
        // A hosted service may refuse with another code than a denial.
        Err(error) if error.code().is_some() && !error.is_retriable() => {
            return Ok(Defaults::default());
        }
        found => found?,
    };

    let value_of = |key: &str| match settings.iter().find(|setting| setting.name == key) {
        Some(setting) => setting.value.clone(),
        None => Some(String::new()),
    };
    Ok(Defaults {
        is_open: value_of(ALLOW_EVERYONE).map(|value| value.trim().eq_ignore_ascii_case("true")),
        super_users: value_of("super.users").map(|list| {
            let users = list.split(';').map(str::trim);
            users
                .filter(|user| !user.is_empty())
                .map(str::to_owned)
                .collect()
        }),
    })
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
    sides: &Sides,
    audit: &mut Audit,
) -> Result<()> {
    let report = scope.report;
    let wave = report.only(|topic| is_in(scope.wave, topic));
    let selection = Selection::of(&report.mirror.options).map_err(Error::Refused)?;
    let is_over = wave.read_only().topics.is_empty();
    let pending = &sides.pending;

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
        } else if acl.permission == Permission::Deny
            && here.iter().any(|grant| limits(acl, grant))
            && sides.is_widened_by(acl)
        {
            Kind::WiderRight
        } else {
            Kind::Note
        };
        audit.add(kind, format!("only the source has the ACL {acl}"));
    }

    for acl in &here - &there {
        let applies = concerns(scope, groups, acl) || sides.reaches_copies(acl);
        let kind = if is_over || has_moved(acl, report) {
            continue;
        } else if pending.revoked.contains(acl) {
            Kind::Pending
        } else if !applies
            && !is_owned(acl, report)
            && !matches!(
                acl.resource_type,
                ResourceType::TransactionalId | ResourceType::Cluster
            )
        {
            continue;
        } else if applies && acl.permission == Permission::Allow && sides.is_widened_by(acl) {
            Kind::WiderRight
        } else {
            Kind::Note
        };
        audit.add(kind, format!("only this cluster has the ACL {acl}"));
    }
    Ok(())
}
