//! Repeats a step of a restore while leaders are elected, or brokers learn of new topics.

use std::time::Duration;

use milena_client::Client;
use milena_runtime::BoxFuture;

use crate::error::Result;

const PATIENCE: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(super) async fn patiently<'a, T>(
    target: &Client,
    step: &(dyn Fn() -> BoxFuture<'a, Result<T>> + Sync),
) -> Result<T> {
    let runtime = target.runtime();
    let deadline = runtime.clock.now().after(PATIENCE);
    loop {
        match step().await {
            Err(error) if error.is_retriable() && runtime.clock.now() < deadline => {}
            result => return result,
        }
        runtime.sleep(RETRY_DELAY).await;
    }
}
