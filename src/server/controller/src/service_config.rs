//! What the controller listener and its handlers know about their node.

use std::sync::Arc;

use milena_config::Settings;
use milena_metadata::Loggers;
use milena_security::acl::Authorizer;
use milena_types::NodeId;

/// The configuration of the service.
#[derive(Clone, Debug)]
pub struct ServiceConfig {
    /// The cluster id.
    pub cluster_id: String,
    /// This node.
    pub node_id: NodeId,
    /// The node's properties.
    pub settings: Settings,
    /// The loggers of the process.
    pub loggers: Arc<dyn Loggers>,
    /// The authorizer, which the [`Controller`](crate::Controller) must have as well.
    pub authorizer: Option<Authorizer>,
}
