//! Runs several futures at the same time in one task.

use std::task::Poll;

use milena_runtime::BoxFuture;

/// Waits for all `futures` and returns their values in the same order. Every wake-up polls all that are not
/// complete, so this is for tens of futures, not for thousands.
pub(crate) async fn all<T>(futures: Vec<BoxFuture<'_, T>>) -> Vec<T> {
    let mut running: Vec<Option<BoxFuture<'_, T>>> = futures.into_iter().map(Some).collect();
    let mut values: Vec<Option<T>> = running.iter().map(|_| None).collect();
    std::future::poll_fn(|cx| {
        let mut is_complete = true;
        for (running, value) in running.iter_mut().zip(&mut values) {
            let Some(future) = running else { continue };
            match future.as_mut().poll(cx) {
                Poll::Ready(result) => (*running, *value) = (None, Some(result)),
                Poll::Pending => is_complete = false,
            }
        }
        if is_complete { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    values.into_iter().flatten().collect()
}
