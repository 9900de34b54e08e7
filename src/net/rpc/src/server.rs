//! The accept loop of a server, and the handle to stop it.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use milena_probe::always;
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore};
use milena_runtime::{Connection, Listener, Runtime, Shared, Task};
use milena_security::Identity;

use crate::authentication::{Authenticator, Established};
use crate::connection::{self, End};
use crate::control::{ListenerLimits, ServerControl};
use crate::descriptors::{Descriptor, DescriptorGate};
use crate::latch::Latch;
use crate::metrics::ListenerMetrics;
use crate::open_connections::{ConnectionId, LOGIN_GRACE, OpenConnection, Scope};
use crate::quotas::{Full, Pace, QuotaPermit};
use crate::{
    ConnectionInfo, ConnectionLimits, ConnectionQuotas, Limits, ListenerSecurity, Mute, Service,
};

/// The pause after a failed accept, for example because there are no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How often a waiting connection looks for a higher limit, and for a connection to replace.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// How many connections above the rate of their address are kept for a while. Further ones are
/// closed at once.
const DELAYED_MAX: usize = 1000;

/// The number of permits with which a server counts its connections. It is not their limit, which
/// can change.
const SLOTS: u32 = u32::MAX;

/// A running server. It continues if this is dropped; [`Server::stop`] ends it.
pub struct Server {
    name: String,
    local: SocketAddr,
    control: ServerControl,
    slots: Arc<Semaphore>,
    accepting: Task,
    metrics: Arc<ListenerMetrics>,
}

/// Starts a server with `service` on `listener`. `name` is the listener's name in logs.
///
/// If the limit of connections is reached, on this listener or on all that share its quotas, a new
/// connection waits until another one closes, and later ones wait in the backlog. A connection
/// above the limit of its address is closed. Kafka does the same.
pub fn serve(
    runtime: &Runtime,
    name: &str,
    listener: Box<dyn Listener>,
    service: Arc<dyn Service>,
    limits: Limits,
) -> Server {
    let plaintext = ListenerSecurity::default();
    serve_secured(runtime, name, listener, service, limits, plaintext)
}

/// Like [`serve`], with TLS, SASL or both. At a limit of connections, the oldest one whose client
/// has not authenticated within a second is replaced.
pub fn serve_secured(
    runtime: &Runtime,
    name: &str,
    listener: Box<dyn Listener>,
    service: Arc<dyn Service>,
    limits: Limits,
    security: ListenerSecurity,
) -> Server {
    always!(
        limits.max_in_flight_per_connection > 0,
        "the limit of requests in flight is at least 1"
    );

    let local = listener.local_addr();
    let stop = Latch::new();
    let slots = Arc::new(Semaphore::new(SLOTS as usize));
    let quotas = match &limits.quotas {
        Some(quotas) => quotas.clone(),
        None => ConnectionQuotas::new(runtime, ConnectionLimits::default()),
    };

    let metrics = ListenerMetrics::new(runtime, name);

    let acceptor = Acceptor {
        runtime: runtime.clone(),
        name: name.to_owned(),
        service,
        authenticator: Authenticator::new(runtime, security, metrics.clone()),
        metrics: metrics.clone(),
        stop: stop.clone(),
        slots: slots.clone(),
        delayed: Arc::new(Semaphore::new(DELAYED_MAX)),
        listener: quotas.add_listener(),
        quotas,
        changing: runtime.shared(ListenerLimits {
            max_connections: limits.max_connections,
            max_connection_rate: limits.max_connection_rate,
        }),
        pace: Pace::default(),
        limits,
        accepted: 0,
    };

    let control = ServerControl {
        local,
        limits: acceptor.changing.clone(),
        authenticator: acceptor.authenticator.clone(),
        stop,
        is_unbound: Latch::new(),
        metrics: metrics.clone(),
    };
    control.show_limit();

    let lane = acceptor.limits.lane;
    let is_unbound = control.is_unbound.clone();
    let accepting = runtime.spawn(lane, "rpc-accept", async move {
        acceptor.run(listener).await;
        is_unbound.set();
    });
    Server {
        name: name.to_owned(),
        local,
        control,
        slots,
        accepting,
        metrics,
    }
}

