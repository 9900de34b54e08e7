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

/// Converts endpoints of the core.
pub(super) fn listeners_to_wire<L: WireListener>(endpoints: &[Endpoint]) -> Vec<L> {
    endpoints.iter().map(L::from_endpoint).collect()
}

/// Converts listeners to endpoints of the core.
pub(super) fn listeners_from_wire<L: WireListener>(listeners: &[L]) -> Vec<Endpoint> {
    listeners.iter().map(L::to_endpoint).collect()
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
                Self {
                    name: Str::copy_from(&endpoint.name),
                    host: Str::copy_from(&endpoint.host),
                    port: endpoint.port,
                    ..Default::default()
                }
            }

            fn to_endpoint(&self) -> Endpoint {
                Endpoint {
                    name: self.name.to_string(),
                    host: self.host.to_string(),
                    port: self.port,
                }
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
                Self {
                    node_id: node.get(),
                    host: Str::copy_from(&endpoint.host),
                    port: endpoint.port.into(),
                    ..Default::default()
                }
            }

            // Only one of these messages has a signed port.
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
