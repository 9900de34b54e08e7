//! The real ports and the signals. Tasks outside the world hold them, and hand in what arrives.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_config::{Endpoint, HttpConfig, Settings};
use milena_host::{Host, ShutdownSignals};
use milena_http::{Request, Response, Server, Service, StatusCode};
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use milena_runtime::{BoxFuture, Connection, Lane, Listener, Runtime};

use super::ServeOptions;
use super::api::refusal;

/// The most connections of Kafka clients. Further ones wait until one of these is closed.
const CONNECTIONS_MAX: usize = 1_000;
/// How many arrivals may wait for the world.
const ARRIVALS_MAX: usize = 64;
/// The limit on the body of an HTTP request.
const BODY_BYTES_MAX: usize = 64 << 10;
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

/// The world's side of the ports.
pub(super) struct Ports {
    pub addresses: Addresses,
    pub arrivals: mpsc::Receiver<Arrival>,
}

pub(super) enum Arrival {
    Client(RealClient),
    Request(Box<Request>, oneshot::Sender<Response>),
    Stop,
}

/// A connection of a Kafka client.
pub(super) struct RealClient {
    /// The number of the node whose port it has connected to, from 0.
    pub node: u16,
    pub connection: Connection,
    /// Its place among the [`CONNECTIONS_MAX`].
    pub permit: OwnedSemaphorePermit,
}

impl Ports {
    /// Opens all ports. That of the API is open for as long as the server is kept.
    pub fn open(host: &Host, options: &ServeOptions) -> Result<(Ports, Server), String> {
        let runtime = host.runtime();
        let (sender, arrivals) = mpsc::channel(ARRIVALS_MAX);
        let bind = options.bind.to_string();
        let cannot_listen = |flag: &str, error| format!("{error}; {flag} chooses another port");
        let advertised = |bound: SocketAddr| match options.advertised_host.parse() {
            Ok(address) => SocketAddr::new(address, bound.port()).to_string(),
            Err(_) => format!("{}:{}", options.advertised_host, bound.port()),
        };

        let signals = host.shutdown_signal();
        let signals = signals.map_err(|error| format!("cannot handle signals: {error}"))?;
        runtime.spawn(Lane::Data, "signals", stop(signals, sender.clone()));

        let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let mut nodes = Vec::new();
        for node in 0..options.nodes {
            let port = match options.port {
                0 => 0,
                first => first + node,
            };
            let listener = host.block_on(runtime.network.listen(&bind, port));
            let listener = listener.map_err(|error| cannot_listen("--port", error))?;
            nodes.push(advertised(listener.local_addr()));

            let accepting = accept(
                runtime.clone(),
                node,
                listener,
                permits.clone(),
                sender.clone(),
            );
            runtime.spawn(Lane::Data, "accept", accepting);
        }

        let endpoint = Endpoint {
            host: bind,
            port: options.api_port,
        };
        let config = http_config(options);
        let service = Arc::new(Api(sender));
        let api = host.block_on(Server::start(&runtime, &endpoint, &config, service));
        let api = api.map_err(|error| cannot_listen("--api-port", error))?;

        let addresses = Addresses {
            nodes,
            api: format!("http://{}", advertised(api.address())),
        };
        let ports = Ports {
            addresses,
            arrivals,
        };
        Ok((ports, api))
    }
}

fn http_config(options: &ServeOptions) -> HttpConfig {
    let defaults = HttpConfig::new(&Settings::default()).expect("the defaults are valid");
    HttpConfig {
        // With a list, the names of other sites are refused at any address, not only on loopback.
        allowed_hosts: vec![options.advertised_host.clone()],
        max_request_bytes: BODY_BYTES_MAX,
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
            connection,
            permit: permit.expect("the semaphore is never closed"),
        };
        if arrivals.send(Arrival::Client(client)).await.is_err() {
            return;
        }
    }
}

/// Hands each HTTP request to the world.
struct Api(mpsc::Sender<Arrival>);

impl Service for Api {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            // If the world has ended, `reply` is dropped with the arrival.
            let (reply, response) = oneshot::channel();
            let _ = self.0.send(Arrival::Request(request.into(), reply)).await;

            let stopping = |_| refusal(StatusCode::SERVICE_UNAVAILABLE, "the cluster is stopping");
            response.await.unwrap_or_else(stopping)
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        refusal(status, message)
    }
}
