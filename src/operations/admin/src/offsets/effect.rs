//! Counts what a reset means for a group. No I/O.

use std::ops::Range;

use milena_types::Offset;

/// Sums over partitions. They count offsets, which compacted records and markers take too.
#[derive(Default)]
pub struct Effect {
    lost: i64,
    skipped: i64,
    repeated: i64,
}

impl Effect {
    /// Adds a partition whose log has these `offsets`.
    pub fn add(&mut self, offsets: &Range<Offset>, before: Offset, after: Offset) {
        let Range { start, end } = *offsets;
        let lost = start.since(before.max(Offset::ZERO).min(start));
        let distance = after.since(before.clamp(start, end));

        self.lost = self.lost.saturating_add(lost);
        self.skipped = self.skipped.saturating_add(distance.max(0));
        self.repeated = self.repeated.saturating_sub(distance.min(0));
    }

    /// A clause for each sum that is not zero.
    pub fn clauses(&self) -> Vec<String> {
        let Effect {
            lost,
            skipped,
            repeated,
        } = *self;

        let mut clauses = Vec::new();
        if lost > 0 {
            clauses.push(format!(
                "up to {lost} records were deleted before the group read them"
            ));
        }
        if skipped > 0 {
            clauses.push(format!("the group skips up to {skipped} records"));
        }
        if repeated > 0 {
            clauses.push(format!("the group reads up to {repeated} records again"));
        }
        clauses
    }
}
