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
    let mut last_error = None;
    loop {
        let next = attempts.next();
        let mut timer: BoxFuture<'_, ()> = match next {
            Some(_) => runtime.sleep(silence),
            None if running.is_empty() => return last_error,
            None => Box::pin(std::future::pending()),
        };
        running.extend(next);

        // This gives the result of the first attempt that ends, or `None` if the timer ends first.
        let ended = std::future::poll_fn(|cx| {
            for index in 0..running.len() {
                if let Poll::Ready(result) = running[index].as_mut().poll(cx) {
                    drop(running.remove(index));
                    return Poll::Ready(Some(result));
                }
            }
            timer.as_mut().poll(cx).map(|()| None)
        });

        match ended.await {
            Some(Ok(value)) => return Some(Ok(value)),
            Some(error) => last_error = Some(error),
            None => {}
        }
    }
}
