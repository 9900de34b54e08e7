//! Implements the halves of the runtime's connection, through which a process reads and writes.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use milena_runtime::io::{AsyncRead, AsyncWrite, ReadBuf};
use milena_runtime::{Connection, ConnectionSecurity, File, ReadHalf, WriteHalf};

use crate::cost::count_read;
use crate::descriptor::Descriptor;
use crate::disk::SimFile;
use crate::entropy::{Ratio, Salt};
use crate::executor::{Alarm, Delay, now_ns};
use crate::fact::{Closing, ConnectionEnd, WorldFact};
use crate::port::Port;
use crate::state::State;
use crate::state::network::connection::Pipe;
use crate::state::threads::Thread;
use crate::trace::digest;

/// How many bytes one call of `poll_send_file` takes at most.
pub const SEND_FILE_CHUNK: usize = 16 << 10;
/// How often a call takes or returns fewer bytes than it could.
const PARTIAL: Ratio = Ratio::new(1, 8);
/// How long reading a piece of a file from the page cache takes, in nanoseconds.
const FILE_CHUNK_NS: (u64, u64) = (1_000, 20_000);

/// One half of one end, as its process holds it.
struct Half {
    port: Port,
    conn: u64,
    side: usize,
    /// The lane that has opened it. Only that lane learns when bytes arrive.
    watcher: Thread,
    timer: Alarm,
    /// Both halves share it.
    _descriptor: Arc<Descriptor>,
}

/// The connection that the process at `side` of `conn` gets.
pub(super) fn connection(
    state: &mut State,
    port: &Port,
    conn: u64,
    side: usize,
    descriptor: &Arc<Descriptor>,
) -> Connection {
    let watcher = Thread::Lane(state.running_lane);
    let pair = state
        .net
        .conns
        .get_mut(&conn)
        .expect("a connection is kept while an end is not closed");
    pair.ends[side].halves = 2;
    pair.ends[side].accepted = true;

    let half = || Half {
        port: port.clone(),
        conn,
        side,
        watcher,
        timer: Alarm::default(),
        _descriptor: descriptor.clone(),
    };

    Connection {
        local: pair.ends[side].addr,
        peer: pair.ends[1 - side].addr,
        security: ConnectionSecurity::PLAINTEXT,
        read: Box::new(Reader(half())),
        write: Box::new(Writer {
            half: half(),
            chunk: None,
        }),
    }
}

impl Half {
    /// How much may be written now. Pending while the window is full.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let world = self.port.world.clone();
        let mut state = world.lock();
        if !state.alive(self.port.node, self.port.incarnation) {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }

        let window = state.options.window_bytes as usize;
        let Some(conn) = state.net.conns.get_mut(&self.conn) else {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        };
        if let Some(broken) = conn.broken(self.side) {
            state.net.stats.gave_up += u64::from(broken == io::ErrorKind::TimedOut);
            return Poll::Ready(Err(broken.into()));
        }
        if conn.pipes[self.side].fin.is_some() || conn.ends[self.side].closed {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }

        let pipe = &conn.pipes[self.side];
        let room = pipe.window.unwrap_or(window).saturating_sub(pipe.held);
        if room > 0 {
            return Poll::Ready(Ok(room));
        }

        conn.pipes[self.side].writer = Some(cx.waker().clone());
        let end = &conn.ends[self.side];
        let at = [end.reset_at, end.gives_up_at()]
            .into_iter()
            .flatten()
            .min();
        state.net.stats.window_full += 1;
        drop(state);
        self.timer.wake_at(at, cx);
        Poll::Pending
    }

    fn outgoing<'s>(&self, state: &'s mut State) -> &'s mut Pipe {
        let conn = state.net.conns.get_mut(&self.conn);
        &mut conn.expect("a writer has found room in it").pipes[self.side]
    }

    /// How many of `len` bytes a read or write moves: usually all, sometimes fewer.
    fn partial(&self, state: &mut State, len: usize) -> usize {
        if len > 1 && !state.is_exact && state.draw_chance(Salt::Network, self.port.node, PARTIAL) {
            return state.draw_between(Salt::Network, self.port.node, (1, len as u64)) as usize;
        }
        len
    }
}

impl Drop for Half {
    fn drop(&mut self) {
        let world = self.port.world.clone();
        let mut state = world.lock();
        if !state.alive(self.port.node, self.port.incarnation) || state.over {
            return; // the kernel has closed it, or the machine is off
        }
        let Some(conn) = state.net.conns.get_mut(&self.conn) else {
            return;
        };

        conn.ends[self.side].halves -= 1;
        let woken = if conn.ends[self.side].halves == 0 {
            state.close_end(self.conn, self.side)
        } else {
            Vec::new()
        };
        drop(state);
        woken.into_iter().for_each(Waker::wake);
    }
}

struct Reader(Half);

impl ReadHalf for Reader {}

