//! The real ports and the signals. Tasks outside the world hold them, and hand in what arrives.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_config::{Endpoint, HttpConfig, Settings};
use milena_host::{Host, ShutdownSignals};
use milena_http::{Request, Response, Server, Service, StatusCode};
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use milena_runtime::{BoxFuture, Connection, Lane, Listener, Runtime};

use super::api::refusal;
use super::{Extras, ServeOptions};

/// The most connections of Kafka clients. Further ones wait until one of these is closed.
const CONNECTIONS_MAX: usize = 1_000;
/// How many arrivals may wait for the world.
const ARRIVALS_MAX: usize = 64;
/// The limit on the body of an HTTP request.
const BODY_BYTES_MAX: usize = 64 << 10;
/// The same for the Schema Registry.
const SCHEMA_BYTES_MAX: usize = 4 << 20;
/// The time limit of an HTTP request. A scenario answers when it is over.
const HTTP_TIMEOUT: Duration = Duration::from_secs(600);
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Where clients find a served cluster.
#[derive(Clone, Debug)]
pub struct Addresses {
    /// `host:port` of each node.
    pub nodes: Vec<String>,
    /// The URL of the HTTP API.
    pub api: String,
}

/// The addresses of all ports.
#[derive(Clone, Debug)]
pub(super) struct AllAddresses {
    /// `host:port` of each node, for each entrance. Only a test has more than one.
    pub entrances: Vec<Vec<String>>,
    pub api: String,
    pub registry: Option<String>,
}

/// The world's side of the ports.
pub(super) struct Ports {
    pub addresses: AllAddresses,
    pub arrivals: mpsc::Receiver<Arrival>,
}

pub(super) enum Arrival {
    Client(RealClient),
    Request(Box<Request>, oneshot::Sender<Response>),
    ForRegistry(Box<Request>, oneshot::Sender<Response>),
    Stop,
}

/// A connection of a Kafka client.
pub(super) struct RealClient {
    /// The number of the node whose port it has connected to, from 0.
    pub node: u16,
    pub entrance: u16,
    pub connection: Connection,
    /// Its place among the [`CONNECTIONS_MAX`].
    pub permit: OwnedSemaphorePermit,
}

impl Ports {
    /// Opens all ports. Those for HTTP are open for as long as their servers are kept.
    pub fn open(
        host: &Host,
        options: &ServeOptions,
        extras: &Extras,
    ) -> Result<(Ports, Vec<Server>), String> {
        let runtime = host.runtime();
        let (sender, arrivals) = mpsc::channel(ARRIVALS_MAX);
        let bind = options.bind.to_string();
        let cannot_listen = |flag: &str, error| format!("{error}; {flag} chooses another port");
        let advertised = |bound: SocketAddr| match options.advertised_host.parse() {
            Ok(address) => SocketAddr::new(address, bound.port()).to_string(),
            Err(_) => format!("{}:{}", options.advertised_host, bound.port()),
        };

        // A test has nothing to clean up, and a handler would swallow signals between its rounds.
        if extras.copies.is_none() {
            let signals = host.shutdown_signal();
            let signals = signals.map_err(|error| format!("cannot handle signals: {error}"))?;
            runtime.spawn(Lane::Data, "signals", stop(signals, sender.clone()));
        }

        let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let mut entrances = Vec::new();
        for entrance in 0..=extras.copies.unwrap_or(0) {
            let mut nodes = Vec::new();
            for node in 0..options.nodes {
                let port = match options.port {
                    first @ 1.. if entrance == 0 => first + node,
                    _ => 0,
                };
                let listener = host.block_on(runtime.network.listen(&bind, port));
                let listener = listener.map_err(|error| cannot_listen("--port", error))?;
                nodes.push(advertised(listener.local_addr()));

                let accepting = accept(
                    runtime.clone(),
                    node,
                    entrance,
                    listener,
                    permits.clone(),
                    sender.clone(),
                );
                runtime.spawn(Lane::Data, "accept", accepting);
            }
            entrances.push(nodes);
        }

        let mut servers = Vec::new();
        let mut open_http = |flag, port, config: HttpConfig, arrival| {
            let endpoint = Endpoint {
                host: bind.clone(),
                port,
            };
            let service = Arc::new(Forwarder {
                arrivals: sender.clone(),
                arrival,
            });
            let server = host.block_on(Server::start(&runtime, &endpoint, &config, service));
            let server = server.map_err(|error| cannot_listen(flag, error))?;

            let url = format!("http://{}", advertised(server.address()));
            servers.push(server);
            Ok::<_, String>(url)
        };

        let config = http_config(options, BODY_BYTES_MAX);
        let api = open_http("--api-port", options.api_port, config, Arrival::Request)?;
        let config = http_config(options, SCHEMA_BYTES_MAX);
        let registry = match extras.registry_port {
            Some(port) => Some(open_http("--registry", port, config, Arrival::ForRegistry)?),
            None => None,
        };

        let addresses = AllAddresses {
            entrances,
            api,
            registry,
        };
        Ok((
            Ports {
                addresses,
                arrivals,
            },
            servers,
        ))
    }
}

fn http_config(options: &ServeOptions, max_request_bytes: usize) -> HttpConfig {
    let defaults = HttpConfig::new(&Settings::default()).expect("the defaults are valid");
    HttpConfig {
        // With a list, the names of other sites are refused at any address, not only on loopback.
        allowed_hosts: vec![options.advertised_host.clone()],
        max_request_bytes,
        timeout: HTTP_TIMEOUT,
        ..defaults
    }
}

/// The first signal stops the world. The second ends the process, in case the world does not react.
async fn stop(mut signals: ShutdownSignals, arrivals: mpsc::Sender<Arrival>) {
    signals.next().await;
    milena_runtime::select! {
        _ = arrivals.send(Arrival::Stop) => {}
        _ = signals.next() => std::process::exit(1),
    }

    signals.next().await;
    std::process::exit(1);
}

async fn accept(
    runtime: Runtime,
    node: u16,
    entrance: u16,
    mut listener: Box<dyn Listener>,
    permits: Arc<Semaphore>,
    arrivals: mpsc::Sender<Arrival>,
) {
    loop {
        let Ok(connection) = listener.accept().await else {
            runtime.sleep(ACCEPT_BACKOFF).await;
            continue;
        };

        let permit = permits.clone().acquire_owned().await;
        let client = RealClient {
            node,
            entrance,
            connection,
            permit: permit.expect("the semaphore is never closed"),
        };
        if arrivals.send(Arrival::Client(client)).await.is_err() {
            return;
        }
    }
}

/// Hands each HTTP request to the world.
struct Forwarder {
    arrivals: mpsc::Sender<Arrival>,
    arrival: fn(Box<Request>, oneshot::Sender<Response>) -> Arrival,
}

impl Service for Forwarder {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            // If the world has ended, `reply` is dropped with the arrival.
            let (reply, response) = oneshot::channel();
            let _ = self
                .arrivals
                .send((self.arrival)(request.into(), reply))
                .await;

            let stopping = |_| refusal(StatusCode::SERVICE_UNAVAILABLE, "the cluster is stopping");
            response.await.unwrap_or_else(stopping)
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        refusal(status, message)
    }
}
