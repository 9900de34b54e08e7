//! Changes ACLs, users and quotas.

use std::collections::BTreeSet;

use milena_access::{Need, Operation};
use milena_admin::acls::WILDCARD;
use milena_admin::quotas::{self, Entity};
use milena_admin::users;
use milena_client::{AclBinding, AclFilter, PatternType, Permission, ScramMechanism, ScramUser};
use milena_http::StatusCode;
use serde::Deserialize;

use super::report::Report;
use crate::api::access::Acl;
use crate::call::{Call, valid_name};
use crate::error::{Error, Result};

/// More than any resource has operations.
const ACLS_MAX: usize = 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewAcls {
    acls: Vec<Acl>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetUser {
    name: String,
    password: String,
    /// Whether the user must exist already, or must not.
    #[serde(default)]
    replaces: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteUser {
    name: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetQuota {
    entity: Entity,
    quota: String,
    /// `None` removes the quota.
    limit: Option<f64>,
}

pub async fn add_acls(call: &Call<'_>, body: NewAcls, applies: bool) -> Result<Report> {
    require_administrator(call, Operation::Alter).await?;
    if !(1..=ACLS_MAX).contains(&body.acls.len()) {
        return Err(Error::invalid(format!(
            "Choose from 1 to {ACLS_MAX} operations."
        )));
    }

    let mut wanted = BTreeSet::new();
    for acl in body.acls {
        wanted.insert(acl.checked()?);
    }
    let existing = call.client().describe_acls(&AclFilter::ANY).await?;
    let new = Vec::from_iter(wanted.into_iter().filter(|acl| !existing.contains(acl)));
    let Some(first) = new.first() else {
        return Err(Error::invalid("These ACLs exist already."));
    };

    let mut report = Report::new(format!("Add ACLs for {}.", first.principal));
    for acl in &new {
        report.row("ACL", None, Some(acl.to_string()));
    }
    if new.iter().any(|acl| acl.permission == Permission::Deny) {
        report.warn("A denial wins over every ACL that allows, also for you and this console.");
    }
    if new.iter().any(has_odd_name) {
        report.warn("Spaces count as part of a name, and so does a * unless it is the whole name.");
    }
    if new.iter().any(|acl| is_alone(acl, &existing)) {
        report.warn(
            "This is the first ACL of the resource. If allow.everyone.if.no.acl.found is on, \
             other users lose their access.",
        );
    }

    if applies {
        call.client().create_acls(&new).await?;
        // The brokers' audit log names the console, and not its user.
        for acl in &new {
            call.caller.audit(format_args!("added {acl}"));
        }
    }
    Ok(report)
}

pub async fn remove_acl(call: &Call<'_>, body: Acl, applies: bool) -> Result<Report> {
    require_administrator(call, Operation::Alter).await?;
    let acl = body.verbatim()?;
    let existing = call.client().describe_acls(&AclFilter::ANY).await?;
    if !existing.contains(&acl) {
        return Err(Error::not_found("There is no such ACL."));
    }

    let mut report = Report::new(format!("Remove the ACL: {acl}."));
    if is_alone(&acl, &existing) {
        report.warn(
            "This is the last ACL of the resource. If allow.everyone.if.no.acl.found is on, all \
             users get access.",
        );
    }

    if applies {
        let filter = AclFilter {
            resource_type: acl.resource_type,
            name: Some(acl.name),
            pattern_type: acl.pattern_type,
            principal: Some(acl.principal),
            host: Some(acl.host),
            operation: acl.operation,
            permission: acl.permission,
        };
        call.client().delete_acls(&[filter]).await?;
    }
    Ok(report)
}

/// A group can have such a name, but more often it is a mistake, and the ACL never applies.
fn has_odd_name(acl: &AclBinding) -> bool {
    let is_wildcard = acl.name == WILDCARD && acl.pattern_type == PatternType::Literal;
    acl.name.trim() != acl.name || (acl.name.contains(WILDCARD) && !is_wildcard)
}

/// Whether no other of `all` applies to the resource of `acl`.
fn is_alone(acl: &AclBinding, all: &[AclBinding]) -> bool {
    !all.iter().any(|other| {
        other != acl && other.resource_type == acl.resource_type && other.applies_to(&acl.name)
    })
}

pub async fn set_user(call: &Call<'_>, body: SetUser, applies: bool) -> Result<Report> {
    require_administrator(call, Operation::Alter).await?;
    let name = valid_name(&body.name)?;
    users::check_name(name).map_err(Error::invalid)?;
    if body.password.is_empty() {
        return Err(Error::invalid("The password is empty."));
    }

    let old = call.client().scram_users().await?.remove(name);
    let mut report = match (&old, body.replaces) {
        (None, false) => Report::new(format!("Create the user {name}.")),
        (Some(_), true) => Report::new(format!("Replace the password of the user {name}.")),
        (None, true) => return Err(no_user(name)),
        (Some(_), false) => {
            return Err(Error::new(
                StatusCode::CONFLICT,
                format!("The user {name} exists already."),
            ));
        }
    };

    // A new password keeps the mechanisms and the strength of the old one.
    let usual = ScramMechanism::ALL.map(|mechanism| (mechanism, ScramMechanism::MIN_ITERATIONS));
    let new = old.clone().unwrap_or(ScramUser::from(usual));
    report.row(
        "mechanisms",
        old.as_ref().map(users::mechanisms),
        Some(users::mechanisms(&new)),
    );
    if name.trim() != name {
        report.warn("The name begins or ends with a space.");
    }
    if old.is_some() {
        report.warn("Clients with the old password cannot log in again. This console may be one.");
    }

    if applies {
        users::set_password(call.client(), name, &body.password, old.as_ref(), &new).await?;
    }
    Ok(report)
}

pub async fn delete_user(call: &Call<'_>, body: DeleteUser, applies: bool) -> Result<Report> {
    require_administrator(call, Operation::Alter).await?;
    let name = valid_name(&body.name)?;
    let user = call.client().scram_users().await?.remove(name);
    let user = user.ok_or_else(|| no_user(name))?;

    let mut report = Report::new(format!("Delete the user {name}."));
    report.row("mechanisms", Some(users::mechanisms(&user)), None);
    report.warn("Its clients cannot log in again. This console may be one.");
    report.warn("Its ACLs, quotas and open connections stay.");

    if applies {
        users::delete(call.client(), name, &user).await?;
    }
    Ok(report)
}

fn no_user(name: &str) -> Error {
    Error::not_found(format!("There is no SCRAM user {name}."))
}

pub async fn set_quota(call: &Call<'_>, body: SetQuota, applies: bool) -> Result<Report> {
    require_administrator(call, Operation::AlterConfigs).await?;
    let SetQuota {
        entity,
        quota,
        limit,
    } = body;
    if let Some(Some(name)) = entity.get("user")
        && limit.is_some()
    {
        users::check_name(name).map_err(Error::invalid)?;
    }

    let connection = call.connection().await?;
    let all = quotas::describe(&connection).await?;
    let found = all
        .iter()
        .find(|(owner, name, _)| *owner == entity && *name == quota);
    let before = found.map(|(_, _, limit)| *limit);
    if before == limit {
        return Err(Error::invalid("Nothing would change."));
    }

    let verb = if limit.is_some() { "Set" } else { "Remove" };
    let mut report = Report::new(format!("{verb} the {quota} of {}.", quotas::label(&entity)));
    let text = |limit: f64| limit.to_string();
    report.row(&quota, before.map(text), limit.map(text));

    quotas::alter(&connection, &entity, &[(quota, limit)], !applies).await?;
    Ok(report)
}

async fn require_administrator(call: &Call<'_>, operation: Operation) -> Result<()> {
    call.require_own_rights()?;
    Ok(call.caller.require(&[Need::cluster(operation)]).await?)
}
