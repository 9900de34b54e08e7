//! The clients of a plan with security to whom ACLs apply, and the operator who changes what they
//! may do. The checks take those changes from the metadata log, so it does not matter whether the
//! operator gets an answer.

mod history;
mod marks;
mod operator;
mod parts;
mod probe;
mod requests;
mod session;
mod tenant;
mod user;

pub(crate) use marks::report_marks;
pub(crate) use operator::{Operator, UNLIMITED, all_acls, allow_all};
pub(crate) use requests::{forms, send_harmless, versions};
pub(crate) use tenant::{Answer, Resource, Tenant};
pub(crate) use user::{User, WORK};
