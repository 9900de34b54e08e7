//! How many of the available records one fetch gets.

use std::ops::Range;

use milena_probe::sometimes;
use milena_types::Offset;

use super::ranges::{Status, count};

/// Adjacent records that a member has acquired.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Acquired {
    /// The first record.
    pub first_offset: Offset,
    /// The last record.
    pub last_offset: Offset,
    /// The number of this delivery, from 1.
    pub delivery_count: i16,
}

/// The records that are chosen for one fetch so far.
pub(super) struct Selection {
    max_records: u64,
    /// Whether to stop at `max_records` even in the middle of a batch.
    is_exact: bool,
    /// A range with this many records is not extended.
    range_size: u64,
    delivery_count_limit: i16,
    /// If these are suspects, their delivery count.
    suspects: Option<i16>,
    is_closed: bool,
    count: u64,
    chosen: Vec<Acquired>,
}

impl Selection {
    pub(super) fn new(
        max_records: u64,
        is_exact: bool,
        range_size: u64,
        delivery_count_limit: i16,
    ) -> Selection {
        Selection {
            max_records,
            is_exact,
            range_size,
            delivery_count_limit,
            suspects: None,
            is_closed: false,
            count: 0,
            chosen: Vec::new(),
        }
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Whether another batch would add nothing.
    pub(super) fn is_full(&self) -> bool {
        self.is_closed || self.count >= self.max_records
    }

    pub(super) fn into_acquired(self) -> Vec<Acquired> {
        self.chosen
    }

    /// Takes as many of the available records `offsets` as fit, and says whether more may fit.
    pub(super) fn add(&mut self, offsets: Range<Offset>, status: &Status) -> bool {
        let suspect_limit = self.suspect_limit(status);
        let suspects = suspect_limit.map(|_| status.delivery_count);
        if self.count > 0 && suspects != self.suspects {
            self.is_closed = true;
            return false;
        }
        if let Some(limit) = suspect_limit
            && self.count == 0
        {
            sometimes!("records that failed often were delivered apart from others");
            self.suspects = suspects;
            self.max_records = self.max_records.min(limit);
            self.is_exact = true;
        }

        let taken = if self.is_exact {
            count(&offsets).min(self.max_records - self.count)
        } else {
            count(&offsets)
        };
        self.count += taken;

        let last_offset = offsets.start.plus(taken.cast_signed() - 1);
        let delivery_count = status.delivery_count.saturating_add(1);
        match self.chosen.last_mut() {
            Some(last)
                if last.last_offset.next() == offsets.start
                    && last.delivery_count == delivery_count
                    && count(&(last.first_offset..offsets.start)) < self.range_size =>
            {
                last.last_offset = last_offset;
            }
            _ => self.chosen.push(Acquired {
                first_offset: offsets.start,
                last_offset,
                delivery_count,
            }),
        }

        !(self.is_exact && self.is_full())
    }

    /// The largest delivery for a record that has failed often, and `None` for any other.
    ///
    /// One record that crashes its consumer fails all records that were delivered with it. So from
    /// half the delivery count limit on, records are suspects: they travel apart from others, each
    /// delivery is half as large as the one before, and the last one has a single record.
    fn suspect_limit(&self, status: &Status) -> Option<u64> {
        let limit = self.delivery_count_limit;
        let threshold = (limit - limit / 2).max(2);

        if status.delivery_count < threshold {
            None
        } else if status.delivery_count >= limit - 1 {
            Some(1)
        } else {
            Some((status.delivery_size / 2).max(1))
        }
    }
}
