//! The metrics of the open files.

use milena_metrics::{Counter, Metric};

pub(crate) const OPENS: Metric = Metric::counter(
    "milena_log_file_opens_total",
    "Files of partitions that were opened, for the first time or again.",
);
pub(crate) const REOPENS: Metric = Metric::counter(
    "milena_log_file_reopens_total",
    "Files of partitions that were needed after they had been closed to make room.",
);
pub(crate) const EVICTIONS: Metric = Metric::counter(
    "milena_log_file_evictions_total",
    "Files of partitions that were closed to make room.",
);
pub(crate) const SHORTAGES: Metric = Metric::counter(
    "milena_descriptor_shortages_total",
    "Operations for which the system had no file descriptor left.",
);

/// What the log directories of a node count together. Clones share the counts.
#[derive(Clone, Default)]
pub(crate) struct Counters {
    pub(crate) opens: Counter,
    pub(crate) reopens: Counter,
    pub(crate) evictions: Counter,
}