impl Server {
    /// The name of the listener.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The control with which the server is changed while it runs.
    pub fn control(&self) -> ServerControl {
        self.control.clone()
    }

    /// The address of the listener.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// What the listener has counted.
    pub fn metrics(&self) -> Arc<ListenerMetrics> {
        self.metrics.clone()
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        SLOTS as usize - self.slots.available_permits()
    }

    /// Stops accepting connections, and waits until all connections have ended. Each one finishes
    /// its running request and sends its pending replies, for at most [`Limits::drain`].
    pub async fn stop(self) {
        self.control.close();
        self.accepting.join().await;
        let all = self.slots.acquire_many(SLOTS).await;
        always!(all.is_ok(), "the slots are never closed");
    }

    /// Stops all `servers` at the same time, so that none accepts requests while another one
    /// drains.
    pub async fn stop_all(servers: Vec<Server>) {
        for server in &servers {
            server.control.close();
        }
        for server in servers {
            server.stop().await;
        }
    }
}

/// What a connection holds of the limits of its listener and of its node. The slot is released
/// first, so that it is free when the quota reports the end.
type Permits = (OwnedSemaphorePermit, QuotaPermit);

struct Acceptor {
    runtime: Runtime,
    name: String,
    service: Arc<dyn Service>,
    /// `None` on a plaintext listener.
    authenticator: Option<Arc<Authenticator>>,
    metrics: Arc<ListenerMetrics>,
    limits: Limits,
    stop: Latch,
    /// Each connection holds one of [`SLOTS`] permits.
    slots: Arc<Semaphore>,
    /// One permit for each connection that waits to be closed; see [`DELAYED_MAX`].
    delayed: Arc<Semaphore>,
    quotas: ConnectionQuotas,
    /// The number of this listener among those that share the quotas.
    listener: u16,
    /// The limits in effect; those in `limits` are the first ones.
    changing: Shared<ListenerLimits>,
    pace: Pace,
    accepted: u64,
}

