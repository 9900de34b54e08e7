//! The Schema Registry of a served cluster. It runs in the world, on a machine without faults.

use std::sync::Arc;

use milena_http::{Request, Response, Service};
use milena_runtime::sync::oneshot;

use super::Served;

/// Answers `request` in a task of its own.
pub(super) fn answer(served: &Served, request: Box<Request>, reply: oneshot::Sender<Response>) {
    let registry = served.registry.clone().expect("its port is open");
    served.cluster.spawn("registry", async move {
        // Sending fails if the request has timed out.
        let _ = reply.send(registry.call(*request).await);
    });
}

#[cfg(feature = "registry")]
pub(super) async fn start(served: &Served) -> Result<Arc<dyn Service>, String> {
    let config = milena_config::ServerConfig::default().registry;
    let runtime = served.cluster.spare_runtime();
    let registry = milena_registry::Registry::start(&runtime, served.bootstrap(), &config);

    let loaded = registry.load().await;
    loaded.map_err(|error| format!("the Schema Registry cannot start: {error}"))?;
    Ok(registry)
}

#[cfg(not(feature = "registry"))]
pub(super) async fn start(_: &Served) -> Result<Arc<dyn Service>, String> {
    Err("this build has no Schema Registry; it needs the feature `registry`".to_owned())
}
