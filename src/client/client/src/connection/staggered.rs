//! Runs several attempts and returns the first success. The next attempt starts when an earlier one
//! failed or took too long. Slow attempts keep running, because they may still succeed.

use std::task::Poll;
use std::time::Duration;

use milena_runtime::{BoxFuture, Runtime};

/// The first success, or the last error if all attempts fail. `None` if there are no attempts. The
/// next attempt starts after `silence`.
pub(crate) async fn first_to_succeed<T, E>(
    runtime: &Runtime,
    attempts: impl IntoIterator<Item = BoxFuture<'_, Result<T, E>>>,
    silence: Duration,
) -> Option<Result<T, E>> {
    let mut attempts = attempts.into_iter();
    let mut running = Vec::new();
    let mut last = None;
    loop {
        let begun = attempts.next();
        let mut timer: BoxFuture<'_, ()> = match begun {
            Some(_) => runtime.sleep(silence),
            None if running.is_empty() => return last,
            None => Box::pin(std::future::pending()),
        };
        running.extend(begun);

        let ended = std::future::poll_fn(|cx| {
            for at in 0..running.len() {
                if let Poll::Ready(result) = running[at].as_mut().poll(cx) {
                    drop(running.remove(at));
                    return Poll::Ready(Some(result));
                }
            }
            timer.as_mut().poll(cx).map(|()| None)
        });

        match ended.await {
            Some(Ok(value)) => return Some(Ok(value)),
            Some(error) => last = Some(error),
            None => {}
        }
    }
}
