//! The Schema Registry of a served cluster. It runs in the world, on a machine without faults.

use std::sync::Arc;
use std::time::Duration;

use milena_http::{Request, Response, Service, StatusCode};
use milena_runtime::sync::oneshot;
use serde_json::json;

use super::Served;
use crate::api::with_status;

/// What happens at the registry's real port.
#[derive(Clone, Copy, Default)]
pub(super) struct RegistryPort {
    pub is_used: bool,
    /// Whether it refuses all requests.
    pub is_away: bool,
    /// When it has last refused one.
    pub refused_at: Option<Duration>,
}

/// Answers `request` in a task of its own.
pub(super) fn answer(served: &Served, request: Box<Request>, reply: oneshot::Sender<Response>) {
    let for_task = served.clone();
    served.cluster.spawn("registry", async move {
        let response = call(&for_task, *request).await.unwrap_or_else(|message| {
            let body = json!({ "error_code": 503, "message": message });
            with_status(StatusCode::SERVICE_UNAVAILABLE, &body)
        });

        // Sending fails if the request has timed out.
        let _ = reply.send(response);
    });
}

async fn call(served: &Served, request: Request) -> Result<Response, String> {
    {
        let port = &mut served.lock().registry_port;
        port.is_used = true;
        if port.is_away {
            port.refused_at = Some(served.elapsed());
            return Err("the Schema Registry is away".to_owned());
        }
    }
    Ok(service(served).await?.call(request).await)
}

/// The registry, which the first call starts.
pub(super) async fn service(served: &Served) -> Result<Arc<dyn Service>, String> {
    let mut registry = served.registry.lock().await;
    match &*registry {
        Some(running) => Ok(running.clone()),
        None => Ok(registry.insert(start(served).await?).clone()),
    }
}

#[cfg(feature = "registry")]
async fn start(served: &Served) -> Result<Arc<dyn Service>, String> {
    let config = milena_config::ServerConfig::default().registry;
    let runtime = served.cluster.spare_runtime();
    let registry = milena_registry::Registry::start(&runtime, served.bootstrap(), &config);

    let loaded = registry.load().await;
    loaded.map_err(|error| format!("the Schema Registry cannot start: {error}"))?;
    Ok(registry)
}

#[cfg(not(feature = "registry"))]
async fn start(_: &Served) -> Result<Arc<dyn Service>, String> {
    Err("this build has no Schema Registry; it needs the feature `registry`".to_owned())
}
