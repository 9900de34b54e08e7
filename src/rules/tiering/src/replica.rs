//! The facts from which all decisions about a partition are made.

use milena_types::{Offset, Timestamp};

use crate::catalogue::Catalogue;
use crate::history::History;

/// A segment on the replica's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LocalSegment {
    /// Its base offset.
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// Its bytes.
    pub size: u32,
    /// Its largest timestamp.
    pub newest: Timestamp,
    /// When the broker last appended to it, or opened it.
    pub touched: Timestamp,
}

/// A replica of a tiered partition at one moment.
#[derive(Clone, Debug)]
pub struct Replica<'a> {
    /// What the store has. It must have all records that were committed when the replica got its
    /// current role.
    pub catalogue: &'a Catalogue,
    /// Its log, over both tiers.
    pub history: History,
    /// The first offset on its disk.
    pub local_start: Offset,
    /// The segments on its disk, oldest first. The last one is active.
    pub local: Vec<LocalSegment>,
    /// The last stable offset.
    pub last_stable: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
}
