//! The registrations of brokers and controllers. The controller decides whether a broker is fenced,
//! not the broker.

use std::collections::BTreeMap;

use milena_types::{BrokerEpoch, DirectoryId, NodeId, Offset, Uuid};
use milena_wire::messages::register_controller_record::RegisterControllerRecord;

/// An endpoint of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// The listener's name.
    pub name: String,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// Kafka's number of the security protocol (0: PLAINTEXT).
    pub security_protocol: i16,
}

/// The levels of a feature that a node supports, both inclusive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BrokerFeature {
    /// The lowest level.
    pub min: i16,
    /// The highest level.
    pub max: i16,
}

/// A registered broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broker {
    /// The node id.
    pub id: NodeId,
    /// Identifies the process: random at each start.
    pub incarnation: Uuid,
    /// Identifies the registration. Requests with another epoch are rejected (KIP-631).
    pub epoch: BrokerEpoch,
    /// The endpoints, in the order of the registration.
    pub endpoints: Vec<Endpoint>,
    /// The supported features.
    pub features: BTreeMap<String, BrokerFeature>,
    /// The rack.
    pub rack: Option<String>,
    /// Whether it must not serve clients.
    pub fenced: bool,
    /// Whether it is in a controlled shutdown.
    pub in_controlled_shutdown: bool,
    /// Its online log directories (KIP-858).
    pub log_dirs: Vec<DirectoryId>,
    /// Those of them that get no new partitions. `None` until the broker reports them (KIP-1066).
    pub cordoned_log_dirs: Option<Vec<DirectoryId>>,
    /// The offset of its registration record. A broker that has read that far knows the cluster.
    pub registered_at: Offset,
}

impl Broker {
    /// Whether it may lead partitions and be in ISRs.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Its endpoint on the listener `name`.
    pub fn endpoint(&self, name: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.name == name)
    }

    /// Whether it can get new partitions, that is, whether a directory is not cordoned.
    pub fn takes_partitions(&self) -> bool {
        match &self.cordoned_log_dirs {
            Some(cordoned) => {
                self.log_dirs.is_empty() || !self.log_dirs.iter().all(|dir| cordoned.contains(dir))
            }
            None => true,
        }
    }
}

/// A registered controller (KIP-919).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Controller {
    /// The node id.
    pub id: NodeId,
    /// Identifies the process.
    pub incarnation: Uuid,
    /// The endpoints.
    pub endpoints: Vec<Endpoint>,
    /// The supported features.
    pub features: BTreeMap<String, BrokerFeature>,
}

impl From<&RegisterControllerRecord> for Controller {
    fn from(record: &RegisterControllerRecord) -> Controller {
        let endpoints = record.end_points.iter().map(|endpoint| Endpoint {
            name: endpoint.name.to_string(),
            host: endpoint.host.to_string(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        });

        let features = record.features.iter().map(|feature| {
            let levels = BrokerFeature {
                min: feature.min_supported_version,
                max: feature.max_supported_version,
            };
            (feature.name.to_string(), levels)
        });

        Controller {
            id: NodeId(record.controller_id),
            incarnation: record.incarnation_id,
            endpoints: endpoints.collect(),
            features: features.collect(),
        }
    }
}
