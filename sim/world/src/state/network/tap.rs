//! Cuts what is sent on tapped connections into frames.

use std::collections::VecDeque;
use std::task::Waker;

use bytes::{Buf, Bytes};

use super::connection::SERVER;
use crate::state::State;

/// A frame begins with its length, as a big-endian `u32`.
const LENGTH_BYTES: usize = size_of::<u32>();

#[derive(Default)]
pub(crate) struct Tap {
    pub(crate) ports: Vec<u16>,
    /// The machines whose ports are tapped; `None` for all.
    pub(crate) machines: Option<Vec<usize>>,
    pub(crate) frames: VecDeque<TappedFrame>,
    pub(crate) reader: Option<Waker>,
}

impl Tap {
    fn covers(&self, machine: usize, port: u16) -> bool {
        let machines = self.machines.as_ref();
        self.ports.contains(&port) && machines.is_none_or(|tapped| tapped.contains(&machine))
    }
}

/// A complete frame that the tap's reader has not taken yet.
pub(crate) struct TappedFrame {
    pub(crate) connection: u64,
    /// The end of the connection that sent it.
    pub(crate) side: usize,
    /// The nodes of the sender and of the receiver.
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) bytes: Bytes,
}

impl State {
    /// Shows the tap what `side` of a connection sends.
    pub(crate) fn tap(&mut self, id: u64, side: usize, data: &[u8]) {
        let Some(conn) = self.net.conns.get_mut(&id) else {
            return;
        };
        let server = &conn.ends[SERVER];
        let mut taps = self.net.taps.iter_mut();
        let Some(tap) = taps.rfind(|tap| tap.covers(server.node, server.addr.port())) else {
            return;
        };

        let sent = &mut conn.pipes[side].tapped;
        sent.extend_from_slice(data);

        while let Some(prefix) = sent.first_chunk() {
            let length = u32::from_be_bytes(*prefix) as usize;
            if sent.len() < LENGTH_BYTES + length {
                break;
            }

            sent.advance(LENGTH_BYTES);
            tap.frames.push_back(TappedFrame {
                connection: id,
                side,
                from: conn.ends[side].node,
                to: conn.ends[1 - side].node,
                bytes: sent.split_to(length).freeze(),
            });
            tap.reader.take().into_iter().for_each(Waker::wake);
        }
    }
}
