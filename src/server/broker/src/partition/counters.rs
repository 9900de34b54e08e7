//! What the partitions of a broker count together.

use milena_metrics::Counter;
use milena_runtime::{Runtime, Shared};

use crate::partition::traffic::TopicTraffic;

/// The counts of all partitions that this process has had.
pub(crate) struct PartitionCounters {
    pub(crate) traffic: Shared<TopicTraffic>,
    pub(crate) isr_shrinks: Counter,
    pub(crate) isr_expands: Counter,
    pub(crate) failed_isr_updates: Counter,
    pub(crate) cleanings: Counter,
    /// The records that compaction has removed.
    pub(crate) removed_records: Counter,
    /// The committed offsets that truncations have set aside.
    pub(crate) set_aside_records: Counter,
}

impl PartitionCounters {
    pub(crate) fn new(runtime: &Runtime) -> PartitionCounters {
        PartitionCounters {
            traffic: runtime.shared(TopicTraffic::default()),
            isr_shrinks: Counter::default(),
            isr_expands: Counter::default(),
            failed_isr_updates: Counter::default(),
            cleanings: Counter::default(),
            removed_records: Counter::default(),
            set_aside_records: Counter::default(),
        }
    }

    /// Counts a change in the size of an ISR. A size is `None` while this broker does not lead.
    pub(crate) fn isr_resized(&self, before: Option<usize>, after: Option<usize>) {
        let (Some(before), Some(after)) = (before, after) else {
            return;
        };

        if after < before {
            self.isr_shrinks.inc();
        } else if after > before {
            self.isr_expands.inc();
        }
    }
}
