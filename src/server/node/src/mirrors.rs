//! Starts the copying for mirrors once the cluster has one. The copier reaches its own cluster as
//! the services do (`services.rs`), and acts as `Service:mirror`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::{Broker, BrokerService};
use milena_client::{Client, HostPort, OwnNode, Security};
use milena_config::ServerConfig;
use milena_mirror_fetcher::Copier;
use milena_mirror_requests::source::client_config;
use milena_mirror_rules::protocol::COPIER_CLIENT_ID;
use milena_rpc::{ClientSecurity, Server};
use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_security::sasl::{Mechanism, SaslClient};

use crate::service_principals::{MIRROR, for_own_services};
use crate::services::{logins, new_secret, serve};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The mirrors of a node's broker.
pub(crate) struct Mirrors {
    runtime: Runtime,
    config: ServerConfig,
    broker: Arc<Broker>,
    inter_broker: ClientSecurity,
    copier: Copier,
    listener: Shared<Option<Server>>,
    stopped: Notify,
}

impl Mirrors {
    pub(crate) fn start(
        runtime: &Runtime,
        config: &ServerConfig,
        broker: &Arc<Broker>,
        inter_broker: ClientSecurity,
    ) -> Arc<Mirrors> {
        let mirrors = Arc::new(Mirrors {
            runtime: runtime.clone(),
            config: config.clone(),
            broker: broker.clone(),
            inter_broker,
            copier: Copier::new(runtime, broker, config),
            listener: runtime.shared(None),
            stopped: Notify::new(),
        });
        runtime.spawn(Lane::Data, "mirrors", mirrors.clone().run());
        mirrors
    }

    /// Ends the copying. Returns its listener, which the caller stops.
    pub(crate) fn stop(&self) -> Option<Server> {
        self.stopped.notify_one();
        self.copier.stop();
        self.listener.with_now(Option::take)
    }

    async fn run(self: Arc<Mirrors>) {
        loop {
            select! {
                () = self.stopped.notified() => return,
                () = self.broker.until(|snapshot| snapshot.image.supports_mirrors()) => {}
            }
            match self.connect().await {
                Ok(target) => return self.copier.run(target).await,
                Err(reason) => tracing::warn!("mirrors cannot start yet: {reason}"),
            }
            self.runtime.sleep(RETRY_DELAY).await;
        }
    }

    async fn connect(&self) -> Result<Client, String> {
        let Mirrors {
            runtime, config, ..
        } = self;
        let name = &config.inter_broker_listener_name;
        let snapshot = self.broker.snapshot_now();
        let endpoint = snapshot
            .image
            .broker(config.node_id)
            .and_then(|own| own.endpoint(name));
        let endpoint = endpoint.ok_or("the broker is not registered")?;
        let advertised = HostPort {
            host: endpoint.host.clone(),
            port: endpoint.port,
        };

        let secret = new_secret(runtime);
        let login = SaslClient::with_password(Mechanism::Plain, MIRROR, secret.expose());
        let sasl = logins(&BTreeMap::from([(MIRROR, secret)]))?;
        let service = for_own_services(Arc::new(BrokerService(self.broker.clone())));
        let listener = serve(runtime, config, name, service, sasl).await?;
        let address = listener.local_addr();
        self.listener.with(|slot| *slot = Some(listener)).await;

        let security = Security::from(self.inter_broker.clone()).with_own_node(OwnNode {
            service: MIRROR.to_owned(),
            advertised: advertised.clone(),
            address: HostPort {
                host: address.ip().to_string(),
                port: address.port(),
            },
            login: ClientSecurity::new(None, Some(login)),
        });
        Ok(Client::with_security(
            runtime,
            vec![advertised],
            client_config(COPIER_CLIENT_ID),
            security,
        ))
    }
}
