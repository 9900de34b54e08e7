//! The listeners of a node and their advertised addresses. No connection is accepted here: that
//! starts when the broker and the controller are ready.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use milena_config::{ConnectionsConfig, Listener, ServerConfig};
use milena_rpc::ConnectionLimits;
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime, io};

use crate::error::StartError;

/// The longest time for the look-up of this machine's name.
const NAME_LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// A listener that is bound to its port but accepts no connections yet.
pub(crate) struct BoundListener {
    pub(crate) config: Listener,
    pub(crate) listener: Box<dyn milena_runtime::Listener>,
}

impl BoundListener {
    /// The address to which it is bound.
    pub(crate) fn address(&self) -> SocketAddr {
        self.listener.local_addr()
    }
}

/// The bound listeners of a node, in the order of `listeners`.
pub(crate) struct Listeners {
    /// For clients and brokers. Empty if the node is not a broker.
    pub(crate) brokers: Vec<BoundListener>,
    /// For controllers, and for brokers that look for the quorum.
    pub(crate) controllers: Vec<BoundListener>,
}

/// The advertised listeners of a node.
pub(crate) struct Advertised {
    /// For clients and brokers. The inter-broker listener comes first, as in Kafka, because
    /// controllers use the first one.
    pub(crate) brokers: Vec<Listener>,
    /// For controllers, in the order of `controller.listener.names`.
    pub(crate) controllers: Vec<Listener>,
}

impl Listeners {
    /// Binds the listeners in `config`.
    pub(crate) async fn bind(
        runtime: &Runtime,
        config: &ServerConfig,
    ) -> Result<Listeners, StartError> {
        // 0.0.0.0 takes its port for IPv6 too, if that is free. So it is bound last: another
        // listener may have the same port at an IPv6 address.
        let mut wanted: Vec<&Listener> = config
            .broker_listeners()
            .chain(config.controller_listeners())
            .collect();
        wanted.sort_by_key(|listener| listener.endpoint.host == "0.0.0.0");

        let mut bound = BTreeMap::new();
        for listener in wanted {
            let is_for_controller = config
                .controller_listeners()
                .any(|own| own.name == listener.name);
            let socket = if is_for_controller {
                listen_on_control_lane(runtime, listener.clone()).await?
            } else {
                listen(runtime, listener.clone()).await?
            };
            bound.insert(listener.name.clone(), socket);
        }

        let mut take = |listener: &Listener| {
            bound
                .remove(&listener.name)
                .expect("the names of listeners differ")
        };
        let brokers = config.broker_listeners().map(&mut take).collect();
        let controllers = config.controller_listeners().map(take).collect();
        Ok(Listeners {
            brokers,
            controllers,
        })
    }

    /// The advertised listeners, with the ports that the system chose for port 0, and with this
    /// machine's name if no host is configured.
    pub(crate) async fn advertised(
        &self,
        runtime: &Runtime,
        config: &ServerConfig,
    ) -> Result<Advertised, StartError> {
        let mut brokers = with_ports(&config.advertised_listeners, &self.brokers);
        let mut controllers = with_ports(&config.advertised_controllers, &self.controllers);

        // `false` sorts first, which puts the inter-broker listener in front.
        brokers.sort_by_key(|listener| listener.name != config.inter_broker_listener_name);

        let all = brokers.iter_mut().chain(&mut controllers);
        let without_host: Vec<&mut Listener> = all
            .filter(|listener| listener.endpoint.host.is_empty())
            .collect();
        if !without_host.is_empty() {
            let name = own_name(runtime, config).await?;
            for listener in without_host {
                listener.endpoint.host.clone_from(&name);
                tracing::info!(
                    "advertised.listeners gives no host for {}: it is {listener}",
                    listener.name
                );
            }
        }

        Ok(Advertised {
            brokers,
            controllers,
        })
    }
}

/// The address of a voter in the form of the metadata log (KIP-853).
pub(crate) fn endpoint(listener: &Listener) -> milena_metalog::Endpoint {
    let host = match listener.endpoint.host.as_str() {
        "" => "localhost".to_owned(),
        host => host.to_owned(),
    };
    milena_metalog::Endpoint {
        name: listener.name.clone(),
        host,
        port: listener.endpoint.port,
    }
}

