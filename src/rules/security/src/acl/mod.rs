//! Access control lists, and the decisions of Kafka's StandardAuthorizer.
//!
//! The metadata image holds the [`Acls`]. A node with an [`Authorizer`] makes one [`Access`] for
//! each request and asks it about every resource that the request names.

mod access;
mod audit;
mod authorizer;
mod binding;
mod codes;
mod dead_letters;
mod host;
mod index;
#[cfg(test)]
mod tests;

pub use access::Access;
pub use audit::{AUDIT_TARGET, Caller, DenialLimit, Outcome, audit, audit_as};
pub use authorizer::{Authorizer, SERVICE_KIND};
pub use binding::{AclBinding, AclFilter, CLUSTER_NAME, WILDCARD, WILDCARD_PRINCIPAL};
pub use codes::{Operation, PatternType, Permission, ResourceType};
pub use dead_letters::DeadLetterRoute;
pub use host::{Cidr, InvalidCidr, host_text};
pub use index::Acls;
