//! Notices that the data lane is blocked. The other probes run on that lane, and stop with it. Peers
//! notice it only if they fetch from this broker.

use std::time::Duration;

use milena_runtime::{Lane, Runtime, Shared};
use milena_types::Instant;

/// Gives the data lane one empty task at a time.
pub(super) struct LaneProbe {
    runtime: Runtime,
    sick_time: Duration,
    /// `None` once the task has run.
    wait: Shared<Option<Wait>>,
}

struct Wait {
    length: Duration,
    checked_at: Instant,
}

impl LaneProbe {
    pub(super) fn new(runtime: &Runtime, sick_time: Duration) -> LaneProbe {
        LaneProbe {
            runtime: runtime.clone(),
            sick_time,
            wait: runtime.shared(None),
        }
    }

    /// Returns whether the task has waited for too long. If it has run, starts the next one.
    pub(super) async fn check(&self) -> bool {
        let waited = self.wait.with(|wait| self.extend(wait)).await;
        if let Some(waited) = waited {
            return waited >= self.sick_time;
        }

        let wait = self.wait.clone();
        self.runtime.spawn(Lane::Data, "lane-probe", async move {
            wait.with(|wait| *wait = None).await;
        });
        false
    }

    /// Returns the length of `wait`, or `None` if it begins now.
    fn extend(&self, wait: &mut Option<Wait>) -> Option<Duration> {
        let now = self.runtime.clock.now();

        // One pause of the whole process must not look like a blocked lane.
        let step_max = self.sick_time / 2;
        let length = wait
            .take()
            .map(|wait| wait.length + now.since(wait.checked_at).min(step_max));

        *wait = Some(Wait {
            length: length.unwrap_or_default(),
            checked_at: now,
        });
        length
    }
}
