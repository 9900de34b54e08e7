//! A connection: two ends, and a pipe with a bounded window in each direction.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::task::Waker;

use bytes::{Bytes, BytesMut};

use crate::executor::now_ns;
use crate::fact::{ConnectionEnd, WorldFact};
use crate::state::State;
use crate::trace::{Data, digest};

/// How long a sender retransmits without an acknowledgement.
pub const GIVE_UP_NS: u64 = 900_000_000_000;

/// The side that has opened a connection.
pub(crate) const CLIENT: usize = 0;
/// The side that has accepted it.
pub(crate) const SERVER: usize = 1;

/// The state of one end in its kernel.
pub(crate) struct End {
    pub(crate) node: usize,
    /// The power cycle of its node in which it was made.
    pub(crate) machine: u64,
    pub(crate) addr: SocketAddr,
    /// Whether it was accepted.
    pub(crate) accepted: bool,
    /// How many of its two halves, reader and writer, the process still holds.
    pub(crate) halves: u8,
    /// Closed: further data is answered with a reset.
    pub(crate) closed: bool,
    /// Its machine lost power and answers nothing.
    pub(crate) gone: bool,
    /// When it notices a reset.
    pub(crate) reset_at: Option<u64>,
    /// A reset was lost on a blocked link.
    pub(crate) reset_held: bool,
    /// Since when nothing that it sent was acknowledged.
    pub(crate) stuck_since: Option<u64>,
}

impl End {
    pub(crate) fn new(node: usize, machine: u64, addr: SocketAddr) -> End {
        End {
            node,
            machine,
            addr,
            accepted: false,
            halves: 0,
            closed: false,
            gone: false,
            reset_at: None,
            reset_held: false,
            stuck_since: None,
        }
    }

    /// Notes that what it sends is not acknowledged. An earlier start of that stays.
    pub(crate) fn mark_stuck(&mut self) {
        self.stuck_since.get_or_insert(now_ns());
    }

    /// When it stops retransmitting, if it is stuck.
    pub(crate) fn gives_up_at(&self) -> Option<u64> {
        self.stuck_since
            .map(|since| since.saturating_add(GIVE_UP_NS))
    }
}

/// One direction of a connection.
#[derive(Default)]
pub(crate) struct Pipe {
    /// The data with its time of arrival; `None` while a blocked link delays it.
    pub(crate) segments: VecDeque<(Option<u64>, Bytes)>,
    /// The bytes that were sent and not read yet. They count against the window.
    pub(crate) held: usize,
    /// When the last data arrives.
    pub(crate) last: u64,
    /// Nothing arrives on this connection before this time.
    pub(crate) late_until: u64,
    /// The arrival of FIN, once it was sent.
    pub(crate) fin: Option<Option<u64>>,
    /// The beginning of a frame, if the connection is tapped.
    pub(crate) tapped: BytesMut,
    /// The window and the most bytes of one read, if a test has set them.
    pub(crate) window: Option<usize>,
    pub(crate) read_max: Option<usize>,
    /// The calls that moved bytes.
    pub(crate) reads: usize,
    pub(crate) writes: usize,
    pub(crate) file_sends: usize,
    pub(crate) reader: Option<Waker>,
    pub(crate) writer: Option<Waker>,
}

impl Pipe {
    /// How many unread bytes have arrived.
    pub(crate) fn arrived(&self) -> usize {
        let arrived = self
            .segments
            .iter()
            .take_while(|(at, _)| at.is_some_and(|at| at <= now_ns()));
        arrived.map(|(_, data)| data.len()).sum()
    }

    /// Removes the first `len` bytes, which must have arrived.
    pub(crate) fn take(&mut self, len: usize) -> Vec<u8> {
        let mut taken = Vec::with_capacity(len);
        while taken.len() < len {
            let (_, data) = self.segments.front_mut().expect("the bytes have arrived");
            let part = data.len().min(len - taken.len());
            taken.extend_from_slice(&data.split_to(part));
            if data.is_empty() {
                self.segments.pop_front();
            }
        }

        self.held -= len;
        taken
    }

    /// When the next segment or FIN arrives, if the link alone would deliver it at `arrives`.
    /// It never overtakes earlier data, so it is delayed too (`None`) if that data is.
    pub(crate) fn arrival_in_order(&mut self, arrives: Option<u64>) -> Option<u64> {
        self.last = self.last.max(self.late_until);
        if matches!(self.segments.back(), Some((None, _))) {
            return None;
        }

        self.last = self.last.max(arrives?);
        Some(self.last)
    }

