//! ACLs, credentials, delegation tokens and client quotas.

pub(super) mod acls;
pub(super) mod client_quotas;
pub(super) mod scram_credentials;
pub(super) mod tokens;
