//! The configuration of a broker.

use std::sync::Arc;
use std::time::Duration;

use milena_config::{Listener, ServerConfig};
use milena_metadata::Loggers;
use milena_rpc::ClientSecurity;
use milena_wire::ApiKey;

/// The configuration of a broker.
#[derive(Clone, Debug)]
pub struct BrokerConfig {
    /// The node's configuration.
    pub server: ServerConfig,
    /// The cluster id, from `meta.properties`.
    pub cluster_id: String,
    /// The addresses for clients: the configured listeners with the ports that the system chose.
    pub advertised: Vec<Listener>,
    /// TLS and the login for connections to other brokers.
    pub inter_broker: ClientSecurity,
    /// The loggers of the process.
    pub loggers: Arc<dyn Loggers>,
    /// How long a stop waits for the controller to move leadership away.
    pub shutdown_patience: Duration,
    /// How often recovery points are written; Kafka's `log.flush.offset.checkpoint.interval.ms`.
    pub checkpoint_interval: Duration,
}

impl BrokerConfig {
    /// Whether clients may use `key`, if the broker can serve it. They are asked for their metrics
    /// only if somebody can read them, which needs a metrics listener.
    pub(crate) fn offers(&self, key: ApiKey) -> bool {
        match key {
            ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry => {
                !self.server.http.metrics.is_empty()
            }
            _ => true,
        }
    }
}
