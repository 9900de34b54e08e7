//! Oracles of what consumers get: records, offsets and searches.

pub(super) mod above_high_watermark;
pub(super) mod by_time;
pub(super) mod invented;
pub(super) mod latest_back;
pub(super) mod offsets;
pub(super) mod repeatable_read;
