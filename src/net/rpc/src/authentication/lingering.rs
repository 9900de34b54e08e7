//! Keeps a socket open after a failed TLS handshake has dropped its connection. Closing it with
//! unread data resets it, and a client may then report the reset instead of the alert that explains
//! the failure.

use std::pin::Pin;
use std::task::{Context, Poll};

use milena_runtime::io::{AsyncRead, ReadBuf, Result};
use milena_runtime::sync::oneshot;
use milena_runtime::{Connection, ReadHalf};

type Half = Box<dyn ReadHalf>;

/// A receiving half that is handed back when it is dropped.
struct Lent(Option<(Half, oneshot::Sender<Half>)>);

/// The same connection, and a value that keeps its socket open as long as it exists.
pub(super) fn keep_open(connection: Connection) -> (Connection, oneshot::Receiver<Half>) {
    let (sender, keeper) = oneshot::channel();
    let read = Box::new(Lent(Some((connection.read, sender))));
    (Connection { read, ..connection }, keeper)
}

impl AsyncRead for Lent {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        let (half, _) = self.0.as_mut().expect("it is taken only in drop");
        Pin::new(&mut **half).poll_read(cx, buffer)
    }
}

impl ReadHalf for Lent {}

impl Drop for Lent {
    fn drop(&mut self) {
        if let Some((half, sender)) = self.0.take() {
            // Without a keeper, the half is dropped here.
            let _ = sender.send(half);
        }
    }
}
