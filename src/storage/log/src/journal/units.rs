//! The units in which the segments of journaled logs are padded and written back. Pure.

use std::ops::Range;

/// Larger units gain nothing more, and hold up a commit for longer while they are written.
const UNIT_BYTES_MAX: u64 = 256 << 10;
/// A small journal has its segments synced more often, so its units are smaller.
const UNITS_PER_JOURNAL: u64 = 256;
/// Each sync of a segment writes the zeroes of its last unit in vain. So a log must fill at least
/// this many units between two syncs.
const UNITS_PER_SYNC_MIN: u64 = 4;
/// Padding to less than this part of the largest unit is not worth it.
const SMALLEST_DIVISOR: u64 = 4;

/// The largest unit with a journal of `journal_bytes`.
pub(super) fn largest(journal_bytes: u64) -> u64 {
    1 << (journal_bytes / UNITS_PER_JOURNAL)
        .clamp(1, UNIT_BYTES_MAX)
        .ilog2()
}

/// The unit of padding for a log that gets `bytes` between two syncs of its segment.
pub(super) fn for_padding(bytes: u64, largest: u64) -> Option<u64> {
    let unit = 1 << (bytes / UNITS_PER_SYNC_MIN).min(largest).checked_ilog2()?;
    (unit >= largest / SMALLEST_DIVISOR).then_some(unit)
}

/// The full units to write back before `append`, if it begins a new unit. If the last such append was
/// larger than this one, some of its units are left to the next sync.
pub(crate) fn full_before(append: Range<u64>, unit: u64) -> Option<Range<u64>> {
    let begins_unit = append.start.next_multiple_of(unit) < append.end;
    let bytes = append.end - append.start;

    let to = append.start - append.start % unit;
    let from = to.saturating_sub(bytes.next_multiple_of(unit));
    (begins_unit && from < to).then_some(from..to)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_appends_write_each_full_unit_back_once() {
        let appends = (0..15).map(|number| number * 30..(number + 1) * 30);
        let written: Vec<Range<u64>> = appends
            .filter_map(|append| full_before(append, 128))
            .collect();
        assert_eq!(written, [0..128, 128..256]);
    }

    #[test]
    fn units_are_powers_of_two_that_waste_at_most_a_quarter() {
        let journals = [0, 3 << 20, 64 << 20, u64::MAX];
        assert_eq!(journals.map(largest), [1, 8 << 10, 256 << 10, 256 << 10]);

        let in_kib = |kib: u64| for_padding(kib << 10, 256 << 10).map(|unit| unit >> 10);
        assert_eq!(
            [0, 255, 256, 1023, 1024, 99_999].map(in_kib),
            [None, None, Some(64), Some(128), Some(256), Some(256)]
        );
    }
}
