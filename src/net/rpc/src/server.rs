//! The accept loop of a server, and the handle to stop it.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use milena_probe::{always, sometimes};
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore};
use milena_runtime::{Connection, Listener, Runtime, Shared, Task};
use milena_security::Identity;
use milena_types::Instant;

use crate::authentication::{Authenticator, Established};
use crate::connection::{self, End};
use crate::control::{ListenerLimits, ServerControl};
use crate::descriptors::{Descriptor, DescriptorGate};
use crate::latch::Latch;
use crate::metrics::ListenerMetrics;
use crate::open_connections::{ConnectionId, OpenConnection, Scope};
use crate::quotas::{Full, Pace, QuotaPermit};
use crate::{
    ConnectionInfo, ConnectionLimits, ConnectionQuotas, Limits, ListenerSecurity, Mute, Service,
};

/// The pause after a failed accept, for example because there are no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How long to wait for the replaced connection to end. It is idle, so it ends quickly unless a
/// request has just arrived.
const REPLACE_TIMEOUT: Duration = Duration::from_millis(100);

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
/// connection replaces the one that has been idle for the longest time, if that is at least
/// [`Limits::replace_idle_after`]. Otherwise the new connection is closed at once, with a
/// rate-limited log line, so that the client notices the problem. (Kafka leaves it in the backlog
/// for `max.connections`, and closes it for `max.connections.per.ip`.)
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
/// has not authenticated is replaced first.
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
        authenticator: Authenticator::new(runtime, security, metrics.failed_logins.clone()),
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
        full_until: Instant::default(),
        node_full_until: Instant::default(),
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
    /// No connection of this listener can be replaced before this time.
    full_until: Instant,
    /// No connection of any listener can be replaced before this time.
    node_full_until: Instant,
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

            self.admit(connection, descriptor).await;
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

    /// Reserves a place for a new connection from `address`.
    async fn reserve_place(
        &mut self,
        address: IpAddr,
    ) -> Result<(OwnedSemaphorePermit, QuotaPermit), Full> {
        // An address that has reached its limit must not replace other connections.
        self.quotas.check_address(address)?;
        let Some(slot) = self.reserve_slot().await else {
            return Err(Full::Listener(self.max_connections()));
        };

        let is_protected = self.limits.is_protected;
        let place = match self.quotas.enter(address, is_protected) {
            Err(Full::Node(max)) => self.replace_connection(address, max).await?,
            entered => entered?,
        };
        if is_protected && self.authenticator.is_none() {
            make_room(&self.quotas).await;
        }

        // The slot is released first, so that it is free when the quota reports the end.
        Ok((slot, place))
    }

    /// A free place on this listener, or that of an idle connection, which is ended.
    async fn reserve_slot(&mut self) -> Option<OwnedSemaphorePermit> {
        if let Some(slot) = self.free_slot() {
            return Some(slot);
        }

        let connections = &self.quotas.connections;
        if !connections.end_oldest_login(Some(self.listener)) {
            if self.runtime.clock.now() < self.full_until {
                return None;
            }

            let own = Scope::Listener(self.listener);
            let at_least = self.limits.replace_idle_after;
            if let Err(until) = connections.end_idlest(own, at_least).await {
                self.full_until = until;
                return None;
            }
        }

        sometimes!("an idle connection was replaced by a new one");
        self.log_replacement(Full::Listener(self.max_connections()));

        let mut timeout = self.runtime.sleep(REPLACE_TIMEOUT);
        loop {
            // Listen before trying, so that a connection that ends in between is not missed.
            let mut left = std::pin::pin!(self.quotas.left.notified());
            left.as_mut().enable();
            if let Some(slot) = self.free_slot() {
                return Some(slot);
            }

            milena_runtime::select! {
                () = left => {}
                () = &mut timeout => return None,
            }
        }
    }

    fn max_connections(&self) -> usize {
        self.changing.with_now(|limits| limits.max_connections)
    }

    /// A place on this listener, if it is below its limit.
    fn free_slot(&self) -> Option<OwnedSemaphorePermit> {
        let open = SLOTS as usize - self.slots.available_permits();
        if open >= self.max_connections() {
            return None;
        }
        self.slots.clone().try_acquire_owned().ok()
    }

    /// The place of an idle connection of any unprotected listener, after the node's limit `max` is
    /// reached.
    async fn replace_connection(
        &mut self,
        address: IpAddr,
        max: usize,
    ) -> Result<QuotaPermit, Full> {
        if !self.quotas.connections.end_oldest_login(None) {
            if self.runtime.clock.now() < self.node_full_until {
                return Err(Full::Node(max));
            }
            if let Err(until) = self.quotas.end_idlest(self.limits.replace_idle_after).await {
                self.node_full_until = until;
                return Err(Full::Node(max));
            }
        }

        self.log_replacement(Full::Node(max));

        let mut timeout = self.runtime.sleep(REPLACE_TIMEOUT);
        loop {
            // Listen before trying, so that a connection that ends in between is not missed.
            let mut left = std::pin::pin!(self.quotas.left.notified());
            left.as_mut().enable();

            match self.quotas.enter(address, false) {
                Err(Full::Node(_)) => {}
                entered => return entered,
            }

            milena_runtime::select! {
                () = left => {}
                () = &mut timeout => return Err(Full::Node(max)),
            }
        }
    }

    fn log_replacement(&self, full: Full) {
        let name = &self.name;
        tracing::warn!(
            listener = name,
            "{full}: an idle or unauthenticated connection is replaced by a new one"
        );
    }

    async fn admit(&mut self, connection: Connection, descriptor: Option<Descriptor>) {
        let place = match self.reserve_place(connection.peer.ip()).await {
            Ok(place) => place,
            Err(full) => {
                self.metrics.rejected.inc();

                let listener = &self.name;
                let peer = connection.peer;
                tracing::warn!(listener, %peer, "connection rejected: {full}");
                return;
            }
        };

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
    if quotas.is_exceeded() && !quotas.connections.end_oldest_login(None) {
        // If no connection is idle, the limit stays exceeded for a while.
        let _ = quotas.end_idlest(Duration::ZERO).await;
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
