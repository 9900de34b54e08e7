//! Security rules, pure: principals, SASL exchanges, ACL decisions and quotas.

pub mod acl;
mod principal;
pub mod quota;
#[cfg(feature = "sasl")]
pub mod sasl;
mod shared_map;

pub use principal::{Identity, InvalidPrincipal, Principal};
pub use shared_map::{Entries, SharedMap};
