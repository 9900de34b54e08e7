//! What kernels do with connections when processes end, machines lose power and come back, and
//! links are repaired. The kernel of a killed process sends FIN, or RST if data was unread. A
//! machine without power sends nothing, and after its restart it resets connections that it does
//! not know.

use std::task::Waker;

use super::connection::{CLIENT, Conn, End, SERVER};
use crate::executor::now_ns;
use crate::fact::{Closing, ConnectionEnd, WorldFact};
use crate::state::State;

impl State {
    /// Sends FIN from `side`.
    #[must_use = "a task that is not woken never notices"]
    pub(crate) fn send_fin(&mut self, id: u64, side: usize) -> Vec<Waker> {
        let Some((from, to)) = self.ends(id, side) else {
            return Vec::new();
        };

        let arrives = self.arrival(from, to, 0);
        let conn = self.net.conns.get_mut(&id).expect("looked up above");
        let pipe = &mut conn.pipes[side];
        if pipe.fin.is_none() {
            pipe.fin = Some(pipe.arrival_in_order(arrives));
            self.note(from, "fin", &[id, side as u64], || format!("{id}.{side}"));
            self.describe(|| WorldFact::Closed(ConnectionEnd::new(id, side), Closing::Own));
        }

        self.conn_wakers(id)
    }

    /// Sends RST from `side`, which may overtake earlier data.
    fn send_reset(&mut self, id: u64, side: usize) {
        let Some((from, to)) = self.ends(id, side) else {
            return;
        };

        let arrives = self.arrival(from, to, 0);
        self.note(from, "reset", &[id, side as u64], || format!("{id}.{side}"));
        self.describe(|| WorldFact::Closed(ConnectionEnd::new(id, side), Closing::Own));

        let conn = self.net.conns.get_mut(&id).expect("looked up above");
        match arrives {
            Some(at) => conn.reset(1 - side, at),
            None => conn.ends[1 - side].reset_held = true,
        }
    }

    /// The process dropped `side` or died. Its kernel closes the connection, with RST if data was
    /// unread.
    pub(crate) fn close_end(&mut self, id: u64, side: usize) -> Vec<Waker> {
        let Some(conn) = self.net.conns.get_mut(&id) else {
            return Vec::new();
        };
        if conn.ends[side].closed {
            return Vec::new();
        }

        conn.ends[side].closed = true;
        let unread = !conn.pipes[1 - side].segments.is_empty() || !conn.ends[side].accepted;
        let is_reset = conn.ends[side].reset_at.is_some_and(|at| at <= now_ns());
        conn.pipes[1 - side].segments.clear();

        let mut woken = Vec::new();
        if is_reset {
            // the peer has reset it already
        } else if unread {
            self.send_reset(id, side);
        } else {
            woken = self.send_fin(id, side);
        }

        woken.extend(self.conn_wakers(id));
        self.forget_conn(id);
        woken
    }

    /// The process resets the connection.
    pub(crate) fn abort_end(&mut self, id: u64, side: usize) -> Vec<Waker> {
        let Some(conn) = self.net.conns.get_mut(&id) else {
            return Vec::new();
        };
        if conn.ends[side].closed {
            return Vec::new();
        }

        conn.reset(side, now_ns());
        conn.pipes[side].segments.clear();
        self.send_reset(id, side);
        self.conn_wakers(id)
    }

    /// The nodes of `side` and of its peer.
    fn ends(&self, id: u64, side: usize) -> Option<(usize, usize)> {
        let conn = self.net.conns.get(&id)?;
        Some((conn.ends[side].node, conn.ends[1 - side].node))
    }

    #[must_use = "a task that is not woken waits forever"]
    fn conn_wakers(&mut self, id: u64) -> Vec<Waker> {
        self.net
            .conns
            .get_mut(&id)
            .map(Conn::wakers)
            .unwrap_or_default()
    }