fn with_ports(advertised: &[Listener], bound: &[BoundListener]) -> Vec<Listener> {
    let mut advertised = advertised.to_vec();
    for listener in &mut advertised {
        if listener.endpoint.port == 0
            && let Some(own) = bound
                .iter()
                .find(|bound| bound.config.name == listener.name)
        {
            listener.endpoint.port = own.address().port();
        }
    }

    advertised
}

/// The canonical name of this machine, if it resolves to an address of this machine.
pub(crate) async fn own_name(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<String, StartError> {
    let is_alone = config.quorum.is_own;
    let lookup = runtime.network.host_name();
    let found = match runtime.timeout(NAME_LOOKUP_TIMEOUT, lookup).await {
        Ok(found) => found,
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    };

    let found = match found {
        // binding to the name fails if its address belongs to another machine
        Ok(name) if is_alone => runtime.network.listen(&name, 0).await.map(|_| name),
        found => found,
    };
    name_or_localhost(found, is_alone)
}

/// Many laptops have a name that does not resolve, or resolves to another machine. A single node
/// then uses `localhost`. In a cluster that would be wrong for every other node.
fn name_or_localhost(found: io::Result<String>, is_alone: bool) -> Result<String, StartError> {
    match found {
        Ok(name) => Ok(name),
        Err(error) if is_alone => {
            tracing::warn!(
                "clients are told to connect to `localhost`, since this machine's name does not \
                 resolve to it ({error}): set advertised.listeners to the name under which they \
                 reach this node"
            );
            Ok("localhost".to_owned())
        }
        Err(error) => Err(StartError::NoName(error.to_string())),
    }
}

/// The connection limits for all listeners of clients and brokers together. Also returns one
/// sentence for each host in them that is unknown, and so has no limit of its own.
pub(crate) async fn shared_limits(
    runtime: &Runtime,
    connections: &ConnectionsConfig,
) -> (ConnectionLimits, Vec<String>) {
    let mut limits = ConnectionLimits {
        max: connections.max,
        max_per_address: connections.max_per_address,
        overrides: BTreeMap::new(),
        rate: connections.rate,
    };

    let mut unknown = Vec::new();
    for (host, max) in &connections.overrides {
        match runtime.network.resolve(host).await {
            Ok(addresses) => {
                let of_host = addresses.into_iter().map(|address| (address, *max));
                limits.overrides.extend(of_host);
            }
            Err(error) => unknown.push(format!(
                "max.connections.per.ip.overrides has an unknown host {host}: {error}"
            )),
        }
    }

    (limits, unknown)
}

/// A socket belongs to the lane that creates it, and accepts nothing while that lane is busy.
async fn listen_on_control_lane(
    runtime: &Runtime,
    config: Listener,
) -> Result<BoundListener, StartError> {
    let (sender, bound) = oneshot::channel();
    let task_runtime = runtime.clone();
    runtime.spawn(Lane::Control, "controller-listener", async move {
        // The receiver is gone if the start was cancelled.
        let _ = sender.send(listen(&task_runtime, config).await);
    });

    bound.await.expect("the task always sends a result")
}

/// Binds the listener `config`.
pub(crate) async fn listen(
    runtime: &Runtime,
    config: Listener,
) -> Result<BoundListener, StartError> {
    let endpoint = &config.endpoint;
    let listener = runtime.network.listen(&endpoint.host, endpoint.port).await;
    let listener = listener.map_err(|error| StartError::Listen {
        address: endpoint.to_string(),
        reason: match error.kind() {
            io::ErrorKind::AddrInUse => {
                "the port is in use by another process; stop that process, or choose another port \
                 with --listen"
                    .to_owned()
            }
            _ => error.to_string(),
        },
    })?;
    Ok(BoundListener { config, listener })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_name_only_a_single_node_starts() {
        let unknown = || Err(io::Error::other("no address"));
        assert_eq!(
            name_or_localhost(Ok("a.example".to_owned()), true).expect("a name"),
            "a.example"
        );
        assert_eq!(
            name_or_localhost(unknown(), true).expect("a name"),
            "localhost"
        );

        let refused = name_or_localhost(unknown(), false)
            .expect_err("other nodes would connect to themselves");
        assert!(
            refused
                .to_string()
                .contains("set advertised.listeners (no address)"),
            "{refused}"
        );
    }
}
