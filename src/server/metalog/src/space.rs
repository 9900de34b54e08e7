//! The metadata log on a full disk: it uses the reserve of the log directory, and then waits for
//! space. A full disk must not stop a node.

use std::time::Duration;

use milena_log::Reserve;
use milena_probe::sometimes;
use milena_runtime::Runtime;

/// The time between two attempts of a write that found no space.
const RETRY: Duration = Duration::from_millis(250);

/// Frees the reserve, or waits a while if it is used up.
pub(crate) async fn make_room(rt: &Runtime, reserve: &Reserve) {
    if reserve.release().await {
        sometimes!("metalog: the reserve kept the metadata log going");
        return;
    }

    sometimes!("metalog: a write waited for space");
    rt.sleep(RETRY).await;
}