    /// Removes a connection that neither kernel knows any more.
    fn forget_conn(&mut self, id: u64) {
        if let Some(conn) = self.net.conns.get(&id)
            && conn.ends.iter().all(|end| end.closed || end.gone)
        {
            self.net.conns.remove(&id);
        }
    }

    /// Delays one of the connections between `from` and `to`: what `from` sends on it, or has sent
    /// already, arrives at `until_ns` or later. `which` selects the connection.
    pub(crate) fn network_holds(
        &mut self,
        from: usize,
        to: usize,
        which: u64,
        until_ns: u64,
    ) -> bool {
        let mut found = Vec::new();
        for (&id, conn) in &self.net.conns {
            if conn.ends.iter().any(|end| end.closed || end.gone) {
                continue;
            }

            let nodes = [conn.ends[CLIENT].node, conn.ends[SERVER].node];
            if nodes == [from, to] {
                found.push((id, CLIENT));
            } else if nodes == [to, from] {
                found.push((id, SERVER));
            }
        }
        if found.is_empty() {
            return false;
        }

        let (id, side) = found[(which % found.len() as u64) as usize];
        self.hold_side(id, side, until_ns)
    }

    /// What `side` of a connection sends, or has sent already, arrives at `until_ns` or later. False
    /// if the connection no longer exists.
    pub(crate) fn hold_side(&mut self, id: u64, side: usize, until_ns: u64) -> bool {
        let Some(conn) = self.net.conns.get_mut(&id) else {
            return false;
        };
        let from = conn.ends[side].node;
        let pipe = &mut conn.pipes[side];
        pipe.late_until = pipe.late_until.max(until_ns);
        for (arrives, _) in &mut pipe.segments {
            if let Some(at) = arrives
                && *at > now_ns()
            {
                *at = until_ns.max(*at);
            }
        }
        pipe.last = pipe.last.max(until_ns);

        self.net.stats.connections_held += 1;
        self.note(from, "hold", &[id, side as u64, until_ns], || {
            format!("{id}.{side} until {until_ns}")
        });
        true
    }

    /// The connection and side of each end on `node` that is not closed.
    fn ends_on(&self, node: usize) -> Vec<(u64, usize)> {
        self.ends_where(|end| end.node == node && !end.closed)
    }

    fn ends_where(&self, is_wanted: impl Fn(&End) -> bool) -> Vec<(u64, usize)> {
        let mut found = Vec::new();
        for (&id, conn) in &self.net.conns {
            for (side, end) in conn.ends.iter().enumerate() {
                if is_wanted(end) {
                    found.push((id, side));
                }
            }
        }
        found
    }

    /// The process on `node` died, and its kernel closes its connections.
    pub(crate) fn network_process_died(&mut self, node: usize) -> Vec<Waker> {
        self.net.listening.retain(|(owner, _), _| *owner != node);
        let mut woken = Vec::new();
        for (id, side) in self.ends_on(node) {
            woken.extend(self.close_end(id, side));
        }
        woken
    }

    /// The machine of `node` lost power: it does not answer, and its peers are not told.
    pub(crate) fn network_powers_off(&mut self, node: usize) -> Vec<Waker> {
        self.net.listening.retain(|(owner, _), _| *owner != node);
        let mut woken = Vec::new();
        for (id, side) in self.ends_on(node) {
            let conn = self.net.conns.get_mut(&id).expect("just listed");
            conn.ends[side].gone = true;
            conn.pipes[1 - side].segments.clear();

            let peer = &mut conn.ends[1 - side];
            if !peer.closed && !peer.gone {
                if conn.pipes[1 - side].held > 0 {
                    peer.mark_stuck();
                }
                self.net.stats.half_open += 1;
            }

            woken.extend(self.conn_wakers(id));
            self.forget_conn(id);
        }

        woken
    }

