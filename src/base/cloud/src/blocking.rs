//! Runs the file calls of a store in a directory on tokio's blocking threads.

/// Runs `job`. If the runtime shuts down first, this never returns, since the caller must not go
/// on as if the job had been done.
pub(crate) async fn run<T: Send + 'static>(job: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(job).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        Err(_cancelled) => std::future::pending().await,
    }
}
