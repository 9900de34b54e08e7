//! The client behind a request to the controller, which authorizes the request and counts it
//! against the client's quota. A request without one is the node's own, in the same process, and
//! may do anything.

use std::net::IpAddr;

use milena_security::Identity;
use milena_security::acl::Caller;
use milena_wire::ApiKey;

/// The sender of a request. For a request that a broker forwards, this is the broker's client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Requester {
    /// The result of its authentication.
    pub identity: Identity,
    /// Its address.
    pub address: IpAddr,
    /// The client id in the request's header; empty if it has none.
    pub client_id: String,
    /// The version of its request. Only newer versions are rejected if they exceed a quota
    /// (KIP-599). A higher number than the controller supports stands for the newest version.
    pub version: i16,
}

impl Requester {
    /// This sender for the authorizer and the audit log.
    pub fn caller(&self, api: ApiKey) -> Caller {
        Caller {
            principal: self.identity.principal.clone(),
            address: self.address,
            api,
        }
    }
}
