//! The two halves of an encrypted connection. They share the state of rustls only for the length of
//! a call, and each uses only its own half of the socket, so neither ever waits for the other.
//!
//! The buffers exist only while data flows: an idle connection holds none of them.

use std::io::{BufRead, IoSlice, Write};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker, ready};

use milena_runtime::io::{self, AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use milena_runtime::{BoxFuture, File, ReadHalf, Runtime, Shared, WriteHalf};

use crate::error;

/// The bytes of one system call for sockets and files. Plain and encrypted copies of it fit a
/// core's cache together.
const CHUNK: usize = 128 << 10;
/// The smallest read from the socket: a whole record.
const READ_MIN: usize = 17 << 10;
/// A bound for what a record adds to its content, so that many small writes also count.
const RECORD_OVERHEAD: usize = 32;

pub(crate) fn halves(
    runtime: &Runtime,
    mut tls: rustls::Connection,
    incoming: Incoming,
    socket: Box<dyn WriteHalf>,
) -> (Box<dyn ReadHalf>, Box<dyn WriteHalf>) {
    tls.set_buffer_limit(Some(2 * CHUNK));
    let tls = runtime.shared(tls);
    let read = TlsRead {
        tls: tls.clone(),
        incoming,
        failure: None,
    };

    let write = TlsWrite {
        tls,
        socket,
        queued: 0,
        buffer: Vec::new(),
        reading: None,
        is_aborted: false,
    };
    (Box::new(read), Box::new(write))
}

/// Encrypted bytes from the socket. rustls itself would read only 4 KiB with each system call.
pub(crate) struct Incoming {
    socket: Box<dyn ReadHalf>,
    bytes: Vec<u8>,
    used: usize,
}

impl Incoming {
    pub(crate) fn new(socket: Box<dyn ReadHalf>) -> Incoming {
        Incoming {
            socket,
            bytes: Vec::new(),
            used: 0,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.used == self.bytes.len()
    }

    /// Reads about `wanted` bytes into the empty buffer. 0 means the end of the stream.
    pub(crate) fn poll_fill(
        &mut self,
        cx: &mut Context<'_>,
        wanted: usize,
    ) -> Poll<io::Result<usize>> {
        self.used = 0;
        self.bytes.clear();
        self.bytes.reserve_exact(wanted.clamp(READ_MIN, CHUNK));
        let read = pin!(self.socket.read_buf(&mut self.bytes)).poll(cx);
        if read.is_pending() {
            self.bytes = Vec::new();
        }
        read
    }

    /// Gives the next bytes to `tls`, which must have no unread plain text.
    pub(crate) fn feed(&mut self, tls: &mut rustls::Connection) -> Result<(), rustls::Error> {
        match tls.read_tls(&mut &self.bytes[self.used..]) {
            // Nothing is taken after the other side's close_notify.
            Ok(0) => self.used = self.bytes.len(),
            Ok(taken) => self.used += taken,
            Err(_) => return Err(rustls::Error::PeerSentOversizedRecord),
        }
        tls.process_new_packets().map(drop)
    }
}

struct TlsRead {
    tls: Shared<rustls::Connection>,
    incoming: Incoming,
    /// Reported after the data that came before it.
    failure: Option<rustls::Error>,
}

impl TlsRead {
    /// Decrypts into `out` until it is full or the bytes run out. Returns whether the other side
    /// has closed.
    fn decrypt(&mut self, out: &mut ReadBuf<'_>) -> bool {
        self.tls.with_now(|tls| {
            while out.remaining() > 0 {
                let mut reader = tls.reader();
                match reader.fill_buf() {
                    Ok([]) => return true,
                    Ok(plain) => {
                        let len = plain.len().min(out.remaining());
                        out.put_slice(&plain[..len]);
                        reader.consume(len);
                    }
                    // rustls has no plain text left, and needs more encrypted bytes.
                    Err(_) if self.incoming.is_empty() || self.failure.is_some() => break,
                    Err(_) => self.failure = self.incoming.feed(tls).err(),
                }
            }

            false
        })
    }
}

impl AsyncRead for TlsRead {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = out.remaining();
        loop {
            let is_closed = self.decrypt(out);
            let has_read = out.remaining() < room;
            if is_closed || has_read || room == 0 {
                return Poll::Ready(Ok(()));
            }
            if let Some(failure) = &self.failure {
                return Poll::Ready(Err(error::of_stream(failure)));
            }

            // Many clients close without close_notify, so that is no error. Their messages have
            // lengths, so the layer above notices if one is cut off.
            if ready!(self.incoming.poll_fill(cx, room))? == 0 {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl ReadHalf for TlsRead {}

/// A read of a file that is under way.
struct Reading {
    offset: u64,
    /// It owns the buffer and gives it back.
    future: BoxFuture<'static, (Vec<u8>, io::Result<usize>)>,
}

struct TlsWrite {
    tls: Shared<rustls::Connection>,
    socket: Box<dyn WriteHalf>,
    /// About the number of encrypted bytes that wait for the socket.
    queued: usize,
    /// For the content of files, kept until the next flush.
    buffer: Vec<u8>,
    reading: Option<Reading>,
    is_aborted: bool,
}

impl TlsWrite {
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent = self
            .tls
            .with_now(|tls| poll_send(tls, &mut *self.socket, cx));
        ready!(sent)?;
        self.queued = 0;
        Poll::Ready(Ok(()))
    }

    /// Small writes are collected, so that a reply with many parts needs few system calls.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.queued < CHUNK {
            Poll::Ready(Ok(()))
        } else {
            self.poll_drain(cx)
        }
    }

    fn encrypt(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let taken = self
            .tls
            .with_now(|tls| tls.writer().write_vectored(slices))?;
        self.queued += taken + RECORD_OVERHEAD;
        Ok(taken)
    }

    fn start_reading(&mut self, file: &dyn File, offset: u64, len: usize) -> io::Result<Reading> {
        let Some(file) = file.handle() else {
            let reason = "this file cannot be sent over TLS";
            return Err(io::Error::new(io::ErrorKind::Unsupported, reason));
        };

        let mut buffer = std::mem::take(&mut self.buffer);
        let len = len.min(CHUNK);
        if buffer.len() < len {
            buffer = vec![0; len];
        }

        let read = async move {
            let read = file.read_at(offset, &mut buffer[..len]).await;
            (buffer, read)
        };
        Ok(Reading {
            offset,
            future: Box::pin(read),
        })
    }
}

impl AsyncWrite for TlsWrite {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_room(cx))?;
        Poll::Ready(self.encrypt(slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.buffer = Vec::new();
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.tls.with_now(|tls| tls.send_close_notify());
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

impl WriteHalf for TlsWrite {
    /// Cached data is read at once. Otherwise the file waits for the disk off the lane, and this is
    /// pending.
    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        offset: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_room(cx))?;
        let mut reading = match self.reading.take() {
            Some(reading) if reading.offset == offset => reading,
            _ => self.start_reading(file, offset, len)?,
        };
        let Poll::Ready((buffer, read)) = reading.future.as_mut().poll(cx) else {
            self.reading = Some(reading);
            return Poll::Pending;
        };

        let sent = read.and_then(|read| self.encrypt(&[IoSlice::new(&buffer[..read.min(len)])]));
        self.buffer = buffer;
        Poll::Ready(sent)
    }

    fn abort(&mut self) {
        self.is_aborted = true;
        self.socket.abort();
    }
}

impl Drop for TlsWrite {
    /// Sends close_notify if the socket takes it at once. OpenSSL reports an error for a close
    /// without it.
    fn drop(&mut self) {
        if !self.is_aborted {
            self.tls.with_now(|tls| tls.send_close_notify());
            let _ = self.poll_drain(&mut Context::from_waker(Waker::noop()));
        }
    }
}

/// Writes everything that `tls` has for the other side.
pub(crate) fn poll_send(
    tls: &mut rustls::Connection,
    socket: &mut dyn WriteHalf,
    cx: &mut Context<'_>,
) -> Poll<io::Result<()>> {
    while tls.wants_write() {
        match tls.write_tls(&mut Polled { socket, cx }) {
            Ok(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Poll::Pending,
            Err(error) => return Poll::Ready(Err(error)),
        }
    }

    Poll::Ready(Ok(()))
}

/// A socket as rustls writes to it: pending is `WouldBlock`.
struct Polled<'a, 'c> {
    socket: &'a mut dyn WriteHalf,
    cx: &'a mut Context<'c>,
}

impl Write for Polled<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match Pin::new(&mut *self.socket).poll_write_vectored(self.cx, slices) {
            Poll::Ready(written) => written,
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
