//! Limits the connections of all listeners of a node together: their total number, the number per
//! client address, and the rate of new ones.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};
use milena_types::Instant;

use crate::open_connections::OpenConnections;

/// After an idle period, connections for this many seconds may come at once. Kafka measures the
/// rate over a similar period.
const BURST: Duration = Duration::from_secs(10);

/// The limits for all listeners of a node together.
#[derive(Clone, Debug)]
pub struct ConnectionLimits {
    /// The total number of connections: Kafka's `max.connections`.
    pub max: usize,
    /// The number of connections per address: Kafka's `max.connections.per.ip`.
    pub max_per_address: usize,
    /// Exceptions for certain addresses: Kafka's `max.connections.per.ip.overrides`.
    pub overrides: BTreeMap<IpAddr, usize>,
    /// The number of new connections per second: Kafka's `max.connection.creation.rate`. `None`: no
    /// limit.
    pub rate: Option<u32>,
}

impl Default for ConnectionLimits {
    fn default() -> ConnectionLimits {
        ConnectionLimits {
            max: usize::MAX,
            max_per_address: usize::MAX,
            overrides: BTreeMap::new(),
            rate: None,
        }
    }
}

/// Counts the connections of several listeners, which must share this value.
#[derive(Clone)]
pub struct ConnectionQuotas {
    limits: Shared<Arc<ConnectionLimits>>,
    counts: Shared<Counts>,
    pub(crate) connections: OpenConnections,
    /// Notified when a connection ends.
    pub(crate) left: Arc<Notify>,
}

impl fmt::Debug for ConnectionQuotas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.limits().fmt(f)
    }
}

#[derive(Default)]
struct Counts {
    listeners: u16,
    all: usize,
    by_address: BTreeMap<IpAddr, usize>,
    pace: Pace,
}

/// The limit that prevents a new connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Full {
    /// The limit of the client's address.
    Address(usize),
    /// The limit of the listener.
    Listener(usize),
    /// The limit of the node.
    Node(usize),
}

impl fmt::Display for Full {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Full::Address(max) => write!(f, "its address already has {max} connections"),
            Full::Listener(max) => write!(f, "{max} connections are open"),
            Full::Node(max) => write!(f, "{max} connections are open on all listeners"),
        }
    }
}

/// The quota of one connection, which is released when this is dropped.
pub(crate) struct QuotaPermit {
    quotas: ConnectionQuotas,
    address: IpAddr,
}

impl ConnectionQuotas {
    /// Quotas without any connections.
    pub fn new(runtime: &Runtime, limits: ConnectionLimits) -> ConnectionQuotas {
        ConnectionQuotas {
            limits: runtime.shared(Arc::new(limits)),
            counts: runtime.shared(Counts::default()),
            connections: OpenConnections::new(runtime),
            left: Arc::new(Notify::new()),
        }
    }

    /// The setting, use and maximum of each limit on the number of connections. For the limit per
    /// address it is the use of the busiest address that has no override.
    pub(crate) fn usage(&self) -> [(&'static str, usize, usize); 2] {
        let limits = self.limits();
        self.counts.with_now(|counts| {
            let mut busiest = 0;
            for (address, open) in &counts.by_address {
                if !limits.overrides.contains_key(address) {
                    busiest = busiest.max(*open);
                }
            }

            [
                ("max.connections", counts.all, limits.max),
                ("max.connections.per.ip", busiest, limits.max_per_address),
            ]
        })
    }

    /// Replaces the limits. Connections above a lower limit stay open.
    pub fn change_limits(&self, new: ConnectionLimits) {
        self.limits.with_now(|limits| *limits = Arc::new(new));
    }

    fn limits(&self) -> Arc<ConnectionLimits> {
        self.limits.with_now(|limits| limits.clone())
    }

    /// Registers a listener and returns its number.
    pub(crate) fn add_listener(&self) -> u16 {
        self.counts.with_now(|counts| {
            counts.listeners += 1;
            counts.listeners
        })
    }

    /// Whether `address` may open another connection.
    pub(crate) fn check_address(&self, address: IpAddr) -> Result<(), Full> {
        let limits = self.limits();
        self.counts
            .with_now(|counts| limits.check_address(counts, address))
    }

    /// Counts a new connection. A protected listener ignores the node's total limit.
    pub(crate) fn enter(&self, address: IpAddr, is_protected: bool) -> Result<QuotaPermit, Full> {
        let limits = self.limits();
        self.counts.with_now(|counts| {
            limits.check_address(counts, address)?;
            if counts.all >= limits.max && !is_protected {
                return Err(Full::Node(limits.max));
            }

            counts.all += 1;
            *counts.by_address.entry(address).or_default() += 1;
            Ok(QuotaPermit {
                quotas: self.clone(),
                address,
            })
        })
    }

    /// Whether protected listeners have exceeded the total limit.
    pub(crate) fn is_exceeded(&self) -> bool {
        let max = self.limits().max;
        self.counts.with_now(|counts| counts.all > max)
    }

    /// How long a new connection must be delayed to respect the rate.
    pub(crate) fn wait(&self, now: Instant) -> Duration {
        match self.limits().rate {
            Some(rate) => self.counts.with_now(|counts| counts.pace.next(now, rate)),
            None => Duration::ZERO,
        }
    }
}

impl ConnectionLimits {
    fn check_address(&self, counts: &Counts, address: IpAddr) -> Result<(), Full> {
        let max = *self
            .overrides
            .get(&address)
            .unwrap_or(&self.max_per_address);
        let open = counts.by_address.get(&address).copied().unwrap_or(0);
        if open >= max {
            return Err(Full::Address(max));
        }
        Ok(())
    }
}

impl Drop for QuotaPermit {
    fn drop(&mut self) {
        self.quotas.counts.with_now(|counts| {
            counts.all -= 1;
            if let Some(count) = counts.by_address.get_mut(&self.address) {
                *count -= 1;
                if *count == 0 {
                    counts.by_address.remove(&self.address);
                }
            }
        });

        self.quotas.left.notify_waiters();
    }
}

/// Spaces events evenly. It stores when the next one would occur.
#[derive(Default)]
pub(crate) struct Pace(Instant);

impl Pace {
    /// How long the next event must be delayed at `rate` events per second.
    pub(crate) fn next(&mut self, now: Instant, rate: u32) -> Duration {
        let due = self.0.max(now);
        self.0 = due.after(Duration::from_secs(1) / rate.max(1));
        due.since(now).saturating_sub(BURST)
    }
}
