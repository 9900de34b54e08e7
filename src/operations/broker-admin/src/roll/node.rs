//! The nodes of a cluster, as a rolling restart sees them: their roles and addresses.

use std::collections::BTreeMap;

use milena_client::{Client, HostPort};
use milena_healing_rules::placement::Voter;
use milena_types::NodeId;

use crate::error::Error;
use crate::quorum;

/// A broker, a voter of the controllers' quorum, or both.
#[derive(Clone)]
pub struct Node {
    /// Its node id.
    pub id: NodeId,
    /// The address of its broker, or else of its controller if the quorum tells it.
    pub address: Option<HostPort>,
    /// Whether it is a broker.
    pub is_broker: bool,
    /// Whether it is a voter.
    pub is_voter: bool,
    /// Whether it is the active controller.
    pub is_active: bool,
    /// Whether its broker is unfenced or, without a broker, its controller is caught up.
    pub is_running: bool,
}

impl Node {
    /// Its host; empty if that is unknown.
    pub fn host(&self) -> &str {
        self.address.as_ref().map_or("", |address| &address.host)
    }

    /// Its roles, in the form of `process.roles`.
    pub fn roles(&self) -> &'static str {
        match (self.is_broker, self.is_voter) {
            (true, true) => "broker,controller",
            (true, false) => "broker",
            (false, _) => "controller",
        }
    }
}

/// All nodes, in the order in which they should restart. Those that are down come first, because
/// the others may have to wait for them. The active controller comes last, so that the quorum
/// elects only once.
pub async fn in_order(client: &Client) -> Result<Vec<Node>, Error> {
    // From then on the client knows all brokers, and does not depend on the bootstrap server.
    client.describe_cluster().await?;
    let (described, quorum) = quorum::describe(client).await?;
    let brokers = client.registered_brokers().await?;

    let mut nodes = BTreeMap::new();
    for voter in Voter::all_of(&quorum) {
        let known = described
            .nodes
            .iter()
            .find(|node| node.node_id == voter.id.get());
        let listener = known.and_then(|node| node.listeners.first());
        let node = Node {
            id: voter.id,
            address: listener.map(|listener| HostPort {
                host: listener.host.to_string(),
                port: listener.port,
            }),
            is_broker: false,
            is_voter: true,
            is_active: voter.id.get() == quorum.leader_id,
            is_running: voter.is_caught_up,
        };
        nodes.insert(voter.id, node);
    }

    for broker in brokers {
        let node = Node {
            id: broker.id,
            address: Some(broker.address),
            is_broker: true,
            is_voter: nodes.contains_key(&broker.id),
            is_active: broker.id.get() == quorum.leader_id,
            is_running: !broker.is_fenced,
        };
        nodes.insert(broker.id, node);
    }

    let mut nodes: Vec<Node> = nodes.into_values().collect();
    nodes.sort_by_key(|node| (node.is_active, node.is_running, node.is_broker));
    Ok(nodes)
}
