//! A connection of the runtime as a stream for hyper.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use milena_runtime::Connection;
use milena_runtime::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf, Result};

const CHUNK_BYTES: usize = 8192;

pub(crate) struct Stream {
    pub connection: Connection,
    /// What was read ahead of hyper.
    unread: Vec<u8>,
}

impl Stream {
    pub fn new(connection: Connection) -> Stream {
        Stream {
            connection,
            unread: Vec::new(),
        }
    }

    /// Reads until it is clear whether the input starts with `prefix`. Consumes nothing.
    pub async fn starts_with(&mut self, prefix: &[u8]) -> Result<bool> {
        while self.unread.len() < prefix.len() && prefix.starts_with(&self.unread) {
            self.unread.reserve(CHUNK_BYTES);
            if self.connection.read.read_buf(&mut self.unread).await? == 0 {
                break;
            }
        }
        Ok(self.unread.starts_with(prefix))
    }

    /// Whether the input has ended, as far as that shows within one chunk of unread bytes. Consumes
    /// nothing.
    pub fn has_ended(&mut self, cx: &mut Context<'_>) -> Result<bool> {
        while self.unread.len() < CHUNK_BYTES {
            let mut chunk = [0; 256];
            let mut read = ReadBuf::new(&mut chunk);
            match Pin::new(&mut self.connection.read).poll_read(cx, &mut read)? {
                Poll::Ready(()) if read.filled().is_empty() => return Ok(true),
                Poll::Ready(()) => self.unread.extend_from_slice(read.filled()),
                Poll::Pending => break,
            }
        }

        Ok(false)
    }
}

impl hyper::rt::Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut into: hyper::rt::ReadBufCursor<'_>,
    ) -> Poll<Result<()>> {
        if !self.unread.is_empty() {
            let length = into.remaining().min(self.unread.len());
            into.put_slice(&self.unread[..length]);
            self.unread = self.unread.split_off(length);
            return Poll::Ready(Ok(()));
        }

        // Reading straight into hyper's buffer would need unsafe code.
        let mut chunk = [0; CHUNK_BYTES];
        let room = into.remaining().min(chunk.len());
        let mut read = ReadBuf::new(&mut chunk[..room]);
        ready!(Pin::new(&mut self.connection.read).poll_read(cx, &mut read))?;
        into.put_slice(read.filled());
        Poll::Ready(Ok(()))
    }
}

impl hyper::rt::Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize>> {
        Pin::new(&mut self.connection.write).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.connection.write).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.connection.write).poll_shutdown(cx)
    }
}
