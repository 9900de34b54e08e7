//! The signals that stop the process: SIGINT (Ctrl-C) and SIGTERM (service managers).

use std::io;
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// A signal that stops the process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShutdownSignal {
    /// SIGINT, as Ctrl-C sends it.
    Interrupt,
    /// SIGTERM, as service managers send it.
    Terminate,
}

/// Receives shutdown signals. While this exists, the signals do not end the process by themselves,
/// so its owner must react to them. A second signal may mean "stop immediately".
pub struct ShutdownSignals {
    interrupt: Signal,
    terminate: Signal,
}

impl ShutdownSignals {
    pub(crate) fn new() -> io::Result<ShutdownSignals> {
        Ok(ShutdownSignals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for the next signal. No signal is lost between two calls.
    pub async fn next(&mut self) -> ShutdownSignal {
        std::future::poll_fn(|cx| {
            // a closed stream means that the host is shutting down, and no more signals will arrive
            if let Poll::Ready(Some(())) = self.terminate.poll_recv(cx) {
                return Poll::Ready(ShutdownSignal::Terminate);
            }
            if let Poll::Ready(Some(())) = self.interrupt.poll_recv(cx) {
                return Poll::Ready(ShutdownSignal::Interrupt);
            }
            Poll::Pending
        })
        .await
    }
}
