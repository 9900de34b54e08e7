//! The `metrics://` listeners of a node: `/metrics`, `/livez`, `/readyz` and `/safe-to-stop`.
//!
//! They open before anything else, so that a probe gets an answer during a long recovery. The node
//! hands over its parts as it starts them, and takes them back when it stops.

mod confluent;
mod health;
mod lanes;
mod login;
mod login_service;
mod offered;
mod parts;
mod routes;
mod safe_stop;
mod scrape;

use std::net::SocketAddr;
use std::sync::Arc;

use milena_config::{Endpoint, HttpConfig, ServerConfig};
use milena_history::NodeMetrics;
use milena_http::{Protection, Server};
use milena_rpc::Observer;
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime, Shared};

use crate::error::StartError;
use crate::security::NodeSecurity;
use confluent::ConfluentMetrics;
use lanes::Jobs;
use login::UserLogins;
use parts::Parts;
pub(crate) use parts::Phase;
use routes::Routes;
pub use scrape::ProcessMetrics;
use scrape::Scraper;

/// The most connections of a listener. They share a thread with the quorum, which a crowd of TLS
/// handshakes must not delay for long.
const CONNECTIONS_MAX: usize = 256;
/// No request here has a body.
const BODY_BYTES_MAX: usize = 4096;
/// The most clients at once for which the broker collects metrics.
const QUESTIONS_MAX: usize = 2;

/// Serves the metrics and the health of one node, until it is dropped.
pub struct Monitor {
    parts: Shared<Parts>,
    process: ProcessMetrics,
    servers: Vec<Server>,
    scheme: &'static str,
    logins: UserLogins,
    observer: Option<Arc<dyn Observer>>,
}

impl Monitor {
    /// Opens the `metrics://` listeners of `config`, if it has any. Each scrape also calls
    /// `process`.
    pub async fn start(
        runtime: &Runtime,
        config: &ServerConfig,
        process: ProcessMetrics,
    ) -> Result<Monitor, StartError> {
        let mut monitor = Monitor {
            parts: runtime.shared(Parts::default()),
            process: process.clone(),
            servers: Vec::new(),
            scheme: "http",
            logins: UserLogins::None,
            observer: None,
        };
        if config.http.metrics.is_empty() {
            return Ok(monitor);
        }

        monitor.logins = UserLogins::bind(runtime, config).await?;
        let protection = login::protection(runtime, config, &monitor.logins).await?;
        monitor.scheme = protection.scheme();

        let confluent = ConfluentMetrics::new(runtime, config);
        monitor.observer = confluent.as_ref().map(ConfluentMetrics::observer);

        let scraper = Scraper::new(config, protection.tls.clone(), process, confluent);
        let routes = Arc::new(Routes::new(runtime, config, &monitor.parts, scraper));

        let descriptors = milena_open_files::http_connections(runtime.storage.descriptor_limit());
        let share = descriptors.div_ceil(config.http.metrics.len());
        let http = HttpConfig {
            max_connections: config.http.max_connections.min(CONNECTIONS_MAX).min(share),
            max_request_bytes: BODY_BYTES_MAX,
            // The gate knows them, and also which paths need them.
            users: Vec::new(),
            ..config.http.clone()
        };

        for endpoint in &config.http.metrics {
            let server = listen(runtime, endpoint, &http, &routes, &protection).await?;
            monitor.servers.push(server);
        }
        Ok(monitor)
    }

    /// The bound addresses, in the order of `http.listeners`.
    pub fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.servers.iter().map(Server::address)
    }

    /// `http` or `https`.
    pub fn scheme(&self) -> &'static str {
        self.scheme
    }

    /// The observer for the node's Kafka listeners, if the metrics need one.
    pub(crate) fn observer(&self) -> Option<Arc<dyn Observer>> {
        self.observer.clone()
    }

    /// Tells the listeners about a step of the node.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Parts)) {
        self.parts.with_now(change);
    }

    /// Collects the node's metrics for clients. That needs no listener.
    pub(crate) fn node_metrics(&self, runtime: &Runtime, config: &ServerConfig) -> NodeMetrics {
        let scraper = Arc::new(Scraper::new(config, None, self.process.clone(), None));
        let jobs = Arc::new(Jobs::new(runtime, "questions for metrics", QUESTIONS_MAX));
        let parts = self.parts.clone();

        Arc::new(move || {
            let scraper = scraper.clone();
            let jobs = jobs.clone();
            let parts = parts.with_now(|parts| parts.clone());

            let collecting = Box::pin(async move {
                let mut report = scraper.report(&parts).await;

                // These are in no scrape, which may be open to everyone.
                for listener in parts.listeners().await {
                    listener.report_refusals(&mut report);
                }
                offered::samples(&report)
            });
            Box::pin(async move { jobs.run(collecting).await.map_err(|(_, reason)| reason) })
        })
    }

    /// Lets Kafka's users log in, now that the node can check them.
    pub(crate) fn accept_logins(
        &mut self,
        runtime: &Runtime,
        config: &ServerConfig,
        security: &NodeSecurity,
    ) {
        let parts = self.parts.with_now(|parts| parts.clone());
        self.logins.serve(runtime, config, security, &parts);
    }

    /// The server at which Kafka's users are checked. It has the name of their listener.
    pub(crate) fn login_server(&self) -> Option<&milena_rpc::Server> {
        self.logins.server()
    }

    /// Closes the listeners.
    pub(crate) async fn stop(mut self) {
        self.logins.stop().await;
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        // An open connection must not keep the broker, and so the lock of its directories.
        self.parts.with_now(|parts| {
            *parts = Parts::default();
            parts.phase = Phase::Stopping;
        });
    }
}

/// Starts a server on the control lane, which answers even if a data disk blocks every other thread.
async fn listen(
    runtime: &Runtime,
    endpoint: &Endpoint,
    http: &HttpConfig,
    routes: &Arc<Routes>,
    protection: &Protection,
) -> Result<Server, StartError> {
    let control = lanes::only_control_lane(runtime);
    let address = endpoint.clone();
    let http = http.clone();
    let routes = routes.clone();
    let protection = protection.clone();

    // A socket belongs to the lane that creates it.
    let (sender, started) = oneshot::channel();
    runtime.spawn(Lane::Control, "metrics-listener", async move {
        let server = Server::start_protected(&control, &address, &http, routes, protection).await;
        // The receiver is gone if the start was cancelled.
        let _ = sender.send(server);
    });

    let started = started.await.expect("the task always sends a result");
    started.map_err(|error| StartError::Listen {
        address: format!("metrics://{endpoint}"),
        // The error's own text repeats the address.
        reason: error.kind().to_string(),
    })
}