    /// The machine of `node` has power again and knows no connection: it resets what its peers
    /// still send.
    pub(crate) fn network_powers_on(&mut self, node: usize) {
        for (id, side) in self.ends_on(node) {
            let conn = &self.net.conns[&id];
            let peer = conn.ends[1 - side].node;
            if conn.ends[side].gone && conn.pipes[1 - side].held > 0 {
                self.reset_unknown(id, 1 - side, peer, node);
            }
        }
    }

    /// `side`, on `from`, retransmits to the machine of `to`, which does not know the connection.
    fn reset_unknown(&mut self, id: u64, side: usize, from: usize, to: usize) {
        let Some(there) = self.retransmission(from, to) else {
            return;
        };
        let Some(back) = self.arrival(to, from, 0) else {
            // The sender goes on retransmitting, so a reset reaches it once the way back is free.
            let conn = self.net.conns.get_mut(&id).expect("the caller has it");
            conn.ends[side].reset_held = true;
            return;
        };

        let at = there.saturating_add(back.saturating_sub(now_ns()));
        let conn = self.net.conns.get_mut(&id).expect("the caller has it");
        conn.reset(side, at);
        let woken = self.conn_wakers(id);
        woken.into_iter().for_each(Waker::wake);
    }

    /// The link from `from` to `to` works again, and delayed data arrives in order.
    pub(crate) fn network_heals(&mut self, from: usize, to: usize) -> Vec<Waker> {
        // A closed end may still have data, a FIN or a reset to deliver.
        let mut senders = self.ends_on(from);
        senders.extend(self.ends_where(|end| end.node == from && end.closed));

        let mut woken = Vec::new();
        for (id, side) in senders {
            if self.ends(id, side) != Some((from, to)) {
                continue;
            }
            let Some(at) = self.retransmission(from, to) else {
                continue;
            };

            let peer_machine = self.nodes[to].machine;
            let conn = self.net.conns.get_mut(&id).expect("just listed");
            let peer = &conn.ends[1 - side];
            let unknown = peer.closed || (peer.gone && peer_machine != peer.machine);
            if unknown && conn.pipes[side].held > 0 && !conn.ends[side].closed {
                self.reset_unknown(id, side, from, to);
                continue;
            }

            let pipe = &mut conn.pipes[side];
            pipe.last = pipe.last.max(at);
            let last = pipe.last;
            for (arrives, _) in &mut pipe.segments {
                arrives.get_or_insert(last);
            }
            if let Some(fin) = &mut pipe.fin {
                fin.get_or_insert(last);
            }

            if !conn.ends[1 - side].gone {
                conn.ends[side].stuck_since = None;
            }

            if std::mem::take(&mut conn.ends[1 - side].reset_held) {
                conn.reset(1 - side, at);
            }

            woken.extend(self.conn_wakers(id));
        }

        woken
    }

    /// A device between `one` and `other` resets all their connections.
    pub(crate) fn network_resets(&mut self, one: usize, other: usize) -> (usize, Vec<Waker>) {
        let mut ids = Vec::new();
        for (&id, conn) in &self.net.conns {
            let nodes = [conn.ends[CLIENT].node, conn.ends[SERVER].node];
            if nodes == [one, other] || nodes == [other, one] {
                ids.push(id);
            }
        }

        let mut woken = Vec::new();
        for id in &ids {
            woken.extend(self.reset_both_ends(*id));
        }

        (ids.len(), woken)
    }

    /// Resets connection `id`, if it exists.
    #[must_use = "a task that is not woken never notices"]
    pub(crate) fn reset_both_ends(&mut self, id: u64) -> Vec<Waker> {
        let Some(conn) = self.net.conns.get_mut(&id) else {
            return Vec::new();
        };
        conn.reset(CLIENT, now_ns());
        conn.reset(SERVER, now_ns());

        let client = conn.ends[CLIENT].node;
        let woken = conn.wakers();
        self.note(client, "reset-both", &[id], || id.to_string());
        self.describe(|| WorldFact::Closed(ConnectionEnd::new(id, CLIENT), Closing::Fault));
        woken
    }
}
