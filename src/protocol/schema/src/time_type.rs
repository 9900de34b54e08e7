//! The unit of a date, a time or a timestamp.

use milena_text::date::DAY_MS;

pub(crate) const MICROSECOND: i64 = 1000;
pub(crate) const MILLISECOND: i64 = 1000 * MICROSECOND;
pub(crate) const DAY: i64 = DAY_MS * MILLISECOND;

/// What the number of a date, a time or a timestamp counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeType {
    /// Whether it counts from midnight, and not from 1970.
    pub is_time_of_day: bool,
    pub(crate) unit_nanos: i64,
}

impl TimeType {
    /// `count` units as milliseconds, rounded down; `None` if they are too many.
    pub fn millis_of(self, count: i64) -> Option<i64> {
        let nanos = i128::from(count) * i128::from(self.unit_nanos);
        nanos.div_euclid(MILLISECOND.into()).try_into().ok()
    }

    /// `millis` as units; `None` if they are too many, or no whole number.
    pub fn count_of(self, millis: i64) -> Option<i64> {
        let nanos = i128::from(millis) * i128::from(MILLISECOND);
        let unit = i128::from(self.unit_nanos);
        if nanos % unit != 0 {
            return None;
        }
        (nanos / unit).try_into().ok()
    }
}
