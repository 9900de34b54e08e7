//! What the partitions of a broker count together.

use milena_metrics::{Counter, Gauge};
use milena_runtime::{Runtime, Shared};

use crate::partition::traffic::TopicTraffic;

/// The counts of all partitions that this process has had.
pub(crate) struct PartitionCounters {
    pub(crate) traffic: Shared<TopicTraffic>,
    pub(crate) isr_shrinks: Counter,
    pub(crate) isr_expands: Counter,
    pub(crate) failed_isr_updates: Counter,
    /// 1 if a client has appended without waiting for the followers in the ISR, until that is taken.
    lone_append: Gauge,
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
            lone_append: Gauge::default(),
            cleanings: Counter::default(),
            removed_records: Counter::default(),
            set_aside_records: Counter::default(),
        }
    }

    /// Notes an append that does not wait for the followers in the ISR.
    pub(crate) fn note_lone_append(&self) {
        // All cores come here for each batch, and only a change is costly.
        if self.lone_append.get() == 0 {
            self.lone_append.set(1);
        }
    }

    /// Whether there was such an append since the last call.
    pub(crate) fn take_lone_append(&self) -> bool {
        self.lone_append.set(0) == 1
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
