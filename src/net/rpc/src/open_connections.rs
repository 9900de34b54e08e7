//! Finds the connection to close when a new one needs its place: the oldest whose client has not
//! authenticated, or else the one that has been idle for the longest time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_types::Instant;

use crate::descriptors::Trial;
use crate::latch::Latch;

/// A connection that stops in the middle of a request or a reply counts as active for this long.
const PARTIAL_GRACE: Duration = Duration::from_secs(10);

/// For this time, a connection may authenticate without being replaced by a client's. That of a
/// protected listener always gets it. Otherwise clients could keep brokers apart.
pub(crate) const LOGIN_GRACE: Duration = Duration::from_secs(1);

const NEVER: Instant = Instant(u64::MAX);

/// The open connections of several listeners.
#[derive(Clone)]
pub(crate) struct OpenConnections {
    runtime: Runtime,
    open: Shared<BTreeMap<ConnectionId, OpenConnection>>,
    /// The connections that are not authenticated yet, by listener, oldest first.
    logins: Shared<BTreeMap<u16, BTreeMap<u64, Login>>>,
}

struct Login {
    since: Instant,
    is_protected: bool,
    must_end: Latch,
}

/// Identifies a connection by its listener and its number there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ConnectionId {
    pub(crate) listener: u16,
    pub(crate) is_protected: bool,
    pub(crate) id: u64,
}

/// The connections that may be closed for a new one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    /// Those of one listener.
    Listener(u16),
    /// Those of all unprotected listeners.
    Unprotected,
}

impl Scope {
    fn has(self, open: &ConnectionId) -> bool {
        match self {
            Scope::Listener(listener) => open.listener == listener,
            Scope::Unprotected => !open.is_protected,
        }
    }
}

/// The state of one connection.
#[derive(Clone)]
pub(crate) struct OpenConnection {
    /// When it will have been idle for long enough to be replaced: [`NEVER`] while its client waits
    /// for this node.
    replaceable_at: Arc<AtomicU64>,
    must_end: Latch,
    /// Set if only a broker may keep it.
    pub(crate) trial: Option<Trial>,
}

/// The state of an idle connection.
#[derive(Clone, Copy)]
pub(crate) struct Idle {
    /// The time of the last traffic.
    pub(crate) since: Instant,
    /// Whether a request or a reply is incomplete.
    pub(crate) is_partial: bool,
}

impl OpenConnections {
    pub(crate) fn new(runtime: &Runtime) -> OpenConnections {
        OpenConnections {
            runtime: runtime.clone(),
            open: runtime.shared(BTreeMap::new()),
            logins: runtime.shared(BTreeMap::new()),
        }
    }

    /// Notes that the client of `connection` has yet to authenticate.
    pub(crate) fn begin_login(&self, id: ConnectionId, connection: &OpenConnection) {
        let login = Login {
            since: self.runtime.clock.now(),
            is_protected: id.is_protected,
            must_end: connection.must_end.clone(),
        };
        self.logins
            .with_now(|logins| logins.entry(id.listener).or_default().insert(id.id, login));
    }

    /// Notes that the authentication has succeeded or failed.
    pub(crate) fn end_login(&self, id: ConnectionId) {
        self.logins
            .with_now(|logins| logins.get_mut(&id.listener)?.remove(&id.id));
    }

    /// Ends the oldest connection that is not authenticated, on one listener or (`None`) on any.
    /// It must be at least `min_age` old. Returns whether there was one.
    pub(crate) fn end_oldest_login(&self, listener: Option<u16>, min_age: Duration) -> bool {
        let oldest = self.logins.with_now(|logins| {
            let mut candidates = Vec::new();
            for (&number, of_listener) in logins.iter() {
                let Some((_, first)) = of_listener.first_key_value() else {
                    continue;
                };
                let age = self.runtime.clock.now().since(first.since);
                let may_end = match listener {
                    Some(listener) => listener == number,
                    None => !first.is_protected || age >= LOGIN_GRACE,
                };
                if may_end && age >= min_age {
                    candidates.push((first.since, number));
                }
            }

            let (_, number) = candidates.into_iter().min()?;
            logins.get_mut(&number)?.pop_first()
        });

        let Some((_, login)) = oldest else {
            return false;
        };
        login.must_end.set();
        true
    }

    pub(crate) async fn add(&self, id: ConnectionId, trial: Option<Trial>) -> OpenConnection {
        let connection = OpenConnection {
            replaceable_at: Arc::new(AtomicU64::new(NEVER.0)),
            must_end: Latch::new(),
            trial,
        };
        self.open
            .with(|open| open.insert(id, connection.clone()))
            .await;
        connection
    }

    pub(crate) async fn remove(&self, id: ConnectionId) {
        self.open.with(|open| open.remove(&id)).await;
    }

    /// Ends the connection in `scope` that has been idle for the longest time, if any is idle.
    pub(crate) async fn end_idlest(&self, scope: Scope) {
        let now = self.runtime.clock.now();
        let take_idlest = |open: &mut BTreeMap<ConnectionId, OpenConnection>| {
            let (_, id) = open
                .iter()
                .filter(|(id, _)| scope.has(id))
                .map(|(id, connection)| (connection.replaceable_at(), *id))
                .filter(|(time, _)| *time <= now)
                .min()?;
            open.remove(&id)
        };

        if let Some(connection) = self.open.with(take_idlest).await {
            connection.must_end.set();
        }
    }

    /// Ends all connections in `scope`.
    pub(crate) async fn clear(&self, scope: Scope) {
        let clear = |open: &mut BTreeMap<ConnectionId, OpenConnection>| {
            for (id, connection) in open.iter() {
                if scope.has(id) {
                    connection.must_end.set();
                }
            }
        };
        self.open.with(clear).await;
    }
}

impl OpenConnection {
    pub(crate) fn note_idle(&self, idle: Option<Idle>) {
        let at = match idle {
            Some(idle) if idle.is_partial => idle.since.after(PARTIAL_GRACE),
            Some(idle) => idle.since,
            None => NEVER,
        };
        self.replaceable_at.store(at.0, Ordering::Relaxed);
    }

    /// Ends the connection unless it passes its trial.
    pub(crate) async fn end_unless_passed(self, trial: Trial, runtime: Runtime) {
        if !trial.outcome(&runtime).await {
            self.must_end.set();
        }
    }

    /// Waits until the connection must end.
    pub(crate) fn must_end(&self) -> BoxFuture<'static, ()> {
        self.must_end.wait()
    }

    fn replaceable_at(&self) -> Instant {
        Instant(self.replaceable_at.load(Ordering::Relaxed))
    }
}
