//! Polls a future on a blocking thread. A TLS handshake or a SASL step computes for up to
//! milliseconds between its waits, and clients decide how many there are, so they must not run on a
//! lane. No thread is held during a wait.

use std::future::Future;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use milena_runtime::Runtime;
use milena_runtime::sync::{Notify, Semaphore};

struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// Runs `future`. Each poll takes one of `slots`, if given, in the order of arrival. If this is
/// dropped, so is `future`, at the latest after the poll that is under way.
pub(crate) async fn run<T: Send + 'static>(
    runtime: &Runtime,
    slots: Option<&Arc<Semaphore>>,
    future: impl Future<Output = T> + Send + 'static,
) -> T {
    let woken = Arc::new(Woken(Notify::new()));
    let mut future = Box::pin(future);
    loop {
        let slot = match slots {
            Some(slots) => slots.clone().acquire_owned().await.ok(),
            None => None,
        };

        let waker = Waker::from(woken.clone());
        let poll = move || {
            let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
            drop(slot);
            (future, polled)
        };
        future = match runtime.blocking(poll).await {
            (_, Poll::Ready(value)) => return value,
            (future, Poll::Pending) => future,
        };

        woken.0.notified().await;
    }
}
