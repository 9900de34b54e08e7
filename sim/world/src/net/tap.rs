//! A tap on the connections to some ports: it cuts what is sent into frames and hands them to one
//! reader. A frame is seen when its last byte is sent, before it can arrive.

use std::future::poll_fn;
use std::task::Poll;

use bytes::Bytes;

use crate::node::Node;
use crate::state::network;
use crate::state::network::connection::CLIENT;
use crate::world::World;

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

/// The reader of a tap.
pub struct Tap {
    world: World,
    index: usize,
}

impl World {
    /// Taps the connections to `ports` of all machines. None of them may exist yet. Only the
    /// newest tap of a port gets its frames.
    pub fn tap(&self, ports: &[u16]) -> Tap {
        let taps = &mut self.lock().net.taps;
        taps.push(network::Tap {
            ports: ports.to_vec(),
            ..Default::default()
        });
        Tap {
            world: self.clone(),
            index: taps.len() - 1,
        }
    }
}

impl Tap {
    /// Leaves the ports of all other machines to earlier taps.
    #[must_use]
    pub fn only_at(self, machines: &[Node]) -> Tap {
        let indexes = machines.iter().map(Node::index).collect();
        self.world.lock().net.taps[self.index].machines = Some(indexes);
        self
    }

    /// The next frame on a tapped connection.
    pub async fn next_frame(&self) -> Frame {
        let frame = poll_fn(|cx| {
            let tap = &mut self.world.lock().net.taps[self.index];
            match tap.frames.pop_front() {
                Some(frame) => {
                    tap.reader = None;
                    Poll::Ready(frame)
                }
                None => {
                    tap.reader = Some(cx.waker().clone());
                    Poll::Pending
                }
            }
        })
        .await;

        Frame {
            connection: frame.connection,
            from: Node::new(self.world.clone(), frame.from),
            to: Node::new(self.world.clone(), frame.to),
            is_request: frame.side == CLIENT,
            bytes: frame.bytes,
        }
    }
}
