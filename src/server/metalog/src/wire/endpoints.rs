//! Endpoints in Kafka's messages: each message has types of its own with the same fields.

use milena_quorum::Endpoint;
use milena_types::NodeId;
use milena_wire::Str;
use milena_wire::messages::{
    add_raft_voter_request, begin_quorum_epoch_request, begin_quorum_epoch_response,
    describe_quorum_response, end_quorum_epoch_request, end_quorum_epoch_response, fetch_response,
    fetch_snapshot_response, update_raft_voter_request, vote_response,
};

/// A named listener.
pub(super) trait WireListener {
    /// Converts an endpoint of the core.
    fn from_endpoint(endpoint: &Endpoint) -> Self;
    /// Converts to an endpoint of the core.
    fn to_endpoint(&self) -> Endpoint;
}

/// A node with its endpoint on the listener between controllers.
pub(super) trait WireNodeEndpoint {
    /// Converts an endpoint of `node`.
    fn from_endpoint(node: NodeId, endpoint: &Endpoint) -> Self;
    /// Node, host and port; `None` if the port is invalid.
    fn address(&self) -> Option<(NodeId, &Str, u16)>;
}

macro_rules! impl_wire_listener {
    ($($module:ident :: $name:ident),*) => {$(
        impl WireListener for $module::$name {
            fn from_endpoint(endpoint: &Endpoint) -> Self {
                let (name, host) = (Str::copy_from(&endpoint.name), Str::copy_from(&endpoint.host));
                Self { name, host, port: endpoint.port, ..Default::default() }
            }

            fn to_endpoint(&self) -> Endpoint {
                Endpoint { name: self.name.to_string(), host: self.host.to_string(), port: self.port }
            }
        }
    )*};
}

impl_wire_listener!(
    begin_quorum_epoch_request::LeaderEndpoint,
    end_quorum_epoch_request::LeaderEndpoint,
    add_raft_voter_request::Listener,
    update_raft_voter_request::Listener,
    describe_quorum_response::Listener
);

macro_rules! impl_wire_node_endpoint {
    ($($module:ident),*) => {$(
        impl WireNodeEndpoint for $module::NodeEndpoint {
            fn from_endpoint(node: NodeId, endpoint: &Endpoint) -> Self {
                let host = Str::copy_from(&endpoint.host);
                Self { node_id: node.get(), host, port: endpoint.port.into(), ..Default::default() }
            }

            // only one of these messages has a signed port
            #[allow(clippy::useless_conversion, clippy::unnecessary_fallible_conversions)]
            fn address(&self) -> Option<(NodeId, &Str, u16)> {
                Some((NodeId(self.node_id), &self.host, self.port.try_into().ok()?))
            }
        }
    )*};
}

impl_wire_node_endpoint!(
    vote_response,
    begin_quorum_epoch_response,
    end_quorum_epoch_response,
    fetch_response,
    fetch_snapshot_response
);
