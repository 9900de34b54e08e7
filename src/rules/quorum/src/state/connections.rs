//! Tracks which peers may be sent a request: at most one request in flight per peer, a retry
//! backoff after a failure, and a request timeout. Correlation numbers are unique within an
//! incarnation, so late and duplicated answers are recognized.

use std::collections::BTreeMap;

use milena_probe::always;
use milena_types::Instant;

use crate::{Peer, Timeouts};

#[derive(Clone, PartialEq, Eq, Debug)]
enum Connection {
    InFlight { correlation: u64, until: Instant },
    BackingOff { until: Instant },
}

impl Connection {
    fn until(&self) -> Instant {
        match self {
            Connection::InFlight { until, .. } | Connection::BackingOff { until } => *until,
        }
    }

    /// Whether the request `correlation` is in flight on this connection.
    fn awaits(&self, correlation: u64) -> bool {
        matches!(self, Connection::InFlight { correlation: sent, .. } if *sent == correlation)
    }
}

/// The peers that have a request in flight or are in their retry backoff.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Connections {
    busy: BTreeMap<Peer, Connection>,
    /// The correlation number of the next request.
    next: u64,
    timeouts: Timeouts,
}

impl Connections {
    pub(crate) fn new(timeouts: Timeouts) -> Connections {
        Connections {
            busy: BTreeMap::new(),
            next: 0,
            timeouts,
        }
    }

    /// Whether a request may be sent to `peer`.
    pub(crate) fn is_ready(&self, peer: Peer, now: Instant) -> bool {
        match self.busy.get(&peer) {
            None => true,
            Some(connection) => connection.until() <= now,
        }
    }

    /// Whether `peer` is in its retry backoff.
    pub(crate) fn is_backing_off(&self, peer: Peer, now: Instant) -> bool {
        matches!(self.busy.get(&peer), Some(Connection::BackingOff { until }) if *until > now)
    }

    /// Whether the request to `peer` has timed out.
    pub(crate) fn has_timed_out(&self, peer: Peer, now: Instant) -> bool {
        matches!(self.busy.get(&peer), Some(Connection::InFlight { until, .. }) if *until <= now)
    }

    /// Whether any request is in flight.
    pub(crate) fn any_in_flight(&self, now: Instant) -> bool {
        self.busy.values().any(
            |connection| matches!(connection, Connection::InFlight { until, .. } if *until > now),
        )
    }

    /// Records a request to `peer` and returns its correlation number.
    pub(crate) fn send(&mut self, peer: Peer, now: Instant) -> u64 {
        always!(
            self.is_ready(peer, now),
            "one request at a time goes to {peer:?}"
        );

        let correlation = self.next;
        self.next += 1;
        let until = now.after(self.timeouts.request);
        self.busy
            .insert(peer, Connection::InFlight { correlation, until });
        correlation
    }

    /// A request was answered or failed. Returns its peer, unless the answer is late or duplicated.
    pub(crate) fn answered(&mut self, correlation: u64) -> Option<Peer> {
        let (&peer, _) = self
            .busy
            .iter()
            .find(|(_, connection)| connection.awaits(correlation))?;
        self.busy.remove(&peer);
        Some(peer)
    }

    /// `peer` gave no useful answer: no request is sent to it during the retry backoff.
    pub(crate) fn back_off(&mut self, peer: Peer, now: Instant) {
        let until = now.after(self.timeouts.retry_backoff);
        self.busy
            .entry(peer)
            .or_insert(Connection::BackingOff { until });
    }

    /// Forgets the request or backoff of `peer`.
    pub(crate) fn reset(&mut self, peer: Peer) {
        self.busy.remove(&peer);
    }

    /// Forgets all requests and backoffs: answers to requests of an earlier role are ignored.
    pub(crate) fn reset_all(&mut self) {
        self.busy.clear();
    }

    /// Drops expired entries. Call [`Connections::has_timed_out`] before this, because it needs
    /// them.
    pub(crate) fn expire(&mut self, now: Instant) {
        self.busy.retain(|_, connection| connection.until() > now);
    }

    /// When the next entry expires.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.busy.values().map(Connection::until).min()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use milena_types::NodeId;

    use super::*;

    const PEER: Peer = Peer::Node(NodeId(1));

    fn at(millis: u64) -> Instant {
        Instant::default().after(Duration::from_millis(millis))
    }

    #[test]
    fn one_request_in_flight_and_a_backoff_after_a_failure() {
        let mut connections = Connections::new(Timeouts::default());
        let first = connections.send(PEER, at(0));
        assert!(!connections.is_ready(PEER, at(1999)) && connections.any_in_flight(at(1999)));
        assert!(connections.has_timed_out(PEER, at(2000)));

        let second = connections.send(PEER, at(2000));
        assert_eq!(connections.answered(first), None, "a late answer");
        assert_eq!(connections.answered(second), Some(PEER));
        assert_eq!(connections.answered(second), None, "a duplicated answer");
        connections.back_off(PEER, at(2001));
        assert!(
            !connections.is_ready(PEER, at(2020)) && connections.is_backing_off(PEER, at(2020))
        );
        assert_eq!(connections.next_deadline(), Some(at(2021)));
        assert!(connections.is_ready(PEER, at(2021)));
        connections.expire(at(2021));
        assert_eq!(connections.next_deadline(), None);
    }
}
