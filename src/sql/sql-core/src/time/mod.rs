//! Dates and times: the calendar, zones, ISO 8601 text and Java's patterns.

mod calendar;
mod format;
pub(crate) mod iso;
mod pattern;
mod read;
mod zone;

pub use iso::time_literal;
pub use pattern::TimePattern;
pub(crate) use pattern::Unit;
pub(crate) use zone::Zone;

/// The milliseconds of a day.
pub(crate) const DAY: i64 = 86_400_000;
