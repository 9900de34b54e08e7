//! How the final checks wait: for a limited time, and with a client of their own.

use std::time::Duration;

use milena_client::{Client, ClientError};
use milena_runtime::Runtime;

use crate::workload::{RunContext, client};

/// How long anything may take after the repair. It is longer than any client's delivery timeout.
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
/// How often conditions are checked.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Waits until `done`, for at most [`TIMEOUT`]. `what` describes the state that must end.
pub(super) async fn until(
    context: &RunContext,
    what: &str,
    done: impl Fn() -> bool,
) -> Result<(), String> {
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;

    while !done() {
        if world.now() >= deadline {
            return Err(format!(
                "{what} within {TIMEOUT:?} after all faults were repaired"
            ));
        }
        world.sleep(POLL_INTERVAL).await;
    }

    Ok(())
}

/// The result of `read`, for at most [`TIMEOUT`]. With `retry` it is called again after errors.
pub(super) async fn in_time<T>(
    retry: bool,
    runtime: &Runtime,
    what: &str,
    read: impl AsyncFn() -> Result<T, ClientError>,
) -> Result<T, String> {
    let read = async {
        loop {
            match read().await {
                Err(_) if retry => runtime.sleep(POLL_INTERVAL).await,
                read => return read,
            }
        }
    };

    match runtime.timeout(TIMEOUT, read).await {
        Ok(Ok(read)) => Ok(read),
        Ok(Err(error)) => Err(format!("{what} cannot be read: {error}")),
        Err(_) => Err(format!("{what} cannot be read within {TIMEOUT:?}")),
    }
}

/// A new client for a final check, and the runtime of its machine.
pub(super) fn last_client(context: &RunContext) -> (Runtime, Client) {
    let runtime = context
        .cluster
        .client(context.client)
        .runtime()
        .expect("client machines never go down");
    let client = client(context, &runtime, "last", Duration::from_secs(5));
    (runtime, client)
}
