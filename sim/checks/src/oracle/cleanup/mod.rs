//! Oracles of what retention, compaction and DeleteRecords may remove.

pub(super) mod compacted_read;
pub(super) mod latest_value;
pub(super) mod log_start;
pub(super) mod retained;
