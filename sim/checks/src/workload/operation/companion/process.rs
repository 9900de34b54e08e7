//! What the process of a companion's instance gets from the run.

use std::sync::Arc;

#[cfg(any(feature = "registry", feature = "connect", feature = "sql"))]
use milena_access::ClusterLogin;
use milena_client::HostPort;
use milena_config::{Endpoint, ServerConfig};
use milena_http::{Server, Service};
use milena_runtime::Runtime;
use milena_runtime::sync::Notify;

use crate::observation::{Observation, OfCompanion};
use crate::plan::{Args, Machine, PORT, Plan};
use crate::workload::RunContext;

/// The port at which companions serve HTTP.
pub(super) const HTTP_PORT: u16 = 8080;

/// One process of an instance.
pub(super) struct Process {
    pub(super) context: RunContext,
    pub(super) machine: Machine,
    pub(super) runtime: Runtime,
    /// Those on the line of its service.
    pub(super) settings: Args,
    /// The signal for a clean stop.
    pub(super) stop: Arc<Notify>,
}

impl Process {
    /// The addresses of all brokers.
    pub(super) fn brokers(&self) -> Vec<HostPort> {
        let address = |index| HostPort {
            host: Plan::node_name(index),
            port: PORT,
        };
        (0..self.context.cluster.plan().nodes)
            .map(address)
            .collect()
    }

    /// How it reaches the brokers. Its own users need no login.
    #[cfg(any(feature = "registry", feature = "connect", feature = "sql"))]
    pub(super) fn login(&self) -> ClusterLogin {
        ClusterLogin {
            security: self.context.cluster.login().into(),
            ..ClusterLogin::from(self.brokers())
        }
    }

    /// Answers HTTP requests with `service` until the result is dropped.
    pub(super) async fn serve(&self, service: Arc<dyn Service>) -> Result<Server, String> {
        let started = serve(&self.runtime, service).await;
        started.map_err(|why| self.ends(why, true))
    }

    /// Counts actions for floors.
    pub(super) fn did(&self, what: &'static str, times: u64) {
        if times > 0 {
            self.observe(&Observation::Companion(OfCompanion::Did(what, times)));
        }
    }

    /// Reports that it ends by itself, and returns the reason. With `blames_machine`, that is its
    /// own disk or a lack of descriptors.
    pub(super) fn ends(&self, why: impl ToString, blames_machine: bool) -> String {
        self.observe(&Observation::Companion(OfCompanion::Ended {
            machine: self.machine,
            why: why.to_string(),
            blames_machine,
        }));
        why.to_string()
    }

    fn observe(&self, seen: &Observation) {
        let node = self.context.cluster.world.node(&self.machine.to_string());
        self.context.judge.observe(&node, seen);
    }
}

/// Listens at [`HTTP_PORT`] on the machine of `runtime`.
pub(super) async fn serve(runtime: &Runtime, service: Arc<dyn Service>) -> Result<Server, String> {
    let endpoint = Endpoint {
        host: String::new(),
        port: HTTP_PORT,
    };
    let http = ServerConfig::default().http;
    let started = Server::start(runtime, &endpoint, &http, service).await;
    started.map_err(|error| error.to_string())
}
