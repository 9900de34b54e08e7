//! Cuts what is sent on tapped connections into frames.

use std::collections::VecDeque;
use std::task::Waker;

use bytes::{Buf, Bytes};

use super::connection::Conn;
use crate::state::State;

/// A frame begins with its length, as a big-endian `u32`.
const LENGTH_BYTES: usize = size_of::<u32>();

#[derive(Default)]
pub(crate) struct Tap {
    pub(crate) port: Option<u16>,
    /// Each with its connection, its side, and the machines of both ends.
    pub(crate) frames: VecDeque<(u64, usize, [usize; 2], Bytes)>,
    pub(crate) reader: Option<Waker>,
}

impl State {
    /// Shows the tap what `side` of a connection sends.
    pub(crate) fn tap(&mut self, id: u64, side: usize, data: &[u8]) {
        let tap = &mut self.net.tap;
        let is_tapped = |conn: &&mut Conn| tap.port == Some(conn.ends[1].addr.port());
        let Some(conn) = self.net.conns.get_mut(&id).filter(is_tapped) else {
            return;
        };

        let machines = [conn.ends[0].node, conn.ends[1].node];
        let sent = &mut conn.pipes[side].tapped;
        sent.extend_from_slice(data);

        while let Some(length) = sent
            .first_chunk()
            .map(|length| u32::from_be_bytes(*length) as usize)
            && sent.len() >= LENGTH_BYTES + length
        {
            sent.advance(LENGTH_BYTES);
            tap.frames
                .push_back((id, side, machines, sent.split_to(length).freeze()));
            tap.reader.take().into_iter().for_each(Waker::wake);
        }
    }
}
