//! Watches the processes of all unfenced brokers through a connection to each, which carries no
//! data. Every controller does this. When a process ends, its host closes the connection and
//! refuses new ones, so a killed broker can be replaced in less than a second instead of after
//! `broker.session.timeout.ms`. A broken connection alone proves nothing, because the broker may be
//! alive, and neither does an address that was never reached, because only other nodes may be able
//! to reach it. This file only reports that a process has ended. The active controller decides
//! about fencing, since it alone knows of newer heartbeats.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_metadata::{Endpoint, Image};
use milena_probe::sometimes;
use milena_runtime::io::{AsyncReadExt, ErrorKind};
use milena_runtime::sync::mpsc;
use milena_runtime::{Connection, Lane, Runtime, Task};
use milena_types::{BrokerEpoch, Instant, NodeId};

/// How many refused connections in a row mean that the process has ended.
const REFUSALS: u32 = 16;
/// The shortest time between two attempts.
const RETRY_MIN: Duration = Duration::from_millis(12);
/// The longest time between two attempts, after repeated failures or short connections.
const RETRY_MAX: Duration = Duration::from_secs(1);
/// The time between two attempts after the process was reported as ended.
const RETRY_REPORTED: Duration = RETRY_MIN.saturating_mul(8);
/// The maximum time for an attempt.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// A broker whose process has probably ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Ended {
    /// The broker.
    pub broker: NodeId,
    /// Its registration.
    pub epoch: BrokerEpoch,
    /// The time of the first refused connection.
    pub since: Instant,
}

/// The connections to all unfenced brokers.
pub(crate) struct BrokerLiveness {
    runtime: Runtime,
    /// This node. A broker in the same process needs no connection.
    own: NodeId,
    watched: BTreeMap<NodeId, (BrokerEpoch, Task)>,
    ended: mpsc::Sender<Ended>,
}

impl BrokerLiveness {
    /// Creates it without connections. Ended processes are reported through `ended`.
    pub(crate) fn new(
        runtime: &Runtime,
        own: NodeId,
        ended: mpsc::Sender<Ended>,
    ) -> BrokerLiveness {
        BrokerLiveness {
            runtime: runtime.clone(),
            own,
            watched: BTreeMap::new(),
            ended,
        }
    }

    /// Watches exactly the brokers that are unfenced in `image`.
    pub(crate) fn update(&mut self, image: &Image) {
        self.watched.retain(|id, (epoch, task)| {
            let serves = image
                .broker(*id)
                .is_some_and(|broker| !broker.fenced && broker.epoch == *epoch);
            if !serves {
                task.abort();
            }
            serves
        });

        for broker in image.brokers() {
            if broker.fenced || broker.id == self.own || self.watched.contains_key(&broker.id) {
                continue;
            }

            // The first listener is the one between brokers. Others may have addresses like
            // localhost, which lead to another process here.
            let Some(endpoint) = broker.endpoints.first() else {
                continue;
            };

            let watcher = Watcher {
                runtime: self.runtime.clone(),
                broker: broker.id,
                epoch: broker.epoch,
                endpoint: endpoint.clone(),
                ended: self.ended.clone(),
            };
            let task = self
                .runtime
                .spawn(Lane::Control, "broker liveness", watcher.run());
            self.watched.insert(broker.id, (broker.epoch, task));
        }
    }
}

impl Drop for BrokerLiveness {
    fn drop(&mut self) {
        for (_, task) in self.watched.values() {
            task.abort();
        }
    }
}

/// Watches one broker.
struct Watcher {
    runtime: Runtime,
    broker: NodeId,
    epoch: BrokerEpoch,
    endpoint: Endpoint,
    ended: mpsc::Sender<Ended>,
}

impl Watcher {
    async fn run(self) {
        let mut connection = self.connect_first().await;
        let mut short_connections = 0;
        loop {
            let opened = self.runtime.clock.now();
            until_closed(&mut connection).await;
            drop(connection);
            tracing::debug!(
                broker = %self.broker,
                "the liveness connection to a broker was closed"
            );

            // A process that is ending may still accept connections. If a host accepts and closes
            // them again and again, the attempts become rarer.
            if self.runtime.clock.now().since(opened) < RETRY_MAX {
                let pause = exponential_backoff(RETRY_MIN, RETRY_MAX, short_connections);
                self.runtime.sleep(pause).await;
                short_connections = short_connections.saturating_add(1);
            } else {
                short_connections = 0;
            }

            connection = self.reconnect().await;
        }
    }

    /// Waits for the first successful connection.
    async fn connect_first(&self) -> Connection {
        let mut failures = 0;
        loop {
            match self.connect().await {
                Ok(connection) => {
                    tracing::debug!(
                        broker = %self.broker,
                        "a liveness connection to a broker was opened"
                    );
                    return connection;
                }
                Err(error) => {
                    tracing::debug!(broker = %self.broker, %error, "a broker is unreachable")
                }
            }

            let pause = exponential_backoff(RETRY_MIN, RETRY_MAX, failures);
            self.runtime.sleep(pause).await;
            failures = failures.saturating_add(1);
        }
    }

    /// Connects again after a closed connection. Reports the broker when enough connections were
    /// refused.
    async fn reconnect(&self) -> Connection {
        let mut refusals = 0;
        let mut failures = 0;
        let mut since = self.runtime.clock.now();
        loop {
            match self.connect().await {
                Ok(connection) => {
                    sometimes!("a broker refused connections and was alive", refusals > 0);
                    return connection;
                }
                Err(ErrorKind::ConnectionRefused) => refusals += 1,
                Err(_) => {
                    refusals = 0;
                    since = self.runtime.clock.now();
                    failures += 1;
                }
            }

            if refusals >= REFUSALS {
                let ended = Ended {
                    broker: self.broker,
                    epoch: self.epoch,
                    since,
                };
                // The report is repeated, because this node may become the active controller later.
                // A full queue already has such reports.
                let _ = self.ended.try_send(ended);
            }

            let is_reported = refusals > REFUSALS;
            let pause = if is_reported {
                RETRY_REPORTED
            } else {
                exponential_backoff(RETRY_MIN, RETRY_MAX, failures)
            };
            self.runtime.sleep(pause).await;
        }
    }

    async fn connect(&self) -> Result<Connection, ErrorKind> {
        let connecting = self
            .runtime
            .network
            .connect(&self.endpoint.host, self.endpoint.port);
        match self.runtime.timeout(CONNECT_MAX, connecting).await {
            Ok(connected) => connected.map_err(|error| error.kind()),
            Err(_) => Err(ErrorKind::TimedOut),
        }
    }
}

/// Waits until the connection is closed. Received bytes are ignored.
async fn until_closed(connection: &mut Connection) {
    let mut ignored = [0; 64];
    loop {
        match connection.read.read(&mut ignored).await {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
    }
}