impl Acceptor {
    async fn run(mut self, mut listener: Box<dyn Listener>) {
        let mut stopped = self.stop.wait();
        let own = Scope::Listener(self.listener);
        let mut gate = self.limits.descriptors.clone().map(|descriptors| {
            DescriptorGate::new(&self.runtime, descriptors, self.limits.is_for_brokers)
        });

        loop {
            let accepted = milena_runtime::select! {
                () = &mut stopped => return self.quotas.connections.clear(own).await,
                accepted = listener.accept() => accepted,
            };

            let connection = match accepted {
                Ok(connection) => connection,
                Err(error) => {
                    let name = &self.name;
                    tracing::warn!(listener = name, "cannot accept: {error}");
                    self.runtime.sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };

            let mut descriptor = None;
            if let Some(gate) = &mut gate {
                descriptor = self.take_descriptor(gate).await;
                if descriptor.is_none() {
                    self.metrics.rejected.inc();
                    continue;
                }
            }

            if let Err(delay) = self.service.admits(connection.peer.ip()) {
                self.close_later(connection, descriptor, delay).await;
                continue;
            }

            let delay = self.rate_delay();
            if !delay.is_zero() {
                milena_runtime::select! {
                    () = &mut stopped => return self.quotas.connections.clear(own).await,
                    () = self.runtime.sleep(delay) => {}
                }
            }

            let peer = connection.peer;
            let place = milena_runtime::select! {
                () = &mut stopped => None,
                place = self.wait_for_place(peer.ip()) => Some(place),
            };
            match place {
                None => return self.quotas.connections.clear(own).await,
                Some(Ok(place)) => self.admit(connection, descriptor, place).await,
                Some(Err(full)) => {
                    self.metrics.rejected.inc();
                    tracing::warn!(listener = self.name, %peer, "connection rejected: {full}");
                }
            }
        }
    }

    /// A descriptor for a new connection; `None` if the connection must be closed.
    async fn take_descriptor(&self, gate: &mut DescriptorGate) -> Option<Descriptor> {
        let descriptor = gate.admit().await;
        if descriptor.as_ref().is_none_or(|own| own.trial.is_some()) {
            let listener = &self.name;
            let share = gate.share();
            tracing::warn!(listener, "new clients are turned away: {share}");
        }
        descriptor
    }

    /// Closes a connection after `delay`, so that its client does not try again at once.
    async fn close_later(
        &self,
        connection: Connection,
        descriptor: Option<Descriptor>,
        delay: Duration,
    ) {
        self.metrics.rejected.inc();

        let listener = &self.name;
        let peer = connection.peer;
        let reason = "its address exceeds its connection_creation_rate";
        tracing::warn!(listener, %peer, "connection rejected: {reason}");

        // A spare descriptor is not held for a client that is refused anyway.
        if descriptor.as_ref().is_some_and(|own| own.trial.is_some()) {
            return;
        }
        let Ok(place) = self.delayed.clone().try_acquire_owned() else {
            return;
        };

        let stopped = self.stop.wait();
        let passed = self.runtime.sleep(delay);
        self.runtime
            .spawn(self.limits.lane, "rpc-delayed-close", async move {
                milena_runtime::select! {
                    () = stopped => {}
                    () = passed => {}
                }
                drop((connection, descriptor, place));
            });
    }

    /// How long to delay a new connection, because of the rate limit of this listener or of all
    /// unprotected ones.
    fn rate_delay(&mut self) -> Duration {
        let now = self.runtime.clock.now();
        let own = match self.changing.with_now(|limits| limits.max_connection_rate) {
            Some(rate) => self.pace.next(now, rate),
            None => Duration::ZERO,
        };
        let all = if self.limits.is_protected {
            Duration::ZERO
        } else {
            self.quotas.wait(now)
        };
        own.max(all)
    }

    /// Waits until the listener and the node have room for a connection from `address`. Fails if
    /// the address has reached its own limit.
    async fn wait_for_place(&self, address: IpAddr) -> Result<Permits, Full> {
        let mut last_attempt = None;
        loop {
            // Listen before trying, so that a connection that ends in between is not missed.
            let mut left = std::pin::pin!(self.quotas.left.notified());
            left.as_mut().enable();

            let full = match self.take_place(address) {
                Err(full @ (Full::Listener(_) | Full::Node(_))) => full,
                decided => return decided,
            };
            if last_attempt.is_none() {
                tracing::warn!(listener = self.name, "new connections wait: {full}");
            }

            // A connection that was told to end gets time for that, before another one is.
            let now = self.runtime.clock.now();
            if last_attempt.is_none_or(|last| now.since(last) >= RETRY_DELAY) {
                last_attempt = Some(now);
                self.end_replaceable(full).await;
            }

            milena_runtime::select! {
                () = left => {}
                () = self.runtime.sleep(RETRY_DELAY) => {}
            }
        }
    }

    fn take_place(&self, address: IpAddr) -> Result<Permits, Full> {
        // An address that has reached its limit must neither wait nor replace other connections.
        self.quotas.check_address(address)?;

        let max = self.changing.with_now(|limits| limits.max_connections);
        let open = SLOTS as usize - self.slots.available_permits();
        if open >= max {
            return Err(Full::Listener(max));
        }

        let quota = self.quotas.enter(address, self.limits.is_protected)?;
        let slot = self.slots.clone().try_acquire_owned();
        Ok((slot.expect("there are more slots than sockets"), quota))
    }

    /// Ends one of the connections that count for the limit `full`, if one may be replaced.
    async fn end_replaceable(&self, full: Full) {
        let connections = &self.quotas.connections;
        let listener = matches!(full, Full::Listener(_)).then_some(self.listener);

        if !self.limits.replaces_idle {
            // Without the grace, each client in the backlog would replace the one before it.
            connections.end_oldest_login(listener, LOGIN_GRACE);
        } else if !connections.end_oldest_login(listener, Duration::ZERO) {
            let scope = listener.map_or(Scope::Unprotected, Scope::Listener);
            connections.end_idlest(scope).await;
        }
    }

    async fn admit(
        &mut self,
        connection: Connection,
        descriptor: Option<Descriptor>,
        place: Permits,
    ) {
        if self.limits.is_protected && self.authenticator.is_none() {
            make_room(&self.quotas).await;
        }

        self.accepted += 1;
        let id = ConnectionId {
            listener: self.listener,
            is_protected: self.limits.is_protected,
            id: self.accepted,
        };
        let trial = descriptor.as_ref().and_then(|own| own.trial.clone());
        let open = self.quotas.connections.add(id, trial.clone()).await;
        if let Some(trial) = trial {
            let watch = open.clone().end_unless_passed(trial, self.runtime.clone());
            self.runtime.spawn(self.limits.lane, "rpc-trial", watch);
        }
        if self.authenticator.is_some() {
            self.quotas.connections.begin_login(id, &open);
        }

        let accepted = Accepted {
            runtime: self.runtime.clone(),
            listener: self.name.clone(),
            service: self.service.clone(),
            authenticator: self.authenticator.clone(),
            metrics: self.metrics.clone(),
            limits: self.limits.clone(),
            stop: self.stop.clone(),
            quotas: self.quotas.clone(),
            _descriptor: descriptor,
            id,
        };

        let metrics = self.metrics.clone();
        metrics.accepted.inc();
        metrics.connections.inc();
        self.runtime
            .spawn(self.limits.lane, "rpc-connection", async move {
                accepted.run(connection, open).await;
                metrics.connections.dec();
                drop(place);
            });
    }
}

/// A protected listener may exceed the node's limit. Ends a connection of another listener if it
/// did.
async fn make_room(quotas: &ConnectionQuotas) {
    if quotas.is_exceeded() && !quotas.connections.end_oldest_login(None, Duration::ZERO) {
        // If no connection is idle, the limit stays exceeded for a while.
        quotas.connections.end_idlest(Scope::Unprotected).await;
    }
}

/// What the task of a connection needs of its listener.
struct Accepted {
    runtime: Runtime,
    listener: String,
    service: Arc<dyn Service>,
    authenticator: Option<Arc<Authenticator>>,
    metrics: Arc<ListenerMetrics>,
    limits: Limits,
    stop: Latch,
    quotas: ConnectionQuotas,
    _descriptor: Option<Descriptor>,
    id: ConnectionId,
}

impl Accepted {
    async fn run(self, connection: Connection, open: OpenConnection) {
        tracing::debug!(
            listener = self.listener,
            peer = %connection.peer,
            id = self.id.id,
            "connection opened"
        );
        let Some(established) = self.establish(connection, &open).await else {
            return self.quotas.connections.remove(self.id).await;
        };

        let Accepted {
            runtime,
            service,
            metrics,
            limits,
            stop,
            quotas,
            id,
            ..
        } = self;

        let info = established.info.clone();
        service.connected(&info);
        let end = connection::run(
            runtime,
            established,
            service.clone(),
            limits,
            stop,
            open,
            &metrics,
        )
        .await;
        service.disconnected(&info);
        quotas.connections.remove(id).await;
        report(&info, end);
    }

