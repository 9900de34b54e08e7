//! The segments of a log before the active one. Every view has a clone, so a change must not copy
//! the whole list.

use std::sync::Arc;

use milena_machine::SharedMap;
use milena_types::Offset;

use super::Segment;

/// Segments in the order of their offsets. A clone is a snapshot that does not change.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rolled {
    by_base: SharedMap<Offset, Arc<Segment>>,
    bytes: u64,
}

impl Rolled {
    pub fn len(&self) -> usize {
        self.by_base.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_base.is_empty()
    }

    /// The size of all batches.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn first(&self) -> Option<&Arc<Segment>> {
        self.by_base.first().map(|(_, segment)| segment)
    }

    pub fn last(&self) -> Option<&Arc<Segment>> {
        self.by_base.last().map(|(_, segment)| segment)
    }

    /// The segment that starts at `base`.
    pub fn get(&self, base: Offset) -> Option<&Arc<Segment>> {
        self.by_base.get(&base)
    }

    /// The last segment that starts at or before `offset`.
    pub fn floor(&self, offset: Offset) -> Option<&Arc<Segment>> {
        self.by_base.floor(&offset).map(|(_, segment)| segment)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<Segment>> {
        self.by_base.values()
    }

    /// The segments that end after `offset`.
    pub fn ending_after(&self, offset: Offset) -> impl Iterator<Item = &Arc<Segment>> {
        let from = match self.floor(offset) {
            Some(segment) if segment.end > offset => segment.base,
            _ => offset,
        };
        self.by_base.range_from(&from).map(|(_, segment)| segment)
    }

    /// Adds `segment`, or replaces the one with its base offset.
    pub fn insert(&mut self, segment: Segment) {
        self.remove(segment.base);
        self.bytes += u64::from(segment.size);
        self.by_base.insert(segment.base, Arc::new(segment));
    }

    /// Removes the segment that starts at `base`, if there is one.
    pub fn remove(&mut self, base: Offset) {
        if let Some(segment) = self.by_base.get(&base) {
            self.bytes -= u64::from(segment.size);
            self.by_base.remove(&base);
        }
    }

    /// Removes the segments that start at or after `base`.
    pub fn truncate(&mut self, base: Offset) {
        while let Some(last) = self.last()
            && last.base >= base
        {
            self.remove(last.base);
        }
    }
}

impl FromIterator<Segment> for Rolled {
    fn from_iter<I: IntoIterator<Item = Segment>>(segments: I) -> Rolled {
        let mut rolled = Rolled::default();
        for segment in segments {
            rolled.insert(segment);
        }
        rolled
    }
}
