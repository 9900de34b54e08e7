//! ACLs, users and quotas, and why a user may or may not do something.

use milena_access::{Need, Operation};
use milena_admin::acls::{self, CLUSTER_NAME, WILDCARD};
use milena_admin::verdict::Rules;
use milena_admin::{quotas, users};
use milena_client::{AclBinding, AclFilter, PatternType, Permission, ResourceType};
use milena_types::ErrorCode;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::call::{Call, valid_name};
use crate::error::{Error, Result};
use crate::page::Page;
use crate::permissions;

/// An ACL in a request, with the fields of [`acls::to_json`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acl {
    principal: String,
    permission: String,
    operation: String,
    resource_type: String,
    name: String,
    pattern_type: String,
    host: String,
}

impl Acl {
    /// With its texts as they are, since another tool may have stored any.
    pub fn verbatim(self) -> Result<AclBinding> {
        let unknown = |field: &str| Error::invalid(format!("No ACL can have this `{field}`."));

        // The values for filters would make a removal hit other ACLs.
        let resource_type =
            ResourceType::from_name(&self.resource_type).filter(|kind| *kind != ResourceType::Any);
        let pattern_type = PatternType::from_name(&self.pattern_type)
            .filter(|kind| matches!(kind, PatternType::Literal | PatternType::Prefixed));
        let operation =
            Operation::from_name(&self.operation).filter(|kind| *kind != Operation::Any);
        let permission =
            Permission::from_name(&self.permission).filter(|kind| *kind != Permission::Any);

        Ok(AclBinding {
            resource_type: resource_type.ok_or_else(|| unknown("resource_type"))?,
            name: self.name,
            pattern_type: pattern_type.ok_or_else(|| unknown("pattern_type"))?,
            principal: self.principal,
            host: self.host,
            operation: operation.ok_or_else(|| unknown("operation"))?,
            permission: permission.ok_or_else(|| unknown("permission"))?,
        })
    }

    /// As a user has typed it. An ACL that could never apply is refused.
    pub fn checked(self) -> Result<AclBinding> {
        let mut acl = self.verbatim()?;
        acl.principal = acls::parse_principal(acl.principal.trim()).map_err(Error::invalid)?;
        acl.host = match acl.host.trim() {
            "" => WILDCARD.to_owned(),
            host => acls::parse_host(host).map_err(Error::invalid)?,
        };
        acls::check_operation(acl.resource_type, acl.operation).map_err(Error::invalid)?;

        match acl.resource_type {
            ResourceType::Cluster => {
                acl.name = CLUSTER_NAME.to_owned();
                acl.pattern_type = PatternType::Literal;
            }
            ResourceType::Topic => {
                let is_prefix = acl.pattern_type == PatternType::Prefixed;
                acls::check_topic(&acl.name, is_prefix).map_err(Error::invalid)?;
            }
            _ => {}
        }
        valid_name(&acl.name)?;
        Ok(acl)
    }
}

/// The operations of each type of resource, for forms.
pub fn operations() -> Json {
    let kinds = ResourceType::KNOWN
        .iter()
        .filter(|kind| **kind != ResourceType::Any);
    Json::from_iter(kinds.map(|kind| {
        let names = Vec::from_iter(kind.operations().iter().map(|operation| operation.name()));
        json!([kind.name(), names])
    }))
}

pub async fn list_acls(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    call.caller
        .require(&[Need::cluster(Operation::Describe)])
        .await?;

    let mut all = match call.client().describe_acls(&AclFilter::ANY).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
            return Ok(json!({ "total": 0, "items": [], "is_disabled": true }));
        }
        all => all?,
    };
    all.retain(|acl| page.matches(&acl.principal) || page.matches(&acl.name));
    all.sort_by(|left, right| left.principal.cmp(&right.principal));
    Ok(page.json(&all, acls::to_json))
}

pub async fn verdict(call: &Call<'_>) -> Result<Json> {
    let text = |name| call.text(name).unwrap_or_default().to_owned();
    let question = Acl {
        principal: text("principal"),
        permission: Permission::Allow.to_string(),
        operation: text("operation"),
        resource_type: text("resource_type"),
        name: text("name"),
        pattern_type: PatternType::Literal.to_string(),
        host: text("host"),
    };
    let wanted = question.checked()?;

    call.caller
        .require(&[Need::cluster(Operation::Describe)])
        .await?;
    let need = Need::cluster(Operation::DescribeConfigs);
    let sees_settings = permissions::allows(&call.caller, need).await?;

    let rules = Rules::read(call.client(), sees_settings).await?;
    let verdict = rules.judge(&wanted).map_err(Error::invalid)?;
    Ok(verdict.to_json(&wanted))
}

pub async fn list_users(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    call.caller
        .require(&[Need::cluster(Operation::Describe)])
        .await?;

    let mut all = Vec::from_iter(call.client().scram_users().await?);
    all.retain(|(name, _)| page.matches(name));
    Ok(page.json(
        &all,
        |(name, user)| json!({ "name": name, "mechanisms": users::mechanisms(user) }),
    ))
}

pub async fn list_quotas(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let mut all = quotas::describe(&call.connection().await?).await?;
    all.retain(|(entity, _, _)| page.matches(&quotas::label(entity)));

    Ok(page.json(&all, |(entity, quota, limit)| {
        json!({ "name": quotas::label(entity), "entity": entity, "quota": quota, "limit": limit })
    }))
}