    /// Authenticates the client if the listener requires that. `None` if it fails.
    async fn establish(
        &self,
        connection: Connection,
        open: &OpenConnection,
    ) -> Option<Established> {
        let info = ConnectionInfo {
            id: self.id.id,
            peer: connection.peer,
            local: connection.local,
            opened_at: self.runtime.clock.now(),
            security: connection.security.clone(),
            listener: self.listener.clone(),
            identity: Identity::anonymous(),
            is_authenticated: true,
            mute: Mute::default(),
            software: Arc::default(),
        };

        let Some(authenticator) = &self.authenticator else {
            let Connection { read, write, .. } = connection;
            return Some(Established {
                read,
                write,
                info: Arc::new(info),
                session: None,
            });
        };

        let established = milena_runtime::select! {
            () = open.must_end() => None,
            // The future is boxed, so that the task does not keep its memory after the login.
            established = Box::pin(
                authenticator.authenticate(connection, info, &*self.service)
            ) => established,
        };
        self.quotas.connections.end_login(self.id);

        // Room is made only now, so that anonymous connections to a protected listener cannot
        // disconnect clients.
        if established.is_some() && self.limits.is_protected {
            make_room(&self.quotas).await;
        }

        established
    }
}

fn report(info: &ConnectionInfo, end: End) {
    let listener = &info.listener;
    let peer = info.peer;
    let id = info.id;
    tracing::debug!(listener, %peer, id, "connection closed: {end}");

    if matches!(end, End::Refused(_) | End::Expired) {
        tracing::warn!(listener, %peer, "connection closed: {end}");
    }
}
