//! Security rules, pure: principals, SASL exchanges, ACL decisions and quotas.

pub mod acl;
mod principal;
pub mod quota;
#[cfg(feature = "sasl")]
pub mod sasl;

pub use milena_machine::{Entries, SharedMap};
pub use principal::{Identity, InvalidPrincipal, Principal};
