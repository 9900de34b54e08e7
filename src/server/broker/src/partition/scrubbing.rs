//! Looks for damage in the segments of a partition. Once its view shows damage, the replica steps
//! back if others can take over (`placement/damaged_replicas.rs`). The writer is not locked while a
//! segment is read.

use milena_log::clean::{TaskContext, Throttle};
use milena_log::{LogError, is_no_space};
use milena_probe::sometimes;
use milena_types::Offset;

use crate::partition::Partition;

impl Partition {
    /// Reads the segment at `base`. Returns whether its records or indexes are damaged.
    pub(crate) async fn scrub(&self, base: Offset, context: &TaskContext<'_>) -> bool {
        if self.directory().has_failed() {
            return false;
        }

        let writer = self.writer.lock().await;
        let Some(scrub) = writer.as_ref().and_then(|log| log.begin_scrub(base)) else {
            return false;
        };
        drop(writer);

        let scrubbed = match scrub.run(context).await {
            Ok(Some(scrubbed)) => scrubbed,
            Ok(None) => return false,
            // As for a fetch, a failed read does not take the log directory out of service.
            Err(error) => {
                sometimes!("a segment could not be scrubbed");
                tracing::warn!(partition = %self.name, segment = %base, %error, "not scrubbed");
                return false;
            }
        };
        if scrubbed.damage.is_empty() && !scrubbed.has_wrong_index() {
            return false;
        }

        let mut writer = self.writer.lock().await;
        if let Some(log) = writer.as_mut() {
            match log.repair_indexes(&scrubbed).await {
                Ok(()) => {}
                Err(LogError::Io { error, .. }) if is_no_space(&error) => {
                    tracing::warn!(partition = %self.name, "no space for a new index");
                }
                Err(error) => self.directory().fail(&error.to_string()),
            }

            let found = log.apply_scrub(scrubbed);
            sometimes!("scrubbing found damage before any reader", found > 0);
            self.state.with(|state| state.show(log)).await;
        }
        true
    }

    /// A reader has got a damaged batch at or after `offset`. This finds it at full speed, because the
    /// reader cannot go on and the next round of the scrubber may be a week away.
    pub(crate) async fn find_damage_from(&self, offset: Offset) {
        let bases: Vec<Offset> = match self.writer.lock().await.as_ref() {
            Some(log) => log.segments_to_scrub().collect(),
            None => return,
        };
        let first = bases
            .partition_point(|base| *base <= offset)
            .saturating_sub(1);

        let is_stopped = || self.directory().has_failed();
        let context = TaskContext {
            runtime: &self.runtime,
            throttle: &Throttle::new(&self.runtime, f64::INFINITY),
            is_stopped: &is_stopped,
        };
        for &base in &bases[first..] {
            if self.scrub(base, &context).await {
                return;
            }
        }
    }
}