impl AsyncRead for Reader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let half = &mut self.0;
        let id = half.conn;
        let side = half.side;
        let world = half.port.world.clone();
        let mut state = world.lock();
        if !state.alive(half.port.node, half.port.incarnation) {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }

        let threads = &mut state.nodes[half.port.node].threads;
        if threads.must_wait(half.watcher, cx.waker()) {
            return Poll::Pending;
        }

        let is_exact = state.is_exact;
        let Some(conn) = state.net.conns.get_mut(&id) else {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        };
        if buffer.remaining() == 0 {
            return Poll::Ready(Ok(()));
        }

        let arrived = |at: &Option<u64>| at.is_some_and(|at| at <= now_ns());
        let incoming = &conn.pipes[1 - side];
        if let Some((at, segment)) = incoming.segments.front()
            && arrived(at)
        {
            let available = if is_exact {
                incoming.arrived()
            } else {
                segment.len()
            };
            let most = available
                .min(buffer.remaining())
                .min(incoming.read_max.unwrap_or(usize::MAX));
            let len = half.partial(&mut state, most);

            let conn = state.net.conns.get_mut(&id).expect("looked up above");
            let incoming = &mut conn.pipes[1 - side];
            let data = incoming.take(len);
            buffer.put_slice(&data);
            incoming.reads += 1;

            let writer = incoming.writer.take();
            state.note_io(id, side, "recv", [len as u64, digest(&data)]);
            state.describe(|| WorldFact::Received(ConnectionEnd::new(id, side), len));
            drop(state);
            writer.into_iter().for_each(Waker::wake);
            return Poll::Ready(Ok(()));
        }

        if let Some(broken) = conn.broken(side) {
            conn.pipes[1 - side].segments.clear();
            state.note_io(id, side, "recv-error", [broken as u64, 0]);
            let closing = match broken {
                io::ErrorKind::ConnectionReset => Closing::PeerReset,
                _ => Closing::TimedOut,
            };
            state.describe(|| WorldFact::Closed(ConnectionEnd::new(id, side), closing));
            if broken == io::ErrorKind::ConnectionReset {
                state.net.stats.resets += 1;
            } else {
                state.net.stats.gave_up += 1;
            }
            return Poll::Ready(Err(broken.into()));
        }

        let incoming = &mut conn.pipes[1 - side];
        if incoming.segments.is_empty() && incoming.fin.as_ref().is_some_and(arrived) {
            state.note_io(id, side, "recv-end", [0, 0]);
            state.describe(|| WorldFact::Closed(ConnectionEnd::new(id, side), Closing::PeerEnded));
            return Poll::Ready(Ok(()));
        }

        incoming.reader = Some(cx.waker().clone());
        let again = conn.look_again(side);
        drop(state);
        half.timer.wake_at(again, cx);
        Poll::Pending
    }
}

struct Writer {
    half: Half,
    /// A piece of a file that is being read from the page cache.
    chunk: Option<Delay>,
}

impl AsyncWrite for Writer {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(data)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let room = ready!(self.half.poll_room(cx))?;
        let total: usize = pieces.iter().map(|piece| piece.len()).sum();
        if total == 0 {
            return Poll::Ready(Ok(0));
        }

        let world = self.half.port.world.clone();
        let mut state = world.lock();
        let len = self.half.partial(&mut state, total.min(room));
        let mut data = Vec::with_capacity(len);
        for piece in pieces {
            data.extend_from_slice(&piece[..piece.len().min(len - data.len())]);
        }

        self.half.outgoing(&mut state).writes += 1;
        state.send(self.half.conn, self.half.side, data.into());
        Poll::Ready(Ok(len))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        let world = self.half.port.world.clone();
        let mut state = world.lock();
        if state.alive(self.half.port.node, self.half.port.incarnation) {
            let woken = state.send_fin(self.half.conn, self.half.side);
            drop(state);
            woken.into_iter().for_each(Waker::wake);
        }
        Poll::Ready(Ok(()))
    }
}

impl WriteHalf for Writer {
    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        offset: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        if len == 0 {
            return Poll::Ready(Ok(0));
        }

        let room = ready!(self.half.poll_room(cx))?;
        let world = self.half.port.world.clone();

        // other tasks run between two pieces of a file, which may change while it is sent
        let delay = self.chunk.get_or_insert_with(|| {
            let node = self.half.port.node;
            let wait_ns = world.lock().draw_delay_ns(Salt::Disk, node, FILE_CHUNK_NS);
            Delay::after(wait_ns)
        });
        ready!(Pin::new(delay).poll(cx));
        self.chunk = None;

        let Some(file) = file.as_any().downcast_ref::<SimFile>() else {
            return Poll::Ready(Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "not a file of this world",
            )));
        };

        let mut state = world.lock();
        if file.blocks_lane(&mut state, cx.waker()) {
            return Poll::Pending;
        }

        let max = len.min(room).min(SEND_FILE_CHUNK);
        let data = file.chunk(&mut state, offset, max)?;

        let sent = data.len();
        if sent > 0 {
            state.net.stats.file_bytes += sent as u64;
            self.half.outgoing(&mut state).file_sends += 1;
            state.send(self.half.conn, self.half.side, data);
        }

        drop(state);
        count_read(sent);
        Poll::Ready(Ok(sent))
    }

    fn abort(&mut self) {
        let world = self.half.port.world.clone();
        let mut state = world.lock();
        if state.alive(self.half.port.node, self.half.port.incarnation) {
            let woken = state.abort_end(self.half.conn, self.half.side);
            drop(state);
            woken.into_iter().for_each(Waker::wake);
        }
    }
}
