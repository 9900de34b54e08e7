//! Starts the timed lines of a plan. A line that is not due yet leaves no mark on the run: it has no
//! task, and so takes no task number, no turn and no random draw from the others. So a plan without
//! that line has the same events until then, which shrinking relies on.

use std::time::Duration;

use super::Cluster;

impl Cluster {
    /// Calls `start` with each of `lines` at its time, which `at_us` tells. Lines with one time keep
    /// their order.
    pub fn start_on_time<L: Send + 'static>(
        &self,
        mut lines: Vec<L>,
        at_us: fn(&L) -> u64,
        mut start: impl FnMut(L) + Send + 'static,
    ) {
        lines.sort_by_key(at_us);

        // This task runs even without lines, or removing the last line would remove it too.
        let world = self.world.clone();
        self.spawn("timeline", async move {
            for line in lines {
                world.sleep_until(Duration::from_micros(at_us(&line))).await;
                start(line);
            }
        });
    }
}
