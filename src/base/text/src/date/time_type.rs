//! The unit of a date, a time or a timestamp.

use super::calendar::DAY_MS;
use super::iso;
use super::moment::Moment;

const MILLISECOND: i64 = 1_000_000;
const SECOND: i64 = 1000 * MILLISECOND;
const DAY: i64 = DAY_MS * MILLISECOND;

/// What the number of a date, a time or a timestamp counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeType {
    /// Whether it counts from midnight, and not from 1970.
    pub is_time_of_day: bool,
    unit_nanos: i64,
}

impl TimeType {
    /// Days since 1970.
    pub const DATE: TimeType = TimeType {
        is_time_of_day: false,
        unit_nanos: DAY,
    };

    /// A time of day with this many digits of a second.
    pub(crate) fn time(places: u32) -> TimeType {
        TimeType {
            is_time_of_day: true,
            ..TimeType::timestamp(places)
        }
    }

    /// A timestamp with this many digits of a second.
    pub(crate) fn timestamp(places: u32) -> TimeType {
        TimeType {
            is_time_of_day: false,
            unit_nanos: SECOND / 10_i64.pow(places),
        }
    }

    /// How many units make a second. `None` for a date.
    pub fn units_per_second(self) -> Option<i64> {
        (self != TimeType::DATE).then_some(SECOND / self.unit_nanos)
    }

    /// `count` units without loss. `None` for a date, and for milliseconds that are no time of day.
    pub fn moment(self, count: i64) -> Option<Moment> {
        let per_second = self.units_per_second()?;
        let per_milli = per_second / 1000;
        if self.is_time_of_day && per_milli == 1 && !(0..=DAY_MS).contains(&count) {
            return None;
        }

        let (millis, rest) = match count {
            i64::MIN | i64::MAX => (count, 0),
            _ => (count.div_euclid(per_milli), count.rem_euclid(per_milli)),
        };
        Some(Moment {
            millis,
            nanos: (rest * self.unit_nanos) as u32,
            is_time_of_day: self.is_time_of_day,
            places: per_second.ilog10() as u8,
            is_utc: false,
        })
    }

    /// `count` units in ISO 8601, without a zone. `None` if they are out of range.
    pub fn format(self, count: i64) -> Option<String> {
        if self == TimeType::DATE {
            return Some(iso::format_date(i32::try_from(count).ok()?.into()));
        }
        self.moment(count).map(|moment| moment.to_string())
    }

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
