//! The two halves of a TCP connection, with vectored writes, sendfile(2), and an abort that resets
//! the connection.

use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use milena_runtime::io::{AsyncRead, AsyncWrite, ReadBuf};
use milena_runtime::{BoxFuture, File, ReadHalf, WriteHalf};
use rustix::net::{Shutdown, shutdown};
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

use crate::file::HostFile;
use crate::system;

/// The maximum number of bytes per sendfile call, so that other tasks of the worker can run.
const SEND_MAX: usize = 512 << 10;

/// Splits `stream` into its halves.
pub(crate) fn halves(stream: TcpStream) -> (TcpRead, TcpWrite) {
    let (read, write) = stream.into_split();
    let write = TcpWrite {
        half: Some(write),
        warming: None,
    };
    (TcpRead(read), write)
}

/// The receiving half.
pub(crate) struct TcpRead(OwnedReadHalf);

impl AsyncRead for TcpRead {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl ReadHalf for TcpRead {}

/// The sending half.
pub(crate) struct TcpWrite {
    /// `None` after an abort.
    half: Option<OwnedWriteHalf>,
    /// The job that loads the next part of a file into the page cache.
    warming: Option<BoxFuture<'static, ()>>,
}

impl TcpWrite {
    fn half(&mut self) -> io::Result<&mut OwnedWriteHalf> {
        self.half
            .as_mut()
            .ok_or_else(|| io::ErrorKind::BrokenPipe.into())
    }
}

impl AsyncWrite for TcpWrite {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(self.half()?).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        // send(2) is cheaper than writev(2), which goes through the kernel's layer for files.
        if let [only] = slices {
            return self.poll_write(cx, only);
        }
        Pin::new(self.half()?).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.half()?).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.half()?).poll_shutdown(cx)
    }
}

impl WriteHalf for TcpWrite {
    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        offset: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        let Some(file) = file.as_any().downcast_ref::<HostFile>() else {
            return Poll::Ready(Err(io::Error::new(
                io::ErrorKind::Unsupported,
                "only files of this host can be sent",
            )));
        };

        let len = len.min(SEND_MAX);
        let mut warmed = false;
        loop {
            if let Some(warming) = &mut self.warming {
                ready!(warming.as_mut().poll(cx));
                self.warming = None;
                warmed = true;
            }

            let half: &OwnedWriteHalf = self.half()?;
            let stream: &TcpStream = half.as_ref();
            ready!(stream.poll_write_ready(cx))?;

            // without this, sendfile would block the worker until the disk has read the data
            if !warmed && !file.is_warm(offset, len) {
                self.warming = Some(file.warm(offset, len));
                continue;
            }

            // on WouldBlock, `try_io` clears the readiness, so that the next iteration waits for it
            let sent = stream.try_io(Interest::WRITABLE, || send(stream, file, offset, len));
            match sent {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                sent => return Poll::Ready(sent),
            }
        }
    }

    fn abort(&mut self) {
        let Some(half) = self.half.take() else {
            return;
        };

        let stream: &TcpStream = half.as_ref();
        if system::current().reset(stream.as_fd()).is_err() {
            // With a zero linger, closing the socket resets the connection. Another task may have
            // the other half, and drops it when its input ends.
            let _ = stream.set_zero_linger();
            let _ = shutdown(stream, Shutdown::Read);
        }

        // Dropping this half would first close the connection normally.
        half.forget();
    }
}

fn send(stream: &TcpStream, file: &HostFile, offset: u64, len: usize) -> io::Result<usize> {
    let send = || system::current().send_file(stream.as_fd(), file.file(), offset, len);
    Ok(rustix::io::retry_on_intr(send)?)
}
