//! Lets a test play the client of a connection by hand, and see what the server does with it.

use std::task::Waker;

use bytes::Bytes;

use crate::executor::now_ns;
use crate::state::network::connection::{CLIENT, Conn, Pipe, SERVER};
use crate::world::World;

/// The server's side of a connection in a [`SteppedWorld`](crate::SteppedWorld). Unless a method
/// says otherwise, it panics once both ends are closed.
#[derive(Clone)]
pub struct Side {
    world: World,
    id: u64,
}

impl Side {
    pub(crate) fn all(world: &World, port: u16) -> Vec<Side> {
        let ids = world.lock().net.opened.get(&port).cloned();
        ids.unwrap_or_default()
            .into_iter()
            .map(|id| Side {
                world: world.clone(),
                id,
            })
            .collect()
    }

    /// Sends `bytes` to the server, even if they exceed the window.
    pub fn push(&self, bytes: &[u8]) {
        // The server would take an empty segment for the end of the stream.
        if !bytes.is_empty() {
            self.world
                .lock()
                .send(self.id, CLIENT, Bytes::copy_from_slice(bytes));
        }
    }

    /// Takes up to `max` of the bytes that the server has written.
    pub fn take(&self, max: usize) -> Vec<u8> {
        self.change(SERVER, |pipe| pipe.take(max.min(pipe.arrived())))
    }

    /// How many bytes the server has not read yet.
    pub fn unread(&self) -> usize {
        self.with(|conn| conn.pipes[CLIENT].arrived())
    }

    /// How many reads of the server returned data.
    pub fn reads(&self) -> usize {
        self.with(|conn| conn.pipes[CLIENT].reads)
    }

    /// How often the server has written bytes from memory.
    pub fn writes(&self) -> usize {
        self.with(|conn| conn.pipes[SERVER].writes)
    }

    /// How often the server has sent a piece of a file.
    pub fn files(&self) -> usize {
        self.with(|conn| conn.pipes[SERVER].file_sends)
    }

    /// Each read of the server returns at most `read_max` bytes from now on.
    pub fn dribble(&self, read_max: usize) {
        self.with(|conn| conn.pipes[CLIENT].read_max = Some(read_max));
    }

    /// The server's writes wait when the client has this many unread bytes.
    pub fn window(&self, bytes: usize) {
        self.change(SERVER, |pipe| pipe.window = Some(bytes));
    }

    /// The client's writes wait when the server has this many unread bytes.
    pub fn window_up(&self, bytes: usize) {
        self.change(CLIENT, |pipe| pipe.window = Some(bytes));
    }

    /// Resets the connection for both ends. Does nothing if both are closed.
    pub fn reset(&self) {
        let mut state = self.world.lock();
        let Some(conn) = state.net.conns.get_mut(&self.id) else {
            return;
        };
        conn.reset(CLIENT, now_ns());
        conn.reset(SERVER, now_ns());
        let woken = conn.wakers();

        drop(state);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Whether the server has closed the connection or ended its writes. True if both ends are
    /// closed.
    pub fn is_closed_by_server(&self) -> bool {
        let state = self.world.lock();
        let conn = state.net.conns.get(&self.id);
        conn.is_none_or(|conn| conn.ends[SERVER].closed || conn.pipes[SERVER].fin.is_some())
    }

    fn with<T>(&self, act: impl FnOnce(&mut Conn) -> T) -> T {
        let mut state = self.world.lock();
        let conn = state.net.conns.get_mut(&self.id);
        act(conn.expect("an end of the connection is open"))
    }

    /// Changes the pipe of `writer`, which then looks again whether it has room.
    fn change<T>(&self, writer: usize, change: impl FnOnce(&mut Pipe) -> T) -> T {
        let (value, waiting) = self.with(|conn| {
            let pipe = &mut conn.pipes[writer];
            (change(pipe), pipe.writer.take())
        });
        if let Some(waiting) = waiting {
            waiting.wake();
        }
        value
    }
}