    /// Takes the wakers of the reader and the writer.
    pub(crate) fn wake(&mut self) -> Vec<Waker> {
        self.reader
            .take()
            .into_iter()
            .chain(self.writer.take())
            .collect()
    }
}

pub(crate) struct Conn {
    pub(crate) ends: [End; 2],
    /// `pipes[side]` carries what `side` writes.
    pub(crate) pipes: [Pipe; 2],
}

impl Conn {
    pub(crate) fn wakers(&mut self) -> Vec<Waker> {
        self.pipes.iter_mut().flat_map(Pipe::wake).collect()
    }

    /// `side` notices a reset at `at`.
    pub(crate) fn reset(&mut self, side: usize, at: u64) {
        let end = &mut self.ends[side];
        end.reset_at = Some(end.reset_at.map_or(at, |before| before.min(at)));
    }

    /// The error that `side` sees, if the connection is broken for it.
    pub(crate) fn broken(&self, side: usize) -> Option<io::ErrorKind> {
        let end = &self.ends[side];
        if end.reset_at.is_some_and(|at| at <= now_ns()) {
            return Some(io::ErrorKind::ConnectionReset);
        }
        if end.gives_up_at().is_some_and(|at| at <= now_ns()) {
            return Some(io::ErrorKind::TimedOut);
        }
        None
    }

    /// When `side` must be polled again if nothing wakes it before.
    pub(crate) fn look_again(&self, side: usize) -> Option<u64> {
        let incoming = &self.pipes[1 - side];
        let next = match incoming.segments.front() {
            Some((at, _)) => *at,
            None => incoming.fin.flatten(),
        };
        let end = &self.ends[side];
        [next, end.reset_at, end.gives_up_at()]
            .into_iter()
            .flatten()
            .min()
    }
}

impl State {
    /// Notes a read or a write by `side` of connection `id`.
    pub(crate) fn note_io(&mut self, id: u64, side: usize, kind: &'static str, numbers: [u64; 2]) {
        let node = self.net.conns[&id].ends[side].node;
        let hashed = [id, side as u64, numbers[0], numbers[1]];
        self.note(node, kind, &hashed, || {
            format!("{id}.{side} {} {:x}", numbers[0], numbers[1])
        });
    }

    /// Sends `data` from `side` of connection `id`.
    pub(crate) fn send(&mut self, id: u64, side: usize, data: Bytes) {
        let len = data.len();
        self.note_io(id, side, "send", [len as u64, digest(&data)]);
        self.trace.carries(|| Data::Bytes(data.clone()));
        self.describe(|| WorldFact::Sent(ConnectionEnd::new(id, side)));
        self.tap(id, side, &data);
        self.net.stats.segments += 1;
        self.net.stats.bytes += len as u64;

        let conn = &self.net.conns[&id];
        let from = conn.ends[side].node;
        let peer = &conn.ends[1 - side];
        let to = peer.node;
        let closed = peer.closed;
        let gone = peer.gone;
        let rebooted = self.nodes[to].powered && self.nodes[to].machine != peer.machine;
        let arrives = self.arrival(from, to, len);

        // A kernel answers with a reset if it has closed the connection, or has lost it in a power
        // cycle.
        let mut reset_at = None;
        if (closed || (gone && rebooted))
            && let Some(there) = arrives
            && let Some(back) = self.arrival(to, from, 0)
        {
            reset_at = Some(there + back.saturating_sub(now_ns()));
        }

        let conn = self.net.conns.get_mut(&id).expect("looked up above");
        let pipe = &mut conn.pipes[side];
        pipe.held += len;

        if closed || gone {
            match reset_at {
                Some(at) => conn.reset(side, at),
                None => conn.ends[side].mark_stuck(),
            }
        } else {
            let arrives = pipe.arrival_in_order(arrives);
            pipe.segments.push_back((arrives, data));
            if arrives.is_none() {
                conn.ends[side].mark_stuck();
                self.net.stats.held_segments += 1;
            }
        }

        let mut woken = conn.pipes[side].wake();
        woken.extend(conn.pipes[1 - side].wake());
        woken.into_iter().for_each(Waker::wake);
    }
}
