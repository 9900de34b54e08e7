//! Looks for damage in the segments of a partition. Once its view shows damage, the replica steps
//! back if others can take over (`placement/damaged_replicas.rs`). The writer is not locked while a
//! segment is read.

use milena_log::clean::{TaskContext, Throttle};
use milena_log::{LogError, is_no_space};
use milena_probe::sometimes;
use milena_types::Offset;

use crate::partition::Partition;
use crate::partition::writer::Change;

impl Partition {
    /// The base offsets of the segments that can be scrubbed.
    pub(crate) async fn segments_to_scrub(&self) -> Vec<Offset> {
        match self.for_upkeep().await {
            Ok(log) => log.segments_to_scrub().collect(),
            Err(_) => Vec::new(),
        }
    }

    /// Reads the segment at `base`. Returns whether its records or indexes are damaged.
    pub(crate) async fn scrub(&self, base: Offset, context: &TaskContext<'_>) -> bool {
        let begun = self.for_upkeep().await.map(|log| log.begin_scrub(base));
        let Ok(Some(scrub)) = begun else {
            return false;
        };

        let directory = self.directory_id();
        let ran = scrub.run(context).await;
        sometimes!("a log ended while it was scrubbed", self.is_closed());
        sometimes!(
            "a log moved while it was scrubbed",
            self.directory_id() != directory
        );

        let scrubbed = match ran {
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

        if let Ok(log) = &mut self.for_upkeep().await {
            match log.repair_indexes(&scrubbed).await {
                Ok(()) => {}
                Err(LogError::Io { error, .. }) if is_no_space(&error) => {
                    tracing::warn!(partition = %self.name, "no space for a new index");
                }
                Err(error) => self.directory().fail(&error.to_string()),
            }

            let found = log.apply_scrub(scrubbed);
            sometimes!("scrubbing found damage before any reader", found > 0);
            self.publish(log, Change::Rearranged).await;
        }
        true
    }

    /// A reader has got a damaged batch at or after `offset`. This finds it at full speed, because the
    /// reader cannot go on and the next round of the scrubber may be a week away.
    pub(crate) async fn find_damage_from(&self, offset: Offset) {
        let bases = self.segments_to_scrub().await;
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
