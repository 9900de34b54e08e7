//! A tap on the connections to one port: it cuts what is sent into frames and hands them to one reader. A frame is seen
//! when its last byte is sent, before it can arrive.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Poll, Waker};

use bytes::{Buf, Bytes};

use crate::node::Node;
use crate::world::{State, World};

/// A frame begins with its length, as a big-endian `u32`.
const LENGTH_BYTES: usize = size_of::<u32>();

/// A request or a response.
#[derive(Clone)]
pub struct Frame {
    /// The number of its connection.
    pub connection: u64,
    /// The machine that sent it.
    pub from: Node,
    /// The machine that it was sent to.
    pub to: Node,
    /// Whether the sender has opened the connection.
    pub is_request: bool,
    /// Its bytes after the length.
    pub bytes: Bytes,
}

#[derive(Default)]
pub(super) struct Tap {
    port: Option<u16>,
    /// Each with its connection, its side, and the machines of both ends.
    frames: VecDeque<(u64, usize, [usize; 2], Bytes)>,
    pub(super) reader: Option<Waker>,
}

impl State {
    /// Shows the tap what `side` of a connection sends.
    pub(super) fn tap(&mut self, id: u64, side: usize, data: &[u8]) {
        let tap = &mut self.net.tap;
        let is_tapped = |conn: &&mut super::Conn| tap.port == Some(conn.ends[1].addr.port());
        let Some(conn) = self.net.conns.get_mut(&id).filter(is_tapped) else { return };
        let (machines, sent) = ([conn.ends[0].node, conn.ends[1].node], &mut conn.pipes[side].tapped);
        sent.extend_from_slice(data);
        while let Some(length) = sent.first_chunk().map(|length| u32::from_be_bytes(*length) as usize)
            && sent.len() >= LENGTH_BYTES + length
        {
            sent.advance(LENGTH_BYTES);
            tap.frames.push_back((id, side, machines, sent.split_to(length).freeze()));
            tap.reader.take().into_iter().for_each(Waker::wake);
        }
    }
}

impl World {
    /// Taps the connections to `port` of all machines. None of them may exist yet.
    pub fn tap(&self, port: u16) {
        self.lock().net.tap.port = Some(port);
    }

    /// The next frame on a tapped connection.
    pub async fn next_frame(&self) -> Frame {
        let (connection, side, machines, bytes) = poll_fn(|cx| {
            let tap = &mut self.lock().net.tap;
            let next = tap.frames.pop_front();
            tap.reader = next.is_none().then(|| cx.waker().clone());
            next.map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        let machine = |side: usize| Node::new(self.clone(), machines[side]);
        Frame { connection, from: machine(side), to: machine(1 - side), is_request: side == 0, bytes }
    }
}
