//! One ACL, and the filters that select ACLs.

use std::fmt;

use milena_types::Uuid;
use milena_wire::Str;
use milena_wire::messages::access_control_entry_record::AccessControlEntryRecord;
use milena_wire::messages::create_acls_request::AclCreation;
use milena_wire::messages::delete_acls_request::DeleteAclsFilter;
use milena_wire::messages::describe_acls_request::DescribeAclsRequest;

use super::{Operation, PatternType, Permission, ResourceType};

/// The name of the only resource of type `Cluster`.
pub const CLUSTER_NAME: &str = "kafka-cluster";
/// As a literal name: every resource of the type. As a host: every address.
pub const WILDCARD: &str = "*";
/// Every principal, of any type.
pub const WILDCARD_PRINCIPAL: &str = "User:*";

/// One ACL. Its fields are as they were sent or stored; the controller validates new ones.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct AclBinding {
    /// The type of the resources.
    pub resource_type: ResourceType,
    /// The name or prefix of the resources.
    pub name: String,
    /// How `name` is compared.
    pub pattern_type: PatternType,
    /// `type:name`, or [`WILDCARD_PRINCIPAL`].
    pub principal: String,
    /// An address as [`host_text`](super::host_text) writes it, a [`Cidr`](super::Cidr) range, or
    /// [`WILDCARD`].
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Whether it is allowed or denied.
    pub permission: Permission,
}

impl AclBinding {
    /// The ACL in a metadata record.
    pub fn from_record(record: &AccessControlEntryRecord) -> AclBinding {
        AclBinding {
            resource_type: ResourceType::from_code(record.resource_type),
            name: record.resource_name.to_string(),
            pattern_type: PatternType::from_code(record.pattern_type),
            principal: record.principal.to_string(),
            host: record.host.to_string(),
            operation: Operation::from_code(record.operation),
            permission: Permission::from_code(record.permission_type),
        }
    }

    /// The metadata record that stores this ACL under `id`.
    pub fn to_record(&self, id: Uuid) -> AccessControlEntryRecord {
        AccessControlEntryRecord {
            id,
            resource_type: self.resource_type.code(),
            resource_name: Str::copy_from(&self.name),
            pattern_type: self.pattern_type.code(),
            principal: Str::copy_from(&self.principal),
            host: Str::copy_from(&self.host),
            operation: self.operation.code(),
            permission_type: self.permission.code(),
            ..Default::default()
        }
    }

    /// The ACL that a CreateAcls request asks for.
    pub fn from_creation(creation: &AclCreation) -> AclBinding {
        AclBinding {
            resource_type: ResourceType::from_code(creation.resource_type),
            name: creation.resource_name.to_string(),
            pattern_type: PatternType::from_code(creation.resource_pattern_type),
            principal: creation.principal.to_string(),
            host: creation.host.to_string(),
            operation: Operation::from_code(creation.operation),
            permission: Permission::from_code(creation.permission_type),
        }
    }

    /// Whether the pattern includes the resource `name`.
    pub fn applies_to(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => self.name == name || self.name == WILDCARD,
            PatternType::Prefixed => name.starts_with(&self.name),
            _ => false,
        }
    }
}

/// One line, with the texts quoted and escaped.
impl fmt::Display for AclBinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AclBinding {
            resource_type,
            name,
            pattern_type,
            principal,
            host,
            operation,
            permission,
        } = self;

        write!(
            f,
            "{permission} {principal:?} from {host:?} \
             to {operation} {pattern_type} {resource_type} {name:?}"
        )
    }
}

/// Selects ACLs for DescribeAcls and DeleteAcls. `None` and `Any` match everything; texts are
/// compared exactly.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AclFilter {
    /// The type of the resources.
    pub resource_type: ResourceType,
    /// The name in the ACL; with [`PatternType::Match`], the name of a resource.
    pub name: Option<String>,
    /// The pattern type.
    pub pattern_type: PatternType,
    /// The principal.
    pub principal: Option<String>,
    /// The host.
    pub host: Option<String>,
    /// The operation.
    pub operation: Operation,
    /// The permission.
    pub permission: Permission,
}

impl AclFilter {
    /// Matches every ACL.
    pub const ANY: AclFilter = AclFilter {
        resource_type: ResourceType::Any,
        name: None,
        pattern_type: PatternType::Any,
        principal: None,
        host: None,
        operation: Operation::Any,
        permission: Permission::Any,
    };

    /// The filter of a DescribeAcls request.
    pub fn from_describe(request: &DescribeAclsRequest) -> AclFilter {
        AclFilter {
            resource_type: ResourceType::from_code(request.resource_type_filter),
            name: request.resource_name_filter.as_ref().map(Str::to_string),
            pattern_type: PatternType::from_code(request.pattern_type_filter),
            principal: request.principal_filter.as_ref().map(Str::to_string),
            host: request.host_filter.as_ref().map(Str::to_string),
            operation: Operation::from_code(request.operation),
            permission: Permission::from_code(request.permission_type),
        }
    }

    /// A filter of a DeleteAcls request.
    pub fn from_delete(filter: &DeleteAclsFilter) -> AclFilter {
        AclFilter {
            resource_type: ResourceType::from_code(filter.resource_type_filter),
            name: filter.resource_name_filter.as_ref().map(Str::to_string),
            pattern_type: PatternType::from_code(filter.pattern_type_filter),
            principal: filter.principal_filter.as_ref().map(Str::to_string),
            host: filter.host_filter.as_ref().map(Str::to_string),
            operation: Operation::from_code(filter.operation),
            permission: Permission::from_code(filter.permission_type),
        }
    }

    /// Whether the filter selects `acl`.
    pub fn matches(&self, acl: &AclBinding) -> bool {
        let selects = |wanted: &Option<String>, text: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted == text)
        };
        let has_pattern = match self.pattern_type {
            PatternType::Match => self.name.as_ref().is_none_or(|name| acl.applies_to(name)),
            PatternType::Any => selects(&self.name, &acl.name),
            wanted => wanted == acl.pattern_type && selects(&self.name, &acl.name),
        };

        has_pattern
            && (self.resource_type == ResourceType::Any || self.resource_type == acl.resource_type)
            && selects(&self.principal, &acl.principal)
            && selects(&self.host, &acl.host)
            && (self.operation == Operation::Any || self.operation == acl.operation)
            && (self.permission == Permission::Any || self.permission == acl.permission)
    }
}
