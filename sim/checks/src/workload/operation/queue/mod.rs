//! Operations of share groups. `draw/queues.rs` draws them.

pub(crate) mod admin;
pub(crate) mod growing;
pub(crate) mod jobs;
pub(crate) mod lossy;
pub(crate) mod worker;

use std::time::Duration;

use milena_client::{Client, ConfigChange};
use milena_runtime::Runtime;

use crate::workload::transaction::AGAIN;

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);

/// Configures a group that starts as `reset` says, and delivers a job so often that faults do not
/// use up its attempts. Must end before the topic is created, so that no broker uses the defaults.
async fn configure_patient_group(client: &Client, runtime: &Runtime, group: &str, reset: &str) {
    let settings = [
        ("share.auto.offset.reset", reset),
        ("share.record.lock.duration.ms", "2000"),
        ("share.delivery.count.limit", "10"),
    ];
    let changes = settings.map(|(key, value)| ConfigChange::Set(key.into(), value.into()));
    while client.alter_group(group, &changes).await.is_err() {
        runtime.sleep(AGAIN).await;
    }
}
