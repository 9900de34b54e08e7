//! Registers this controller with the active one (KIP-919), and repeats that regularly: the
//! registration may have been removed in the meantime (KIP-1312), and a voter without a
//! registration prevents all feature updates.

use std::sync::Arc;
use std::time::Duration;

use milena_metadata::{REPORTS_LOG_ENDS, Reply, Request, registered_features};
use milena_metalog::MetaLog;
use milena_runtime::{Lane, Runtime};
use milena_types::{ErrorCode, NodeId, Uuid};
use milena_wire::Str;
use milena_wire::messages::controller_registration_request::{
    ControllerRegistrationRequest, Feature, Listener,
};

use crate::{Channel, ControllerService, Unreachable};

/// The maximum time for one attempt.
const PATIENCE: Duration = Duration::from_secs(30);
/// The time until the registration is repeated.
const REPEAT: Duration = Duration::from_secs(60);
/// How often the controller checks that it follows the metadata log before it registers, and how
/// many times.
const CHECK: Duration = Duration::from_millis(50);
const CHECKS_MAX: u32 = 200;
/// The time until the next attempt after a failure.
const PAUSE: Duration = Duration::from_secs(1);

/// The registration of a controller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Registration {
    /// The node id.
    pub node_id: NodeId,
    /// Identifies the process.
    pub incarnation: Uuid,
    /// Name, host, port and security protocol number of each listener for controllers.
    pub listeners: Vec<(String, String, u16, i16)>,
}

/// Registers over `channel`, in the background, until the metadata log stops. It first waits until
/// this node follows `metalog`, so that the leader knows its directory id, which distinguishes two
/// nodes with the same id.
pub fn register(
    runtime: &Runtime,
    service: Arc<ControllerService>,
    channel: Channel,
    metalog: MetaLog,
    registration: Registration,
) {
    let task = keep_registered(runtime.clone(), service, channel, metalog, registration);
    runtime.spawn(Lane::Control, "controller-registration", task);
}

async fn keep_registered(
    runtime: Runtime,
    service: Arc<ControllerService>,
    channel: Channel,
    metalog: MetaLog,
    registration: Registration,
) {
    for _ in 0..CHECKS_MAX {
        if metalog.known_high_watermark().is_some() {
            break;
        }
        runtime.sleep(CHECK).await;
    }

    let request = Request::RegisterController(request(&registration));
    loop {
        while service.predates_registrations().await {
            runtime.sleep(PAUSE).await;
        }

        let sent = channel.send(request.clone(), None, PATIENCE).await;
        if sent == Err(Unreachable::Stopped) {
            return;
        }

        if let Ok(committed) = sent
            && let Reply::RegisterController(reply) = committed.reply
        {
            if reply.error_code == ErrorCode::None.code() {
                runtime.sleep(REPEAT).await;
                continue;
            }

            let message = reply.error_message.as_deref().unwrap_or_default();
            tracing::warn!(
                message,
                "the active controller rejects the registration of this controller; trying again"
            );
        }

        runtime.sleep(PAUSE).await;
    }
}

fn request(registration: &Registration) -> ControllerRegistrationRequest {
    let mut listeners = Vec::new();
    for (name, host, port, security_protocol) in &registration.listeners {
        listeners.push(Listener {
            name: Str::copy_from(name),
            host: Str::copy_from(host),
            port: *port,
            security_protocol: *security_protocol,
            ..Default::default()
        });
    }

    let features = registered_features()
        .chain(&[(REPORTS_LOG_ENDS, 0..=1)])
        .map(|(name, levels)| Feature {
            name: Str::from(*name),
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
            ..Default::default()
        })
        .collect();

    ControllerRegistrationRequest {
        controller_id: registration.node_id.get(),
        incarnation_id: registration.incarnation,
        zk_migration_ready: false,
        listeners,
        features,
        ..Default::default()
    }
}
