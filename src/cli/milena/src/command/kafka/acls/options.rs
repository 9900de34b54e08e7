//! The flags of `kafka-acls`, and the ACLs that they stand for. Pure.

use std::collections::BTreeSet;

use clap::{ArgGroup, Args};
use milena_admin::acls::{CLUSTER_NAME, WILDCARD, check_operation};
use milena_client::{AclBinding, Operation, PatternType, Permission, ResourceType};

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::session::Nodes;

const NOT_WITH_ROLES: [&str; 4] = ["list", "operation", "deny_principal", "deny_host"];

/// Adds, removes and lists ACLs.
#[derive(Args)]
#[command(group(ArgGroup::new("action").required(true)))]
pub struct Acls {
    #[command(flatten)]
    pub nodes: Nodes,
    /// Add ACLs
    #[arg(long, group = "action")]
    pub add: bool,
    /// Remove ACLs; without a principal, all of the resource
    #[arg(long, group = "action")]
    pub remove: bool,
    /// List ACLs
    #[arg(long, group = "action")]
    pub list: bool,
    /// A topic, or *
    #[arg(long)]
    topic: Vec<String>,
    /// A group, or *
    #[arg(long)]
    group: Vec<String>,
    /// The cluster
    #[arg(long)]
    cluster: bool,
    /// A transactional id, or *
    #[arg(long)]
    transactional_id: Vec<String>,
    /// A delegation token, or *
    #[arg(long)]
    delegation_token: Vec<String>,
    /// A user, as the owner of delegation tokens
    #[arg(long)]
    user_principal: Vec<String>,
    /// literal or prefixed; to list and remove, also any or match
    #[arg(long, value_name = "TYPE", default_value = "literal", value_parser = parse_pattern_type)]
    resource_pattern_type: PatternType,
    /// An operation, such as Read [default: All]
    #[arg(long, value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// Who is allowed, such as User:ann
    #[arg(long, value_parser = parse_principal, conflicts_with = "list")]
    allow_principal: Vec<String>,
    /// Who is denied
    #[arg(long, value_parser = parse_principal, conflicts_with = "list")]
    deny_principal: Vec<String>,
    /// From which address it is allowed [default: *]
    #[arg(long, requires = "allow_principal", conflicts_with = "list")]
    allow_host: Vec<String>,
    /// From which address it is denied [default: *]
    #[arg(long, requires = "deny_principal", conflicts_with = "list")]
    deny_host: Vec<String>,
    /// List only the ACLs of this principal
    #[arg(long, value_parser = parse_principal, conflicts_with_all = ["add", "remove"])]
    pub principal: Vec<String>,
    /// The operations that a producer needs
    #[arg(long, requires = "topic", conflicts_with_all = NOT_WITH_ROLES)]
    producer: bool,
    /// The operations that a consumer needs
    #[arg(long, requires_all = ["topic", "group"], conflicts_with_all = NOT_WITH_ROLES)]
    consumer: bool,
    /// With --producer, also IdempotentWrite on the cluster
    #[arg(long, requires = "producer", conflicts_with_all = NOT_WITH_ROLES)]
    idempotent: bool,
    /// Remove without asking
    #[arg(long)]
    pub force: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Resource {
    pub kind: ResourceType,
    pub name: String,
    pub pattern_type: PatternType,
}

impl Acls {
    pub fn resources(&self) -> BTreeSet<Resource> {
        let mut resources = BTreeSet::new();
        for (kind, names) in [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ] {
            resources.extend(names.iter().map(|name| Resource {
                kind,
                name: name.trim().to_owned(),
                pattern_type: self.resource_pattern_type,
            }));
        }

        // With another pattern type, Kafka grants nothing for --cluster. The same line must not
        // grant more here.
        let is_literal = self.resource_pattern_type == PatternType::Literal;
        if (self.cluster && is_literal) || self.idempotent {
            resources.insert(Resource {
                kind: ResourceType::Cluster,
                name: CLUSTER_NAME.to_owned(),
                pattern_type: PatternType::Literal,
            });
        }
        resources
    }

    /// The ACLs to add or remove. A resource has none if no principal is named.
    pub fn changes(&self) -> Outcome<Vec<(Resource, BTreeSet<AclBinding>)>> {
        if self.consumer && !self.producer && (self.cluster || !self.transactional_id.is_empty()) {
            return Err("--consumer takes neither --cluster nor --transactional-id".into());
        }
        if self.add && self.allow_principal.is_empty() && self.deny_principal.is_empty() {
            return Err("--add needs --allow-principal or --deny-principal".into());
        }
        if self.add
            && matches!(
                self.resource_pattern_type,
                PatternType::Any | PatternType::Match
            )
        {
            return Err("--add needs the --resource-pattern-type literal or prefixed".into());
        }

        let mut changes = Vec::new();
        for resource in self.resources() {
            let operations = self.operations_on(resource.kind);
            if operations.is_empty() {
                continue;
            }

            let mut acls = BTreeSet::new();
            for operation in operations {
                check_operation(resource.kind, operation)?;
                acls.extend(self.acls_for(&resource, operation));
            }
            changes.push((resource, acls));
        }

        if changes.is_empty() {
            return Err("name a resource, such as --topic, --group or --cluster".into());
        }
        Ok(changes)
    }

    fn operations_on(&self, kind: ResourceType) -> Vec<Operation> {
        use Operation::{All, Create, Describe, IdempotentWrite, Read, Write};

        match (kind, self.producer, self.consumer) {
            (_, false, false) if self.operation.is_empty() => vec![All],
            (_, false, false) => self.operation.clone(),
            (ResourceType::Topic, true, true) => vec![Read, Write, Describe, Create],
            (ResourceType::Topic, true, false) => vec![Write, Describe, Create],
            (ResourceType::Topic, false, true) => vec![Read, Describe],
            (ResourceType::Group, _, true) => vec![Read],
            (ResourceType::TransactionalId, true, _) => vec![Write, Describe],
            (ResourceType::Cluster, true, _) if self.idempotent => vec![IdempotentWrite],
            _ => Vec::new(),
        }
    }

    fn acls_for(&self, resource: &Resource, operation: Operation) -> Vec<AclBinding> {
        let everywhere = vec![WILDCARD.to_owned()];

        let mut acls = Vec::new();
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            let hosts = if hosts.is_empty() { &everywhere } else { hosts };
            for principal in principals {
                acls.extend(hosts.iter().map(|host| AclBinding {
                    resource_type: resource.kind,
                    name: resource.name.clone(),
                    pattern_type: resource.pattern_type,
                    principal: principal.clone(),
                    host: host.trim().to_owned(),
                    operation,
                    permission,
                }));
            }
        }
        acls
    }
}

fn parse_pattern_type(text: &str) -> Result<PatternType, &'static str> {
    PatternType::from_name(text).ok_or("expected literal, prefixed, any or match")
}

fn parse_operation(text: &str) -> Result<Operation, &'static str> {
    Operation::from_name(text.trim()).ok_or("there is no such operation")
}

fn parse_principal(text: &str) -> Result<String, &'static str> {
    if !text.contains(':') {
        return Err("expected TYPE:NAME, such as User:ann");
    }
    Ok(text.trim().to_owned())
}
